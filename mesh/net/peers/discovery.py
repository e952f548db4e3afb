"""Discovery: finds addresses to try, from seeds, from other nodes on the same host, and by multicast DNS.

The membership then finds out whether a node of this mesh answers there. If a service disappears from multicast DNS, its
node may still run. So no address is ever withdrawn.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from math import inf
from time import monotonic
from typing import Any

import zeroconf
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from mesh.config import MESH_PORT, Address
from mesh.config.section import MeshConfig
from mesh.control.url import is_ip
from mesh.gossip.tables import Tables
from mesh.net import loop
from mesh.net.addresses import on_the_lan, parse_ip, resolve
from mesh.net.peers.advertised import LOOK_S
from mesh.net.peers.state import NodeState

logger = logging.getLogger("mesh.discovery")
logging.getLogger("zeroconf").setLevel(logging.ERROR)  # it logs a traceback for each network that disappears

SERVICE = "_mediamesh._tcp.local."
RESOLVE_S = 30.0
"""Seconds between two lookups of the seeds' names."""
RETRY_S = 2.0
"""Seconds between two lookups of a name that cannot be resolved."""
ANSWER_S = 3.0
"""Seconds after which a seed that does not answer is logged."""
REPEAT_S = 600.0
"""Seconds between two log lines about one seed."""
SIBLINGS_S = 2.0
ALONE_S = 10.0
"""Seconds after which a node without any others logs a possible reason."""
REQUEST_MS = 3000

Found = Callable[[Iterable[Address], bool], None]


class Discovery:
    """Finds addresses of other nodes."""

    def __init__(
        self, config: MeshConfig, state: NodeState, tables: Tables, found: Found, silent: Callable[[Address], bool]
    ) -> None:
        """`found` gets addresses of control sockets, often repeatedly, and whether they must be tried for ever.

        `silent` says whether no node has answered at an address.
        """
        self._config = config
        self._state = state
        self._tables = tables
        self._found = found
        self._silent = silent
        self._siblings: set[Address] = set()
        """The addresses of the other nodes on this host, at the last check."""

    async def run(self) -> None:
        """Look for nodes until cancelled."""
        self._found(self._state.peers(self._config.name), True)
        chores = [self._resolve(Address.parse(seed, MESH_PORT)) for seed in self._config.seeds]
        if self._config.mdns:
            chores += [loop.every(SIBLINGS_S, self._meet_siblings), self._multicast(), self._say_if_alone()]
        await loop.together(*chores)

    async def _resolve(self, seed: Address) -> None:
        """Resolve a seed regularly, and try its addresses; log if that leads to no node."""
        named_at = -inf
        while True:
            found: list[Address] = []
            with loop.contained():
                found = await resolve(seed)
                self._found(found, is_ip(seed.host))  # the addresses of a name may change, and old ones must not add up
            if found:
                await asyncio.sleep(ANSWER_S)
            if not all(map(self._silent, found)):
                named_at = -inf
            elif monotonic() >= named_at + REPEAT_S:
                named_at = monotonic()
                problem = f"no node answers at {seed}" if found else f"cannot resolve {seed.host}"
                logger.warning("mesh.seeds: %s", problem)
            await asyncio.sleep(RESOLVE_S if found else RETRY_S)

    def _meet_siblings(self) -> None:
        """Try the other nodes on this host, which works without a network."""
        known, self._siblings = self._siblings, {*self._state.siblings(self._config.name)}
        self._found(self._siblings - known, False)

    async def _multicast(self) -> None:
        """Announce this node and look for others by multicast DNS, on all present interfaces."""
        level = logging.WARNING
        while True:
            if addresses := self._interfaces():
                try:
                    await self._announce(addresses)
                except Exception as error:  # a missing interface, a duplicate name, or invalid data
                    logger.log(level, "multicast DNS failed: %r", error)
                    level = logging.DEBUG
            await asyncio.sleep(LOOK_S)

    async def _say_if_alone(self) -> None:
        """Log once what to do if this node finds no others, because many networks do not support multicast."""
        await asyncio.sleep(ALONE_S)
        name = self._config.name
        if not self._config.seeds and not any(id != self._tables.me for id in self._tables.members):
            logger.info("no other node of mesh %r in %g s; if there are any, name one: mesh.seeds=HOST", name, ALONE_S)

    async def _announce(self, addresses: list[str]) -> None:
        """Announce this node on these interfaces until they change."""
        dns = AsyncZeroconf(interfaces=addresses, ip_version=zeroconf.IPVersion.All)
        tasks = loop.Tasks()

        def heard(service_type: str, name: str, state_change: zeroconf.ServiceStateChange, **_: Any) -> None:
            if state_change is not zeroconf.ServiceStateChange.Removed and name.endswith(f".{SERVICE}"):
                tasks.spawn(self._ask(dns, name))

        browser = AsyncServiceBrowser(dns.zeroconf, SERVICE, handlers=[heard])
        try:
            await dns.async_register_service(self._service())
            while addresses == self._interfaces():  # noqa: ASYNC110 - there is no event for them
                await asyncio.sleep(LOOK_S)
        finally:
            await tasks.close()
            await browser.async_cancel()
            await dns.async_close()

    async def _ask(self, dns: AsyncZeroconf, name: str) -> None:
        """Try the addresses of a service, if it is another node of this mesh."""
        service = AsyncServiceInfo(SERVICE, name)
        if not await service.async_request(dns.zeroconf, REQUEST_MS):
            return
        text = service.decoded_properties
        if text.get("mesh") != self._config.name or text.get("id") == self._tables.me or not service.port:
            return
        hosts = [*(text.get("host") or "").split(), *service.parsed_scoped_addresses(zeroconf.IPVersion.All)]
        self._found([Address(host, service.port) for host in hosts], False)

    def _interfaces(self) -> list[str]:
        """The addresses at which hosts on the same network reach this node."""
        found, host = on_the_lan(), Address.parse(self._config.listen).host
        ip = parse_ip(host)
        return [address for address in found if ip is None or ip.is_unspecified or parse_ip(address) == ip]

    def _service(self) -> AsyncServiceInfo:
        metadata = self._tables.members[self._tables.me].metadata
        hosts = dict.fromkeys([*metadata.addresses, *([] if self._config.advertise else self._interfaces())])
        ips = [host.partition("%")[0] for host in hosts if is_ip(host)]
        named = [host for host in hosts if not is_ip(host)]
        text = {"mesh": self._config.name, "id": metadata.id, "host": " ".join(named)}
        server = f"{metadata.id}.local."
        return AsyncServiceInfo(
            SERVICE, f"{metadata.id}.{SERVICE}", metadata.control, properties=text, parsed_addresses=ips, server=server
        )
