"""Ports: finds three successive free ports, on which a node listens for other nodes."""

import logging
from contextlib import ExitStack

from mesh.config import Address, Config
from mesh.errors import ConfigError
from mesh.net.listen import NEXT, listen, port_of

logger = logging.getLogger("mesh.listen")

PORTS = 3
"""Number of ports: for control, gossip and media."""


def free_ports(config: Config) -> tuple[int, int, int]:
    """The ports to listen on: the configured ones, or any free ones for port 0.

    If the configuration allows it, the next free ones are used. Otherwise raises `ConfigError` if one is taken.
    """
    host, port = Address.parse(config.mesh.listen)
    tries = NEXT if port and config.may_move("mesh.listen") else 1
    for base in range(port, port + tries * PORTS, PORTS):
        try:
            ports = _free(host, base)
            if base != port:
                logger.warning("mesh.listen: port %d is taken, listening on %d", port, base)
            return ports
        except ConfigError as error:
            reason = error
    raise reason


def _free(host: str, base: int) -> tuple[int, int, int]:
    """Open three ports to test whether they are free, and close them again."""
    addresses = [str(Address(host, base + number if base else 0)) for number in range(PORTS)]
    with ExitStack() as held:
        control, gossip, media = [port_of(held.enter_context(listen("mesh.listen", it))) for it in addresses]
        return control, gossip, media
