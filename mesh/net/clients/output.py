"""Output: what a connection sends, unless the fan-out does that.

Bytes wait as views, so that all clients of a segment share it. The socket gets one piece after the other, and only that
piece is copied or encrypted.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from time import monotonic

from mesh.net.clients.tls import Tls
from mesh.net.descriptor import untaken
from mesh.net.sessions.player import PIECE
from mesh.net.sessions.quota import Quotas

LOOK_S = 1.0
"""Seconds between two checks whether a client accepts the bytes that wait for it."""
UNCHECKED = 16 << 10
"""The bytes that a client may get without such a check."""


class Output:
    """The bytes that wait for one socket. They count in `limits.memory`, and `limits.player_lag_s` applies."""

    def __init__(self, socket: asyncio.Transport, quotas: Quotas, drop: Callable[[str], None]) -> None:
        """`drop` closes the connection at once, for this reason."""
        self.tls: Tls | None = None
        self.full = False
        """Whether the socket has not accepted the last piece yet."""
        self.closing = False
        self._socket = socket
        self._quotas = quotas
        self.allocation = quotas.memory.open(drop)
        self._waiting: deque[memoryview] = deque()
        self._given = 0
        """The bytes that the socket has got."""
        self._taken = 0
        """Those of them that the client had accepted at the last check."""
        self._timer: asyncio.TimerHandle | None = None
        socket.set_write_buffer_limits(0)

    def __len__(self) -> int:
        return self._socket.get_write_buffer_size() + sum(map(len, self._waiting))

    def write(self, parts: Iterable[bytes | bytearray | memoryview]) -> None:
        """Send bytes, which must not change afterwards."""
        waiting = self._waiting
        for part in filter(None, parts):
            if waiting and len(waiting[-1]) + len(part) <= PIECE:
                waiting[-1] = memoryview(b"".join((waiting[-1], part)))
            else:
                waiting.append(memoryview(part))
        self._flush()

    def send(self, data: bytes | memoryview) -> None:
        """Give the socket a few bytes as they are, before all that wait."""
        if data and not self._socket.is_closing():
            self._socket.write(data)
            self._given += len(data)
            if self._socket.get_write_buffer_size() > 2 * PIECE:  # a client can make TLS answer without reading
                self.allocation.close("left the answers of TLS unread")

    def close(self) -> None:
        """Close the socket when it has got everything."""
        self.closing = True
        self._flush()

    def resume(self) -> None:
        """Note that the socket has accepted the last piece."""
        self.full, self.allocation.moved_at = False, monotonic()
        self._flush()

    def release(self) -> None:
        """Forget everything, because the socket is closed or belongs to the fan-out."""
        self.tls = None
        self._waiting.clear()
        self.allocation.release()
        if self._timer:
            self._timer.cancel()

    def _flush(self) -> None:
        waiting = self._waiting
        while waiting and not self.full and not self._socket.is_closing():
            piece, waiting[0] = waiting[0][:PIECE], waiting[0][PIECE:]
            if not waiting[0]:
                waiting.popleft()
            self.send(self.tls.encrypt(piece) if self.tls else piece)
        if self.closing and not waiting:
            self.send(self.tls.end() if self.tls else b"")
            self._socket.close()
        if not self._timer and (self.full or self._given > self._taken + UNCHECKED):
            self.allocation.moved_at = monotonic()
            self._timer = asyncio.get_running_loop().call_later(LOOK_S, self._look)
        if self.full or self.allocation.size:
            self._account(0)

    def _look(self) -> None:
        """Count what waits in the kernel too, and drop a client that takes no byte for too long."""
        allocation, lag_s = self.allocation, self._quotas.config.player_lag_s
        in_kernel = untaken(self._socket.get_extra_info("socket"))
        before, self._taken = self._taken, self._given - self._socket.get_write_buffer_size() - in_kernel
        if self._taken > before:
            allocation.moved_at = monotonic()
        waits = self._taken < self._given
        self._timer = asyncio.get_running_loop().call_later(LOOK_S, self._look) if waits else None
        self._account(in_kernel)
        if waits and allocation.moved_at < monotonic() - lag_s:
            self._quotas.hits["player_lag_s"] += 1
            allocation.close(f"took no byte for {lag_s:g} s")

    def _account(self, in_kernel: int) -> None:
        """Count what waits. Only the client makes progress, and not the bytes that it asks for."""
        allocation, moved_at = self.allocation, self.allocation.moved_at
        allocation.keep(self._waiting)
        allocation.resize(self._socket.get_write_buffer_size() + in_kernel)
        allocation.moved_at = moved_at
