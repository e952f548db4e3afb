import re

import av
import pytest
from msgspec.structs import replace

from mesh.hls.playlist import media_playlist, multivariant_playlist
from mesh.hls.window import Window
from mesh.media import nal
from mesh.media.frame import AUDIO, VIDEO
from tests.formats.movie import frames
from tests.hls.stage import OTHER_TAG, Node, interleaved, pictures, show
from tests.media.clip import H264, Coding, clip


def played(node: Node, directory, seconds: float) -> dict[str, list[int]]:
    """The decoding times that FFmpeg finds in an ended playlist."""
    for init in node.window.inits:
        (directory / init.name).write_bytes(init.data)
    for name, data in node.whole().items():
        (directory / name).write_bytes(data)
    ended = node.window.changed(node.window.segments[-1])
    text = media_playlist(Window(ended.target_ms, ended.part_ms, ended.inits, ended.segments[:-1]), ended=True)
    (directory / "live.m3u8").write_text(text)
    times: dict[str, list[int]] = {"video": [], "audio": []}
    with av.open(str(directory / "live.m3u8")) as container:
        for packet in container.demux():
            if packet.size:
                times[packet.stream.type].append(round(packet.dts * packet.time_base * 1000))
    return times


def test_ffmpeg_plays_every_frame_once(tmp_path):
    node = Node()
    sent = show(0, 12_100)
    node.lead(sent)
    times = played(node, tmp_path, 12)
    for name, kind in (("video", VIDEO), ("audio", AUDIO)):
        assert times[name] == [f.dts for f in sent if f.kind == kind and not f.config][: len(times[name])]
        assert times[name][-1] > 11_900


def test_a_playlist_has_everything_that_a_low_latency_player_needs():
    node = Node()
    node.lead(show(0, 5100))
    lines = media_playlist(node.window).splitlines()
    last = node.window.segments[-1]
    assert lines[0] == "#EXTM3U"
    assert "#EXT-X-TARGETDURATION:4" in lines
    assert "#EXT-X-PART-INF:PART-TARGET=0.300" in lines
    assert f"#EXT-X-MEDIA-SEQUENCE:{node.window.segments[0].number}" in lines
    assert lines[-1] == f'#EXT-X-PRELOAD-HINT:TYPE=PART,URI="{last.part_name(len(last.parts))}"'
    assert lines.count("#EXTINF:2.000,") == 2
    parts = [float(length) for length in re.findall(r"PART:DURATION=([\d.]+)", "\n".join(lines))]
    assert sum(parts) == pytest.approx(sum(map(sum, (segment.durations for segment in node.window.segments))) / 1000)


def test_a_playlist_of_an_ended_stream_has_an_end_and_no_hint():
    node = Node()
    node.lead(show(0, 3000))
    text = media_playlist(node.window, ended=True)
    assert text.endswith("#EXT-X-ENDLIST\n")
    assert "PRELOAD-HINT" not in text


def test_another_initialization_segment_is_a_discontinuity():
    node = Node()
    node.lead(show(0, 5000))
    frames = show(6000, 9000)
    frames[1] = replace(frames[1], payload=bytes.fromhex("af001188"))
    node.lead(frames, epoch=2, tag=OTHER_TAG)
    text = media_playlist(node.window)
    assert text.count("#EXT-X-MAP:") == 2
    assert text.count("#EXT-X-DISCONTINUITY\n") == 1


def test_a_delta_update_leaves_out_old_segments():
    node = Node()
    node.lead(show(0, 14_100))
    window = Window(1000, 300, node.window.inits, node.window.segments)  # six targets of a second, of twelve
    full, delta = media_playlist(window), media_playlist(window, skip=True)
    skipped = int(re.findall(r"SKIPPED-SEGMENTS=(\d+)", delta)[0])
    assert skipped == 3
    assert full.count("#EXTINF") == delta.count("#EXTINF") + skipped
    assert delta.endswith(full[-500:])


def test_the_multivariant_playlist_names_codecs_size_and_bit_rate():
    node = Node()
    node.lead(show(0, 5100))
    text = multivariant_playlist(node.window, {"a": "demo.hls/live.m3u8"})
    bandwidth = int(re.findall(r"BANDWIDTH=(\d+)", text)[0])
    assert 40_000 < bandwidth < 200_000
    assert 'RESOLUTION=320x240,CODECS="avc1.64000d, mp4a.40.2"\ndemo.hls/live.m3u8\n' in text


def first(node: Node, browser: bool = False) -> str:
    return multivariant_playlist(node.window, {"a": "x"}, browser=browser)


@pytest.mark.parametrize("end", range(2100, 9000, 700))
def test_the_bit_rate_is_that_of_the_largest_whole_segment_whenever_a_player_asks(end):
    node = Node()
    node.lead(replace(it, payload=it.payload + nal.join([bytes(20_000)])) if it.keyframe else it for it in show(0, end))
    peak, average = map(int, re.findall(r"BANDWIDTH=(\d+)", first(node)))
    largest = 4 * max(map(len, node.whole().values()))
    assert peak == largest * (1.25 if len(node.whole()) < 3 else 1) and 0.99 * largest < average <= largest


@pytest.mark.parametrize(("fps", "text"), [(25, "25.000"), (30 / 1.001, "29.970"), (30, "30.000"), (12.5, "12.500")])
def test_the_frame_rate_is_that_without_missing_pictures(fps, text):
    node = Node()
    node.lead(frame for frame in show(0, 5100, fps) if frame.kind != VIDEO or not 500 < frame.dts % 1000 < 700)
    assert f"FRAME-RATE={text},VIDEO-RANGE=SDR," in first(node)


def test_new_players_are_told_the_newest_size_profile_and_range():
    node = Node()
    node.lead(frames(clip(H264, None, 3)))
    node.lead(frames(clip(H264, None, 3, size=(1280, 720)), start_ms=4000), epoch=2)
    assert 'RESOLUTION=1280x720,CODECS="avc1.64001f"' in first(node) and len(node.window.inits) == 1
    wide = Coding("libx264", (("aspect", "2:1"), ("x264-params", "transfer=smpte2084")))
    node.lead(frames(clip(wide, None, 3), start_ms=8000), epoch=3)
    assert "VIDEO-RANGE=PQ,RESOLUTION=320x90," in first(node) and len(node.window.inits) == 2


def test_captions_are_declared_once_there_are_any_and_never_denied():
    node, sent = Node(), show(0, 9000)
    node.lead(frame for frame in sent if frame.dts < 3000)
    assert "CAPTIONS" not in first(node) and 'CLOSED-CAPTIONS="cc"' in first(node, browser=True)
    sei = nal.join([b"\x06\x04\x0b" + nal.CAPTIONS])
    node.lead(replace(it, payload=it.payload + sei) if it.keyframe else it for it in sent if it.dts >= 3000)
    assert 'TYPE=CLOSED-CAPTIONS,GROUP-ID="cc"' in first(node) and 'CLOSED-CAPTIONS="cc"' in first(node)


def test_an_empty_part_is_not_listed_and_those_before_it_stay_until_their_segment_is_complete():
    node = Node()
    node.lead(interleaved(pictures(0, 5100, fps=1)))
    text = media_playlist(node.window)
    assert text.count("#EXTINF:2.000") == 2 and text.endswith('.1.m4s"\n')
    assert text.count("#EXT-X-PART:") == 1 and text.rindex("#EXTINF") < text.index("#EXT-X-PART:")
