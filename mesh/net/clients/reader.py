"""SocketReader: reads from the sockets of publishers, with few wake-ups of the event loop.

The sockets are in an epoll of their own, and the event loop watches only that. So one wake-up reads from all sockets
that have data. When several have data at the same time, the next read is some milliseconds later, and more if reading
takes a large share of the time. The data that arrives meanwhile is then read at once. If the next pass of the fan-out
is far off, nothing is read before that, unless other nodes wait for the frames too. All data is read into one buffer,
so a receiver must copy what it keeps.
"""

import asyncio
import os
import select
import socket
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from time import monotonic
from typing import NamedTuple, Protocol

from mesh.net.descriptor import borrowed
from mesh.net.service import Service

READ = 256 << 10
TURN_S = 0.010
"""Seconds of reading after which the event loop does other work."""
COALESCE_S = 0.005
"""The shortest pause, in seconds. There is none for a single publisher."""
FAR_S = 0.015
"""If the next pass is at least this many seconds away, the node reads nothing before it. Shorter waits would only delay
publishers with Nagle's algorithm, which send the next frame only when the last one was read."""
MAX_WAIT_S = 0.1
"""The longest time from one read of a socket to the next, in seconds, unless reading all of them takes longer: the
socket buffers of publishers may hold no more."""
TCP_DELACK_MAX_US, ACK_US = 46, 5000
"""The socket option of Linux 6.15 for the longest delay of an acknowledgement, and its value in µs. Without it, the
newest frames of publishers with Nagle's algorithm wait for up to 40 ms, and so mostly miss one read."""


class Pace(NamedTuple):
    """How long a reader pauses after it has read from several sockets."""

    factor: float
    """The pause is this many times as long as the reading."""
    max_s: float


WATCHED, UNWATCHED = Pace(8, 0.040), Pace(32, MAX_WAIT_S)
"""For streams with players or followers, and for the others, where fewer and larger reads delay no client."""
RELAYED = Pace(16, 0.050)
"""While frames also go to other nodes: each read then causes work on all of them."""


class Receiver(Protocol):
    """Receives the data of a socket."""

    def receive(self, data: memoryview) -> None:
        """Handle some bytes, which are valid only during this call."""

    def close(self, reason: str) -> None:
        """Note that the socket is closed."""


class Sink(Protocol):
    """Sends the received frames on: the fan-out, or a test."""

    awaits_at: float
    """The time from which new frames can be sent on, by `monotonic`; 0 if that is possible now."""

    def hold(self) -> None:
        """Note that frames are about to arrive, perhaps from several sockets."""

    def flush(self) -> None:
        """Note that the frames of one socket have arrived, and are still in the CPU's cache."""

    def release(self) -> None:
        """Note that all of them have arrived."""


class SocketReader(Service):
    """Reads from all added sockets."""

    def __init__(self, sink: Sink, pace: Pace = WATCHED, relaying: Callable[[], bool] = bool) -> None:
        """`relaying` tells whether frames also go to other nodes, which must not wait for the sink's next pass."""
        self._relaying = relaying
        self._pace = pace
        self._sink = sink
        self._epoll = select.epoll()
        self._receivers: dict[int, Receiver] = {}
        self._buffer = memoryview(bytearray(READ))
        self._ready: deque[int] = deque()
        """The sockets that had data at the same time, and are not read yet."""
        self._polled_at = 0.0
        """When they were found."""
        self._spent = 0.0
        """Seconds that reading them has taken so far."""
        self._coalesces = False
        """Whether a pause follows: there were several sockets, and none had more data than one read takes."""
        self._not_before = 0.0
        self._timer: asyncio.TimerHandle | None = None

    async def start(self) -> None:
        """Begin to read."""
        self._watch()

    async def stop(self) -> None:
        """Stop reading."""
        asyncio.get_running_loop().remove_reader(self._epoll.fileno())
        if self._timer:
            self._timer.cancel()
        self._epoll.close()

    def add(self, fd: int, receiver: Receiver) -> None:
        """Read from a non-blocking socket, which must have no other reader."""
        self._receivers[fd] = receiver
        self._epoll.register(fd, select.EPOLLIN)
        with suppress(OSError), borrowed(fd) as connection:
            connection.setsockopt(socket.IPPROTO_TCP, TCP_DELACK_MAX_US, ACK_US)

    def remove(self, fd: int) -> None:
        """Stop reading from a socket."""
        del self._receivers[fd]
        self._epoll.unregister(fd)

    def _watch(self) -> None:
        asyncio.get_running_loop().add_reader(self._epoll.fileno(), self._wake)

    def _wake(self) -> None:
        """Read the new data, now or later."""
        now = monotonic()
        then = self._next_read(now)
        if then <= now:
            self._read()
        else:
            asyncio.get_running_loop().remove_reader(self._epoll.fileno())
            self._book(then)

    def _next_read(self, now: float) -> float:
        """The time from which reading is worth a wake-up."""
        if self._ready:
            return now  # a wait after each turn would limit the number of sockets that can be read per second
        due = self._sink.awaits_at
        waits = due > now + FAR_S and not self._relaying()
        return max(self._not_before, min(due, now + MAX_WAIT_S) if waits else now)

    def _book(self, then: float) -> None:
        self._timer = asyncio.get_running_loop().call_at(then, self._read_waiting)

    def _read_waiting(self) -> None:
        """Read the data that has arrived, until there is none."""
        try:
            read, now = self._read(), monotonic()
        except Exception:
            self._watch()  # the other sockets must still be read
            raise
        then = self._next_read(now)
        if read and then > now:
            self._book(then)
        else:
            self._watch()

    def _read(self) -> bool:
        """Read from the next sockets that have data, for one turn; return whether there were any."""
        now, ready = monotonic(), self._ready
        if not ready:
            ready += [fd for fd, _ in self._epoll.poll(0, len(self._receivers) or 1)]
            self._polled_at, self._spent, self._coalesces = now, 0.0, len(ready) > 1
        found, until = bool(ready), now + TURN_S
        self._sink.hold()
        try:
            while ready and now < until:
                self._read_from(ready.popleft())
                self._spent += monotonic() - now
                self._sink.flush()
                now = monotonic()
        finally:
            self._sink.release()
        if self._coalesces and not ready:
            pace = RELAYED if self._relaying() else self._pace
            pause_s = min(max(COALESCE_S, pace.factor * self._spent), pace.max_s)
            self._not_before = min(monotonic() + pause_s, self._polled_at + MAX_WAIT_S)
        return found

    def _read_from(self, fd: int) -> None:
        receiver = self._receivers.get(fd)
        if receiver is None:
            return  # it was removed after it had data
        try:
            size = os.readv(fd, (self._buffer,))
        except BlockingIOError:
            return
        except OSError as error:
            receiver.close(error.strerror or str(error))
            return
        if size:
            self._coalesces &= size < READ
            receiver.receive(self._buffer[:size])
        else:
            receiver.close("the client left")
