from collections.abc import Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mesh.media.frame import Frame
from mesh.relay.message import AskHead, Close, Credit, Gone, Head, LinkMessage, Moved, Open, Opened, Reason
from mesh.relay.scheduler import BLOCKED_S
from mesh.relay.upstream import MAX_LINKS, MAX_OPENS, SILENT_S, Delivery, Upstream, portion
from mesh.stream.log import StreamLog
from tests.relay.sample import LEADER, STREAM, at, extend, gops, header, log_of, video

POSITION = (1, LEADER, at(31))
PLENTY = 1 << 30


class Feeding:
    """An upstream with logs of 30 frames, and what comes out of it."""

    def __init__(self, streams: int = 1, lag_s: float = 3) -> None:
        self.logs = {STREAM: log_of(*gops(30))} | {f"live/{n}": log_of(*gops(30)) for n in range(1, streams)}
        self.assign = "me"
        self.priorities: dict[str, int] = {}
        path, assign = lambda stream: ("leader", "me"), lambda stream, follower: self.assign
        priority = lambda stream: self.priorities.get(stream, 0)  # noqa: E731
        self.upstream = Upstream("me", self.logs.get, path, assign, priority, lag_s)
        self.now = 0.0

    @property
    def log(self) -> StreamLog:
        """The one that most tests need."""
        return self.logs[STREAM]

    def told(self, message: LinkMessage, sender: str = "f") -> list[LinkMessage]:
        """What it answers."""
        self.upstream.receive(message, sender, self.now)
        return self.said()

    def open(self, position: tuple[int, str, int] | None = POSITION, credit: int = PLENTY, sender: str = "f") -> None:
        """A follower opens link 1, and is answered."""
        assert isinstance(self.told(Open(STREAM, 1, position, credit), sender)[0], Opened)

    def said(self) -> list[LinkMessage]:
        """Its control messages."""
        return [message for _, message in self.upstream.messages_to_send()]

    def write(self, *frames: Frame) -> None:
        """The log grows."""
        extend(self.log, *frames)
        self.upstream.advanced(STREAM, self.now)

    def deliveries(self) -> Iterator[Delivery]:
        """What it has for its followers; all is taken."""
        while delivery := self.upstream.next_delivery(self.now):
            self.upstream.sent(delivery, self.now)
            yield delivery

    def delivered(self) -> list[int]:
        """The same as numbers of frames."""
        return [frame.offset - at(0) for d in self.deliveries() for frame in d.media.body.frames]

    def wait(self, seconds: float) -> None:
        """Let time pass."""
        until = self.now + seconds
        while (due := self.upstream.get_timer()) <= until:
            self.now = max(self.now, due)
            self.upstream.handle_timer(self.now)
        self.now = until


def test_an_open_is_confirmed_with_the_head_and_the_path() -> None:
    feeding = Feeding()
    assert feeding.told(Open(STREAM, 7, None, 0)) == [Opened(STREAM, 7, POSITION, ("leader", "me"))]


def test_a_new_follower_gets_the_newest_gop_with_its_headers() -> None:
    feeding = Feeding()
    feeding.open(None)
    assert feeding.delivered() == [0, *range(21, 31)]


def test_a_follower_that_resumes_gets_exactly_the_next_frames() -> None:
    feeding = Feeding()
    feeding.open((1, LEADER, at(13)))
    assert feeding.delivered() == list(range(13, 31))
    assert feeding.delivered() == []
    feeding.write(video(31), video(32))
    assert feeding.delivered() == [31, 32]


def test_each_message_says_where_the_one_before_it_ended() -> None:
    feeding = Feeding()
    feeding.open((1, LEADER, at(13)))
    heads = []
    for n in range(31, 34):
        heads += [delivery.media.after - at(0) for delivery in feeding.deliveries()]
        feeding.write(video(n))
    assert heads == [13, 31, 32]


def test_a_repeated_open_is_confirmed_again_and_changes_nothing() -> None:
    feeding = Feeding()
    feeding.open((1, LEADER, at(13)))
    feeding.delivered()
    feeding.open((1, LEADER, at(13)))
    assert feeding.delivered() == []


def test_a_new_link_replaces_the_previous_one_of_the_follower() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.told(Open(STREAM, 2, (1, LEADER, at(25)), PLENTY))
    assert [link.id for link in feeding.upstream] == [2]
    assert feeding.delivered() == list(range(25, 31))
    feeding.told(Close(STREAM, 2))
    assert not feeding.upstream.serves("f")


def test_an_unknown_stream_is_reported_as_gone() -> None:
    assert Feeding().told(Open("live/none", 7, None, 0)) == [Gone("live/none", 7, Reason.NO_STREAM)]


def test_a_link_without_credit_waits_and_exceeds_it_by_one_frame_at_most() -> None:
    feeding = Feeding()
    feeding.open((1, LEADER, at(1)), credit=250)
    assert feeding.delivered() == [1, 2, 3]
    feeding.told(Credit(STREAM, 1, 300))
    assert feeding.delivered() == []
    feeding.told(Credit(STREAM, 1, 301))
    assert feeding.delivered() == [4]


def test_the_newest_credit_counts_even_if_it_is_lower() -> None:
    feeding = Feeding()
    feeding.open((1, LEADER, at(1)), credit=0)
    feeding.told(Credit(STREAM, 1, 200))
    feeding.told(Credit(STREAM, 1, 100))
    assert feeding.delivered() == [1]


def test_credit_for_an_unknown_link_tells_its_follower_to_open_another() -> None:
    feeding = Feeding()
    assert feeding.told(Credit(STREAM, 9, PLENTY)) == [Gone(STREAM, 9, Reason.NO_LINK)]
    feeding.open()
    assert feeding.told(Credit(STREAM, 1, PLENTY), sender="g") == [Gone(STREAM, 1, Reason.NO_LINK)]


@pytest.mark.parametrize(("stream", "head"), [(STREAM, POSITION), ("live/none", None)])
def test_any_node_may_ask_for_the_head(stream: str, head: tuple[int, str, int] | None) -> None:
    assert Feeding().told(AskHead(stream, 9)) == [Head(stream, 9, head, None)]


def test_a_follower_learns_how_much_was_sent_on_its_link() -> None:
    feeding = Feeding()
    feeding.open((1, LEADER, at(11)))
    feeding.delivered()
    assert feeding.told(AskHead(STREAM, 1)) == [Head(STREAM, 1, POSITION, 2000)]


def test_a_closed_link_gets_no_more_frames() -> None:
    feeding = Feeding()
    feeding.open()
    assert feeding.upstream.serves("f") and feeding.upstream.followers(STREAM) == 1
    feeding.told(Close(STREAM, 1))
    feeding.write(video(31))
    assert feeding.delivered() == []
    assert not feeding.upstream.serves("f") and feeding.upstream.followers(STREAM) == 0


def test_a_log_is_read_once_for_all_links_at_the_same_offset() -> None:
    feeding = Feeding()
    for number in range(50):
        feeding.open(sender=f"f{number}")
    feeding.write(video(31), video(32))
    packs = [delivery.pack for delivery in feeding.deliveries()]
    assert len(packs) == 50 and len(set(map(id, packs))) == 1


def test_links_take_turns_and_many_missing_frames_are_sent_in_several_messages() -> None:
    feeding = Feeding()
    feeding.write(*(video(n, size=40_000) for n in range(31, 41)))
    feeding.open(sender="f")
    feeding.open(sender="g")
    scheduler = [(delivery.link.peer, delivery.pack.frames) for delivery in feeding.deliveries()]
    assert scheduler == [("f", 2), ("g", 2)] * 5


def test_a_blocked_connection_is_tried_again_soon_and_then_less_often() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.write(video(31))
    tries = []
    while feeding.now < 1.9:
        if delivery := feeding.upstream.next_delivery(feeding.now):
            tries.append(feeding.now)
            feeding.upstream.blocked(delivery, feeding.now)
        feeding.told(Credit(STREAM, 1, PLENTY))
        feeding.wait(0.001)
    assert len([time for time in tries if time < 0.01]) == 10
    assert 20 <= len(tries) <= 100
    feeding.wait(0.2)
    assert feeding.delivered() == [31]


def test_a_connection_that_is_blocked_for_two_seconds_is_lost_with_all_its_links() -> None:
    feeding = Feeding(streams=3)
    for stream in feeding.logs:
        feeding.told(Open(stream, 1, (1, LEADER, at(20)), PLENTY))
    said: list[LinkMessage] = []
    while feeding.upstream.serves("f"):
        if delivery := feeding.upstream.next_delivery(feeding.now):
            feeding.upstream.blocked(delivery, feeding.now)
        said += feeding.said()
        feeding.wait(0.01)
    assert feeding.now == pytest.approx(BLOCKED_S, abs=0.3)
    assert said + feeding.said() == [Gone(stream, 1, Reason.NO_LINK) for stream in feeding.logs]


@pytest.mark.parametrize("relief", ["a message is taken", "its last link is closed"])
def test_the_time_of_a_blocked_connection_begins_anew_after_each_message(relief: str) -> None:
    feeding = Feeding()
    for n, feeding.now in ((31, 0.0), (32, BLOCKED_S), (33, 2 * BLOCKED_S)):
        if not feeding.upstream.serves("f"):
            feeding.open((1, LEADER, at(n)))
        feeding.write(video(n))
        delivery = feeding.upstream.next_delivery(feeding.now)
        assert delivery
        feeding.upstream.blocked(delivery, feeding.now)
        assert feeding.upstream.serves("f") and feeding.said() == []
        if relief == "a message is taken":
            feeding.upstream.sent(delivery, feeding.now)
            feeding.upstream.handle_timer(feeding.now + 1)
        else:
            feeding.told(Close(STREAM, 1))


def test_a_blocked_follower_does_not_delay_others() -> None:
    feeding = Feeding(streams=2)
    for stream, sender in ((STREAM, "f"), ("live/1", "f"), (STREAM, "g")):
        feeding.told(Open(stream, 1, (1, LEADER, at(30)), PLENTY), sender)
    served = []
    while delivery := feeding.upstream.next_delivery(feeding.now):
        served.append(delivery.link.peer)
        act = feeding.upstream.blocked if delivery.link.peer == "f" else feeding.upstream.sent
        act(delivery, feeding.now)
    assert served == ["f", "g"]


def test_a_silent_follower_is_forgotten() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.wait(SILENT_S)
    assert feeding.upstream.serves("f")
    feeding.wait(1.1)
    assert not feeding.upstream.serves("f")


def test_a_follower_that_grants_credit_is_kept() -> None:
    feeding = Feeding()
    feeding.open()
    for _ in range(40):
        feeding.told(Credit(STREAM, 1, PLENTY))
        feeding.wait(0.25)
    assert feeding.upstream.serves("f")


def test_a_link_that_lags_skips_to_the_newest_access_point_with_its_headers() -> None:
    feeding = Feeding()
    feeding.open(credit=0)
    for n in range(31, 200):
        feeding.now += 0.02
        feeding.write(header(n) if n == 150 else video(n, n % 50 == 2))
    feeding.told(Credit(STREAM, 1, PLENTY))
    assert feeding.delivered() == [150, *range(152, 200)]
    (link,) = feeding.upstream
    assert link.skips == 1


def test_followers_are_told_when_a_log_is_closed() -> None:
    feeding = Feeding()
    feeding.open()
    del feeding.logs[STREAM]
    feeding.upstream.advanced(STREAM, 0)
    assert feeding.said() == [Gone(STREAM, 1, Reason.NO_STREAM)]
    assert list(feeding.upstream) == []


def test_followers_open_new_links_when_a_log_is_replaced() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.logs[STREAM] = log_of(*gops(30, epoch=2))
    feeding.wait(1.1)
    assert feeding.said() == [Gone(STREAM, 1, Reason.NO_LINK)]


def test_a_node_that_leaves_ends_all_links() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.upstream.close()
    assert feeding.said() == [Gone(STREAM, 1, Reason.LEAVING)]


def test_followers_can_be_moved_and_are_served_until_they_close_their_links() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.upstream.move(STREAM, "other")
    assert feeding.said() == [Moved(STREAM, 1, "other")]
    feeding.write(video(31))
    assert feeding.delivered() == [31]


def test_lag_is_reported_in_ms() -> None:
    feeding = Feeding()
    feeding.open(credit=0)
    feeding.now = 1.0
    feeding.write(video(31))
    feeding.now = 1.5
    ((_, lag_ms),) = feeding.upstream.lags(feeding.now)
    assert lag_ms == 500


def test_a_follower_has_a_bounded_number_of_links() -> None:
    feeding = Feeding(streams=MAX_LINKS + 2)
    answers = [feeding.told(Open(stream, 1, None, 0))[0] for stream in feeding.logs]
    assert [type(answer) for answer in answers] == [Opened] * MAX_LINKS + [Gone] * 2
    assert isinstance(feeding.told(Open("live/1", 2, None, 0))[0], Opened)
    assert isinstance(feeding.told(Open(STREAM, 1, None, 0), sender="g")[0], Opened)


def test_a_follower_that_opens_too_many_links_is_ignored_for_a_while() -> None:
    feeding = Feeding()
    answers = [answer for n in range(MAX_OPENS + 10) for answer in feeding.told(Open(STREAM, n, None, 0))]
    assert len(answers) == MAX_OPENS
    assert feeding.upstream.dropped["too many opens"] == 10
    feeding.wait(1.1)
    assert isinstance(feeding.told(Open(STREAM, 1, None, 0))[0], Opened)


NUMBERS = st.one_of(st.integers(-(1 << 63), (1 << 63) - 1), st.integers(0, 3), st.integers(at(0), at(40)))
STREAMS = st.sampled_from([STREAM, "live/1", "live/none", ""])
POSITIONS = st.none() | st.tuples(NUMBERS, st.sampled_from([LEADER, ""]), NUMBERS)
REQUESTS = st.one_of(
    st.builds(Open, STREAMS, NUMBERS, POSITIONS, NUMBERS),
    st.builds(Credit, STREAMS, NUMBERS, NUMBERS),
    st.builds(Close, STREAMS, NUMBERS),
    st.builds(AskHead, STREAMS, NUMBERS),
)


@settings(deadline=None)
@given(st.lists(st.tuples(REQUESTS, st.sampled_from("fgh"), st.floats(0, 1), st.booleans()), max_size=30))
def test_an_upstream_continues_whatever_followers_send(requests: list[tuple[LinkMessage, str, float, bool]]) -> None:
    feeding = Feeding(streams=2)
    for n, (request, sender, pause, taken) in enumerate(requests):
        feeding.said()
        assert len(feeding.told(request, sender)) <= 1
        feeding.write(video(31 + n, n % 5 == 0))
        while delivery := feeding.upstream.next_delivery(feeding.now):
            delivery.pack.run.check()
            act = feeding.upstream.sent if taken else feeding.upstream.blocked
            act(delivery, feeding.now)
        feeding.wait(pause)
        assert sum(map(feeding.upstream.serves, "fgh")) <= len(list(feeding.upstream)) <= 6


def test_a_new_follower_is_sent_to_a_node_with_room_but_an_old_one_is_kept() -> None:
    feeding = Feeding()
    feeding.open()
    feeding.assign = "other"
    assert feeding.told(Open(STREAM, 2, POSITION, PLENTY), "g") == [Moved(STREAM, 2, "other")]
    feeding.assign = ""
    assert feeding.told(Open(STREAM, 3, POSITION, PLENTY), "g") == [Gone(STREAM, 3, Reason.TOO_MANY)]
    feeding.open()
    assert [link.peer for link in feeding.upstream] == ["f"]


def test_a_stream_of_higher_priority_goes_first_on_a_slow_connection() -> None:
    feeding = Feeding(streams=2)
    feeding.priorities[STREAM] = 1
    feeding.open(credit=1)
    feeding.told(Open("live/1", 7, POSITION, PLENTY))
    feeding.write(video(31))
    assert feeding.delivered() == [31]
    feeding.wait(0.5)
    feeding.write(video(32))
    feeding.wait(0.5)
    feeding.upstream.advanced(STREAM, feeding.now)
    assert feeding.delivered() == []
    extend(feeding.logs["live/1"], video(31))
    feeding.upstream.advanced("live/1", feeding.now)
    assert feeding.delivered() == []
    feeding.told(Credit(STREAM, 1, PLENTY))
    assert feeding.delivered() == [32]
    feeding.wait(0.1)
    assert feeding.delivered() == [31]


@pytest.mark.parametrize(
    ("left", "size"), [(1, 1), (3000, 3000), (16_384, 4096), (65_536, 16_384), (262_144, 65_536), (1 << 23, 65_536)]
)
def test_a_message_uses_a_quarter_of_the_credit(left: int, size: int) -> None:
    assert portion(left) == size


def test_a_stream_that_waits_for_a_keyframe_delays_no_other() -> None:
    high, low = log_of(*gops(30)), log_of(*gops(30))
    logs = {"hi/x": high, "lo/x": low}
    upstream = Upstream("me", logs.get, lambda _: ("me",), lambda *_: "me", lambda key: int(key == "hi/x"), 3.0)
    upstream.receive(Open("hi/x", 1, (1, "2" * 32, at(20)), 1 << 20), "p", 0.0)  # another led it there
    upstream.receive(Open("lo/x", 2, (1, LEADER, at(5)), 1 << 20), "p", 0.0)
    got = 0
    for number in range(31, 281):
        now = (number - 30) / 50
        high.append(video(number))
        low.append(video(number))
        for key, link in (("hi/x", 1), ("lo/x", 2)):
            upstream.advanced(key, now)
            upstream.receive(Credit(key, link, 1 << 20), "p", now)
        if upstream.get_timer() <= now:
            upstream.handle_timer(now)
        while delivery := upstream.next_delivery(now):
            got += delivery.pack.frames if delivery.link.stream == "lo/x" else 0
            upstream.sent(delivery, now)
    assert got >= 281 - 5 - 3
