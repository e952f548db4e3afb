"""Advertised addresses: finds the addresses at which other nodes can reach this one, and notices when they change."""

import asyncio
import logging
from collections.abc import Callable

from mesh.config import Address
from mesh.config.section import MeshConfig
from mesh.net.addresses import usable

logger = logging.getLogger("mesh.gossip")

LOOK_S = 1.0
"""Seconds between two checks of the interfaces: less than the silence after which other nodes look for this one."""
MAX_ADDRESSES = 16
"""Most addresses in a node's metadata."""
EVERYWHERE = {"", "0.0.0.0", "::"}
"""Hosts that stand for all addresses of this host."""


def advertised(config: MeshConfig) -> tuple[str, ...]:
    """The configured address, or else all addresses of this host, best first."""
    host = config.advertise or Address.parse(config.listen).host
    return (host,) if config.advertise or host not in EVERYWHERE else tuple(usable()[:MAX_ADDRESSES])


async def watch_addresses(config: MeshConfig, moved: Callable[[tuple[str, ...]], None]) -> None:
    """Call `moved` with the new addresses after each change, until cancelled."""
    known = advertised(config)
    while True:
        await asyncio.sleep(LOOK_S)
        if known != (now := advertised(config)):
            logger.info("this node is now at %s; it was at %s", ", ".join(now) or "no address", ", ".join(known))
            known = now
            moved(now)
