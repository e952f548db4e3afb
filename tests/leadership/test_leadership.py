import pytest

from mesh.errors import StreamNotFound, StreamTaken
from mesh.gossip.member import LeadState, Status
from mesh.leadership import timing
from mesh.leadership.event import Disconnect, Ended, StopFetching
from mesh.media.frame import Kind
from mesh.stream.end import End
from tests.leadership.alone import Alone, leads

KEYFRAME = b"\x17\x01\0\0\0picture"
THEIRS = End(2, {Kind.VIDEO: 50_000}, 0, 40)


def send(alone: Alone, publication, seconds: float = 1.0) -> None:
    """Let a publisher send keyframes."""
    for _ in range(round(seconds / 0.04)):
        alone.run(0.04)
        publication.leader.write([(Kind.VIDEO, round(1000 * alone.now), KEYFRAME + b"%f" % alone.now)], alone.now)
        alone.leadership.tend(alone.now)
        alone.settle()


def test_a_publisher_leads_in_an_epoch_above_all_that_other_nodes_have() -> None:
    alone = Alone()
    alone.says(leads("b", 4, LeadState.STALLED))
    alone.told = {"b": End(4, {Kind.VIDEO: 5000}, 0, 7000)}
    publication = alone.publish()
    assert alone.entry == leads("a", 5, supersedes="b") and StopFetching() in alone.events
    publication.leader.write([(Kind.VIDEO, 0, KEYFRAME)], alone.now)
    assert alone.log.last_dts[Kind.VIDEO] >= 12_000


def test_a_lead_is_published_again_only_when_it_has_changed() -> None:
    alone = Alone()
    send(alone, alone.publish(), 2)
    version = alone.membership._members.own_state.version
    alone.leadership.tend(alone.now)
    assert alone.membership._members.own_state.version == version
    alone.leadership.tend(alone.now + 6)
    assert alone.entry and alone.entry.state == LeadState.STALLED
    assert alone.membership._members.own_state.version == version + 1


def test_a_stale_publisher_on_the_same_node_is_disconnected_for_a_new_one() -> None:
    alone = Alone()
    old = alone.publish()
    send(alone, old)
    new = alone.publish()
    (event,) = [event for event in alone.events if isinstance(event, Disconnect)]
    assert event.publication is old and event.reason == "silent for 2.0 s, and another publisher has connected"
    assert alone.leadership.publishers.leading is new and alone.entry == leads("a", 2)


def test_a_rival_that_does_not_answer_is_obeyed_after_some_time() -> None:
    alone = Alone()
    publication = alone.publish()
    send(alone, publication)
    alone.says(leads("b", 2))
    send(alone, publication, timing.RESOLVE_S - 0.5)
    assert alone.leadership.publishers.leading is publication
    send(alone, publication, 1.5)
    assert alone.leadership.publishers.leading is None
    assert Disconnect(publication, "b leads it in epoch 2") in alone.events


def test_a_rival_that_is_gone_before_it_answers_leaves_no_trace() -> None:
    alone = Alone()
    publication = alone.publish()
    send(alone, publication)
    alone.says(leads("b", 2))
    send(alone, publication, timing.RESOLVE_S - 1)
    alone.tables.drop_entry(leads("b", 2))
    send(alone, publication)
    alone.says(leads("b", 2))
    send(alone, publication, timing.RESOLVE_S - 1)
    assert alone.leadership.publishers.leading is publication


def test_the_older_leader_takes_the_stream_back_after_the_end_of_the_other() -> None:
    alone = Alone()
    publication = alone.publish()
    send(alone, publication)
    alone.told = {"b": THEIRS}
    alone.says(leads("b", 2))
    alone.run(0.1)
    assert alone.entry and (alone.entry.epoch, alone.entry.supersedes) == (3, "b")
    send(alone, publication, 0.1)
    assert alone.log.epochs[-1].number == 3 and alone.log.last_dts[Kind.VIDEO] > 50_000


def test_the_younger_leader_writes_nothing_while_the_older_takes_the_stream_back() -> None:
    alone = Alone()
    publication = alone.publish()
    send(alone, publication)
    end = alone.leadership.asked(step_down=True, now=alone.now)
    send(alone, publication, timing.PAUSE_S / 2)
    assert alone.leadership.end.last == end.last
    send(alone, publication, timing.PAUSE_S)
    assert alone.leadership.end.last[Kind.VIDEO] > end.last[Kind.VIDEO] + 1000 * timing.PAUSE_S


def test_a_second_publisher_waits_only_where_that_is_configured_and_only_one_on_a_node() -> None:
    alone = Alone()
    alone.says(leads("b"))
    with pytest.raises(StreamTaken, match="live/x is live on b"):
        alone.publish()
    alone = Alone(standby=True)
    alone.says(leads("b"))
    first = alone.publish()
    assert alone.entry and alone.entry.state == LeadState.STANDBY
    send(alone, first, 0.2)
    procedure = alone.leadership.run(alone.publishing(), alone.now)
    send(alone, first, 3)
    assert isinstance(procedure.error, StreamTaken)
    assert "the standby needs another" in str(procedure.error)


def test_a_node_without_a_standby_cannot_take_over() -> None:
    with pytest.raises(StreamNotFound, match="this node has no standby for live/x"):
        alone = Alone()
        alone.decide(alone.leadership.take_over(asked=True))


def test_a_publisher_that_leaves_before_it_is_decided_leaves_no_claim() -> None:
    alone = Alone()
    procedure = alone.leadership.run(alone.publishing(), alone.now)
    assert alone.entry == leads("a", 0, LeadState.CLAIM)
    alone.leadership.abandon(procedure, alone.now)
    assert alone.entry is None and not alone.leadership.busy


def test_a_publisher_that_leaves_in_the_moment_it_is_accepted_does_not_lead() -> None:
    alone = Alone()
    procedure = alone.leadership.run(alone.publishing(), alone.now)
    alone.run(1, lambda: procedure.done)
    alone.leadership.abandon(procedure, alone.now)
    assert alone.entry is None and alone.leadership.publishers.leading is None


def test_a_stream_whose_epoch_another_node_began_as_well_never_was_the_stream() -> None:
    alone = Alone()
    publication = alone.publish()
    publication.leader.write([(Kind.VIDEO, 0, KEYFRAME)], alone.now)
    alone.leadership.left(publication, alone.now)
    alone.events.clear()
    alone.says(leads("b", 1))
    assert alone.events == [Ended("b leads it in epoch 1")]


def test_a_stream_that_no_publisher_comes_back_to_ends_after_a_while() -> None:
    alone = Alone(hold_s=3.0)
    alone.leadership.left(alone.publish(), alone.now)
    alone.events.clear()
    alone.leadership.tend(alone.now)
    alone.now += 2.9
    alone.leadership.tend(alone.now)
    alone.settle()
    assert not alone.events
    alone.now += 0.2
    alone.leadership.tend(alone.now)
    alone.settle()
    assert alone.events == [Ended("the publisher did not return")]


@pytest.mark.parametrize("where", ["here", "on another node", "on another node, which says no more of it"])
def test_a_stream_that_its_publisher_has_ended_ends_soon_on_every_node(where: str) -> None:
    alone = Alone(hold_s=30.0, end_s=2.0)
    if where == "here":
        alone.leadership.left(alone.publish(), alone.now, ended=True)
        assert alone.entry and alone.entry.state is LeadState.ENDED
    else:
        alone.says(leads("b"))
        alone.leadership.tend(alone.now)
        alone.says(leads("b", 1, LeadState.ENDED))
    if where.endswith("no more of it"):
        alone.tables.drop_entry(leads("b", 1, LeadState.ENDED))
    alone.events.clear()
    alone.now += 1.9
    alone.leadership.tend(alone.now)
    alone.settle()
    assert not any(isinstance(event, Ended) for event in alone.events)
    alone.now += 0.2
    alone.leadership.tend(alone.now)
    alone.settle()
    assert Ended("the publisher has ended the stream") in alone.events


def test_a_stream_that_was_ended_and_published_again_is_held_when_the_connection_is_lost() -> None:
    alone = Alone(hold_s=30.0, end_s=2.0)
    alone.says(leads("b", 1, LeadState.ENDED))
    alone.leadership.left(alone.publish(), alone.now)
    alone.events.clear()
    alone.leadership.tend(alone.now)
    alone.now += 20
    alone.leadership.tend(alone.now)
    alone.settle()
    assert not any(isinstance(event, Ended) for event in alone.events)


def test_a_publisher_that_a_node_sends_away_before_it_leaves_has_not_ended_the_stream() -> None:
    alone = Alone()
    publication = alone.publish()
    alone.member("a", Status.DRAINING)
    alone.leadership.left(publication, alone.now, ended=True)
    assert alone.entry is None
