"""The mesh as one node sees it: all members, and their entries about streams.

`Membership` writes these tables, and all other parts of the node read them. Entries of dead members are kept, in case
these return, but are not shown.
"""

from bisect import bisect_left, insort
from collections.abc import Iterable, Mapping
from itertools import count

from mesh.gossip.member import Lead, LeadState, Member, Replica

LEADING = frozenset({LeadState.LIVE, LeadState.STALLED})
PREFIX = 6
"""Digits of the id that are appended to the name of a node if an older one has the same name."""


class Tables:
    """Members and the entries they published, by id, by name and by stream."""

    def __init__(self, me: str, members: Iterable[Member] = (), entries: Iterable[Lead | Replica] = ()) -> None:
        self.me = me
        self.written: dict[str, int] = {}
        """A counter for each zone, which changes when one of its members does, so that readers can cache summaries."""
        self._writes = count(1)
        self.members: dict[str, Member] = {}
        """All known nodes by their ids, including this one."""
        self.zones: dict[str, list[str]] = {}
        """The sorted ids of each zone's members. Ids are hashes, so they can serve as a ring for hashing clients."""
        self._names: dict[str, str] | None = None
        self._leads: dict[str, dict[str, Lead]] = {}
        self._replicas: dict[str, dict[str, Replica]] = {}
        for member in members:
            self.set_member(member)
        for entry in entries:
            self.set_entry(entry)

    def listed(self) -> list[Member]:
        """The members to display. A dead member is left out if a living one has the same name."""
        alive = {member.name for member in self.members.values() if member.status.living}
        return [member for member in self.members.values() if member.status.living or member.name not in alive]

    def display_name(self, id: str) -> str:
        """The unique name of a member: the oldest with a name keeps it, and others are shown as NAME-idprefix."""
        if self._names is None:
            self._names = self._unique_names()
        return self._names.get(id, id[:PREFIX])

    def host_name(self, id: str) -> str:
        """The unique name of a member or, if it is a worker, the one name for all workers of its host."""
        name, member = self.display_name(id), self.members.get(id)
        if member is None or not member.metadata.host:
            return name
        host = member.name.rpartition(".")[0]
        return host if name == member.name else f"{host}-{member.metadata.host[:PREFIX]}"

    def by_name(self, name: str) -> list[Member]:
        """The member with this unique name, or all workers of the host with this name; empty if there is none."""
        listed = self.listed()
        named = [member for member in listed if self.display_name(member.id) == name]
        return named or [member for member in listed if self.host_name(member.id) == name]

    def streams(self) -> Iterable[str]:
        """All streams that a living member leads or holds."""
        known = sorted(self._leads.keys() | self._replicas.keys())
        return [stream for stream in known if self.leads(stream) or self.replicas(stream)]

    def leads(self, stream: str) -> list[Lead]:
        """The entries of leaders, claims and standbys of this stream, the highest (epoch, node) first."""
        leads = [lead for lead in self._leads.get(stream, {}).values() if self._living(lead.node)]
        return sorted(leads, key=lambda lead: (lead.epoch, lead.node), reverse=True) if len(leads) > 1 else leads

    def leader(self, stream: str) -> Lead | None:
        """The leader of the stream; of several, the one with the highest (epoch, node)."""
        for lead in self.leads(stream):
            if lead.state in LEADING:
                return lead
        return None

    def publishing(self, stream: str, besides: str = "") -> Lead | None:
        """The reachable leader with an active publisher, which means the stream is taken. Ignores node `besides`."""
        leads = (lead for lead in self.leads(stream) if lead.state is LeadState.LIVE and lead.node != besides)
        return next((lead for lead in leads if self.members[lead.node].status.reachable), None)

    def epoch(self, stream: str) -> int:
        """The highest epoch of the stream that a member leads or holds; 0 if there is none."""
        entries: list[Lead | Replica] = [*self.leads(stream), *self.replicas(stream)]
        return max((entry.epoch for entry in entries), default=0)

    def replicas(self, stream: str) -> list[Replica]:
        """The entries of living members that hold a copy of this stream, sorted by id."""
        held = self.holders(stream)
        return [held[node] for node in sorted(held) if self._living(node)]

    def held(self, stream: str) -> bool:
        """Whether a living member leads this stream or holds a copy."""
        return self.leader(stream) is not None or any(map(self._living, self.holders(stream)))

    def holders(self, stream: str) -> Mapping[str, Replica]:
        """The entries of all members with a copy of this stream, by id; some of them may be dead."""
        return self._replicas.get(stream, {})

    def set_member(self, member: Member) -> None:
        """Add or replace a member."""
        old = self.members.get(member.metadata.id)
        self.written[member.metadata.zone] = next(self._writes)
        if old and old.metadata is member.metadata and old.status is member.status and old.born == member.born:
            self.members[member.metadata.id] = member  # only its load has changed, as with every heartbeat
            return
        if old is None or (old.name, old.status.living, old.born) != (member.name, member.status.living, member.born):
            self._names = None
        if old is None or old.zone != member.zone:
            self._leave_zone(member.id)
            insort(self.zones.setdefault(member.zone, []), member.id)
        self.members[member.id] = member

    def forget_member(self, id: str) -> None:
        """Remove a member. The caller must remove its entries first."""
        self._leave_zone(id)
        self.members.pop(id, None)
        self._names = None

    def set_entry(self, entry: Lead | Replica) -> None:
        """Add or replace a node's entry about a stream."""
        if isinstance(entry, Lead):
            self._leads.setdefault(entry.stream, {})[entry.node] = entry
        else:
            self._replicas.setdefault(entry.stream, {})[entry.node] = entry

    def drop_entry(self, entry: Lead | Replica) -> None:
        """Remove a node's entry about a stream."""
        index = self._leads if isinstance(entry, Lead) else self._replicas
        index.get(entry.stream, {}).pop(entry.node, None)
        if not index.get(entry.stream):
            index.pop(entry.stream, None)

    def _leave_zone(self, id: str) -> None:
        if member := self.members.get(id):
            zone = self.zones[member.zone]
            self.written[member.zone] = next(self._writes)
            del zone[bisect_left(zone, id)]
            if not zone:
                del self.zones[member.zone], self.written[member.zone]

    def _living(self, node: str) -> bool:
        member = self.members.get(node)
        return member is not None and member.status.living

    def _unique_names(self) -> dict[str, str]:
        names: dict[str, str] = {}
        taken: set[str] = set()
        for member in sorted(self.members.values(), key=lambda m: (not m.status.living, m.born, m.id)):
            names[member.id] = f"{member.name}-{member.id[:PREFIX]}" if member.name in taken else member.name
            taken.add(member.name)
        return names
