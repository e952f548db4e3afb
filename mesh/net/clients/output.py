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
from mesh.net.sessions.memory import Allocation
from mesh.net.sessions.player import PIECE
from mesh.net.sessions.quota import Quotas

LOOK_S = 1.0
"""Seconds between two checks whether a client accepts the bytes that wait for it."""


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
        self._allocation: Allocation = quotas.memory.open(drop)
        self._waiting: deque[memoryview] = deque()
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
            if self._socket.get_write_buffer_size() > 2 * PIECE:  # a client can make TLS answer without reading
                self._allocation.close("left the answers of TLS unread")

    def close(self) -> None:
        """Close the socket when it has got everything."""
        self.closing = True
        self._flush()

    def resume(self) -> None:
        """Note that the socket has accepted the last piece."""
        self.full, self._allocation.moved_at = False, monotonic()
        self._flush()

    def release(self) -> None:
        """Forget everything, because the socket is closed or belongs to the fan-out."""
        self.tls = None
        self._waiting.clear()
        self._allocation.release()
        self._stop_looking()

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
        if self.full and not self._timer:
            self._allocation.moved_at = monotonic()
            self._timer = asyncio.get_running_loop().call_later(LOOK_S, self._look, 0)
        if self._timer:
            self._account(0)
            if not self.full:
                self._stop_looking()

    def _look(self, before: int) -> None:
        """Drop a client that takes no byte for too long. The kernel had `before` bytes for it at the last check."""
        allocation, lag_s = self._allocation, self._quotas.config.player_lag_s
        in_kernel = untaken(self._socket.get_extra_info("socket"))
        if in_kernel < before:
            allocation.moved_at = monotonic()
        self._timer = asyncio.get_running_loop().call_later(LOOK_S, self._look, in_kernel)
        self._account(in_kernel)
        if allocation.moved_at < monotonic() - lag_s:
            self._quotas.hits["player_lag_s"] += 1
            allocation.close(f"took no byte for {lag_s:g} s")

    def _account(self, in_kernel: int) -> None:
        self._allocation.keep(self._waiting)
        self._allocation.resize(self._socket.get_write_buffer_size() + in_kernel)

    def _stop_looking(self) -> None:
        if self._timer:
            self._timer.cancel()
            self._timer = None
