"""Health: finds out why a running node should get no clients.

The checks use the real resources, and cost almost nothing: they look at the disk's free space, try to open files, and
connect to each listener from time to time. A problem counts when it is found twice in a row, and is over when it is
absent three times. Each is logged once when it begins and once when it ends.
"""

import asyncio
import logging
import os
import socket
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path

from mesh.gossip.message import MAX_PROBLEM_CHARS
from mesh.net import loop

logger = logging.getLogger("mesh.health")

PERIOD_S = 1.0
BEGINS, ENDS = 2, 3
"""Successive checks after which a problem begins, and after which it is over."""
MIN_DISK = 1 << 20
"""A disk with fewer free bytes counts as full."""
MAX_ENTRIES_SHARE = 0.8
"""The share of its table of streams that a node may use; the rest is for streams that come before others notice."""
ANSWER_S = 2.0
"""Seconds in which a listener of this node must answer."""
REST_S = 4.0
"""Seconds between two test connections to a listener."""
RTMP = b"\x03" + bytes(1536)
"""The first two parts of an RTMP handshake, which a server answers."""
HTTP = b"GET /livez HTTP/1.0\r\n\r\n"

Check = Callable[[], Awaitable[str]]
"""Returns the problem, or "" if there is none."""


class Health:
    """The present problems of this node."""

    def __init__(self) -> None:
        self._problems: dict[Check, str] = {}
        self._checks: tuple[Check, ...] = ()
        self._resources: tuple[Check, ...] = ()

    @property
    def problems(self) -> str:
        """All problems as text, in the order of their checks; "" if the node is healthy."""
        return "; ".join(self._problems[check] for check in self._checks if check in self._problems)[:MAX_PROBLEM_CHARS]

    @property
    def usable(self) -> bool:
        """Whether the node can still serve clients if no other node can."""
        return not any(check in self._problems for check in self._resources)

    async def run(self, checks: Iterable[Check], resources: Iterable[Check] = ()) -> None:
        """Run the checks until cancelled. With a problem in `resources`, the node cannot serve clients at all."""
        self._resources = tuple(resources)
        self._checks = *checks, *self._resources
        await loop.together(*[self._watch(check) for check in self._checks])

    async def _watch(self, check: Check) -> None:
        in_a_row = 0
        while True:
            with loop.contained():
                says, known = await check(), self._problems.get(check, "")
                in_a_row = in_a_row + 1 if bool(says) != bool(known) else 0
                if says and in_a_row == BEGINS:
                    logger.warning("this node is unhealthy and gets no clients: %s", says)
                    self._problems[check] = says
                elif known and in_a_row == ENDS:
                    logger.warning("this node has recovered from: %s", known)
                    del self._problems[check]
            await loop.tick(PERIOD_S)


def disk(directory: Path) -> Check:
    """Check whether the node can write to its state directory."""

    async def check() -> str:
        try:
            found = os.statvfs(directory)
        except OSError as error:
            return f"node.data_dir cannot be used: {error.strerror}"
        if found.f_flag & os.ST_RDONLY:
            return "node.data_dir is read-only"
        no_room = found.f_bavail * found.f_frsize < MIN_DISK or (found.f_files and not found.f_favail)
        return "disk of node.data_dir is full" if no_room else ""

    return check


def answers(key: str, listener: socket.socket, hello: bytes) -> Check:
    """Check whether a listener of this node accepts a connection, and answers `hello` or disconnects."""
    host, port = listener.getsockname()[:2]
    if host in ("::", "0.0.0.0"):
        v6_alone = host == "::" and listener.getsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY)
        host = "::1" if v6_alone else "127.0.0.1"

    async def check() -> str:
        await asyncio.sleep(REST_S)
        try:
            async with asyncio.timeout(ANSWER_S):
                reader, writer = await asyncio.open_connection(host, port)
                try:
                    writer.write(hello)
                    await reader.read(1)
                finally:
                    writer.transport.abort()
        except (TimeoutError, ConnectionRefusedError):
            return f"{key} does not answer itself"
        except OSError:
            # This node could not connect, or the listener disconnected. Neither proves a problem of the listener.
            pass
        return ""

    return check


def entries(filled: Callable[[], float]) -> Check:
    """Check whether the node can soon announce no more streams; `filled` returns the used share of its table."""

    async def check() -> str:
        share = filled()
        return f"the table of its streams is {share:.0%} full" if share > MAX_ENTRIES_SHARE else ""

    return check


def passes(full: Callable[[], bool], most_ms: float) -> Check:
    """Check whether the fan-out is `full`: the pause between its writes has reached the limit of `most_ms` ms."""

    async def check() -> str:
        return f"players wait {most_ms:g} ms" if full() else ""

    return check
