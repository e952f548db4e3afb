"""HeadroomCache: which nodes have room for another client, found out once for each of their load reports.

When a whole mesh is full, every decision asks for the room of every node. Most reports have not changed since the
decision before, so reading them again would take most of the time.
"""

from collections.abc import Iterable, Iterator, Mapping

from mesh.balance.inflight import InFlight
from mesh.balance.load import Limits, shortage
from mesh.config.weight import LIMITS
from mesh.gossip.member import Load, Member
from mesh.gossip.tables import Tables

RESERVE = 0.05
"""The share of its limits that a node keeps for its own clients: other nodes learn a second late how full it is."""
RESERVED = ("bandwidth", "players")
"""The limits to which the reserve applies: those that clients use up."""
CACHE_SIZE = 4096
"""Nodes or zones after which a cache is emptied, so that nodes which have left the mesh do not stay in it."""


class HeadroomCache:
    """The room of all nodes, as this node sees it."""

    def __init__(self, limits: Limits = LIMITS) -> None:
        self.limits = limits
        self.inflight = InFlight()
        """The clients that this node has just placed."""
        reserved = {**limits, **{name: limits[name] * (1 - RESERVE) for name in RESERVED}}
        self.tiers = (reserved, False), (limits, False), (limits, True)
        """Fallback tiers: the limits that apply, and whether unhealthy nodes are accepted.

        A tier is only used when no node could take the client in the tiers before it.
        """
        self._tiers: dict[str, tuple[Load, int]] = {}
        """By node: a load report, and the first tier in which the node has room."""
        self._full: dict[str, tuple[int, bool]] = {}
        """By zone: a counter of changes, and whether the zone was full then."""

    def full(self, zone: str, tables: Tables) -> bool:
        """Whether no node of this zone has room, in any tier."""
        written, (seen, full) = tables.written.get(zone, 0), self._full.get(zone, (-1, False))
        if seen != written:
            if len(self._full) >= CACHE_SIZE:
                self._full.clear()
            tiers = (tier for _, tier in self.first_tiers(tables.zones.get(zone, ()), tables.members))
            full = all(tier == len(self.tiers) for tier in tiers)
            self._full[zone] = written, full
        return full

    def first_tiers(self, nodes: Iterable[str], members: Mapping[str, Member]) -> Iterator[tuple[Member, int]]:
        """Each of these nodes with the first tier in which it has room; `len(tiers)` if it has none in any.

        This uses the reports alone. Clients in flight can only reduce the room that is left.
        """
        known = self._tiers
        for node in nodes:
            member = members[node]
            seen = known.get(node)
            if seen is None or seen[0] is not member.load:
                seen = self._read(member)
            yield member, seen[1]

    def _read(self, member: Member) -> tuple[Load, int]:
        """Find the first tier for a new load report, and remember it."""
        if len(self._tiers) >= CACHE_SIZE:
            self._tiers.clear()
        load, tier = member.load, len(self.tiers)
        # A full node fails the last tier too. Full nodes tend to be many at a time, so that is checked first.
        if not shortage(load, *self.tiers[-1]):
            tier = next(number for number, bounds in enumerate(self.tiers) if not shortage(load, *bounds))
        seen = self._tiers[member.metadata.id] = load, tier
        return seen
