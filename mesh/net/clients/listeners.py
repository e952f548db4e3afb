"""Listeners: the sockets at a node's ports for clients, and its certificate."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Iterator
from contextlib import ExitStack

from mesh.config import Config
from mesh.config.port import PORTS
from mesh.net.clients.tls import Certificate
from mesh.net.listen import listen, port_of
from mesh.net.metrics import Metric, Values, gauge
from mesh.net.service import Service

ANSWER_S = 2.0
"""Seconds in which a listener of this node must answer."""
REST_S = 4.0
"""Seconds between two test connections to a listener."""


class Listeners(Service):
    """Opens the sockets that `mesh.config.port` lists, or takes them from the process that has started this worker."""

    def __init__(self, config: Config) -> None:
        """Raises `ConfigError` if a port is taken, or the certificate is invalid."""
        self.sockets: dict[str, socket.socket] = {}
        """The sockets by the names of their ports. A worker also has `OWN`."""
        wanted, patience_s = [it for it in PORTS.values() if it.address(config)], config.limits.player_lag_s
        with ExitStack() as opened:
            for name, descriptor in config.worker.sockets.items() if config.worker else ():
                self.sockets[name] = opened.enter_context(socket.socket(fileno=descriptor))
            for port in () if config.worker else wanted:
                sock = listen(port.key, port.address(config), config.may_move(port.key), patience_s, port.udp)
                self.sockets[port.name] = opened.enter_context(sock)
            # A worker that starts again may read another configuration than the one for which its ports were opened.
            self.ports = {it.name: port_of(self.sockets[it.name]) for it in wanted if it.name in self.sockets}
            """The numbers of the open ports, by name."""
            self.certificate = Certificate(config.tls) if "https" in self.ports else None
            self._opened = opened.pop_all()

    @property
    def https(self) -> str:
        """The URL of the HTTPS port; "" if there is none."""
        return self.certificate.url(self.ports["https"]) if self.certificate else ""

    def metrics(self) -> Iterator[Metric]:
        expires: Values = self.certificate.expires if self.certificate else {}
        yield gauge("mesh_certificate_expiry_timestamp_seconds", "When the TLS certificate expires.", expires)

    async def stop(self) -> None:
        self._opened.close()


def answers(key: str, listener: socket.socket, hello: bytes) -> Callable[[], Awaitable[str]]:
    """Check whether a listener of this node accepts a connection, and answers `hello` or disconnects."""
    host, port = listener.getsockname()[:2]
    if host in ("::", "0.0.0.0"):
        v6_alone = host == "::" and listener.getsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY)
        host = "::1" if v6_alone else "127.0.0.1"

    async def check() -> str:
        await asyncio.sleep(REST_S)
        try:
            async with asyncio.timeout(ANSWER_S):
                reader, writer = await asyncio.open_connection(host, port)
                try:
                    writer.write(hello)
                    await reader.read(1)
                finally:
                    writer.transport.abort()
        except (TimeoutError, ConnectionRefusedError):
            return f"{key} does not answer itself"
        except OSError:
            # This node could not connect, or the listener disconnected. Neither proves a problem of the listener.
            pass
        return ""

    return check
