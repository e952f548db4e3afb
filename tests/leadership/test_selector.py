from dataclasses import replace
from types import SimpleNamespace

import pytest

from mesh.gossip.member import Replica, Status
from mesh.leadership import timing
from mesh.leadership.event import Ended, StartFetching, StreamOpened
from mesh.media.frame import AUDIO, EPOCH_SHIFT, Frame
from mesh.relay.link import State
from tests.leadership.alone import KEY, Alone, leads


def replica(node: str, upstream: str = "b", path: tuple[str, ...] = ("b",)) -> Replica:
    return Replica(node, KEY, 1, upstream, path)


def fetching(alone: Alone, node: str, state: State = State.OPEN) -> SimpleNamespace:
    """A follower that fetches the stream from a node."""
    following = SimpleNamespace(upstream=node, path=(node,), state=state, reason="")
    alone.leadership.selector.following = following
    alone.leadership.upstream_changed(state, alone.now)
    alone.settle()
    return following


def fetches(alone: Alone) -> list[str]:
    """From which nodes it was to be fetched since the last time."""
    nodes = [event.node for event in alone.events if isinstance(event, StartFetching)]
    alone.events.clear()
    return nodes


def test_a_stream_that_another_node_leads_is_fetched_and_its_replica_is_published() -> None:
    alone = Alone()
    alone.upstreams = ("b",)
    alone.says(leads("b"))
    assert fetches(alone) == ["b"]
    fetching(alone, "b")
    assert alone.events == [StreamOpened()]
    assert alone.tables.replicas(KEY) == [Replica("a", KEY, 0, "b", ("b",))]


@pytest.mark.parametrize("begun", [False, True])
def test_a_node_that_has_nothing_and_no_way_to_the_leader_tries_those_that_it_serves(begun: bool) -> None:
    alone = Alone()
    alone.says(replica("c", "b", ("a", "b")))
    alone.upstreams = ("c",)
    if begun:
        alone.log.begin(1, "b")
    assert alone.leadership.selector.follow(besides="b") is not begun
    alone.settle()
    assert fetches(alone) == ([] if begun else ["c"])


def test_a_lost_upstream_is_replaced_by_another_and_without_one_the_stream_ends() -> None:
    alone = Alone()
    alone.upstreams = ("b", "c")
    alone.says(leads("b"), replica("c"))
    fetching(alone, "b")
    alone.events.clear()
    fetching(alone, "b", State.LOST)
    assert fetches(alone) == ["c"]
    alone.upstreams = ()
    fetching(alone, "c", State.GONE)
    assert alone.events == [Ended("no node has the stream any more")]


def test_a_stream_that_no_node_has_any_more_does_not_end_for_a_publisher_that_begins_it_anew() -> None:
    alone = Alone()
    alone.upstreams = ("b",)
    alone.says(replica("b"))
    procedure = alone.leadership.run(alone.publishing(), alone.now)
    alone.upstreams = ()
    fetching(alone, "b", State.GONE)
    alone.run(1, lambda: procedure.done)
    assert alone.leadership.publishers.leading is procedure.result()
    assert not any(isinstance(event, Ended) for event in alone.events)


def test_a_better_upstream_is_adopted_after_a_while_and_the_one_left_is_not_gone_back_to() -> None:
    alone = Alone()
    alone.upstreams = ("b",)
    alone.says(leads("b"), replica("c"))
    following = fetching(alone, "c")
    alone.events.clear()
    began = alone.now
    while not any(isinstance(event, StartFetching) for event in alone.events):
        alone.now += timing.SWEEP_S
        alone.leadership.tend(alone.now)
        alone.settle()
    assert timing.MIN_BETTER_S <= alone.now - began < timing.MAX_BETTER_S + 2 * timing.SWEEP_S
    assert fetches(alone) == ["b"]
    following.upstream = "b"
    fetching(alone, "b")
    alone.upstreams = ("c", "b")
    for _ in range(round(timing.MAX_BETTER_S / timing.SWEEP_S) + 10):
        alone.now += timing.SWEEP_S
        alone.leadership.tend(alone.now)
        alone.settle()
    assert fetches(alone) == []


def test_an_upstream_that_is_about_to_leave_is_left_at_once() -> None:
    alone = Alone()
    alone.says(leads("b"), replica("c"))
    fetching(alone, "c")
    alone.member("c", Status.DRAINING)
    alone.upstreams = ("b",)
    alone.events.clear()
    alone.leadership.tend(alone.now)
    alone.settle()
    assert fetches(alone) == ["b"]


def test_a_node_that_no_media_reaches_does_not_go_on_saying_that_it_has_the_stream() -> None:
    alone = Alone()
    alone.upstreams = ("b",)
    alone.says(leads("b"))
    fetching(alone, "b")
    assert alone.tables.replicas(KEY)
    alone.now += timing.EMPTY_S + 0.1
    alone.leadership.tend(alone.now)
    assert not alone.tables.replicas(KEY)


@pytest.mark.parametrize("before", [False, True])
def test_a_replica_says_that_its_frames_are_late_unless_they_were_late_before(before: bool) -> None:
    alone = Alone()
    alone.upstreams = ("b",)
    alone.says(leads("b"))
    fetching(alone, "b")
    alone.log.begin(1, "b")
    punctual = alone.now

    def receive(seconds: float, delay_s: float) -> list[bool]:
        """Get a frame each 0.2 s; what this node says meanwhile."""
        said = []
        for _ in range(round(5 * seconds)):
            alone.run(0.2)
            newest = max(alone.log.last_dts.values(), default=-1)
            dts = max(newest + 1, round(1000 * (alone.now - punctual - delay_s)) + 5000)
            alone.log.append(Frame(max(alone.log.head, 1 << EPOCH_SHIFT), AUDIO, dts, 0, False, False, b"x"))
            alone.leadership.tend(alone.now)
            said += [replica.degraded for replica in alone.tables.replicas(KEY) if replica.node == "a"]
        return said

    assert not any(receive(10, 0))
    receive(1, 3)
    alone.says(replace(leads("b"), degraded=before))
    assert any(receive(10, 3)) is not before
    alone.says(replace(leads("b"), degraded=False))
    assert not receive(10, 0)[-1]
