import pytest

from mesh.hls.cutter import KEYLESS_MS, LATE_MS, boundary, opening
from mesh.hls.fragmenter import TRACK_GAP_MS, Fragmenter
from mesh.hls.window import Segment
from mesh.media.frame import AUDIO, VIDEO, Frame
from tests.hls.stage import TIMING, interleaved, pictures, show, sounds

BOTH = {VIDEO, AUDIO}


def muxed(frames: list[Frame]) -> Fragmenter:
    fragmenter = Fragmenter()
    for frame in frames:
        fragmenter.add(frame)
    return fragmenter


def segment(*start: tuple[int, int]) -> Segment:
    return Segment("tag", 1, 1, "", start, 0, 0)


def test_a_stream_begins_with_its_first_keyframe_and_the_audio_after_it():
    frames = interleaved([*pictures(0, 2000)][10:], sounds(0, 2000))
    assert opening(muxed(frames), BOTH) == ((VIDEO, 1000), (AUDIO, 1003))


@pytest.mark.parametrize(("track", "kind"), [(pictures, VIDEO), (sounds, AUDIO)])
def test_a_stream_begins_with_one_kind_of_frames_if_the_other_is_missing(track, kind):
    assert opening(muxed(interleaved(track(0, TRACK_GAP_MS))), BOTH) is None
    assert opening(muxed(interleaved(track(0, TRACK_GAP_MS + 50))), BOTH) == ((kind, 0),)


def test_a_stream_does_not_begin_without_a_keyframe():
    assert opening(muxed(interleaved([*pictures(0, 5000, gop_ms=9000)][1:], sounds(0, 5000))), BOTH) is None
    assert opening(Fragmenter(), BOTH) is None


def test_a_stream_without_keyframes_begins_after_a_while():
    frames = interleaved([*pictures(0, KEYLESS_MS + 100, gop_ms=60_000)][1:], sounds(0, KEYLESS_MS + 100))
    assert opening(muxed(frames), BOTH) == ((VIDEO, 40), (AUDIO, 43))


def test_a_part_ends_before_the_frame_that_would_make_it_too_long():
    cut = boundary(muxed(show(0, 400)), segment((VIDEO, 0), (AUDIO, 0)), TIMING)
    assert cut and cut.ends == ((VIDEO, 280), (AUDIO, 299))
    assert not cut.segment


def test_a_part_waits_for_late_audio_but_not_for_ever():
    heard = [*sounds(0, 200)]
    assert boundary(muxed(interleaved(pictures(0, 400), heard)), segment((VIDEO, 0), (AUDIO, 0)), TIMING) is None
    gone = muxed(interleaved(pictures(0, 400 + LATE_MS), heard))
    cut = boundary(gone, segment((VIDEO, 0), (AUDIO, 0)), TIMING)
    assert cut and cut.ends == ((VIDEO, 280), (AUDIO, heard[-1].dts)), "nobody knows yet how long the last sound lasts"


def test_a_single_frame_may_be_longer_than_a_part():
    cut = boundary(muxed(interleaved(pictures(0, 3000, fps=1))), segment((VIDEO, 0)), TIMING)
    assert cut and cut.ends == ((VIDEO, 1000),)


def test_a_segment_ends_when_the_video_ends():
    frames = interleaved(pictures(0, 200), sounds(0, 200 + TRACK_GAP_MS))
    cut = boundary(muxed(frames), segment((VIDEO, 0), (AUDIO, 0)), TIMING)
    assert cut and cut.segment and cut.seam == 161
    assert dict(cut.ends)[VIDEO] == 161
