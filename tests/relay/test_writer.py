import pytest
from msgspec.structs import replace

from mesh.media.frame import Frame, Kind
from mesh.relay.writer import REFRESH_MS, GapFilter, contradicts, write
from mesh.stream.log import StreamLog
from tests.relay.sample import FRAME_MS, LEADER, at, empty_log, gops, header, held, log_of, video

OTHER = "2" * 32


def test_frames_in_an_empty_log_begin_their_epochs() -> None:
    log = empty_log()
    frames = [*gops(3, epoch=2), *gops(3, epoch=5)]
    assert write(log, frames, ((2, LEADER), (5, OTHER))) == (8, 0)
    assert [epoch[:2] for epoch in log.epochs] == [(2, LEADER), (5, OTHER)]
    assert held(log) == frames


def test_frames_that_the_log_already_has_are_left_out() -> None:
    log = log_of(*gops(10))
    assert write(log, gops(12), ((1, LEADER),)) == (2, 0)
    assert held(log) == gops(12)


def test_late_frames_of_an_older_epoch_are_left_out() -> None:
    log = log_of(*gops(3, epoch=2))
    assert write(log, gops(9, epoch=1), ((1, OTHER),)) == (0, 0)


def test_malformed_headers_are_counted() -> None:
    log = empty_log()
    assert write(log, [replace(header(0), payload=b""), video(1, True)], ((1, LEADER),)) == (2, 1)
    assert log.head == at(2)


@pytest.mark.parametrize(
    ("leaders", "contrary"),
    [({1: LEADER}, False), ({1: OTHER}, True), ({2: OTHER}, False), ({1: LEADER, 2: OTHER}, False), ({}, False)],
)
def test_two_leaders_of_one_epoch_contradict_each_other(leaders: dict[int, str], contrary: bool) -> None:
    assert contradicts(log_of(*gops(3)), tuple(leaders.items())) is contrary
    assert not contradicts(empty_log(), tuple(leaders.items()))


def sound(n: int) -> Frame:
    return replace(video(n), kind=Kind.AUDIO)


def see(log: StreamLog, gaps: GapFilter, *frames: Frame, skipped: bool = False) -> list[int]:
    """Which of these come into the log, by their numbers."""
    seen = gaps.filter(frames, skipped)
    write(log, seen, ((1, LEADER), (2, OTHER)))
    return [frame.offset - at(0, frame.epoch) for frame in seen]


def test_after_a_skip_video_is_left_out_until_a_keyframe() -> None:
    log = log_of(*gops(5))
    gaps = GapFilter(log)
    assert see(log, gaps, video(6), video(7)) == [6, 7]
    assert see(log, gaps, header(8), video(9), sound(10), skipped=True) == [8, 10]
    assert see(log, gaps, video(11), sound(12)) == [12]
    assert see(log, gaps, video(13), video(14, True), video(15)) == [14, 15]
    assert see(log, gaps, video(16)) == [16]


def test_without_keyframes_video_continues_when_the_encoder_has_renewed_the_picture() -> None:
    log = log_of(*gops(5))
    gaps = GapFilter(log)
    last = 6 + REFRESH_MS // FRAME_MS
    assert see(log, gaps, sound(6), *map(video, range(7, last + 1)), skipped=True) == [6]
    assert see(log, gaps, video(last + 1), video(last + 2)) == [last + 1, last + 2]
    assert see(log, gaps, video(last + 3), skipped=True) == [], "the next skip counts anew"


def test_a_gap_between_offsets_is_a_skip_of_an_earlier_upstream() -> None:
    log = log_of(*gops(5))
    gaps = GapFilter(log)
    assert see(log, gaps, sound(6), sound(8), sound(10)) == [6, 8, 10]
    assert see(log, gaps, video(11), sound(12)) == [12]
    assert see(log, gaps, video(13, True), video(14), sound(17), video(18)) == [13, 14, 17]
    assert see(log, gaps, video(21, True), video(22)) == [21, 22]


def test_repeated_frames_that_an_upstream_left_out_are_no_gap() -> None:
    log = log_of(*gops(60))
    gaps = GapFilter(log)
    again = [replace(frame, offset=at(n, 2)) for n, frame in enumerate([header(60), video(58), video(59), video(60)])]
    assert see(log, gaps, again[0], again[3]) == [0, 3]
    assert [frame.offset for frame in held(log)][-2:] == [at(60), at(0, 2)]
    assert see(log, gaps, replace(again[3], offset=at(5, 2), dts=61 * FRAME_MS)) == [5]


def test_a_gap_is_a_skip_when_the_epoch_can_no_longer_repeat_frames() -> None:
    log = log_of(*gops(60))
    gaps = GapFilter(log)
    anew = [
        replace(frame, offset=at(n, 2)) for n, frame in enumerate([header(60), video(61, True), *map(sound, (62, 64))])
    ]
    assert see(log, gaps, *anew) == [0, 1, 2, 3]
    later = [replace(frame, offset=at(n, 2)) for n, frame in [(5, sound(66)), (7, video(68)), (9, video(70, True))]]
    assert see(log, gaps, *later) == [5, 9]


def test_the_start_of_an_epoch_is_no_gap() -> None:
    log = log_of(*gops(5))
    assert see(log, GapFilter(log), video(6), header(3, 2), video(4, epoch=2), video(5, epoch=2)) == [6, 3, 4, 5]
