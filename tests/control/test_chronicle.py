from dataclasses import replace

import pytest

from mesh.control.chronicle import EventDeriver
from mesh.control.events import EventName
from mesh.gossip.event import LeadChanged, MemberChanged, ReplicaChanged
from mesh.gossip.member import Lead, LeadState, Member, NodeMetadata, Replica, Status
from mesh.gossip.tables import Tables

KEY = "live/x"


def member(id: str, status: Status = Status.ALIVE) -> Member:
    metadata = NodeMetadata(id, f"node-{id.lower()}", "", "instance", 1, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1)
    return Member(metadata, status)


class World:
    """Tables that change, and what a chronicle makes of it."""

    def __init__(self, *entries: Lead) -> None:
        self.tables = Tables("A", map(member, "ABC"), entries)
        self.chronicle = EventDeriver(self.tables)

    def node(self, id: str, status: Status) -> list[str]:
        old, new = self.tables.members.get(id), member(id, status)
        self.tables.set_member(new)
        return self.names(MemberChanged(id, old, new))

    def lead(self, *leads: Lead) -> list[str]:
        for lead in self.tables.leads(KEY):
            self.tables.drop_entry(lead)
        for lead in leads:
            self.tables.set_entry(lead)
        return self.names(LeadChanged(KEY))

    def names(self, change: MemberChanged | LeadChanged | ReplicaChanged) -> list[str]:
        return [event.event for event in self.chronicle.take(change)]


LEAD = Lead("A", KEY, 3, LeadState.LIVE)
STALLED = replace(LEAD, state=LeadState.STALLED)


def test_a_node_joins_drains_leaves_and_is_lost() -> None:
    world = World()
    assert world.node("B", Status.ALIVE) == [], "it was there before"
    assert world.node("D", Status.JOINING) == []
    assert world.node("D", Status.ALIVE) == ["joined"]
    assert world.node("D", Status.DRAINING) == ["draining"]
    assert world.node("D", Status.ALIVE) == ["joined"]
    assert world.node("D", Status.LEFT) == ["left"]
    assert world.node("B", Status.DEAD) == ["lost"]
    assert world.names(MemberChanged("B", member("B"), None)) == []


@pytest.mark.parametrize("check", [Status.SUSPECT, Status.UNREACHABLE])
def test_a_temporary_status_causes_no_event(check: Status) -> None:
    world = World()
    assert world.node("B", check) + world.node("B", Status.ALIVE) == []


def test_this_node_reports_its_own_start() -> None:
    assert World().node("A", Status.ALIVE) == ["joined"]


@pytest.mark.parametrize(
    ("before", "after", "event"),
    [
        (None, LEAD, ["published"]),
        (None, replace(LEAD, state=LeadState.CLAIM), []),
        (LEAD, replace(LEAD, kbps=7), []),
        (LEAD, STALLED, ["stalled"]),
        (STALLED, LEAD, ["recovered"]),
        (LEAD, replace(LEAD, degraded=True), ["degraded"]),
        (replace(LEAD, degraded=True), LEAD, ["recovered"]),
        (LEAD, replace(LEAD, node="B", epoch=4), ["moved"]),
        (LEAD, None, ["unpublished"]),
        (None, None, []),
    ],
)
def test_a_stream_has_its_events(before: Lead | None, after: Lead | None, event: list[str]) -> None:
    world = World(*[before] if before else [])
    assert world.lead(*[after] if after else []) == event


def test_a_replica_that_gets_a_stream_late_is_named() -> None:
    world, replica = World(LEAD), Replica("B", KEY, 3, "A", ("A",))
    heard = []
    for late in False, True, True, False, True:
        world.tables.set_entry(replace(replica, degraded=late))
        heard += [(event.event, event.node) for event in world.chronicle.take(ReplicaChanged(KEY))]
    assert heard == [("degraded", "node-b"), ("recovered", "node-b"), ("degraded", "node-b")]
    world.tables.drop_entry(replica)
    assert world.names(ReplicaChanged(KEY)) == []


def test_the_streams_of_a_node_that_is_lost_have_no_publisher() -> None:
    world = World(replace(LEAD, node="B"))
    assert world.node("B", Status.DEAD) == ["lost"]
    (event,) = world.chronicle.take(LeadChanged(KEY))
    assert (event.event, event.node, event.stream, event.epoch) == (EventName.UNPUBLISHED, "node-b", KEY, 3)


def test_a_stream_that_moves_names_both_nodes() -> None:
    world = World(LEAD)
    world.tables.set_entry(replace(LEAD, node="B", epoch=4))
    (event,) = world.chronicle.take(LeadChanged(KEY))
    assert (event.previous, event.node) == ("node-a", "node-b")


def cut_off() -> World:
    """A has stopped hearing B, which leads the stream, and C."""
    world = World(replace(LEAD, node="B"))
    heard = world.node("B", Status.SUSPECT) + world.node("C", Status.SUSPECT) + world.node("B", Status.DEAD)
    assert heard + world.names(LeadChanged(KEY)) + world.node("C", Status.DEAD) == ["isolated"]
    assert world.chronicle.resume() == []
    return world


def test_a_node_that_was_cut_off_tells_that_and_nothing_that_has_not_happened() -> None:
    world = cut_off()
    assert world.node("C", Status.ALIVE) + world.node("B", Status.ALIVE) + world.names(LeadChanged(KEY)) == []
    assert [(event.event, event.node) for event in world.chronicle.resume()] == [("reconnected", "node-a")]
    assert world.node("B", Status.DEAD) + world.node("C", Status.DEAD) == ["lost", "lost"]


def test_a_node_that_was_cut_off_tells_of_itself_at_once_and_of_the_others_afterwards() -> None:
    world = cut_off()
    assert world.node("A", Status.DRAINING) + world.node("C", Status.ALIVE) == ["draining"]
    assert [event.event for event in world.chronicle.resume()] == ["reconnected", "lost", "unpublished"]
