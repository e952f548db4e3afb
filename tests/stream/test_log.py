from typing import NamedTuple
from unittest import mock

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, invariant, rule
from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.limits import HEADERS_BYTES
from mesh.media import codec
from mesh.media.frame import EPOCH_SHIFT, GONE_MS, AccessPoint, Frame, Kind, Position, Readable, Span
from mesh.stream.leader import Leader
from mesh.stream.log import OVERHEAD, REPEAT_MS, SETTLE_MS, START, Budget, Epoch, StreamLog
from tests.stream.frames import AAC_HEADER, AVC_HEADER, METADATA, begun, extend, header, keyframe, picture, roomy, sound

ALL = 1 << 40
"""A limit that no read reaches."""
FIRST = 1 << EPOCH_SHIFT


def held(log: StreamLog) -> list[Frame]:
    """Every frame that it holds: nothing at or beyond the tail is missing."""
    return list(log.read(log.tail, ALL).frames)


def cost(frames: list[Frame]) -> int:
    return sum(len(frame.payload) + OVERHEAD for frame in frames)


# The property: any interleaving, against a list


class Row(NamedTuple):
    """A frame as the model keeps it: with what was in force, and whether a decoder can start there."""

    frame: Frame
    headers: tuple[Frame, ...]
    access_point: bool


class Model:
    """What a log would be without bounds: a list."""

    def __init__(self) -> None:
        self.rows: list[Row] = []
        self.clock = 0
        self.epoch = 0

    def headers(self) -> tuple[Frame, ...]:
        """The newest header of each slot in this epoch, oldest first."""
        newest = {}
        for frame in self.frames():
            if frame.epoch == self.epoch and frame.config:
                slot = codec.parse_header(frame.kind, frame.payload).slot(frame.kind)
                newest[slot] = frame
        return tuple(sorted(newest.values()))

    def can_start(self, frame: Frame) -> bool:
        pictures = [past for past in self.frames() if past.kind == Kind.VIDEO and not past.config]
        if frame.kind == Kind.VIDEO:
            return frame.keyframe and not any(past.keyframe and past.dts == frame.dts for past in pictures)
        gone_ms = GONE_MS[Kind.VIDEO] if any(past.epoch == self.epoch for past in pictures) else SETTLE_MS
        alone = not pictures or frame.dts - pictures[-1].dts > gone_ms
        return not frame.config and (frame.keyframe or (frame.kind == Kind.AUDIO and alone))

    def frames(self) -> list[Frame]:
        return [row.frame for row in self.rows]

    def append(self, frame: Frame, tail: int = 0) -> None:
        """Add a frame. A keyframe begins with the first message of its picture that the log has, after any header."""
        starts, first = self.can_start(frame), len(self.rows)
        for at, (past, _, started) in reversed([*enumerate(self.rows)] if frame.keyframe else []):
            other = past.kind == Kind.VIDEO and past.dts != frame.dts
            if past.config or started or other or past.epoch != frame.epoch or past.offset < tail:
                break
            first = at if past.kind == Kind.VIDEO else first
        self.rows.append(Row(frame, self.headers(), False))
        self.rows[first] = self.rows[first]._replace(access_point=starts)


class Reader:
    """One reader: an offset, and that of the last frame it got."""

    def __init__(self, log: StreamLog) -> None:
        self.log = log
        self.offset = START
        self.last = START


FORMS = ["key", "key", "inter", "inter", "inter", "sound", "sound", "avc", "avc", "aac", "metadata", "text"]
CONFIGS = {"avc": AVC_HEADER, "aac": AAC_HEADER, "metadata": METADATA}


class Logs(RuleBasedStateMachine):
    """Logs with a common budget, with any frames and any readers."""

    readers: Bundle[Reader] = Bundle("readers")

    @initialize(
        count=st.integers(1, 4),
        seconds=st.sampled_from([0.1, 1, 10]),
        max_bytes=st.sampled_from([1500, 6000, 30_000, 1 << 20]),
        total=st.sampled_from([4000, 12_000, 40_000, 1 << 22]),
    )
    def start(self, count: int, seconds: float, max_bytes: int, total: int) -> None:
        self.window_ms, self.max_bytes = int(seconds * 1000), max_bytes
        self.budget = Budget(total)
        self.logs = [StreamLog(f"live/{number}", seconds, max_bytes, self.budget) for number in range(count)]
        self.models = {log: Model() for log in self.logs}
        self.bells = dict.fromkeys(self.logs, 0)
        for log in self.logs:
            log.watch(lambda log=log: self.ring(log))
            self.begin(self.logs.index(log), 1)

    def ring(self, log: StreamLog) -> None:
        self.bells[log] += 1

    @rule(number=st.integers(0, 3), more=st.integers(1, 3))
    def begin(self, number: int, more: int) -> None:
        log = self.logs[number % len(self.logs)]
        model = self.models[log]
        model.epoch += more
        log.begin(model.epoch, "n1")

    @rule(
        number=st.integers(0, 3),
        form=st.sampled_from(FORMS),
        step=st.sampled_from([0, 1, 20, 40, 40, 400, GONE_MS[Kind.VIDEO] + 1]),
        gap=st.sampled_from([0, 0, 0, 1, 7]),
        size=st.integers(0, 2500),
    )
    def write(self, number: int, form: str, step: int, gap: int, size: int) -> None:
        log = self.logs[number % len(self.logs)]
        model = self.models[log]
        model.clock += step
        offset, dts = log.head + gap, model.clock
        if form in CONFIGS:
            frame = header(offset, CONFIGS[form] + bytes(size // 10), dts)
        elif form == "text":
            frame = Frame(offset, Kind.META, dts, 0, False, False, b"\x02\x00\x06onText%d" % offset + bytes(size))
        else:
            frame = {"key": keyframe, "inter": picture, "sound": sound}[form](offset, dts, size)
        model.append(frame, log.tail)
        log.append(frame)

    @rule(target=readers, number=st.integers(0, 3))
    def join(self, number: int) -> Reader:
        return Reader(self.logs[number % len(self.logs)])

    @rule(reader=readers, limit=st.integers(1, 5000))
    def read(self, reader: Reader, limit: int) -> None:
        log, model = reader.log, self.models[reader.log]
        tail, point = log.tail, log.access_point
        span = log.read(reader.offset, limit)
        if reader.offset >= tail:
            assert (span.start, span.headers) == (reader.offset, ())
        elif point is None:
            assert span == Span(reader.offset, (), (), reader.offset)
            return
        else:
            row = next(row for row in model.rows if row.frame.offset == span.start)
            assert (row.access_point and span.headers == row.headers) or not log.access_points
            assert (point.offset, span.frames[0]) == (span.start, row.frame)
        following = [frame for frame in model.frames() if frame.offset >= span.start]
        assert list(span.frames) == following[: len(span.frames)]
        assert span.frames or not following
        sizes = [len(frame.payload) for frame in span.frames]
        assert sum(sizes[:-1]) < limit
        assert sum(sizes) >= limit or len(span.frames) == len(following)
        assert span.end == (span.frames[-1].offset + 1 if span.frames else max(span.start, log.head))
        assert all(frame.offset > reader.last for frame in span.frames)
        reader.offset = span.end
        reader.last = span.end - 1

    @invariant()
    def the_size_is_exact_and_within_its_bounds(self) -> None:
        for log in self.logs:
            assert log.size == cost(held(log)) <= self.max_bytes
        assert self.budget.used - self.budget.headers == sum(log.size for log in self.logs) <= self.budget.limit

    @invariant()
    def what_is_held_is_the_newest_part_and_the_tail_is_its_edge(self) -> None:
        for log in self.logs:
            frames, rows = held(log), self.models[log].frames()
            assert frames == rows[len(rows) - len(frames) :]
            dropped = rows[: len(rows) - len(frames)]
            assert all(frame.offset < log.tail for frame in dropped)
            assert log.tail <= log.head

    @invariant()
    def the_access_point_is_the_newest_place_to_start_that_is_held(self) -> None:
        for log in self.logs:
            rows = [row for row in self.models[log].rows if row.access_point and row.frame.offset >= log.tail]
            if rows:
                assert log.access_point == AccessPoint(rows[-1].frame.offset, rows[-1].headers)
            else:
                assert not log.access_points
                assert log.access_point in (None, *[AccessPoint(frame.offset, log.headers) for frame in held(log)[:1]])
            assert log.headers == self.models[log].headers()

    @invariant()
    def a_gop_goes_when_all_of_it_is_older_than_the_window(self) -> None:
        for log in self.logs:
            points = [row.frame for row in self.models[log].rows if row.access_point and row.frame.offset >= log.tail]
            if points:
                oldest = points[-1].dts - self.window_ms
                assert len(points) == 1 or points[1].dts >= oldest
                front = [frame for frame in held(log) if frame.offset < points[0].offset]
                assert not front or front[-1].dts >= oldest

    @invariant()
    def the_bell_rang_for_each_frame(self) -> None:
        for log in self.logs:
            assert self.bells[log] == len(self.models[log].rows)


TestLogs = Logs.TestCase
TestLogs.settings = settings(max_examples=120, stateful_step_count=60, deadline=None)


FORM = st.sampled_from(["key", "inter", "inter", "sound", "sound"])


@given(st.lists(st.tuples(FORM, st.sampled_from([0, 20, 40, 500, 3000])), max_size=60))
def test_a_log_below_its_limit_of_bytes_drops_only_whole_old_gops(steps):
    log, clock = begun(roomy(seconds=2)), 0
    written: list[Frame] = held(log)
    points: list[Frame] = []
    for form, step in steps:
        clock += step
        frame = {"key": keyframe, "inter": picture, "sound": sound}[form](log.head, clock)
        log.append(frame)
        written.append(frame)
        if log.access_point and log.access_point.offset not in [point.offset for point in points]:
            points += [it for it in written if it.offset == log.access_point.offset]
    if not points:
        assert held(log) == written
        return
    oldest = points[-1].dts - 2000
    begins = next(
        place for place, _ in enumerate(points) if place + 1 == len(points) or points[place + 1].dts >= oldest
    )
    front = [frame for frame in written if frame.offset < points[0].offset]
    whole = begins == 0 and (not front or front[-1].dts >= oldest)
    assert held(log) == (written if whole else [frame for frame in written if frame.offset >= points[begins].offset])


# What single rules say


def test_a_log_is_readable():
    log: Readable = roomy()
    assert (log.head, log.tail, log.access_point) == (START, START, None)
    assert log.read(START, 1) == Span(START, (), [], START)


def test_a_player_starts_at_the_newest_keyframe_with_the_headers_in_force_there():
    log = begun(roomy())
    headers = tuple(held(log))
    frames = extend(log, 2.5)
    newest = [frame for frame in frames if frame.keyframe][-1]
    span = log.read(START, ALL)
    assert span.headers == headers
    assert span.frames[0] == newest
    assert span.end == log.head


def test_a_player_waits_while_there_is_no_access_point():
    log = begun(roomy())
    log.append(picture(log.head, 0))
    assert log.read(START, ALL) == Span(START, (), (), START)
    log.append(keyframe(log.head, 40))
    assert log.read(START, ALL).frames == [keyframe(log.head - 1, 40)]


def test_a_header_that_changes_within_a_gop_is_in_force_only_after_it():
    log = begun(roomy(), headers=(AVC_HEADER,))
    log.append(keyframe(log.head, 0))
    point = log.access_point
    log.append(header(log.head, AVC_HEADER + b"new"))
    assert log.access_point == point
    assert log.headers == (header(FIRST + 2, AVC_HEADER + b"new"),)
    log.append(keyframe(log.head, 40))
    assert log.access_point == AccessPoint(FIRST + 3, (header(FIRST + 2, AVC_HEADER + b"new"),))
    span = log.read(point.offset, ALL)
    assert [frame.config for frame in span.frames] == [False, True, False]


def test_headers_outlive_the_frames_they_came_with():
    log = begun(roomy(seconds=1), headers=(METADATA, AVC_HEADER, AAC_HEADER))
    headers = held(log)
    extend(log, 5)
    assert log.tail > headers[-1].offset
    assert log.access_point.headers == tuple(headers)


def test_a_new_epoch_does_not_inherit_headers():
    # A player that gets an audio header of the previous epoch could wait for audio for ever.
    log = begun(roomy(), 1)
    extend(log, 1)
    begun(log, 2, headers=(AVC_HEADER,))
    log.append(keyframe(log.head, 2000))
    assert [header.kind for header in log.access_point.headers] == [Kind.VIDEO]
    assert log.kinds == {Kind.VIDEO}


def test_before_the_new_epochs_first_keyframe_a_player_starts_in_the_old_with_its_headers():
    log = begun(roomy(), 1)
    extend(log, 1)
    point = log.access_point
    log.begin(2, "n2")
    assert log.access_point == point
    assert log.read(START, ALL).headers == point.headers


def test_a_reader_goes_from_one_epoch_to_the_next_without_a_gap():
    log = begun(roomy(), 1)
    extend(log, 1)
    old_end = log.head
    log.begin(2, "n2")
    log.append(keyframe(log.head, 2000))
    span = log.read(old_end, ALL)
    assert (span.start, span.headers) == (old_end, ())
    assert span.frames == [keyframe(2 << EPOCH_SHIFT, 2000)]


def test_an_epoch_remembers_the_position_it_continues_after():
    log = begun(roomy(), 3, "n1")
    extend(log, 1)
    end = log.position
    log.begin(7, "n2")
    assert log.epochs == [Epoch(3, "n1", None), Epoch(7, "n2", end)]
    assert end == Position(3, "n1", (3 << EPOCH_SHIFT) + 52)
    assert log.position == Position(7, "n2", 7 << EPOCH_SHIFT)


def test_an_epoch_of_which_no_frame_is_left_is_forgotten():
    # A publisher who comes and goes for a year must not fill the memory.
    log = roomy(seconds=1)
    for number in range(1, 1000):
        begun(log, number)
        extend(log, 0.2)
    assert len(log.epochs) < 10
    assert log.epochs[-1].number == 999
    assert all(frame.epoch >= log.epochs[0].number for frame in held(log))


@pytest.mark.parametrize("number", [0, 1, 2])
def test_an_epoch_below_the_newest_is_a_programming_error(number):
    log = begun(roomy(), 2)
    with pytest.raises(ValueError, match=f"epoch {number} after epoch 2"):
        log.begin(number, "n2")


def test_there_is_no_epoch_zero_because_its_first_offset_would_be_start():
    with pytest.raises(ValueError, match="epoch 0 after epoch 0"):
        roomy().begin(0, "n1")


def test_an_offset_below_the_head_is_a_programming_error():
    log = begun(roomy())
    with pytest.raises(ValueError, match="below the head"):
        log.append(keyframe(log.head - 1, 0))


def test_a_header_that_cannot_be_read_changes_nothing():
    log = begun(roomy())
    before = (log.head, log.size, log.headers, held(log))
    with pytest.raises(MediaError):
        log.append(Frame(log.head, Kind.VIDEO, 0, 0, False, True, b"\x90"))
    assert (log.head, log.size, log.headers, held(log)) == before


def test_headers_are_refused_if_they_are_too_large_together():
    log = begun(roomy())
    big = METADATA + bytes(HEADERS_BYTES - 100)
    log.append(header(log.head, big, 0))
    log.append(header(log.head, big, 0))
    before = log.headers
    with pytest.raises(MediaError, match="expected at most"):
        log.append(header(log.head, AVC_HEADER + bytes(200), 0))
    assert log.headers == before


HOLDS = {
    "the log end": (Position(2, "n2", (2 << EPOCH_SHIFT) + 4), True),
    "beyond it": (Position(2, "n2", (2 << EPOCH_SHIFT) + 5), False),
    "the beginning of an epoch": (Position(2, "n2", 2 << EPOCH_SHIFT), True),
    "the end of the epoch before": (Position(1, "n1", FIRST + 3), True),
    "before the tail": (Position(1, "n1", FIRST - 1), False),
    "another leader's epoch": (Position(2, "n3", (2 << EPOCH_SHIFT) + 1), False),
    "an epoch that is not known": (Position(3, "n1", (3 << EPOCH_SHIFT) + 1), False),
}


@pytest.mark.parametrize("name", HOLDS)
def test_a_position_is_held_if_a_reader_can_go_on_there(name):
    log = begun(roomy(), 1, "n1")
    log.append(keyframe(log.head, 0))
    begun(log, 2, "n2")
    log.append(keyframe(log.head, 40))
    log.append(picture(log.head, 80))
    position, expected = HOLDS[name]
    assert log.holds(position) is expected


def test_a_position_that_fell_off_the_tail_is_not_held():
    log = begun(roomy(seconds=1))
    early = log.position
    extend(log, 5)
    assert not log.holds(early)
    assert log.holds(Position(1, "n1", log.tail))


def test_a_position_within_what_a_relay_skipped_is_not_held():
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    before = log.position
    log.append(keyframe(log.head + 500, 40))
    assert not log.holds(before)
    assert log.holds(before._replace(offset=before.offset + 500))


def test_the_end_of_an_epoch_is_held_as_long_as_the_next_one_is_whole():
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    end = log.position
    log.begin(2, "n2")
    log.append(keyframe(log.head, 40))
    assert log.holds(end)
    assert log.holds(end._replace(offset=end.offset + 1)), "the reader has more of that epoch than this log"


def test_the_end_of_an_epoch_is_not_held_if_the_next_one_lacks_its_beginning():
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    end = log.position
    log.begin(2, "n2")
    log.append(keyframe(log.head + 7, 40))
    assert not log.holds(end)


# Streams that are not as they should be


def test_an_endless_gop_loses_its_front_and_joiners_begin_at_the_oldest_frame_held():
    log = begun(StreamLog("live/a", 10, 20_000, Budget(1 << 30)))
    log.append(keyframe(log.head, 0))
    inside = log.head
    for number in range(1, 60):
        log.append(picture(log.head, 40 * number, 500))
        span = log.read(inside, ALL)
        assert [frame.dts for frame in span.frames] == [40 * number]
        inside = span.end
    assert log.access_point == AccessPoint(log.tail, log.headers)
    assert log.read(START, ALL).frames == held(log)
    assert 20_000 // 2 < log.size <= 20_000
    log.append(keyframe(log.head, 40 * 60))
    assert log.read(START, ALL).frames[0].dts == 40 * 60


def test_a_frame_larger_than_the_limit_is_dropped_at_once():
    log = begun(StreamLog("live/a", 10, 20_000, Budget(1 << 30)))
    extend(log, 0.2)
    log.append(keyframe(log.head, 400, 20_000))
    assert (log.size, log.access_point, held(log)) == (0, None, [])
    assert log.read(START, ALL) == Span(START, (), (), START)
    assert log.tail == log.head
    log.append(keyframe(log.head, 440, 500))
    assert log.read(START, ALL).frames[0].dts == 440


def test_without_video_every_audio_frame_is_an_access_point():
    log = begun(roomy(), headers=(AAC_HEADER,))
    for number in range(100):
        log.append(sound(log.head, 21 * number))
        assert log.access_point.offset == log.head - 1
    assert log.access_point.headers == (header(FIRST, AAC_HEADER),)


def test_audio_without_video_is_kept_for_the_time_window():
    log = begun(roomy(seconds=2), headers=(AAC_HEADER,))
    for number in range(1000):
        log.append(sound(log.head, 20 * number))
    assert [frame.dts for frame in held(log)][:2] == [20 * 999 - 2020, 20 * 999 - 2000]


@pytest.mark.parametrize("seconds", [0.1, 1, 10, 60])
def test_no_player_starts_between_two_keyframes_however_short_the_window(seconds):
    # A sound that comes 300 ms after the last picture of a slow camera is no place to start.
    log = begun(roomy(seconds=seconds))
    log.append(keyframe(log.head, 0))
    first = log.access_point
    for number in range(1, 10):
        log.append(sound(log.head, 300 * number))
        assert log.access_point == first
        log.append(picture(log.head, 300 * number))


def test_audio_frames_are_access_points_while_video_is_missing():
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    log.append(sound(log.head, GONE_MS[Kind.VIDEO]))
    assert log.access_point.offset == log.head - 2
    log.append(sound(log.head, GONE_MS[Kind.VIDEO] + 1))
    assert log.access_point.offset == log.head - 1
    log.append(keyframe(log.head, GONE_MS[Kind.VIDEO] + 20))
    log.append(sound(log.head, GONE_MS[Kind.VIDEO] + 21))
    assert log.access_point.offset == log.head - 2


def test_an_audio_header_is_no_access_point():
    log = begun(roomy(), headers=(AAC_HEADER,))
    assert log.access_point is None


def test_a_reader_far_behind_jumps_to_the_newest_keyframe_not_to_the_oldest():
    log = begun(roomy(seconds=2))
    extend(log, 10)
    span = log.read(FIRST + 10, ALL)
    assert span.start == log.access_point.offset
    assert span.headers == log.access_point.headers
    assert span.start > log.tail


def test_a_read_returns_at_least_one_frame_and_stops_at_the_limit():
    log = begun(roomy())
    frames = extend(log, 1, size=1000)
    offset = frames[0].offset
    assert list(log.read(offset, 1).frames) == frames[:1]
    assert list(log.read(offset, 1000).frames) == frames[:1]
    assert list(log.read(offset, 1001).frames) == frames[:2]
    assert list(log.read(offset, 1101).frames) == frames[:3]


def test_a_reader_beyond_the_log_end_waits():
    log = begun(roomy())
    extend(log, 1)
    assert log.read(log.head + 100, ALL) == Span(log.head + 100, (), [], log.head + 100)


# Many logs


def test_hundreds_of_logs_keep_the_common_limit_and_the_largest_ones_drop_frames():
    budget = Budget(8_000_000)
    logs = [begun(StreamLog(f"live/{number}", 10, 1 << 20, budget)) for number in range(300)]
    small, large = logs[:200], logs[200:]
    for _ in range(20):
        for log in small:
            extend(log, 0.04, gop=1, size=100)
        for log in large:
            extend(log, 0.08, gop=1, size=5000)
        assert budget.used - budget.headers == sum(log.size for log in logs) <= budget.limit
    assert budget.used > budget.limit * 3 // 4
    assert all(len(held(log)) == 2 + 2 * 20 for log in small)
    assert all(log.access_point for log in logs)


def test_a_closed_log_does_not_count_but_can_be_read():
    budget = Budget(100_000)
    log, other = [begun(StreamLog(key, 10, 50_000, budget)) for key in ("live/a", "live/b")]
    extend(log, 1)
    frames = held(log)
    log.close()
    assert budget.used - budget.headers == other.size
    assert held(log) == frames


def test_a_frame_in_a_closed_log_takes_no_memory_from_other_logs():
    # A publisher may have a few more messages in hand when its stream is dropped.
    budget = Budget(100_000)
    log, other = [begun(StreamLog(key, 10, 50_000, budget)) for key in ("live/a", "live/b")]
    extend(log, 1)
    log.close()
    extend(log, 10)
    log.close()
    assert budget.used - budget.headers == other.size
    assert log.size <= 50_000


def test_an_empty_log_cannot_free_memory():
    assert not roomy().evict()
    log = begun(roomy())
    assert log.evict()
    while log.size:
        assert log.evict()
    assert not log.evict()


def test_frames_that_an_epoch_repeats_from_the_previous_one_are_left_out() -> None:
    log = begun(roomy(), headers=())
    frames = [keyframe(0, 0), sound(1, 5), picture(2, 40), sound(3, 26), sound(4, 47), picture(5, 80), picture(6, 40)]
    for frame in frames[:4]:
        log.append(replace(frame, offset=log.head))
    before = log.head
    log.begin(2, "n2")
    first = log.head
    for place, frame in enumerate([header(0, dts=40), *frames[2:]]):
        log.append(replace(frame, offset=first + place))
    assert [frame.offset - first for frame in log.read(before, 1 << 20).frames] == [0, 3, 4, 5]
    assert log.holds(Position(1, "n1", before)) and log.head == first + 6


def test_a_frame_that_equals_a_much_older_one_is_not_left_out() -> None:
    log = begun(roomy(), headers=())
    silence = sound(0, 0)
    log.append(replace(silence, offset=log.head))
    log.begin(2, "n2")
    for dts in (0, 21, REPEAT_MS + 1, 0):
        log.append(replace(silence, offset=log.head, dts=dts))
    assert [frame.dts for frame in log.read(2 << EPOCH_SHIFT, 1 << 20).frames] == [21, REPEAT_MS + 1, 0]


# Listeners, and what is missing


def test_every_listener_is_called_after_each_frame_until_it_stops():
    log, heard = begun(roomy()), []
    stop = log.watch(lambda: heard.append(("first", log.head)))
    log.watch(lambda: heard.append(("second", log.head)))
    log.append(keyframe(log.head, 0))
    stop()
    log.append(keyframe(log.head, 40))
    assert heard == [("first", FIRST + 3), ("second", FIRST + 3), ("second", FIRST + 4)]


def test_a_listener_may_stop_while_it_is_called():
    log, heard = begun(roomy()), []
    stop = log.watch(lambda: (heard.append("once"), stop()))
    log.watch(lambda: heard.append("always"))
    extend(log, 0.04)
    assert heard == ["once", "always", "always"]


def test_the_access_points_are_the_keyframes_that_are_held():
    log = begun(roomy(seconds=2))
    keyframes = [frame.offset for frame in extend(log, 10) if frame.keyframe]
    assert [point.offset for point in log.access_points] == [each for each in keyframes if each >= log.tail]
    assert log.access_points[-1] == log.access_point


def test_a_range_is_whole_unless_a_frame_in_it_was_skipped_or_dropped():
    log = begun(roomy())
    log.append(keyframe(FIRST + 2, 0))
    log.append(keyframe(FIRST + 5, 40))
    log.append(picture(FIRST + 6, 80))
    whole = {(a, b) for a in range(8) for b in range(a + 1, 9) if log.whole(FIRST + a, FIRST + b)}
    assert whole == {(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3), (5, 6), (5, 7), (6, 7)}


def test_a_dropped_range_is_not_whole_and_skipped_frames_before_a_range_do_not_matter():
    log = begun(roomy(seconds=1))
    log.append(keyframe(log.head + 3, 0))
    extend(log, 10)
    assert log.whole(log.tail, log.head)
    assert not log.whole(log.tail - 1, log.head)
    assert not log._holes


def test_a_range_over_a_change_of_epoch_is_whole():
    log = begun(roomy())
    extend(log, 1)
    begun(log, 2)
    extend(log, 1)
    assert log.whole(FIRST, log.head)


def test_audio_after_a_takeover_is_no_access_point_until_the_video_counts_as_gone():
    log = StreamLog("live/x", 10, 1 << 20, Budget(1 << 20))
    log.begin(1, "a")
    log.append(keyframe(log.head, 0), sound(log.head + 1, 0))
    before = log.access_point
    log.begin(2, "b")
    log.append(sound(log.head, 20))
    assert log.access_point == before
    log.append(sound(log.head, 20 + SETTLE_MS))
    assert log.access_point.offset == log.head - 1


def test_the_budget_is_kept_although_its_largest_holder_can_free_nothing():
    budget = Budget(10_000)
    budget.join(mock.Mock(size=9000, evict=lambda: False))
    budget.used += 9000
    Leader(StreamLog("live/x", 10, 1 << 20, budget), 1, "a").write([(Kind.AUDIO, 0, b"\x2f" * 5000)], 0)
    assert budget.used == 9000
