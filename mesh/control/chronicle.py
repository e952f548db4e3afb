"""EventDeriver: derives the events of all nodes and streams from the changes of one node's tables."""

from collections.abc import Iterator
from itertools import chain

from mesh.control.events import EventName, MeshEvent, happened
from mesh.gossip.event import Event, LeadChanged, MemberChanged, ReplicaChanged
from mesh.gossip.member import Lead, LeadState, Status
from mesh.gossip.tables import Tables

NODE_EVENTS = {
    Status.ALIVE: EventName.JOINED,
    Status.DRAINING: EventName.DRAINING,
    Status.LEFT: EventName.LEFT,
    Status.DEAD: EventName.LOST,
}
"""The event when a node enters a status. The other statuses are temporary and cause no event."""
PRESENT = EventName.JOINED, EventName.DRAINING


class EventDeriver:
    """Derives events from changes of the tables."""

    def __init__(self, tables: Tables) -> None:
        """What the tables contain already causes no events, except for this node itself."""
        self._tables = tables
        self._nodes = {id: NODE_EVENTS.get(member.status) for id, member in tables.members.items() if id != tables.me}
        self._leads = {stream: lead for stream in tables.streams() if (lead := tables.leader(stream))}
        self._degraded = {stream: late for stream in tables.streams() if (late := self._late(stream))}
        """For each stream, the replicas that get it late."""
        self._postponed: dict[str, Event] | None = None
        """While this node is isolated, the last change of each other node and of its streams; else None."""

    @property
    def reconnecting(self) -> bool:
        """Whether this node was isolated, and hears another host again. Call `resume` when it has met all."""
        return self._postponed is not None and self._hears()

    def resume(self) -> list[MeshEvent]:
        """End the isolation if this node is `reconnecting`, and return the events for what differs from before it."""
        if not self.reconnecting:
            return []
        changes, self._postponed = self._postponed or {}, None
        return [self._event(EventName.RECONNECTED, self._tables.me), *chain(*map(self._events, changes.values()))]

    def take(self, change: Event) -> list[MeshEvent]:
        """The events that follow from this change, without ids and times."""
        events = []
        if self._postponed is None and self._cut_off():
            self._postponed = {}
            events.append(self._event(EventName.ISOLATED, self._tables.me))
        if self._postponed is not None and (subject := self._remote_subject(change)):
            self._postponed[subject] = change
            return events
        return events + self._events(change)

    def _cut_off(self) -> bool:
        """Whether several hosts have fallen silent together, and no other is left. If only one has, it is `lost`."""
        if self._hears():
            return False
        members = self._tables.members
        present = [id for id, name in self._nodes.items() if name in PRESENT and id in members and self._is_remote(id)]
        hosts = {self._tables.host_name(id) for id in present if members[id].status is not Status.LEFT}
        return len(hosts) > 1 and any(members[id].status is Status.DEAD for id in present)

    def _hears(self) -> bool:
        return any(member.status.reachable and self._is_remote(id) for id, member in self._tables.members.items())

    def _is_remote(self, node: str) -> bool:
        return self._tables.host_name(node) != self._tables.host_name(self._tables.me)

    def _remote_subject(self, change: Event) -> str:
        """The id of the node or the key of the stream that has changed, if it is at another host; else ""."""
        if isinstance(change, LeadChanged):
            lead = self._leads.get(change.stream) or self._tables.leader(change.stream)
            return change.stream if lead and self._is_remote(lead.node) else ""
        return change.id if isinstance(change, MemberChanged) and self._is_remote(change.id) else ""

    def _events(self, change: Event) -> list[MeshEvent]:
        if isinstance(change, MemberChanged):
            return [self._event(name, node=change.id) for name in self._node(change)]
        if isinstance(change, LeadChanged):
            return [*self._stream(change.stream)]
        if isinstance(change, ReplicaChanged):
            return [*self._replicas(change.stream)]
        return []

    def _node(self, change: MemberChanged) -> Iterator[EventName]:
        if change.new is None:
            self._nodes.pop(change.id, None)
            return
        name = NODE_EVENTS.get(change.new.status)
        if name and name != self._nodes.get(change.id):
            self._nodes[change.id] = name
            yield name

    def _stream(self, stream: str) -> Iterator[MeshEvent]:
        old, new = self._leads.pop(stream, None), self._tables.leader(stream)
        if new:
            self._leads[stream] = new
        if (lead := new or old) and (name := _stream_event(old, new)):
            previous = self._tables.display_name(old.node) if old and name is EventName.MOVED else ""
            yield self._event(name, lead.node, stream, lead.epoch, previous)

    def _replicas(self, stream: str) -> Iterator[MeshEvent]:
        old, new = self._degraded.pop(stream, set()), self._late(stream)
        if new:
            self._degraded[stream] = new
        epochs = {replica.node: replica.epoch for replica in self._tables.replicas(stream)}
        for node in sorted(old ^ new):
            if node in epochs:  # one that no longer holds the stream has not recovered
                name = EventName.DEGRADED if node in new else EventName.RECOVERED
                yield self._event(name, node, stream, epochs[node])

    def _late(self, stream: str) -> set[str]:
        return {replica.node for replica in self._tables.replicas(stream) if replica.degraded}

    def _event(self, name: EventName, node: str, stream: str = "", epoch: int = 0, previous: str = "") -> MeshEvent:
        return happened(name, self._tables.display_name(node), stream, epoch=epoch, previous=previous)


def _stream_event(old: Lead | None, new: Lead | None) -> EventName | None:
    if old is None or new is None:
        return EventName.PUBLISHED if new else EventName.UNPUBLISHED if old else None
    if old.node != new.node:
        return EventName.MOVED
    if old.state != new.state:
        return EventName.STALLED if new.state is LeadState.STALLED else EventName.RECOVERED
    if old.degraded != new.degraded:
        return EventName.DEGRADED if new.degraded else EventName.RECOVERED
    return None
