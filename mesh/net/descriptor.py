"""File descriptors: raises their limit, and reserves some for the node itself.

A node without free descriptors can neither measure its load nor connect to other nodes. The kernel always assigns the
lowest free number. So if the descriptor of a new client has a number near the limit, nearly all are in use.
"""

import asyncio
import errno
import fcntl
import os
import resource
import socket
import sys
import termios
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from mesh.errors import NoRoom
from mesh.net import loop

MAX_FILES = 1 << 20
"""The highest limit that is set, even if the system allows more."""
SPARE = 20
"""1/SPARE of all descriptors is reserved for the node itself, but at least `MIN_SPARE`."""
MIN_SPARE = 64
OPEN = "/proc/self/fd"


def raise_limit() -> None:
    """Raise the limit as far as possible: each client needs one or two descriptors, and each other node several."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    most = MAX_FILES if hard == resource.RLIM_INFINITY else min(hard, MAX_FILES)
    if soft < most:
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, hard))


async def shortage() -> str:
    """Why this node should get no more clients, if only the reserved descriptors are free; otherwise ""."""
    limit, most = _limits()
    try:
        # Since Linux 6.2, the size of this folder is the number of its entries.
        used = os.stat(OPEN).st_size or len(os.listdir(OPEN))
    except OSError as error:
        used = limit if error.errno == errno.EMFILE else 0
    return f"out of file descriptors: {used} of {limit}" if used >= most else ""


def check(number: int) -> None:
    """Raise `NoRoom` if the descriptor of a new client is in the upper half of the reserved ones.

    The lower half is for clients that still arrive after `shortage` has reported the problem.
    """
    limit, most = _limits()
    if number >= (most + limit) // 2:
        raise NoRoom(f"out of file descriptors: all but {limit - number} of {limit} are in use")


@contextmanager
def borrowed(descriptor: int) -> Iterator[socket.socket]:
    """Use a TCP connection for a moment that others own, like libzmq. Raises `OSError` if there is none."""
    connection = socket.socket(socket.AF_INET6, socket.SOCK_STREAM, 0, fileno=descriptor)  # works for IPv4 too
    try:
        yield connection
    finally:
        connection.detach()


def duplicate(transport: asyncio.BaseTransport) -> socket.socket:
    """Duplicate the socket of a transport, because asyncio does not allow others to watch it. Raises `NoRoom`."""
    try:
        sock = socket.socket(fileno=os.dup(transport.get_extra_info("socket").fileno()))
    except OSError as error:
        raise NoRoom(f"out of file descriptors: {error.strerror}") from None
    try:
        check(sock.fileno())
    except NoRoom:
        sock.close()
        raise
    sock.setblocking(False)
    return sock


def untaken(sock: socket.socket) -> int:
    """The bytes in the kernel that the client of a socket has not accepted yet; 0 if the socket is closed.

    A socket that becomes writable does not show that they get fewer. The kernel waits until a third of its buffer is
    free, which may take a minute on a slow link.
    """
    try:
        return int.from_bytes(fcntl.ioctl(sock, termios.TIOCOUTQ, bytes(4)), sys.byteorder)
    except (OSError, ValueError):
        return 0


def complain(running: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Report an error in the event loop, unless it is a lack of descriptors, which `shortage` reports."""
    error = context.get("exception")
    if error is None:
        running.default_exception_handler(context)
    elif getattr(error, "errno", 0) not in (errno.EMFILE, errno.ENFILE):
        loop.report(error)


def _limits() -> tuple[int, int]:
    """The limit for all descriptors, and the number that clients may use."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return limit, limit - max(MIN_SPARE, limit // SPARE)
