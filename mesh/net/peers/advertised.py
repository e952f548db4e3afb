"""AdvertisedAddresses: finds the addresses at which other nodes can reach this one, and notices when they change."""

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
EVERYWHERE = {"0.0.0.0", "::"}
"""Hosts that stand for all addresses of this host."""


class AdvertisedAddresses:
    """The configured address, or all addresses of this host."""

    def __init__(self, config: MeshConfig) -> None:
        host = Address.parse(config.listen).host
        chosen = config.advertise or ("" if host in EVERYWHERE else host)
        self._chosen = (chosen,) if chosen else ()

    @property
    def addresses(self) -> tuple[str, ...]:
        """The addresses, best first."""
        return self._chosen or tuple(usable()[:MAX_ADDRESSES])

    async def run(self, moved: Callable[[tuple[str, ...]], None]) -> None:
        """Call `moved` with the new addresses after each change, until cancelled."""
        known = self.addresses
        while not self._chosen:
            await asyncio.sleep(LOOK_S)
            if known != (now := self.addresses):
                logger.info("this node is now at %s; it was at %s", ", ".join(now) or "no address", ", ".join(known))
                known = now
                moved(now)
