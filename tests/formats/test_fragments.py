import io
from itertools import pairwise

import av
import pytest
from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.formats.fragments import Sampler
from mesh.media import nal
from mesh.media.frame import Frame, Kind
from tests.formats.movie import frames, movie, packets
from tests.media import clip as source
from tests.media.clip import AAC, AC3, AV1, FLAC, H264, HEVC, MP3, OPUS, VP9, clip

CLIPS = {
    "H.264 with B-frames and AAC": (H264, AAC),
    "HEVC and Opus": (HEVC, OPUS),
    "VP9 and AC-3": (VP9, AC3),
    "AV1 and FLAC": (AV1, FLAC),
    "H.264 alone": (H264, None),
    "MP3 alone": (None, MP3),
}


@pytest.mark.parametrize("name", CLIPS)
def test_ffmpeg_finds_every_frame_at_its_time(name):
    data = clip(*CLIPS[name])
    sent, found = source.packets(data), packets(movie(frames(data)))
    for kind in (Kind.VIDEO, Kind.AUDIO):
        assert [p[:4] for p in found if p.kind == kind] == [p[:4] for p in sent if p.kind == kind]
        pairs = zip([p for p in found if p.kind == kind], [p for p in sent if p.kind == kind], strict=True)
        assert all(mine.body.endswith(theirs.body.removeprefix(b"\x12\0")) for mine, theirs in pairs)


@pytest.mark.parametrize("name", CLIPS)
def test_ffmpeg_decodes_every_frame(name):
    data = clip(*CLIPS[name])
    with av.open(io.BytesIO(movie(frames(data)))) as container:
        decoded = [frame for packet in container.demux() for frame in packet.decode()]
    assert len(decoded) == len(source.packets(data))


def test_a_frame_lasts_until_the_next_of_its_track():
    with av.open(io.BytesIO(movie(frames(clip())))) as container:
        found = [(packet.stream.type, packet.dts, packet.duration) for packet in container.demux() if packet.size]
    for kind in ("video", "audio"):
        track = [(dts, duration) for type_, dts, duration in found if type_ == kind]
        assert all(dts + duration == after for (dts, duration), (after, _) in pairwise(track))


def test_one_header_is_enough_for_a_publisher_that_returns_with_another_picture_size():
    small, large = clip(audio=None), clip(audio=None, size=(320, 180))
    whole = movie([*frames(small), *frames(large, epoch=2, start_ms=2000)])
    with av.open(io.BytesIO(whole)) as container:
        sizes = [(frame.width, frame.height) for frame in container.decode(video=0)]
    assert sizes == [(160, 90)] * 50 + [(320, 180)] * 50


def test_nal_unit_lengths_of_two_bytes_become_four():
    sampler, short = Sampler(), Sampler()
    header, picture = [frame for frame in frames(clip(audio=None, seconds=1)) if frame.kind == Kind.VIDEO][:2]
    units = nal.split(picture.payload[5:])
    payload = picture.payload[:5] + b"".join(len(unit).to_bytes(2, "big") + unit for unit in units)
    assert not sampler.sample(header)
    assert not short.sample(replace(header, payload=header.payload[:9] + b"\xfd" + header.payload[10:]))
    assert short.sample(replace(picture, payload=payload)) == sampler.sample(picture)


@pytest.mark.parametrize(
    ("kind", "payload"),
    [
        (Kind.META, "02 000a 6f6e4d65746144617461"),
        (Kind.VIDEO, "17 02 000000"),
        (Kind.VIDEO, "57 00"),
        (Kind.VIDEO, "96 01 61766331 01 000028 00"),
        (Kind.AUDIO, "af 01"),
    ],
    ids=["metadata", "the end of a sequence", "a seek command", "a second track", "an empty frame"],
)
def test_a_frame_without_media_is_no_sample(kind, payload):
    assert Sampler().sample(Frame(1, kind, 0, 0, False, False, bytes.fromhex(payload))) is None


def test_a_picture_whose_lengths_are_wrong_is_an_error():
    with pytest.raises(MediaError):
        Sampler().sample(Frame(1, Kind.VIDEO, 0, 0, True, False, bytes.fromhex("17 01 000000 000000ff 65")))
