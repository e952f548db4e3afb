"""Connection: the socket of one client, which follows redirects to other servers."""

import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cache
from time import monotonic
from typing import Any, Protocol
from urllib.parse import urlsplit

from mesh.errors import ProtocolError
from tools.bench.load.loop import Loop
from tools.bench.load.wire import PORTS, Redirected, Refused

HOPS = 5
"""Most redirects that a client follows."""


class Wire(Protocol):
    """The protocol of a player or publisher, without I/O."""

    def data_to_send(self) -> bytes:
        """Return the bytes that must be sent now."""

    def receive(self, data: bytes) -> Any:
        """Handle received bytes. Raises `Redirected`, `Refused` or `ProtocolError`."""


@cache
def resolve(host: str, port: int) -> tuple[socket.AddressFamily, Any]:
    """Resolve a host name to its first address, which is cached."""
    family, *_, address = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)[0]
    return family, address


class Connection:
    """Connects to a URL, and exchanges the bytes of its protocol with the server."""

    READ = 256 << 10
    """Most bytes of one read."""

    def __init__(self, loop: Loop, url: str, wire: Callable[[str], Wire]) -> None:
        self.began_at = monotonic()
        self.redirects = 0
        self.error = ""
        """Why the connection is closed; "" while it is open."""
        self._loop = loop
        self._make_wire = wire
        self._unsent = b""
        self._open(url)

    def close(self, reason: str) -> None:
        """Disconnect; the report counts the reasons. May be called repeatedly."""
        if not self.error:
            self.error = reason
            self._hang_up()

    def _open(self, url: str) -> None:
        parts = urlsplit(url)
        try:
            self._wire = self._make_wire(url)
            family, address = resolve(parts.hostname or "", parts.port or PORTS[parts.scheme])
            self._socket = socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            with suppress(BlockingIOError):
                self._socket.connect(address)
        except OSError as error:
            self.error = error.strerror or str(error)
            return
        except (ValueError, LookupError):  # the server has sent an invalid URL
            self.error = f"no address to play or publish: {url[:100]}"
            return
        self._unsent = self._wire.data_to_send()
        self._loop.watch(self._socket.fileno(), True, self._ready)

    def _hang_up(self) -> None:
        self._loop.forget(self._socket.fileno())
        self._socket.close()

    def _ready(self) -> None:
        """Write and read, because the socket is ready for it."""
        try:
            if self._unsent:
                self._write(b"")
            self._read()
        except BlockingIOError:
            if not self._unsent:
                self._loop.watch(self._socket.fileno(), False, self._ready)
        except OSError as error:
            self.close(error.strerror or str(error))

    def _read(self) -> None:
        data = self._socket.recv(self.READ)
        if not data:
            self.close("closed by the server")
            return
        try:
            self._received(self._wire.receive(data))
            self._write(self._wire.data_to_send())
        except Redirected as elsewhere:
            self._hang_up()
            self.redirects += 1
            if self.redirects > HOPS:
                self.error = f"redirected more than {HOPS} times"
            else:
                self._open(str(elsewhere))
        except (Refused, ProtocolError) as refusal:
            self.close(str(refusal))

    def _received(self, tags: Iterable[Any] | None) -> None:
        """Handle the result of `Wire.receive`."""
        raise NotImplementedError

    def _write(self, data: bytes) -> None:
        """Send bytes, and keep those that the socket does not accept yet."""
        if self.error or not (data or self._unsent):
            return
        unsent = self._unsent + data if self._unsent else data
        try:
            self._unsent = unsent[self._socket.send(unsent) :]
        except BlockingIOError:
            self._unsent = unsent
        if self._unsent:
            self._loop.watch(self._socket.fileno(), True, self._ready)
