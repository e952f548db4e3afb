import io
from contextlib import closing
from fractions import Fraction
from unittest import mock

import av
import numpy as np
import pytest

from mesh.errors import MediaError
from mesh.net.codecs.jpeg import jpeg
from mesh.net.codecs.sandbox import Sandbox
from tests.formats.movie import samples
from tests.media.clip import AV1, H264, HEVC, VP9, clip
from tests.net.asynctest import asynctest


def size(jpeg: bytes) -> tuple[int, int]:
    """Width and height of a picture."""
    with av.open(io.BytesIO(jpeg), format="jpeg_pipe") as container:
        (frame,) = container.decode(video=0)
    return frame.width, frame.height


@asynctest
async def test_in_a_sandbox_pictures_of_every_codec_are_shown_and_large_ones_become_small():
    with closing(Sandbox("mesh.net.codecs.jpeg")) as sandbox:
        for codec in H264, HEVC, VP9, AV1:
            for shape, shown in (((160, 90), (160, 90)), ((720, 1280), (360, 640))):
                picture = samples(clip(codec, None, 1, size=shape))[0]
                assert size(await sandbox.ask(picture)) == shown
                for broken in picture.data[: len(picture.data) // 9], bytes(1000), b"":
                    try:
                        await sandbox.ask(picture._replace(data=broken))
                    except MediaError as error:
                        assert picture.coding.codec in str(error)


@pytest.mark.parametrize("codec", [H264, AV1], ids=lambda codec: codec.codec)
def test_of_many_pictures_in_a_message_only_one_is_decoded(codec):
    picture, create, frames = samples(clip(codec, None, 1))[0], av.CodecContext.create, []

    class Counting:
        def __init__(self, decoder):
            vars(self).update(decoder=decoder, codec=decoder.codec)

        def __setattr__(self, name, value):
            setattr(self.decoder, name, value)

        def decode(self, packet):
            frames.extend(self.decoder.decode(packet))
            return frames

    with mock.patch.object(av, "CodecContext") as context:
        context.create = lambda name, mode: Counting(create(name, mode)) if mode == "r" else create(name, mode)
        assert size(jpeg(picture._replace(data=picture.data * 5))) == (160, 90)
    assert len(frames) == 1


@pytest.mark.parametrize(
    ("matrix", "full", "values"), [(1, False, (142, 74, 64)), (6, False, (124, 81, 69)), (1, True, (146, 66, 55))]
)
def test_a_picture_has_the_shape_and_the_colours_that_its_stream_says(matrix, full, values):
    output = io.BytesIO()
    with av.open(output, "w", format="flv") as container:
        stream = container.add_stream("libx264", 25, width=720, height=576, pix_fmt="yuv420p")
        context = stream.codec_context
        context.sample_aspect_ratio, context.colorspace, context.color_range = Fraction(64, 45), matrix, 1 + full
        frame = av.VideoFrame(720, 576, "yuv420p")
        for plane, value in zip(frame.planes, values, strict=True):
            plane.update(bytes([value]) * plane.buffer_size)
        container.mux([*stream.encode(frame), *stream.encode(None)])
    small = jpeg(samples(output.getvalue())[0])
    with av.open(io.BytesIO(small), format="jpeg_pipe") as container:
        shown = next(container.decode(video=0)).to_ndarray(format="rgb24")
    assert shown.shape == (360, 640, 3) and abs(shown[100, 100] - np.array([32, 192, 32])).max() <= 6
