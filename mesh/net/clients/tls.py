"""TLS for clients: the certificate, and the encryption of one connection.

asyncio's own TLS does not give access to its encryption. With this module, the fan-out can encrypt data for a player
and write it to the socket, and the socket reader can decrypt what it has read from a publisher's socket.
"""

import logging
import ssl
from contextlib import suppress
from os import stat
from pathlib import Path
from time import monotonic

from cryptography import x509

from mesh.config import Address
from mesh.config.section import TlsConfig
from mesh.errors import ConfigError

logger = logging.getLogger("mesh.tls")

LOOK_S = 1.0
"""Shortest time between two checks of the certificate's files, in seconds."""
HTTPS = 443
RECORD = 16 << 10
"""Bytes that OpenSSL encrypts at once (RFC 8446, section 5.1)."""


class Certificate:
    """The node's certificate. New connections use the newest valid version of its files."""

    def __init__(self, config: TlsConfig) -> None:
        """Raises `ConfigError` if the files contain no certificate with its key."""
        self._config = config
        self._seen = self._marks()
        self._looked_at = monotonic()
        self._load()

    @property
    def expires(self) -> float:
        """When the certificate for the next connection expires, in seconds since 1970."""
        self._look()
        return self._leaf.not_valid_after_utc.timestamp()

    @property
    def context(self) -> ssl.SSLContext:
        """The TLS context for the next connection."""
        self._look()
        return self._context

    @property
    def names(self) -> list[str]:
        """The host names in the certificate."""
        try:
            names = self._leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        except (ValueError, x509.ExtensionNotFound):
            return []
        return names.get_values_for_type(x509.DNSName)

    def url(self, port: int) -> str:
        """The URL of HTTPS at this port, with the first name in the certificate; "" if that is no single host."""
        name = next(iter(self.names), "*")
        return "" if "*" in name else f"https://{name}" if port == HTTPS else f"https://{Address(name, port)}"

    def _look(self) -> None:
        now = monotonic()
        if now > self._looked_at + LOOK_S:
            self._looked_at = now
            if (marks := self._marks()) != self._seen:
                self._seen = marks
                self._renew()

    def _renew(self) -> None:
        try:
            self._load()
            logger.info("using the new certificate in %s", self._config.cert)
        except ConfigError as error:
            logger.error("%s; the previous certificate stays in use", error)

    def _load(self) -> None:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.set_alpn_protocols(["http/1.1"])
        cert, key = self._config.cert, self._config.key
        try:
            context.load_cert_chain(cert, key, password=lambda: "")
            leaf = x509.load_pem_x509_certificate(Path(cert).read_bytes())
        except ssl.SSLError as error:
            reason = (error.reason or "no PEM").replace("_", " ").lower()
            raise ConfigError(f"tls.cert: {cert} and {key} are no certificate and its key: {reason}") from None
        except OSError as error:
            raise ConfigError(f"tls.cert: {cert} and {key} cannot be read: {error.strerror}") from None
        except ValueError as error:
            raise ConfigError(f"tls.cert: {cert} is no valid certificate: {error}") from None
        self._context, self._leaf = context, leaf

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


class Tls:
    """The server side of one TLS connection, without I/O. It works record by record, as its buffers never shrink."""

    def __init__(self, context: ssl.SSLContext) -> None:
        self.context = context
        self.established = False
        """Whether the handshake is done."""
        self.ended = False
        """Whether the client has closed the connection properly."""
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)

    def decrypt(self, data: bytes | memoryview) -> bytes:
        """The client's data in these bytes from the socket. Send `output` afterwards. Raises `SSLError`."""
        view, found = memoryview(data), []
        for start in range(0, len(view), RECORD):
            self._incoming.write(view[start : start + RECORD])
            try:
                if not self.established:
                    self._tls.do_handshake()
                    self.established = True
                while record := self._tls.read(RECORD):
                    found.append(record)
                self.ended = True
                break
            except ssl.SSLWantReadError:
                continue
        return b"".join(found)

    def encrypt(self, data: bytes | memoryview) -> bytes:
        """Encrypt bytes. The result must be written to the socket completely, and in this order."""
        if len(data) > RECORD:
            view = memoryview(data)
            return b"".join([self.encrypt(view[start : start + RECORD]) for start in range(0, len(view), RECORD)])
        self._tls.write(data)
        return self._outgoing.read()

    def output(self) -> bytes:
        """Take the bytes that TLS itself has to send, like those of the handshake."""
        return self._outgoing.read()

    def end(self) -> bytes:
        """The bytes that end the connection, and prove to the client that nothing is missing (close_notify)."""
        with suppress(ssl.SSLError):  # the client's close_notify has not arrived yet
            self._tls.unwrap()
        return self._outgoing.read()
