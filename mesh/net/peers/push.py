"""Pushes: the connections on which this node sends media to its followers.

Each follower has one connection, which is opened for the first message, and closed some seconds after the follower's
last link. With the option IMMEDIATE, a message is accepted only while the connection exists. Otherwise ZeroMQ would
accept 999 more after the follower's death, and deliver them to the next process at its address.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from time import monotonic
from typing import NamedTuple

import zmq

from mesh.limits import MEDIA_BYTES
from mesh.net import loop
from mesh.net.peers.accounting import ByteAccounting
from mesh.net.peers.security import Options
from mesh.net.peers.sockets import WATCHFUL, Socket

logger = logging.getLogger("mesh.relay")

IDLE_S = 5.0
TIDY_S = 1.0
ZERO_COPY = 64 << 10
"""Size in bytes below which copying a message is cheaper than sending it without a copy."""
SILENT = 1 << 16
"""Bytes that followers may send on these connections, on which no messages are expected."""
CONNECTION: dict[int, int | bytes] = {
    zmq.IPV6: 1,
    zmq.HANDSHAKE_IVL: 2000,
    **WATCHFUL,
}
PUSH = CONNECTION | {zmq.IMMEDIATE: 1, zmq.SNDHWM: 32, zmq.RECONNECT_IVL: 50, zmq.CONNECT_TIMEOUT: 2000}
PULL = CONNECTION | {zmq.MAXMSGSIZE: MEDIA_BYTES + 1024, zmq.RCVHWM: 128}
"""The size is for one part, and includes the bytes that CURVE adds. The queue is short, because `ByteAccounting` cannot
tell the messages that wait in it from unfinished ones."""


class Push(NamedTuple):
    """One connection, with the address and options that it was made with."""

    endpoint: str
    options: Options
    socket: Socket


class Pushes:
    """The connections to all followers."""

    def __init__(
        self,
        context: zmq.Context[zmq.Socket[bytes]],
        accounting: ByteAccounting,
        endpoint: Callable[[str], str | None],
        options: Callable[[str], Options],
        serves: Callable[[str], bool],
    ) -> None:
        """For a follower, the functions return its address, its socket options, and whether it has a link."""
        self._context = context
        self._accounting = accounting
        self._endpoint = endpoint
        self._options = options
        self._serves = serves
        self._sockets: dict[str, Push] = {}
        self._idle_since: dict[str, float] = {}
        self._tidying: asyncio.TimerHandle | None = None

    def __len__(self) -> int:
        return len(self._sockets)

    def send(self, peer: str, parts: Sequence[bytes | memoryview], size: int) -> bool:
        """Send one message of `size` bytes; return False if the connection cannot accept it now."""
        if peer not in self._sockets and not self._connect(peer):
            return False
        taken = self._sockets[peer].socket.send(parts, copy=size < ZERO_COPY)
        if not taken:
            self.check(peer)
        return taken

    def check(self, peer: str) -> None:
        """Close a connection if the follower's address or options have changed."""
        if peer in self._sockets and self._sockets[peer][:2] != (self._endpoint(peer), self._options(peer)):
            self._close(peer)

    def renew(self, peer: str) -> None:
        """Close the connection to a follower, so that the next message opens a new one."""
        if peer in self._sockets:
            self._close(peer)

    def tidy(self) -> None:
        """Close idle connections, now and regularly."""
        now = monotonic()
        for peer in list(self._sockets):
            if self._serves(peer):
                self._idle_since.pop(peer, None)
            elif now - self._idle_since.setdefault(peer, now) >= IDLE_S:
                self._close(peer)
        self._tidying = asyncio.get_running_loop().call_later(loop.next_tick(TIDY_S), self.tidy)

    def close(self) -> None:
        """Close all connections."""
        if self._tidying:
            self._tidying.cancel()
        for peer in list(self._sockets):
            self._close(peer)

    def _connect(self, peer: str) -> bool:
        endpoint = self._endpoint(peer)
        if endpoint is None:
            return False
        options = self._options(peer)
        socket = Socket(self._context, zmq.PUSH, options=PUSH | options)
        self._accounting.watch(socket, SILENT)
        try:
            socket.connect(endpoint)
        except zmq.ZMQError as error:
            logger.warning("%s of %s: %s", endpoint, peer, error)
            socket.close()
            return False
        self._sockets[peer] = Push(endpoint, options, socket)
        return True

    def _close(self, peer: str) -> None:
        self._sockets.pop(peer).socket.close()
        self._idle_since.pop(peer, None)
