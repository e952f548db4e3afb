import io
import random
from collections.abc import Iterator
from itertools import pairwise, repeat

import av
import pytest

from mesh.formats.mp4 import FRAGMENT_MS, MP4, WAIT_MS
from mesh.media import codec, nal
from mesh.media.flv import Tag
from mesh.media.frame import AUDIO, VIDEO
from mesh.stream.end import End
from mesh.stream.leader import Leader
from mesh.stream.muxed import TURN, MuxedStream
from tests.formats.movie import Viewer, logged, packets, played, timed
from tests.media import clip as source
from tests.media.clip import AAC, AC3, AV1, FLAC, H264, HEVC, MP3, OPUS, VP9, Coding, clip, tags
from tests.stream.frames import roomy

CLIPS = {
    "H.264 with B-frames and AAC": (H264, AAC),
    "HEVC and Opus": (HEVC, OPUS),
    "VP9 and AC-3": (VP9, AC3),
    "AV1 and FLAC": (AV1, FLAC),
    "H.264 and MP3": (H264, MP3),
}
SLICED = Coding("libx264", (("preset", "veryfast"), ("x264-params", "threads=1:scenecut=0:slices=3")))
MONO = Tag(AUDIO, 0, bytes.fromhex("af001188"))
SENT = tags(clip(H264, AAC, 5))


def portions() -> Iterator[int]:
    noise = random.Random(1)
    return iter(lambda: noise.randint(1, 40), 0)


def media(tag: Tag, kind: int) -> bool:
    return tag.kind == kind and codec.parse_header(tag.kind, tag.payload).media


def without(kind: int, since: int, until: int) -> list[Tag]:
    return [tag for tag in SENT if not (media(tag, kind) and since <= tag.timestamp < until)]


def sliced(sent: list[Tag]) -> Iterator[Tag]:
    """Each NAL unit in a message of its own, of which only the second one of a keyframe is flagged."""
    for tag in sent:
        if not media(tag, VIDEO):
            yield tag
            continue
        for at, unit in enumerate(nal.split(tag.payload[5:])):
            flags = tag.payload[:1] if at == bool(tag.timestamp) else b"\x27"
            yield tag._replace(payload=flags + tag.payload[1:5] + nal.join([unit]))


@pytest.mark.parametrize("name", CLIPS)
def test_ffmpeg_finds_every_frame_at_its_time_however_many_arrive_at_once(name):
    data = clip(*CLIPS[name])
    movie, _ = played(MP4, tags(data), portions())
    sent, found = source.packets(data), packets(movie)
    assert [p[:4] for p in found if p.kind == VIDEO] == [p[:4] for p in sent if p.kind == VIDEO]
    sounds = [p for p in found if p.kind == AUDIO]
    pairs = zip(sounds, [p for p in sent if p.kind == AUDIO][-len(sounds) :], strict=True)
    assert all(mine.body == theirs.body and abs(mine.dts - theirs.dts) <= 7 for mine, theirs in pairs)
    assert all(dts + duration == after for (dts, duration), (after, _) in pairwise(timed(movie, "audio")))


def last_durations(movie: bytes) -> list[tuple[int, int]]:
    """Where the pictures of each fragment begin and end. FFmpeg hides a wrong end behind the next beginning."""
    spans = []
    for part in movie.split(b"tfhd\0\2\0\x20\0\0\0\1")[1:]:
        start, table = int.from_bytes(part[16:24]), part.partition(b"trun")[2]
        rows = range(12, 12 + 16 * int.from_bytes(table[4:8]), 16)
        spans.append((start, start + sum(int.from_bytes(table[at : at + 4]) for at in rows)))
    return spans


def test_a_picture_lasts_until_the_next_one_at_any_rate():
    sent = [tag for at, tag in enumerate(SENT) if not media(tag, VIDEO) or at % 7 < 4]
    spans = last_durations(played(MP4, sent)[0])
    assert len(spans) > 50 and all(end == start for (_, end), (start, _) in pairwise(spans))


def test_on_a_screen_that_stands_still_the_last_picture_and_the_sound_go_on():
    log = logged(tag for tag in without(VIDEO, 1500, 9000) if tag.timestamp < 1600 + WAIT_MS)
    viewer = Viewer(MuxedStream(log, MP4))
    viewer.read()
    assert {p.kind: p.dts for p in packets(viewer.data)} == {VIDEO: 1480, AUDIO: pytest.approx(1990, abs=15)}


def test_a_fragment_is_short_however_many_frames_arrive_at_once():
    assert max(end - start for start, end in last_durations(played(MP4, SENT, repeat(10_000))[0])) <= FRAGMENT_MS + 400


def test_a_picture_of_several_messages_is_one_sample_however_they_are_flagged():
    sent = tags(clip(SLICED, AAC, 3))
    whole, found = (packets(played(MP4, each, portions())[0]) for each in (sent, sliced(sent)))
    assert [p[:4] for p in found if p.kind == VIDEO] == [p[:4] for p in whole if p.kind == VIDEO]
    late = Viewer(muxed := MuxedStream(logged(sliced(sent)), MP4))
    muxed.flush()
    late.read()
    with av.open(io.BytesIO(late.data)) as container:
        assert [frame.is_corrupt for frame in container.decode(video=0)] == [False] * 25


def test_a_picture_may_be_larger_than_a_chunk():
    filler = nal.join([b"\x0c" + b"\xff" * 2 * TURN])
    sent = [tag._replace(payload=tag.payload + filler) if media(tag, VIDEO) else tag for tag in SENT[:40]]
    found = packets(played(MP4, sent, repeat(20))[0])
    assert sum(p.kind == VIDEO for p in found) == sum(media(tag, VIDEO) for tag in sent)


def test_silence_goes_on_with_the_pictures_while_the_sound_pauses():
    movie, _ = played(MP4.complete, without(AUDIO, 1000, 9000))
    sounds = timed(movie, "audio")
    assert movie.count(b"ftyp") == 1 and sounds[-1][0] > 48 * 4400
    assert {after - dts for (dts, _), (after, _) in pairwise(sounds)} == {1024}


def test_sound_that_comes_in_bursts_is_soon_no_longer_replaced_by_silence():
    sent = sorted(tags(clip(H264, AAC, 12)), key=lambda tag: (tag.timestamp // 900, tag.kind == AUDIO))
    bodies = {tag.payload[2:] for tag in sent if tag.kind == AUDIO}
    silent = [p.dts for p in packets(played(MP4, sent)[0]) if p.kind == AUDIO and p.body not in bodies]
    assert max(silent, default=0) < 3000


@pytest.mark.parametrize("late", [AUDIO, VIDEO])
def test_players_that_ask_for_all_tracks_get_a_new_header_when_one_begins_late(late: int):
    data, _ = played(MP4.complete, without(late, 0, 3000))
    names = {AUDIO: b"mp4a", VIDEO: b"avc1"}
    first, second = data.split(b"ftyp")[1:]
    assert names[late] not in first and all(name in second for name in names.values())


@pytest.mark.parametrize("late", [AUDIO, VIDEO])
def test_other_players_continue_without_a_track_that_begins_late(late: int):
    data, muxed = played(MP4, without(late, 0, 3000))
    found = packets(data)
    assert {packet.kind for packet in found} == {AUDIO, VIDEO} - {late}
    assert max(packet.dts for packet in found) > 4800
    assert not muxed.fits, "players that come now get it"


def test_other_sound_is_another_header_or_the_end():
    at = next(at for at, tag in enumerate(SENT) if tag.timestamp >= 4500)
    sent = [*SENT[:at], MONO, *SENT[at:]]
    assert played(MP4.complete, sent)[0].count(b"ftyp") == 2
    data, muxed = played(MP4, sent)
    assert muxed.ended and data.count(b"ftyp") == 1 and 4400 < max(p.dts for p in packets(data)) < 4600
    late = Viewer(MuxedStream(muxed.log, MP4))
    late.read()
    assert MONO.payload[2:] in late.data.partition(b"esds")[2][:50]
    assert {kind: min(p.dts for p in packets(late.data) if p.kind == kind) // 100 for kind in (VIDEO, AUDIO)} == {
        VIDEO: 40, AUDIO: 45,
    }  # fmt: skip


def test_the_picture_ends_when_a_publisher_without_video_returns():
    log = logged(SENT)
    viewer = Viewer(MuxedStream(log, MP4.complete))
    viewer.read()
    Leader(log, 2, "n1", End(1, log.last_dts, 0, 0)).write(tags(clip(None, AAC, 12)), 0)
    viewer.read()
    assert [b"avc1" in header for header in viewer.data.split(b"ftyp")[1:]] == [True, False]


def test_a_player_that_joins_gets_a_header_and_then_the_sound_of_the_others():
    log = roomy()
    leader, muxed = Leader(log, 1, "n1"), MuxedStream(log, MP4)
    viewers = [Viewer(muxed)]
    for at, tag in enumerate(SENT):
        leader.write([tag], 0)
        viewers += [Viewer(muxed)] * (at % 50 == 49)
        for place, viewer in reversed([*enumerate(viewers)]):
            if at % (7 + place) == 0 or not viewer.data:
                viewer.read()
    first = {*timed(viewers[0].data, "audio")}
    assert {after - dts for (dts, _), (after, _) in pairwise(sorted(first))} == {1024}
    assert all({*timed(viewer.data, "audio")[:-10]} <= first for viewer in viewers[1:-1])
