"""Doctor: finds out which nodes can connect to each other, for `meshctl doctor`."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from time import monotonic

from msgspec.structs import replace

from mesh.config import MESH_PORT, Address
from mesh.config.section import MeshConfig
from mesh.control.doctor import (
    PORTS,
    AdvertisedAddress,
    AskReach,
    ConnectionProblem,
    Examination,
    Finding,
    PeerReport,
    PortState,
    Reach,
    SeedReport,
    diagnose,
)
from mesh.control.drain import STRANDED, TIED, AskForecast, Forecast, strands
from mesh.control.url import ClientPath, for_others
from mesh.gossip.member import Member, NodeMetadata
from mesh.gossip.message import PROTO
from mesh.net.addresses import name_servers, resolve
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.probe import probe_all

TIMEOUT_S = 2.0
"""Seconds that peers have to try this node's addresses: twice what one peer may need."""
LOOK_UP_S = 0.9
"""Seconds in which the name server must resolve a seed; to probe its addresses may take a second more."""
RECENT_S = 120.0
"""Seconds for which a connection problem counts as current; a lasting one recurs at least every 30 s."""
MAX_PEERS = 100
"""Most peers to which this node tries to connect."""


class Doctor:
    """Checks the connections of this node, and helps other nodes with their own checks."""

    def __init__(self, config: MeshConfig, gossip: Gossip) -> None:
        self._config = config
        self._gossip = gossip
        self._one = asyncio.Lock()
        self._helped: set[str] = set()
        """Nodes whose addresses this node is trying now."""
        gossip.questions.answer(AskReach, self._help)

    async def examine(self) -> Examination:
        """Check all connections of this node; simultaneous calls wait for each other."""
        async with self._one:
            reach, seeds, peers = await asyncio.gather(self._ask_all(), self._seeds(), self._peers())
            gossip, known = self._gossip, self._gossip.security.problems.known
            now = monotonic()
            found = Examination(
                node=gossip.tables.display_name(gossip.id),
                mesh=self._config.name,
                secret=gossip.security.encrypted,
                mdns=self._config.mdns,
                advertise=self._config.advertise,
                protocol_version=PROTO,
                protocol=PROTO,
                addresses=tuple(self._own(reach)),
                seeds=seeds,
                peers=peers,
                troubles=tuple(
                    ConnectionProblem(where, it.cause.suspect, it.sentence, it.times)
                    for where, it in known.items()
                    if now < it.last + RECENT_S
                ),
                suspects=(),
                partial=tuple(self._name(member) for member in self._living() if member.id not in reach),
            )
        return replace(found, suspects=diagnose(found))

    async def drains(self, way: ClientPath) -> list[Finding]:
        """The nodes whose drain would disconnect players; they may come to this one by the operator's `way`."""
        tables, forecasts = self._gossip.tables, await self._gossip.questions.ask(AskForecast(), Forecast)
        found = [(id, STRANDED) for id, it in forecasts.given.items() if it.stranded]
        found += [(tables.me, STRANDED)] * strands(tables, [way])
        found += [(id, TIED) for id, it in forecasts.given.items() if it.tied and not it.alone]
        return [Finding("drain", *it) for it in sorted({(tables.host_name(id), says) for id, says in found})]

    def _living(self) -> list[Member]:
        tables = self._gossip.tables
        return [m for m in tables.members.values() if m.id != tables.me and m.status.living][:MAX_PEERS]

    def _name(self, member: Member) -> str:
        return self._gossip.tables.display_name(member.id)

    async def _ask_all(self) -> dict[str, Reach]:
        """The addresses of this node to which each peer can connect, from the peers that answer in time."""
        peers = [member.id for member in self._living()]
        return (await self._gossip.questions.ask(AskReach(), Reach, peers, TIMEOUT_S)).given

    async def _help(self, node: str, asked: AskReach) -> Reach | None:
        """Try to connect to the addresses of a node that asks for it; ignore the same question while that lasts."""
        member = self._gossip.tables.members.get(node)
        if member is None or node in self._helped:
            return None
        self._helped.add(node)
        try:
            hosts = for_others(member.metadata.addresses)
            verdicts = await probe_all([address for host in hosts for _, address in _ports(host, member.metadata)])
            return Reach(tuple([(str(address), str(verdict)) for address, verdict in verdicts.items()]))
        finally:
            self._helped.discard(node)

    def _own(self, reach: dict[str, Reach]) -> Iterator[AdvertisedAddress]:
        members = self._gossip.tables.members
        said = {self._name(members[id]): dict(answer.rows) for id, answer in reach.items() if id in members}
        metadata = self._gossip.metadata
        for host in for_others(metadata.addresses):
            for port, address in _ports(host, metadata):
                found = [tuple(n for n, rows in said.items() if rows.get(str(address)) == v) for v in PortState]
                yield AdvertisedAddress(str(address), port, *found)

    async def _seeds(self) -> tuple[SeedReport, ...]:
        seeds = self._config.seeds
        named = dict(zip(seeds, await asyncio.gather(*map(_look_up, seeds)), strict=True))
        verdicts = await probe_all([address for addresses in named.values() for address in addresses or ()])
        return tuple(
            SeedReport(seed, str(address), str(verdicts[address]), self._who(address), self._trouble(address))
            for seed, addresses in named.items()
            for address in addresses or ()
        ) + tuple(
            SeedReport(seed, trouble=f"{_name_server()} does not answer" if addresses is None else "")
            for seed, addresses in named.items()
            if not addresses
        )

    def _who(self, address: Address) -> str:
        """The name of the node at this address."""
        for member in self._gossip.tables.members.values():
            route = self._gossip.route(member.id)
            if address in (route, *(Address(host, member.metadata.control) for host in member.metadata.addresses)):
                return self._name(member)
        return ""

    async def _peers(self) -> tuple[PeerReport, ...]:
        living = self._living()
        ends = {member.id: _ports(self._host(member), member.metadata) for member in living}
        verdicts = await probe_all([address for end in ends.values() for _, address in end])
        return tuple(
            self._peer(member, {port: str(verdicts[address]) for port, address in ends.get(member.id, ())})
            for member in self._gossip.tables.listed()
            if member.id != self._gossip.id
        )

    def _trouble(self, address: Address | None) -> str:
        trouble = self._gossip.security.problems.known.get(str(address))
        return trouble.sentence if trouble else ""

    def _host(self, member: Member) -> str:
        return member.address or next(iter(member.metadata.addresses), "127.0.0.1")

    def _peer(self, member: Member, ports: dict[str, str]) -> PeerReport:
        gossip = self._gossip
        link = gossip.tables.members[gossip.id].links.get(member.id)
        age_s = gossip.membership.age_s(member.id, monotonic())
        return PeerReport(
            node=self._name(member),
            status=member.status,
            address=member.address,
            age_ms=None if age_s is None else round(1000 * age_s),
            rtt_ms=link.rtt_ms if link else None,
            loss=link.loss if link else None,
            ports=ports,
            trouble=self._trouble(gossip.route(member.id)),
        )


async def _look_up(seed: str) -> list[Address] | None:
    """The addresses of a seed; None if no name server answers in time."""
    with suppress(TimeoutError):
        return await asyncio.wait_for(resolve(Address.parse(seed, MESH_PORT)), LOOK_UP_S)
    return None


def _name_server() -> str:
    return f"the name server {' or '.join(name_servers())}".rstrip()


def _ports(host: str, metadata: NodeMetadata) -> list[tuple[str, Address]]:
    numbers = (metadata.control, metadata.gossip, metadata.media)
    return [(port, Address(host, number)) for port, number in zip(PORTS, numbers, strict=True)]
