"""Pushes: the connections on which this node sends media to its followers.

Each follower has one connection, which is opened for the first message, and closed some seconds after the follower's
last link. With the option IMMEDIATE, a message is accepted only while the connection exists. Otherwise ZeroMQ would
accept 999 more after the follower's death, and deliver them to the next process at its address.
"""

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from time import monotonic
from typing import NamedTuple

import zmq
from msgspec import msgpack

from mesh.limits import BUNDLE_BYTES
from mesh.net import loop
from mesh.net.peers.accounting import ByteAccounting
from mesh.net.peers.security import Options
from mesh.net.peers.sockets import WATCHFUL, Socket
from mesh.relay.message import Bundle, Media, Run
from mesh.relay.parts import media_to_parts

logger = logging.getLogger("mesh.relay")

IDLE_S = 5.0
TIDY_S = 1.0
MEDIA_COST, FRAME_COST = 512, 80
"""The most bytes that a `Media` takes besides its frames, and a frame with its epoch's leader besides the payload."""
SILENT = 1 << 16
"""Bytes that followers may send on these connections, on which no messages are expected."""
CONNECTION: dict[int, int | bytes] = {
    zmq.IPV6: 1,
    zmq.HANDSHAKE_IVL: 2000,
    **WATCHFUL,
}
PUSH = CONNECTION | {zmq.IMMEDIATE: 1, zmq.SNDHWM: 32, zmq.RECONNECT_IVL: 50, zmq.CONNECT_TIMEOUT: 2000}
PULL = CONNECTION | {zmq.MAXMSGSIZE: BUNDLE_BYTES + 1024, zmq.RCVHWM: 8}
"""The size is for one part, and includes the bytes that CURVE adds. The queue is short, because `ByteAccounting` cannot
tell the messages that wait in it from unfinished ones."""


class Push(NamedTuple):
    """One connection, with the address and options that it was made with."""

    endpoint: str
    options: Options
    socket: Socket


@dataclass(slots=True)
class Waiting:
    """The messages for the next `Bundle` to one follower."""

    media: list[Media] = field(default_factory=list)
    size: int = 0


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
        self._waiting: dict[str, Waiting] = {}
        self._encoder, self._buffer = msgpack.Encoder(), bytearray()
        self._idle_since: dict[str, float] = {}
        self._tidying: asyncio.TimerHandle | None = None

    def __len__(self) -> int:
        return len(self._sockets)

    def send(self, peer: str, media: Media, size: int, bundled: bool = True) -> bool:
        """Send a message with `size` bytes of payload; return False if the connection cannot accept it now.

        If it is `bundled`, it waits for further ones, at most until `flush`.
        """
        size += MEDIA_COST + (FRAME_COST * len(media.body.frames) if isinstance(media.body, Run) else 0)
        waiting = self._waiting.get(peer)
        if waiting is None or waiting.size + size > BUNDLE_BYTES:
            self._flush(peer)
            if peer not in self._sockets and not self._connect(peer):
                return False
            if not self._sockets[peer].socket.writable:
                self.check(peer)
                return False
            if not bundled:
                return self._sockets[peer].socket.send(media_to_parts(media))
            waiting = self._waiting[peer] = Waiting()
        waiting.media.append(media)
        waiting.size += size
        return True

    def flush(self) -> None:
        """Send the messages that wait for more."""
        for peer in list(self._waiting):
            self._flush(peer)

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

    def _flush(self, peer: str) -> None:
        """Send a bundle. That only fails if the connection has just broken, which loses other messages too."""
        if waiting := self._waiting.pop(peer, None):
            self._encoder.encode_into(Bundle(int(1000 * monotonic()), waiting.media), self._buffer)
            self._sockets[peer].socket.send([self._buffer])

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
        self._waiting.pop(peer, None)
        self._idle_since.pop(peer, None)
