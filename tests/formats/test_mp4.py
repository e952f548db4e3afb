import io
import random
from collections.abc import Iterator, Sequence

import av
import pytest
from msgspec.structs import replace

from mesh.formats.format import Muxer
from mesh.formats.mp4 import FRAGMENT_MS, MP4
from mesh.media import codec
from mesh.media.frame import AUDIO, VIDEO, Frame, Kind
from mesh.stream.leader import Leader
from mesh.stream.log import START
from mesh.stream.muxed import MuxedStream
from tests.formats.movie import frames, packets
from tests.formats.test_fragments import CLIPS
from tests.media import clip as source
from tests.media.clip import AAC, H264, clip, tags
from tests.stream.frames import roomy


def muxed(log: Sequence[Frame], sizes: Iterator[int]) -> bytes:
    """The bytes for a player that reads the log in portions of these sizes."""
    headers = [frame for frame in log if frame.config]
    media = [frame for frame in log if not frame.config]
    parts, state = MP4.opening(headers, {frame.kind for frame in media}, 0, None, again=False)
    start = end = 0
    while end < len(media):
        end += next(sizes)
        for unit, offset, after in MP4.encode(media[start:end], state):
            parts += unit
            state = after
            start = next((at for at, frame in enumerate(media) if frame.offset >= offset), len(media))
    return b"".join(parts)


@pytest.mark.parametrize("name", CLIPS)
def test_ffmpeg_finds_every_frame_at_its_time_however_many_arrive_at_once(name):
    data, random_ = clip(*CLIPS[name]), random.Random(1)
    sent, found = source.packets(data), packets(muxed([*frames(data)], iter(lambda: random_.randint(1, 40), 0)))
    for kind in (Kind.VIDEO, Kind.AUDIO):
        assert [p[:4] for p in found if p.kind == kind] == [p[:4] for p in sent if p.kind == kind]


def test_a_fragment_is_short_however_many_frames_arrive_at_once():
    with av.open(io.BytesIO(muxed([*frames(clip())], iter([10_000])))) as container:
        assert len([*container.demux()]) > 0
    times = [frame.dts for frame in frames(clip()) if not frame.config]
    _, state = MP4.opening([], {Kind.VIDEO, Kind.AUDIO}, 0, None, again=False)
    units = MP4.encode([*frames(clip())], state)
    assert len(units) >= (times[-1] - times[0]) / FRAGMENT_MS


def test_a_picture_of_several_messages_is_one_sample():
    log = []
    for frame in frames(clip(H264, AAC)):
        log.append(replace(frame, offset=len(log)))
        if frame.kind == Kind.VIDEO and not frame.config:
            log.append(replace(frame, offset=len(log)))
    once, random_ = packets(muxed([*frames(clip(H264, AAC))], iter([10_000]))), random.Random(1)
    sliced = packets(muxed(log, iter(lambda: random_.randint(1, 3), 0)))
    times = [packet.dts for packet in sliced if packet.kind == Kind.VIDEO]
    assert times == [packet.dts for packet in once if packet.kind == Kind.VIDEO][: len(times)]
    assert len(times) >= 49


def played(form: Muxer, late: int) -> tuple[bytes, MuxedStream]:
    """What a player gets from the beginning on of a stream of which this kind of frames comes after three seconds."""
    log = roomy()
    leader, muxed, offset, data = Leader(log, 1, "n1"), MuxedStream(log, form), START, b""
    for tag in tags(clip(H264, AAC, 5)):
        if tag.kind != late or codec.look(tag.kind, tag.payload).config or tag.timestamp >= 3000:
            leader.write([tag], 0)
        if chunk := muxed.chunk(offset):
            data, offset = data + chunk.data, chunk.end
    return data, muxed


@pytest.mark.parametrize("late", [AUDIO, VIDEO])
def test_players_that_ask_for_all_tracks_get_a_new_header_when_one_begins_late(late: int):
    data, muxed = played(MP4.complete, late)
    names = {AUDIO: b"mp4a", VIDEO: b"avc1"}
    first, second = data.split(b"ftyp")[1:]
    assert names[late] not in first and all(name in second for name in names.values()) and muxed.fits


@pytest.mark.parametrize("late", [AUDIO, VIDEO])
def test_other_players_continue_without_a_track_that_begins_late(late: int):
    data, muxed = played(MP4, late)
    found = packets(data)
    assert {packet.kind for packet in found} == {AUDIO, VIDEO} - {late}
    assert max(packet.dts for packet in found) > 4800
    assert not muxed.fits, "players that come now get it"


def test_a_player_gets_a_header_even_if_others_are_at_its_first_frame():
    log, offset = roomy(), START
    leader = Leader(log, 1, "n1")
    muxed = MuxedStream(log, MP4)
    for tag in tags(clip(H264, AAC, 5)):
        leader.write([tag], 0)
        if chunk := muxed.chunk(offset):
            offset = chunk.end
        if joining := muxed.chunk(START):
            assert b"moov" in joining.data
    assert offset > log.head - 5
