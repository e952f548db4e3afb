"""TLS for clients, around any asyncio protocol.

asyncio's own TLS does not give access to its encryption. With this module, the fan-out can encrypt data for a player
and write it to the socket, and the socket reader can decrypt what it has read from a publisher's socket.
"""

import asyncio
import logging
import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from os import stat
from pathlib import Path
from time import monotonic
from typing import Any, Protocol, cast

from cryptography import x509

from mesh.config import Address, TlsConfig
from mesh.errors import ConfigError
from mesh.net.listen import BACKLOG, begin, port_of

logger = logging.getLogger("mesh.tls")

HANDSHAKE_S = 10.0
"""Seconds in which a client must finish its handshake."""
LOOK_S = 1.0
"""Shortest time between two checks of the certificate's files, in seconds."""
SECTIONS = "rtmps", "https"
"""The sections of the configuration that have a port for TLS."""
HTTPS = 443
READ = 256 << 10
RECORD = 16 << 10
"""Bytes that OpenSSL encrypts at once (RFC 8446, section 5.1)."""


class Certificate:
    """The node's certificate. New connections use the newest valid version of its files."""

    def __init__(self, config: TlsConfig) -> None:
        """Raises `ConfigError` if the files contain no certificate with its key."""
        self._config = config
        self._seen = self._marks()
        self._looked_at = monotonic()
        self._context = self._load()

    @property
    def context(self) -> ssl.SSLContext:
        """The TLS context for the next connection."""
        now = monotonic()
        if now > self._looked_at + LOOK_S:
            self._looked_at = now
            if (marks := self._marks()) != self._seen:
                self._seen = marks
                self._renew()
        return self._context

    def url(self, port: int) -> str:
        """The URL of HTTPS at this port, with the first name in the certificate; "" if that is no single host."""
        try:
            certificate = x509.load_pem_x509_certificate(Path(self._config.cert).read_bytes())
            names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
            name = names.get_values_for_type(x509.DNSName)[0]
        except (OSError, ValueError, IndexError, x509.ExtensionNotFound):
            return ""
        return "" if "*" in name else f"https://{name}" if port == HTTPS else f"https://{Address(name, port)}"

    def _renew(self) -> None:
        try:
            self._context = self._load()
            logger.info("using the new certificate in %s", self._config.cert)
        except ConfigError as error:
            logger.error("%s; the previous certificate stays in use", error)

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.set_alpn_protocols(["http/1.1"])
        cert, key = self._config.cert, self._config.key
        try:
            context.load_cert_chain(cert, key, password=lambda: "")
        except ssl.SSLError as error:
            reason = (error.reason or "no PEM").replace("_", " ").lower()
            raise ConfigError(f"tls.cert: {cert} and {key} are no certificate and its key: {reason}") from None
        except OSError as error:
            raise ConfigError(f"tls.cert: {cert} and {key} cannot be read: {error.strerror}") from None
        return context

    def _marks(self) -> list[tuple[int, int]]:
        """The modification times and inodes of the files, which change when these are written or replaced."""
        marks = []
        for path in (self._config.cert, self._config.key):
            try:
                status = stat(path)
                marks.append((status.st_mtime_ns, status.st_ino))
            except OSError:
                marks.append((0, 0))
        return marks


class Inner(Protocol):
    """The protocol inside a TLS connection."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None: ...
    def connection_lost(self, error: Exception | None) -> None: ...
    def data_received(self, data: bytes) -> None: ...
    def pause_writing(self) -> None: ...
    def resume_writing(self) -> None: ...


class TlsConnection(asyncio.Protocol):
    """The server side of one TLS connection: decrypts data for an inner protocol, and encrypts what that one writes."""

    def __init__(self, context: ssl.SSLContext, inner: Inner) -> None:
        self._context = context
        self._inner = inner
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._transport: asyncio.Transport
        self._handshake: asyncio.TimerHandle | None = None
        self._taken = False
        """Whether only the fan-out writes to the socket."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._handshake = asyncio.get_running_loop().call_later(HANDSHAKE_S, self._transport.abort)

    def connection_lost(self, error: Exception | None) -> None:
        if self._handshake:
            self._handshake.cancel()
        else:
            self._inner.connection_lost(error)

    def pause_writing(self) -> None:
        if not self._handshake:
            self._inner.pause_writing()

    def resume_writing(self) -> None:
        if not self._handshake:
            self._inner.resume_writing()

    def data_received(self, data: bytes | memoryview) -> None:
        """Decrypt bytes, which come from the event loop or the socket reader."""
        self._incoming.write(data)
        try:
            if self._handshake:
                self._tls.do_handshake()
                self._handshake.cancel()
                self._handshake = None
                self._flush()
                self._inner.connection_made(TlsTransport(self, self._transport, self._context))
            while data := self._tls.read(READ):
                self._inner.data_received(data)
            self._transport.close()
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError as error:
            logger.debug("a client was disconnected: %s", error.reason)
            self._flush()
            self._transport.close()
        self._flush()

    receive = data_received

    def close(self, reason: str) -> None:
        """Note that the socket reader has found the connection closed."""
        cast(Any, self._inner).close(reason)

    def take(self) -> None:
        """Let only the fan-out write to the socket from now on."""
        self._taken = True

    def encrypt(self, data: bytes | memoryview) -> bytes:
        """Encrypt bytes. The result must be written to the socket completely, and in this order."""
        if len(data) <= RECORD:
            self._tls.write(data)
        else:
            view = memoryview(data)
            for start in range(0, len(view), RECORD):
                self._tls.write(view[start : start + RECORD])
        return self._outgoing.read()

    def end(self) -> bytes:
        """The bytes that end the connection, and prove to the client that nothing is missing (close_notify)."""
        with suppress(ssl.SSLError):  # the client's close_notify has not arrived yet
            self._tls.unwrap()
        return self._outgoing.read()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Encrypt and send bytes of the inner protocol."""
        if data and not self._taken and not self._transport.is_closing():
            self._transport.write(self.encrypt(bytes(data)))

    def finish(self) -> None:
        """Close the connection properly."""
        if not self._transport.is_closing():
            if not self._taken:
                self._transport.write(self.end())
            self._transport.close()

    def _flush(self) -> None:
        if self._outgoing.pending and not self._taken and not self._transport.is_closing():
            self._transport.write(self._outgoing.read())


class TlsTransport(asyncio.Transport):
    """The transport to which the inner protocol writes."""

    def __init__(self, connection: TlsConnection, plain: asyncio.Transport, context: ssl.SSLContext) -> None:
        super().__init__({"tls": connection, "sslcontext": context})
        self._connection = connection
        self._plain = plain
        self.abort = plain.abort  # type: ignore[method-assign]
        self.get_write_buffer_size = plain.get_write_buffer_size  # type: ignore[method-assign]
        self.is_closing = plain.is_closing  # type: ignore[method-assign]
        self.is_reading = plain.is_reading  # type: ignore[method-assign]
        self.pause_reading = plain.pause_reading  # type: ignore[method-assign]
        self.resume_reading = plain.resume_reading  # type: ignore[method-assign]
        self.set_write_buffer_limits = plain.set_write_buffer_limits  # type: ignore[method-assign]

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        return super().get_extra_info(name) or self._plain.get_extra_info(name, default)

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self._connection.write(data)

    def get_protocol(self) -> Any:
        return self._connection._inner

    def can_write_eof(self) -> bool:
        return False

    def close(self) -> None:
        self._connection.finish()


def taken(transport: asyncio.BaseTransport) -> TlsConnection | None:
    """Let the fan-out write to a connection's socket; return the encryption, or None if it has none."""
    connection: TlsConnection | None = transport.get_extra_info("tls")
    if connection:
        connection.take()
    return connection


class SecurePorts:
    """The ports for TLS clients; there are none without a certificate."""

    def __init__(self, config: TlsConfig, listener: Callable[[str], socket.socket]) -> None:
        """`listener` returns the socket for a section of the configuration. Raises `ConfigError`."""
        self._certificate = Certificate(config) if config.cert else None
        self.sockets = {section: listener(section) for section in SECTIONS if self._certificate}
        self._servers: list[asyncio.Server] = []

    @property
    def url(self) -> str:
        """The URL of the HTTPS port; "" if there is none."""
        return self._certificate.url(port_of(self.sockets["https"])) if self._certificate else ""

    @property
    def rtmps(self) -> int:
        """The port for RTMPS; 0 if there is none."""
        return port_of(self.sockets["rtmps"]) if self._certificate else 0

    async def serve(self, name: str, protocol: Callable[[], Any]) -> None:
        """Accept TLS connections on the port `name` (rtmps or https), and run this protocol in them."""
        if certificate := self._certificate:
            listener = begin(f"{name}.listen", self.sockets[name])
            server = asyncio.get_running_loop().create_server(
                lambda: TlsConnection(certificate.context, protocol()), sock=listener, backlog=BACKLOG
            )
            self._servers.append(await server)

    def close(self) -> None:
        """Accept no new connections."""
        for server in self._servers:
            server.close()
