"""Ports: the table of the ports for clients, from which the node, its workers and its URLs follow."""

from typing import NamedTuple

from mesh.config.section import Config


class Port(NamedTuple):
    """A port for clients."""

    name: str
    """The scheme of its URLs, and the section of the configuration whose `listen` has its address."""
    tls: bool = False
    """Whether it speaks TLS. It is only open if the node has a certificate."""
    udp: bool = False

    @property
    def key(self) -> str:
        """The key of its address in the configuration."""
        return f"{self.name}.listen"

    def address(self, config: Config) -> str:
        """Its configured address, as HOST:PORT; "" if it is not open."""
        return "" if self.tls and not config.tls.cert else str(getattr(config, self.name).listen)


PORTS = {port.name: port for port in (Port("rtmp"), Port("http"), Port("rtmps", tls=True), Port("https", tls=True))}
