from mesh.gossip.member import LeadState
from mesh.leadership import timing
from mesh.leadership.event import Disconnect
from mesh.media.frame import Kind
from mesh.stream.end import End
from tests.leadership.alone import Alone, leads

PICTURE = b"\x17\x01\0\0\0picture"


def test_a_standby_that_is_not_aligned_takes_over_at_its_next_keyframe_after_the_end_of_the_stream() -> None:
    alone = Alone(standby=True)
    alone.says(leads("b", 4))
    publication = alone.publish()
    publication.leader.write([(Kind.VIDEO, 0, PICTURE)], alone.now)
    alone.told = {"b": End(4, {Kind.VIDEO: 7000}, 0, 10_000)}
    alone.decide(alone.leadership.take_over(asked=True))
    assert alone.leadership.publishers.leading is publication and alone.entry and alone.entry.epoch == 5
    publication.leader.write([(Kind.VIDEO, 40, b"\x27" + PICTURE[1:])], alone.now)
    assert Kind.VIDEO not in {frame.kind for frame in alone.log.read(0, 1 << 20).frames if not frame.config}
    publication.leader.write([(Kind.VIDEO, 80, PICTURE)], alone.now)
    assert alone.log.last_dts[Kind.VIDEO] >= 7000


def test_a_publisher_that_left_is_not_disconnected_again() -> None:
    alone = Alone()
    publication = alone.publish()
    alone.leadership.left(publication, alone.now)
    alone.leadership.left(publication, alone.now)
    alone.events.clear()
    alone.leadership.send_away("the node is stopping", alone.now)
    alone.settle()
    assert not alone.events and alone.entry is None


def test_a_publisher_that_a_new_one_supersedes_is_disconnected_though_it_is_not_stale_yet() -> None:
    alone = Alone()
    publication = alone.publish()
    alone.now += timing.STALE_S / 2
    alone.leadership.tend(alone.now)
    alone.leadership.publishers.dismiss_stale()
    assert alone.leadership.publishers.leading is publication
    alone.leadership.publishers.dismiss_stale(supersedes="a")
    alone.settle()
    assert alone.events[-1] == Disconnect(publication, "silent for 1.0 s, and another publisher has connected")


def test_a_standby_gives_a_stream_that_is_only_now_being_fetched_time_to_arrive() -> None:
    alone = Alone(standby=True)
    alone.now += 10
    alone.says(leads("b"))
    publication = alone.publish()
    for n in range(2 * timing.LOST_FRAMES):
        publication.leader.write([(Kind.VIDEO, 40 * n, PICTURE + b"%d" % n)], alone.now)
    assert alone.entry and alone.entry.state is LeadState.STANDBY and not alone.leadership.busy


def test_after_a_takeover_the_streams_log_counts_towards_its_budget_and_the_standbys_does_not() -> None:
    alone = Alone(standby=True)
    alone.says(leads("b"))
    leader = alone.publish().leader
    own, shared = leader.log._budget, alone.log._budget
    leader.write([(Kind.VIDEO, 0, PICTURE)], alone.now)
    alone.decide(alone.leadership.take_over(asked=True))
    leader.write([(Kind.VIDEO, 40, PICTURE)], alone.now)
    assert own.used == 0 and shared.used >= alone.log.size > 0
