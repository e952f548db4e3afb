import io
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction

import av
import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.errors import MediaError
from mesh.formats import boxes
from mesh.media import nal
from mesh.media.coding import read_video
from mesh.media.coding.video import UNKNOWN, Colours
from tests.formats.movie import samples
from tests.media.clip import AV1, H264, HEVC, VP9, Coding, clip

CODINGS = {"h264": H264, "hevc": HEVC, "vp9": VP9, "av1": AV1}
X265 = "log-level=none:pools=none"


def first(coding: Coding, size: tuple[int, int] = (160, 90)):
    return samples(clip(coding, None, 1, size=size))[0]


def encoded(coding: Coding, form: str = "yuv420p", **settings: object):
    """The first picture from an encoder with these settings."""

    def encode() -> bytes:
        output = io.BytesIO()
        with av.open(output, "w", format="flv") as container:
            stream = container.add_stream(coding.codec, 25, dict(coding.options), width=160, height=96, pix_fmt=form)
            for name, value in settings.items():
                setattr(stream.codec_context, name, value)
            container.mux([*stream.encode(av.VideoFrame(160, 96, form)), *stream.encode(None)])
        return output.getvalue()

    with ThreadPoolExecutor(1) as thread:  # see `clip`
        return samples(thread.submit(encode).result())[0]


@pytest.mark.parametrize("size", [(160, 90), (322, 182), (1080, 1920)])
@pytest.mark.parametrize("name", CODINGS)
def test_the_size_is_that_of_the_encoder(name, size):
    video = first(CODINGS[name], size).coding
    assert (video.codec, video.width, video.height, video.pixel, video.range) == (name, *size, (1, 1), "SDR")


def test_fields_count_twice():
    video = first(Coding("libx264", (("x264-params", "threads=1:interlaced=1"),)), (320, 180)).coding
    assert (video.width, video.height) == (320, 180)


@pytest.mark.parametrize("shape", [(16, 11), (7, 5), (64, 45)])
@pytest.mark.parametrize("coding", [H264, HEVC])
def test_pixels_have_the_shape_that_the_encoder_says(coding, shape):
    video = encoded(coding, sample_aspect_ratio=Fraction(*shape)).coding
    assert (video.pixel, video.display_width, video.colours) == (shape, round(160 * shape[0] / shape[1]), UNKNOWN)


@pytest.mark.parametrize(
    ("coding", "name"),
    [
        (H264, "avc1.6e000b"),
        (HEVC, "hvc1.2.4.L30.90"),
        (Coding("libx265", (("x265-params", f"{X265}:scaling-list=default:temporal-layers=3:amp=1"),)), "hvc1.2.4"),
        (AV1, "av01.0.00M.10"),
    ],
)
@pytest.mark.parametrize(("transfer", "range_", "full"), [(16, "PQ", False), (18, "HLG", True)])
def test_high_dynamic_range_reaches_the_header_of_mp4(coding, name, transfer, range_, full):
    colours = {"color_primaries": 9, "color_trc": transfer, "colorspace": 9, "color_range": 1 + full}
    video = encoded(coding, "yuv420p10le", **colours).coding
    assert (video.colours, video.range) == (Colours(9, transfer, 9, full), range_) and video.name.startswith(name)
    with av.open(io.BytesIO(boxes.header([video]))) as container:
        assert {name: getattr(container.streams[0].codec_context, name) for name in colours} == colours


@pytest.mark.parametrize("name", CODINGS)
def test_a_keyframe_is_enough_without_a_sequence_header(name):
    picture = first(CODINGS[name])
    alone = read_video(name, b"", picture.data)
    assert (alone.width, alone.height) == (160, 90) and (alone == picture.coding or name == "vp9")


@pytest.mark.parametrize("name", ["h264", "hevc"])
def test_the_parameter_sets_of_a_keyframe_replace_those_of_the_header(name):
    small, large = first(CODINGS[name]), first(CODINGS[name], (322, 182))
    assert read_video(name, small.coding.record, large.data) == large.coding
    assert read_video(name, small.coding.record, b"") == small.coding
    assert small.coding.key == large.coding.key


def test_parameter_sets_have_a_limit():
    with pytest.raises(MediaError, match="bytes of parameter sets, expected at most 4096"):
        read_video("h264", first(H264).coding.record, nal.join([b"\x68" * 5000]))


@pytest.mark.parametrize("name", CODINGS)
@given(st.integers(0, 80), st.binary(max_size=12), st.booleans())
def test_hostile_headers_are_an_error_or_still_make_a_header(name, at, noise, cut):
    picture = first(CODINGS[name])
    record, data = (it[:at] + noise + it[at + len(noise) :] * cut for it in (picture.coding.record, picture.data))
    for arguments in (record, b""), (b"", data), (record, data):
        try:
            video = read_video(name, *arguments)
        except MediaError:
            continue
        assert boxes.header([video]) and video.name.isprintable()
