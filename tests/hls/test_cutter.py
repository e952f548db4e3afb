import pytest

from mesh.hls.cutter import KEYLESS_MS, PAUSE_MS, STILL_MS, opening
from mesh.hls.fragmenter import Fragmenter
from mesh.media.frame import Frame
from tests.hls.stage import Node, interleaved, pictures, show, sounds


def start(frames: list[Frame], final: bool = False) -> list[int | None] | None:
    fragmenter = Fragmenter()
    for frame in frames:
        fragmenter.add(frame)
    found = opening(fragmenter, None, final)
    return found and [waiting and waiting.dts for waiting in found]


def parts(frames: list[Frame]):
    node = Node()
    node.lead(frames)
    return [part for segment in node.window.segments for part in segment.parts]


def test_a_stream_begins_with_its_first_keyframe_and_the_audio_after_it():
    assert start(interleaved([*pictures(0, 2000)][10:], sounds(0, 2000))) == [1000, 1003]


@pytest.mark.parametrize(("track", "first"), [(pictures, [0, None]), (sounds, [None, 0])])
def test_a_stream_begins_with_one_kind_of_frames_if_the_other_is_missing(track, first):
    assert start(interleaved(track(0, PAUSE_MS))) is None
    assert start(interleaved(track(0, PAUSE_MS + 50))) == start(interleaved(track(0, 50)), final=True) == first


def test_a_stream_does_not_begin_without_a_keyframe():
    assert start(interleaved([*pictures(0, 5000, gop_ms=9000)][1:], sounds(0, 5000))) is None
    assert start([]) is None


def test_a_stream_without_keyframes_begins_after_a_while():
    video = [*pictures(0, KEYLESS_MS + 100, gop_ms=60_000)][1:]
    assert start(interleaved(video, sounds(0, KEYLESS_MS + 100))) == [40, 43]


@pytest.mark.parametrize(("fps", "ends"), [(25, [280, 560]), (30, [300, 600]), (5, [300, 600]), (12.5, [300, 560])])
def test_a_part_ends_between_two_pictures_if_that_makes_it_long_enough(fps, ends):
    assert [part.end.time for part in parts(show(0, 1000, fps))][:2] == ends


def test_a_part_does_not_wait_for_a_picture_that_cannot_belong_to_it():
    assert [part.end.time for part in parts(show(0, 310))] == [280]


def test_a_part_waits_for_sound_that_is_late_but_not_for_sound_that_pauses():
    assert parts(interleaved(pictures(0, PAUSE_MS), sounds(0, 200))) == []
    assert len(parts(interleaved(pictures(0, PAUSE_MS + 400), sounds(0, 200)))) == 1
    late = parts(show(0, 9000, late_ms=1900))
    assert late == parts(show(0, 9000))[: len(late)]


def test_a_picture_lasts_until_the_next_one_if_that_comes_in_time():
    assert parts(show(0, 1500, fps=1))[0].shown == 1000
    assert parts(interleaved(pictures(0, 40), sounds(0, PAUSE_MS + 400)))[0].shown == 300 + STILL_MS
