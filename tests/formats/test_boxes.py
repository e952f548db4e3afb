import io
from fractions import Fraction

import av
import pytest
from msgspec.structs import replace

from mesh.formats import boxes
from mesh.media.coding import AUDIO_READERS, VIDEO_READERS
from tests.formats.movie import samples
from tests.media.clip import AAC, AC3, AV1, FLAC, H264, HEVC, MP3, OPUS, VP9, clip

NAMES = {
    "h264": (H264, None, "avc1.64000b"),
    "hevc": (HEVC, None, "hvc1.1.6.L30.90"),
    "vp9": (VP9, None, "vp09.00.10.08"),
    "av1": (AV1, None, "av01.0.00M.08"),
    "aac": (None, AAC, "mp4a.40.2"),
    "opus": (None, OPUS, "opus"),
    "mp3": (None, MP3, "mp4a.40.34"),
    "flac": (None, FLAC, "flac"),
    "ac3": (None, AC3, "ac-3"),
}


def coding(codec: str):
    return samples(clip(*NAMES[codec][:2], 1))[0].coding


def test_mp4_carries_every_codec_that_has_a_reader():
    assert {*VIDEO_READERS, *AUDIO_READERS} == boxes.CODECS == {*NAMES}


@pytest.mark.parametrize("codec", NAMES)
def test_ffmpeg_reads_a_header_with_any_codec(codec):
    video, _, name = NAMES[codec]
    assert (coding(codec).codec, coding(codec).name) == (codec, name)
    with av.open(io.BytesIO(boxes.header([coding(codec)]))) as container:
        (stream,) = container.streams
        assert (stream.codec_context.codec.canonical_name, stream.metadata["handler_name"]) == (codec, name)
        if video:
            assert (stream.width, stream.height) == (160, 90)
        else:
            assert (stream.sample_rate, stream.channels, stream.time_base) == (48000, 2, Fraction(1, 48000))


@pytest.mark.parametrize("codec", ["h264", "hevc"])
def test_the_header_has_the_shape_of_pixels(codec):
    with av.open(io.BytesIO(boxes.header([replace(coding(codec), pixel=(64, 45))]))) as container:
        assert container.streams[0].sample_aspect_ratio == Fraction(64, 45)


def test_the_header_has_the_size_of_samples_and_a_rate_that_fits():
    entry = boxes.header([replace(coding("flac"), depth=24, rate=96000)]).partition(b"fLaC")[2]
    assert entry[16:28] == boxes.u16(2, 24, 0, 0, 48000, 0)


def test_a_muted_header_has_no_audio_track():
    with av.open(io.BytesIO(boxes.muted(boxes.header([coding("mp3"), coding("h264")])))) as container:
        assert container.streams[0].type == "video"
    assert b"soun" not in boxes.muted(boxes.header([coding("mp3"), coding("h264")]))
