from itertools import accumulate, cycle, pairwise, takewhile

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from mesh.hls.cutter import Timing
from mesh.hls.window import Window, read
from mesh.media.frame import AUDIO, CUT, VIDEO, Frame
from tests.formats.movie import packets, timed
from tests.hls.stage import OTHER_TAG, Node, header, interleaved, pictures, show, sounds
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
    assert [sum(segment.durations) for segment in node.window.segments if segment.complete] == [3000, 3000]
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
    assert len({segment.discontinuity for segment in window.segments}) == 1
    found = packets(window.inits[0].data + b"".join(node.whole().values()))
    for kind, steps in ((VIDEO, {40}), (AUDIO, {21, 22})):
        times = [packet.dts for packet in found if packet.kind == kind]
        assert {after - before for before, after in pairwise(times)} <= steps
    assert [segment.number for segment in window.segments] == [*range(1_700_000_000, 1_700_000_006)]


@pytest.mark.parametrize("end", [6010, 6100, 7010, 7100, 7500])
def test_a_new_leader_that_only_has_the_last_gop_continues_the_playlist_without_a_hole(end):
    leader, replica = Node(), Node()
    log = leader.lead(show(0, end))
    keyframe = max(place for place, frame in enumerate(log) if frame.keyframe)
    late = Node().read([*log[:2], *log[keyframe:]])
    replica.read([*log, *late.lead(show(9000, 19_000, gop_ms=8000), epoch=2, tag=OTHER_TAG)])
    assert leader.window.segments[1] in late.window.segments and late.window.target_ms == leader.window.target_ms
    assert replica.files.items() >= late.files.items()
    for kind, step in ("video", 40), ("audio", 1024):
        assert {after[0] - before[0] for before, after in pairwise(timed(replica.movie(), kind))} == {step}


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
    assert last.discontinuity == first.discontinuity + 1


def test_a_stream_without_audio_or_without_video_has_one_track():
    for track in (pictures(0, 7000), sounds(0, 7000)):
        node = Node()
        sent = interleaved(track)
        node.lead(sent)
        assert len(node.whole()) >= 1
        assert {p.kind for p in packets(node.window.inits[0].data + b"".join(node.whole().values()))} == {sent[0].kind}


def windows(log: list[Frame]) -> list[Window]:
    return [record for frame in log if frame.kind == CUT and isinstance(record := read(frame.payload), Window)]


@pytest.mark.parametrize("pausing", [VIDEO, AUDIO])
def test_a_track_that_pauses_stays_and_the_parts_go_on_by_the_other(pausing):
    sent = [frame for frame in show(0, 25_000) if frame.kind != pausing or not 5500 < frame.dts < 17_500]
    node = Node()
    node.lead(frame for frame in sent if frame.dts < 17_000)
    assert node.window.segments[-1].end.time > 14_500
    node = Node()
    log = [*node.lead(sent), *node.leave()]
    assert len({init for window in windows(log) for init in window.inits}) == 1 and Node().read(log).files == node.files
    assert [dts for dts, _ in timed(node.movie(), "video")] == [f.dts for f in sent[2:] if f.kind == VIDEO]
    assert [dts for dts, _ in timed(node.movie(), "audio")] == [*range(0, 48 * 25_000, 1024)]


@pytest.mark.parametrize("with_sound", [False, True])
@pytest.mark.parametrize(("pause_ms", "kept"), [(1000, True), (12_000, False), (36_000_000, False)])
def test_only_a_pause_of_all_tracks_that_would_leave_a_segment_empty_is_left_out(with_sound, pause_ms, kept):
    tracks = [pictures(0, 12_000), *[sounds(0, 12_000)] * with_sound]
    sent = [replace(frame, dts=frame.dts + pause_ms * (frame.dts > 5500)) for frame in interleaved(*tracks)]
    node = Node()
    node.lead(sent)
    node.leave()
    steps = [after[0] - before[0] for before, after in pairwise(timed(node.movie(), "video"))]
    assert len(steps) == 299 and sorted(steps)[-2] == 40 and max(steps) == (40 + pause_ms if kept else 8000 - 5480)


@settings(max_examples=30)
@given(
    st.lists(st.sampled_from([8, 33, 40, 41, 80, 200, 290, 310, 1000, 5000]), min_size=1, max_size=6),
    st.integers(400, 30_000),
    st.booleans(),
    st.builds(Timing, st.integers(1000, 10_000), st.integers(100, 1000), st.sampled_from([10_000, 12_500])),
)
def test_the_playlist_keeps_its_promises_at_any_pace(steps, gop_ms, with_sound, timing):
    times = [*takewhile(lambda time: time < 70_000, accumulate(cycle([*steps, 120]), initial=0))]
    keys = {time // gop_ms: time for time in reversed(times)}.values()
    video = [replace([*pictures(0, 80)][time not in keys], dts=time) for time in times]
    node = Node(timing)
    seen = windows([*node.lead(interleaved(video, sounds(0, 70_000 * with_sound))), *node.leave()])
    seen = [window for window in seen if window.segments[0].complete]
    (target,) = {window.target_ms for window in seen}
    assert target % 1000 == 0 and {window.part_ms for window in seen} == {timing.part_ms}
    for window in seen:
        complete = [segment for segment in window.segments if segment.complete]
        assert complete[0].number == seen[0].segments[0].number or sum(it.duration for it in complete) >= 3 * target
        for segment in complete:
            *others, last = segment.durations
            assert all(0.85 * timing.part_ms <= ms <= timing.part_ms for ms in others) and 0 < last <= timing.part_ms
            assert segment.duration <= target and not all(part.empty for part in segment.parts)
    assert all(3 * segment.duration >= target for segment in node.window.segments[1:-1])
    assert len(timed(node.movie(), "video")) == len(times)


@pytest.mark.parametrize(("gop_ms", "target_ms"), [(500, 4000), (2000, 4000), (3000, 5000), (8340, 10_000)])
def test_the_target_duration_fits_the_gop_so_that_each_segment_begins_with_a_keyframe(gop_ms, target_ms):
    node = Node()
    node.lead(show(0, 30_000, fps=29.97, gop_ms=gop_ms))
    assert node.window.target_ms == target_ms
    assert all(segment.parts[0].independent for segment in node.window.segments if segment.parts)


@pytest.mark.parametrize("end", [100, 1900, 4000, 4040, 5700])
def test_all_frames_are_in_complete_segments_when_the_publisher_has_left(end):
    node, sent = Node(), show(0, end)
    other = Node().read([*node.lead(sent), *node.leave()])
    assert node.window == other.window and node.window.segments[-1].complete
    assert len(packets(node.window.inits[0].data + b"".join(other.whole().values()))) == len(sent) - 2


def test_without_their_leader_nodes_end_a_stream_with_equal_names_only_for_equal_bytes():
    log = Node().lead(show(0, 5700))
    nodes = [Node().read(log[: len(log) - lacking]) for lacking in (0, 0, 1, 30)]
    for node in nodes:
        node.segmenter.finish()
    names = [node.window.segments[-1].name for node in nodes]
    assert names[0] == names[1] and len({*names}) == 3 and nodes[0].files == nodes[1].files
    last_part = nodes[0].files[nodes[0].window.segments[-1].part_name(6)]
    assert max(p.dts for p in packets(nodes[0].window.inits[0].data + last_part)) > 5680


def test_other_sound_on_the_same_connection_begins_at_the_next_keyframe():
    sent = show(0, 9000)
    at = next(at for at, frame in enumerate(sent) if frame.dts > 4500)
    node = Node()
    node.lead([*sent[:at], replace(sent[1], dts=4500, payload=bytes.fromhex("af001188")), *sent[at:]])
    channels = {init.name: init.audio.channels for init in node.window.inits}
    found = [(it.start.time, channels[it.init], it.discontinuity % 10) for it in node.window.segments]
    assert found == [(0, 2, 0), (2000, 2, 0), (4000, 2, 0), (5000, 1, 1), (7000, 1, 1)]


@pytest.mark.parametrize("late_ms", [0, 800])
def test_video_that_begins_late_is_added(late_ms):
    node = Node()
    node.lead(interleaved(pictures(3000, 9000), sounds(0, 9000), late_ms=-late_ms))
    assert [bool(init.video) for init in node.window.inits] == [False, True]
    assert node.window.segments[-2].start.time == 5000


@pytest.mark.parametrize("payload", [b"\x14\0abc", b"\x17\x01\0\0\0malformed"], ids=["VP6", "malformed"])
def test_video_that_mp4_cannot_carry_is_left_out(payload):
    node = Node()
    node.lead(interleaved([replace(frame, payload=payload) for frame in pictures(0, 7000)], sounds(0, 7000)))
    assert {packet.kind for packet in packets(node.movie())} == {AUDIO}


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
    assert first.number > last.number and first.discontinuity > last.discontinuity


@pytest.mark.parametrize("late_ms", [-100, 0, 100])
def test_sound_that_begins_late_is_there_from_the_next_keyframe_on(late_ms: int):
    node = Node()
    node.lead(interleaved(pictures(0, 12_000, gop_ms=2000), sounds(5010, 12_000), late_ms=late_ms))
    heard = {init.name for init in node.window.inits if init.audio}
    assert [it.start.time for it in node.window.segments if it.init in heard] == [6000, 8000, 10_000]


def test_a_new_publisher_brings_its_sound_although_its_picture_comes_first():
    node = Node()
    node.lead(interleaved(pictures(0, 5000)))
    node.leave()
    node.lead(show(5500, 9000, late_ms=100), epoch=2)
    heard = {init.name for init in node.window.inits if init.audio}
    assert [it.start.time for it in node.window.segments if it.init in heard] == [5500, 7500]
