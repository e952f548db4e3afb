from itertools import groupby, pairwise

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.hls.cutter import Timing
from mesh.hls.window import Window, read
from mesh.media.frame import AUDIO, CUT, VIDEO, Frame
from tests.formats.movie import packets
from tests.hls.stage import OTHER_TAG, TIMING, Node, header, interleaved, pictures, show, sounds
from tools.bench.load.clip import AAC_HEADER

SHOWS = st.builds(
    show,
    start=st.integers(0, 10_000),
    end=st.integers(13_000, 18_000),
    fps=st.sampled_from([1, 12.5, 24, 25, 29.97, 30, 50, 60]),
    gop_ms=st.integers(400, 12_000),
    late_ms=st.integers(0, 900),
)


def test_a_segment_ends_at_the_first_keyframe_after_its_length():
    node = Node()
    node.lead(show(0, 9000, gop_ms=1500))
    assert [sum(segment.durations) for segment in node.window.segments if segment.whole] == [3000, 3000]
    assert all(segment.parts[0].independent for segment in node.window.segments if segment.parts)


def test_all_frames_are_in_the_segments_once():
    node = Node()
    sent = show(0, 12_100)
    node.lead(sent)
    found = packets(node.window.inits[0].data + b"".join(node.whole().values()))
    for kind in (VIDEO, AUDIO):
        times = [packet.dts for packet in found if packet.kind == kind]
        assert times == [frame.dts for frame in sent if frame.kind == kind and not frame.config][: len(times)]
        assert times[-1] > 11_900


@settings(max_examples=10)
@given(SHOWS)
def test_every_node_makes_the_same_bytes(frames):
    leader, other = Node(), Node()
    log = leader.lead(frames)
    other.read(log)
    assert other.files == leader.files
    assert leader.segmenter.window == other.segmenter.window


@settings(max_examples=10)
@given(SHOWS, st.integers(0, 900))
def test_the_order_in_which_audio_and_video_arrive_makes_no_difference(frames, late_ms):
    leader, other = Node(), Node()
    leader.lead(frames)
    headers, media = [f for f in frames if f.config], [f for f in frames if not f.config]
    other.lead([*headers, *sorted(media, key=lambda f: f.dts + late_ms * (f.kind == AUDIO))])
    common = leader.files.keys() & other.files.keys()
    assert len(common) >= len(leader.files) - 4, "what is missing is what still waits for sound"
    assert all(leader.files[name] == other.files[name] for name in common)


@settings(max_examples=10)
@given(SHOWS, st.data())
def test_a_node_that_lacks_frames_never_makes_other_bytes(frames, data):
    leader = Node()
    log = leader.lead(frames)
    first = data.draw(st.integers(0, len(log) - 1))
    gap = data.draw(st.integers(first, len(log)))
    headers = [frame for frame in log if frame.config]
    late = Node().read([*headers, *log[first:gap], *log[gap + data.draw(st.integers(0, 50)) :]])
    assert late.files.items() <= leader.files.items()


def test_a_node_that_joins_makes_all_later_segments():
    leader = Node()
    log = leader.lead(show(0, 12_100))
    keyframe = next(place for place, frame in enumerate(log) if frame.keyframe and frame.dts >= 7000)
    late = Node().read([*log[:2], *log[keyframe:]])
    assert late.window == leader.window
    assert late.whole().items() < leader.whole().items()
    assert len(late.whole()) == 2


@settings(max_examples=10)
@given(SHOWS, st.floats(0, 1), st.integers(0, 3))
def test_a_standby_that_continues_with_the_same_frames_makes_the_same_cuts(frames, share, lost):
    """Also if the last records of the leader did not arrive."""
    undisturbed, leader, standby, third = Node(), Node(), Node(), Node()
    undisturbed.lead(frames)
    taken = 2 + round(share * (len(frames) - 3))
    assume(not next((frame.keyframe for frame in frames[taken:] if frame.kind == VIDEO), True))
    log = leader.lead(frames[:taken])
    standby.read([frame for place, frame in enumerate(log) if place < len(log) - lost or frame.kind != CUT])
    third.read([*log, *standby.lead(frames[taken:], 2, OTHER_TAG)])
    assert [*standby.files.values()] == [*undisturbed.files.values()]
    assert third.segmenter.window == standby.segmenter.window
    assert third.files.items() >= standby.files.items()


@pytest.mark.parametrize("end", range(4000, 6100, 300))
@pytest.mark.parametrize("lost", [0, 1, 40])
def test_equal_names_mean_equal_bytes_even_after_a_split(end, lost):
    """One half keeps its publisher, the other half gets another, and may not know all that was cut before."""
    first, second, third = Node(), Node(), Node()
    frames = show(0, 9000)
    known = first.lead([frame for frame in frames if frame.dts < end])
    second.read(known[: len(known) - lost])
    first.lead([frame for frame in frames if frame.dts >= end])
    log = second.lead(show(end + 2100, end + 9000), epoch=2, tag=OTHER_TAG)
    third.read([*known, *log])
    for node in second, third:
        for mine, theirs in ((node.files, first.files), (node.whole(), first.whole())):
            assert all(mine[name] == theirs[name] for name in mine.keys() & theirs.keys())
    assert third.window == second.window
    assert third.whole().items() <= second.whole().items()


@pytest.mark.parametrize("end", [5000, 5040, 5080, 5320])
def test_the_time_without_a_publisher_is_left_out(end):
    """Whatever is left of the last part."""
    node = Node()
    node.lead(show(0, end))
    node.lead(show(15_000, 21_000), epoch=2, tag=OTHER_TAG)
    window = node.window
    assert len(window.inits) == 1
    assert len({segment.seam for segment in window.segments}) == 1
    found = packets(window.inits[0].data + b"".join(node.whole().values()))
    for kind, steps in ((VIDEO, {40}), (AUDIO, {*range(21, 50)})):
        times = [packet.dts for packet in found if packet.kind == kind]
        assert {after - before for before, after in pairwise(times)} <= steps
    assert [segment.number for segment in window.segments] == [*range(1_700_000_000, 1_700_000_006)]


def test_a_publisher_that_returns_begins_a_segment_with_another_tag():
    node = Node()
    node.lead(show(0, 4500))
    node.lead(show(4600, 6000), epoch=2, tag=OTHER_TAG)
    assert [segment.tag[0] for segment in node.window.segments] == ["a", "a", "a", "b"]


def test_other_audio_needs_a_new_initialization_segment_and_a_discontinuity():
    node = Node()
    node.lead(show(0, 5000))
    mono = replace(header(AAC_HEADER, 6000), payload=bytes.fromhex("af001188"))
    frames = show(6000, 11_000)
    node.lead([frames[0], mono, *frames[2:]], epoch=2, tag=OTHER_TAG)
    assert len(node.window.inits) == 2
    first, *_, last = node.window.segments
    assert last.seam == first.seam + 1


def test_a_stream_without_audio_or_without_video_has_one_track():
    for track in (pictures(0, 7000), sounds(0, 7000)):
        node = Node()
        sent = interleaved(track)
        node.lead(sent)
        assert len(node.whole()) >= 1
        assert {p.kind for p in packets(node.window.inits[0].data + b"".join(node.whole().values()))} == {sent[0].kind}


def test_audio_continues_while_video_pauses_and_video_returns():
    frames = interleaved([*pictures(0, 5000), *pictures(12_000, 20_000)], sounds(0, 20_000))
    windows = [read(frame.payload) for frame in Node().lead(frames) if frame.kind == CUT]
    tracks = [tuple(kind for kind, _ in window.segments[-1].start) for window in windows if isinstance(window, Window)]
    assert [kinds for kinds, _ in groupby(tracks)] == [(VIDEO, AUDIO), (AUDIO,), (VIDEO, AUDIO)]


@pytest.mark.parametrize("gop_ms", [8300, 60_000])
def test_no_segment_is_longer_than_the_target_duration(gop_ms):
    timing = Timing(2000, 300, 5000)
    node = Node(timing)
    node.lead(show(0, 25_000, gop_ms=gop_ms))
    durations = [sum(segment.durations) for segment in node.window.segments if segment.whole]
    assert max(durations) <= 5000
    assert max(ms for segment in node.window.segments for ms in segment.durations) <= TIMING.part_ms


def test_every_node_names_a_codec_that_mp4_does_not_support():
    vp6 = [Frame(0, VIDEO, 40 * number, 0, True, False, b"\x14\0abc") for number in range(100)]
    leader, other = Node(), Node()
    other.read(leader.lead(vp6))
    assert leader.segmenter.refused == other.segmenter.refused == "vp6"
    assert leader.segmenter.window is None


def test_malformed_headers_are_an_error():
    frames = show(0, 3000)
    with pytest.raises(MediaError):
        Node().lead([replace(frames[0], payload=bytes.fromhex("17 00 000000 01640028 ff e1 0001 67 00")), *frames[1:]])


def test_malformed_records_are_left_out():
    node = Node()
    node.lead(show(0, 3000))
    window = node.window
    node.read([Frame(9 << 32, CUT, 0, 0, False, False, payload) for payload in (b"", b"\xc1", b"\x91\x60", b"\x90")])
    assert node.window == window


def test_numbers_do_not_fall_when_all_nodes_have_forgotten_the_stream():
    before, after = Node(), Node()
    before.lead(show(0, 20_000))
    after.lead(show(20_000, 25_000), tag=OTHER_TAG)
    last, first = before.window.segments[-1], after.window.segments[0]
    assert first.number > last.number and first.seam > last.seam
