"""ByteAccounting: limits the memory that other hosts can use with unfinished messages and subscriptions.

libzmq stores the parts of a message until the last one arrives, and subscriptions for ever, and reports neither. So a
host could fill the memory with either. But the kernel counts the bytes that each connection has received, and each
message names its connection. The difference is what libzmq stores. If it is too much, the host with the most loses its
connections, and gets no new ones for a while.
"""

import asyncio
import fcntl
import socket
import struct
import sys
import termios
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from time import monotonic

import zmq

from mesh.control.cause import Cause
from mesh.net import loop
from mesh.net.addresses import canonical
from mesh.net.descriptor import borrowed
from mesh.net.peers.sockets import Socket

EVENTS = zmq.EVENT_ACCEPTED | zmq.EVENT_CONNECTED | zmq.EVENT_DISCONNECTED
TICK_S = 0.2
LATE_S = 0.05
"""Delay of the event loop in seconds above which no host is blamed: messages may be complete, and not read yet."""
GREETING = 1024
"""Bytes at the beginning of a connection that do not count."""
MOVING = 8
"""Unfinished bytes count only 1/MOVING on a connection from which complete messages arrive."""
BARRED_S = 60.0
RECEIVED = slice(128, 136)
"""The position of `tcpi_bytes_received` in `struct tcp_info`."""
ABRUPTLY = struct.pack("ii", 1, 0)
"""The SO_LINGER value with which a connection ends at once (RST), and its data is dropped."""
CURVE = 33
"""Bytes that encryption adds to a frame."""


@dataclass(slots=True)
class Line:
    """One connection."""

    host: str
    port: int
    ended: int = 0
    """Bytes of the complete messages that have arrived on it."""
    before: int = 0
    """The value of `ended` at the last check."""


@dataclass(slots=True)
class Account:
    """The connections of one socket, and the limit for their unfinished messages, in bytes."""

    socket: Socket
    most: int
    lines: dict[int, Line] = field(default_factory=dict)
    """The connections by file descriptor."""


class ByteAccounting:
    """Watches the connections of this node's sockets to other nodes."""

    def __init__(self, encrypted: bool, note: Callable[[str, Cause], None]) -> None:
        """`encrypted` says whether frames are encrypted; `note` gets the hosts that are disconnected."""
        self._overhead = CURVE if encrypted else 0
        self._note = note
        self._accounts: list[Account] = []
        self._lines: dict[int, Line] = {}
        self._barred: dict[str, float] = {}
        self._due = 0.0

    def watch(self, socket: Socket, most: int) -> None:
        """Allow all connections of this socket together `most` bytes of unfinished messages."""
        account = Account(socket, most)
        socket.watch(EVENTS, lambda event, value, _: self._on_event(account, event, value))
        socket.overlong = lambda part: self._overlong(account, part)
        if not self._accounts:
            self._book()
        self._accounts.append(account)

    def count(self, frames: list[zmq.Frame]) -> None:
        """Count a complete message. One that is dropped unread is not counted, and so works against its sender."""
        if line := self._line(frames[-1]):
            line.ended += sum(map(self._size, frames))

    def bars(self, host: str) -> bool:
        """Whether a host may not connect at the moment."""
        return monotonic() < self._barred.get(host, 0.0)

    def _line(self, frame: zmq.Frame) -> Line | None:
        """The connection on which a frame has arrived; None if it is closed."""
        descriptor = int(str(frame.get("__fd")))
        if descriptor not in self._lines:
            for account in self._accounts:
                account.socket.hear()  # the event of the new connection may still be unread
        return self._lines.get(descriptor)

    def _overlong(self, account: Account, part: zmq.Frame) -> None:
        if line := self._line(part):
            self._cut_off(account, line.host, monotonic())

    def _size(self, frame: zmq.Frame) -> int:
        """Bytes of a frame on the wire (ZMTP 3.1, "framing")."""
        size = len(frame) + self._overhead
        return size + (2 if size < 256 else 9)

    def _on_event(self, account: Account, event: int, descriptor: int) -> None:
        if line := account.lines.get(descriptor):
            self._forget(account, descriptor, line)
        if event != zmq.EVENT_DISCONNECTED:
            with suppress(OSError), borrowed(descriptor) as connection:
                account.lines[descriptor] = self._lines[descriptor] = Line(*_peer(connection))

    def _forget(self, account: Account, descriptor: int, line: Line) -> None:
        del account.lines[descriptor]
        if self._lines.get(descriptor) is line:
            del self._lines[descriptor]

    def _book(self) -> None:
        self._due = monotonic() + loop.next_tick(TICK_S)
        asyncio.get_running_loop().call_at(self._due, self._look)

    def _look(self) -> None:
        now = monotonic()
        self._barred = {host: until for host, until in self._barred.items() if now < until}
        for account in self._accounts:
            if account.socket.zmq.closed:
                for descriptor, line in [*account.lines.items()]:
                    self._forget(account, descriptor, line)
            else:
                self._judge(account, now)
        self._accounts = [account for account in self._accounts if not account.socket.zmq.closed]
        if self._accounts:
            self._book()

    def _judge(self, account: Account, now: float) -> None:
        owed: Counter[str] = Counter()
        for descriptor, line in [*account.lines.items()]:
            try:
                waiting = max(0, _received(descriptor, line) - GREETING - line.ended)
            except OSError:
                self._forget(account, descriptor, line)  # libzmq does not report connections that this node closes
                continue
            moves = line.ended != line.before or now > self._due + LATE_S
            owed[line.host] += waiting // MOVING if moves else waiting
            line.before = line.ended
        while owed.total() > account.most:
            [(host, _)] = owed.most_common(1)
            self._cut_off(account, host, now)
            del owed[host]

    def _cut_off(self, account: Account, host: str, now: float) -> None:
        self._note(host, Cause.ENDLESS)
        self._barred[host] = now + BARRED_S
        for descriptor, line in account.lines.items():
            if line.host == host:
                with suppress(OSError), borrowed(descriptor) as connection:
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, ABRUPTLY)
                    connection.shutdown(socket.SHUT_RDWR)


def _peer(connection: socket.socket) -> tuple[str, int]:
    """The host and port of the other end. Raises `OSError`."""
    match connection.getpeername():
        case (str(host), int(port), *_):
            return canonical(host), port
    raise OSError("no connection of libzmq")


def _received(descriptor: int, line: Line) -> int:
    """Bytes that libzmq has read from a connection. Raises `OSError` if its descriptor now belongs to another one."""
    with borrowed(descriptor) as connection:
        if _peer(connection) != (line.host, line.port):
            raise OSError("another connection")
        info = connection.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, RECEIVED.stop)
        unread = fcntl.ioctl(descriptor, termios.FIONREAD, bytes(4))
        return int.from_bytes(info[RECEIVED], sys.byteorder) - int.from_bytes(unread, sys.byteorder)
