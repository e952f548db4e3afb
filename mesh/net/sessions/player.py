"""Player: the socket of one client, and its position in a stream, for the fan-out."""

import socket
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from mesh.net.descriptor import untaken
from mesh.net.sessions.memory import Allocation, ignore
from mesh.stream.log import START
from mesh.stream.muxed import MuxedStream

PIECE = 64 << 10
"""The most bytes that are encrypted or copied for one client before its socket has accepted them."""


class Encryption(Protocol):
    """An open TLS connection."""

    def encrypt(self, data: bytes | memoryview) -> bytes:
        """Encrypt bytes. The result must be written to the socket completely, and in this order."""

    def end(self) -> bytes:
        """The bytes that end the connection, and prove to the client that nothing is missing."""


@dataclass(slots=True, eq=False)
class Batch:
    """Players that have caught up, and are at the same offset."""

    offset: int
    encrypted: bool
    """Whether its players use TLS, so that each needs bytes of its own."""
    sent: int = 0
    """Bytes sent to each player that has been in the batch since its beginning."""
    players: dict[Callable[[bytes], int], "Player"] = field(default_factory=dict)
    """The players by the `send` methods of their sockets, so that a pass needs nothing else of them."""


@dataclass(slots=True, eq=False)
class Player:
    """The socket of one client, and its position in a stream."""

    sock: socket.socket
    """A non-blocking socket, which the player takes over."""
    muxed: MuxedStream
    on_close: Callable[[str], None]
    """Called once, with the reason."""
    ending: Callable[[], bytes] | None = bytes
    """Returns the bytes that end the stream properly."""
    encryption: Encryption | None = None
    batch: Batch | None = None
    lagging: bool = False
    rest: memoryview | None = None
    """Bytes for the socket that nothing may interrupt."""
    clear: memoryview | None = None
    """Bytes that follow them, and are not encrypted yet."""
    control: bytes = b""
    ended: bool = False
    paused: bool = False
    moved: float = 0.0
    waits_since: float = 0.0
    """When it asked for the stream, by `monotonic`; 0 after its first frame."""
    allocation: Allocation = field(init=False, repr=False)
    """The memory that it uses; set when the fan-out begins to serve it."""
    owner: str = ""
    """The owner of that memory."""
    untaken: int = 0
    """Bytes in the socket's buffer at the last check."""
    skips: int = 0
    _offset: int = START
    _sent: int = 0

    @property
    def offset(self) -> int:
        """The offset of the next frame for this player."""
        return self.batch.offset if self.batch else self._offset

    @offset.setter
    def offset(self, offset: int) -> None:
        assert not self.batch, "a player in a batch has the batch's offset"
        self._offset = offset

    @property
    def sent(self) -> int:
        """Bytes that its socket has accepted."""
        return self._sent + (self.batch.sent if self.batch else 0)

    def closed(self, reason: str) -> None:
        """Call `on_close`, and forget the callbacks: they would keep this player, and the stream, in memory."""
        on_close, self.on_close, self.ending = self.on_close, ignore, None
        on_close(reason)

    def enter(self, batch: Batch) -> None:
        """Join a batch, and follow its offset."""
        self.batch = batch
        self._sent -= batch.sent
        batch.players[self.sock.send] = self

    def leave(self) -> None:
        """Leave the batch, and keep its offset."""
        assert self.batch
        batch, self.batch = self.batch, None
        self._offset = batch.offset
        self._sent += batch.sent
        del batch.players[self.sock.send]

    def take(self, size: int) -> None:
        """Count bytes that its socket has accepted, besides those that the batch counts."""
        self._sent += size

    def takes(self) -> bool:
        """Whether the client has accepted any byte since the last check; only valid if nothing was sent meanwhile."""
        before, self.untaken = self.untaken, untaken(self.sock)
        return self.untaken < before

    def account(self) -> None:
        """Count what waits for it in the memory of the clients."""
        self.allocation.keep(filter(None, (self.rest, self.clear)))
        self.allocation.resize(self.untaken + len(self.control))
