"""State: what a node stores on disk for its next start.

This is its key pair (the hash of the public key is its id), its incarnation, and the peers that it knew last. If no
directory is configured, the node uses the first free slot in the user's state directory, so several nodes can run on
one host. Each can read there where the others listen, so they find each other without a network.
"""

import fcntl
import logging
import os
import socket
import struct
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from hashlib import blake2b
from pathlib import Path
from typing import Annotated, Any

import zmq
from msgspec import Meta, json
from zmq.utils import z85

from mesh.config import Address, Config
from mesh.errors import ConfigError
from mesh.gossip.joining import MAX_INCARNATION

logger = logging.getLogger("mesh.state")

SLOTS = 64
PEERS = 64
"""Most peers that are stored."""
MAX_FILE = 32 << 20
"""Bytes that are read of a file. The longest history has a third of that."""


@dataclass(frozen=True, slots=True)
class Remembered:
    """The content of `memory.json`."""

    incarnation: Annotated[int, Meta(ge=0, le=MAX_INCARNATION * 3 // 2)] = 0
    mesh: str = ""
    listen: Annotated[tuple[str, ...], Meta(max_length=PEERS)] = ()
    peers: Annotated[tuple[str, ...], Meta(max_length=PEERS)] = ()


class NodeState:
    """The stored state of one node. Its directory is locked until `close`."""

    def __init__(self, config: Config) -> None:
        """Open the configured directory, or the first free slot. Raises `ConfigError`."""
        self.directory, self._lock, self.name = claim(config)
        self.secret_key = self._load_key()
        self.public_key = zmq.curve_public(self.secret_key)
        self.id = id_of(self.public_key)
        self._memory = _remembered(self.directory / "memory.json")
        self.remember(incarnation=self.incarnation + 1)

    @property
    def incarnation(self) -> int:
        """How often this node has started, or a higher number that other nodes know."""
        return self._memory.incarnation

    def peers(self, mesh: str) -> list[Address]:
        """The addresses of the last peers, if the mesh has the same name as before."""
        return addresses_in(self._memory.peers) if self._memory.mesh == mesh else []

    def siblings(self, mesh: str) -> list[Address]:
        """The last addresses of other nodes of this user, host and mesh, as far as they can be read."""
        try:
            paths = sorted(_slots().glob("*/memory.json"))
        except (OSError, RuntimeError):
            return []
        memories = [_remembered(path) for path in paths if path.parent != self.directory]
        return [address for memory in memories if memory.mesh == mesh for address in addresses_in(memory.listen)]

    def remember(self, **news: Any) -> None:
        """Change and save some values; if the disk fails, continue without saving."""
        memory = replace(self._memory, **news)
        if memory != self._memory:
            self._memory = memory
            save(self.directory / "memory.json", json.format(json.encode(memory)))

    def remember_mesh(self, mesh: str, listen: Iterable[Address], peers: Iterable[Address]) -> None:
        """Save this node's address for other nodes on this host, and the peers for the next start."""
        self.remember(mesh=mesh, listen=tuple(map(str, listen)), peers=tuple(map(str, peers))[:PEERS])

    def close(self) -> None:
        """Unlock the directory for other processes."""
        os.close(self._lock)

    def _load_key(self) -> bytes:
        """The stored key, or else a new one. Raises `ConfigError` if the node may not read it."""
        path = self.directory / "key"
        try:
            key = read(path).strip()
            z85.decode(key)
            zmq.curve_public(key)
            return key
        except FileNotFoundError:
            pass
        except OSError as error:
            raise ConfigError(f"node.data_dir: cannot read {path}: {error.strerror}") from None
        except (ValueError, LookupError, struct.error, zmq.ZMQError):
            logger.warning("%s is no valid key, so this node gets a new one, and a new id", path)
        _, key = zmq.curve_keypair()
        save(path, key, durable=True)
        return key


def claim(config: Config) -> tuple[Path, int, str]:
    """Lock the configured directory, or the first free slot. Raises `ConfigError`.

    Returns the directory, the descriptor that keeps the lock, and the name of the node.
    """
    host = socket.gethostname().partition(".")[0][:55] or "node"
    try:
        if config.node.data_dir:
            directory = Path(config.node.data_dir).expanduser()
            lock = _lock(directory)
            if lock is None:
                raise ConfigError(f"node.data_dir: {directory} is in use by another node")
            return directory, lock, config.node.name or host
        for slot in range(1, SLOTS + 1):
            directory = _slots() / str(slot)
            lock = _lock(directory)
            if lock is not None:
                return directory, lock, config.node.name or (host if slot == 1 else f"{host}-{slot}")
    except OSError as error:
        raise ConfigError(
            f"node.data_dir: cannot use {error.filename or _slots()}: {error.strerror or error}"
        ) from None
    except RuntimeError as error:
        raise ConfigError(f"node.data_dir: {str(error).lower()}") from None
    raise ConfigError(f"node.data_dir: all {SLOTS} slots under {_slots()} are in use")


def read(path: Path) -> bytes:
    """The content of a file, cut off at `MAX_FILE`. Raises `OSError`."""
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:  # or a FIFO would wait for its writer
        return file.read(MAX_FILE) or b""


def save(path: Path, content: bytes, durable: bool = False) -> None:
    """Replace a file completely or, if the disk fails, log that. If `durable`, wait until the disk has the content."""
    new = path.with_suffix(".new")
    try:
        with open(os.open(new, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NONBLOCK, 0o600), "wb") as file:
            file.write(content)
            if durable:
                file.flush()
                os.fsync(file.fileno())
        new.replace(path)
    except OSError as error:
        logger.error("cannot write %s: %s", path, error.strerror)


def addresses_in(texts: Iterable[str]) -> list[Address]:
    """The addresses among stored texts, without what other programs may have written there."""
    found = []
    for text in texts:
        with suppress(ValueError):
            found.append(Address.parse(text))
    return found


def id_of(public_key: bytes) -> str:
    """A node's id: the hash of its public key. No other node can use it without the secret key."""
    return blake2b(z85.decode(public_key), digest_size=16).hexdigest()


def _slots() -> Path:
    home = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(home) / "mediamesh"


def _lock(directory: Path) -> int | None:
    """Lock a directory; return None if another process has locked it."""
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    lock = os.open(directory / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(lock)
        return None
    return lock


def _remembered(path: Path) -> Remembered:
    """What a file holds; nothing if it is missing or invalid. Only the latter is logged."""
    try:
        return json.decode(read(path), type=Remembered)
    except FileNotFoundError:
        pass
    except (OSError, ValueError, RecursionError) as error:
        logger.warning("%s is ignored: %s", path, error)
    return Remembered()
