import io
from fractions import Fraction
from pathlib import Path
from time import time
from unittest import mock

import av
import numpy as np
import pytest

from mesh.access.token import Grant, sign
from mesh.errors import MediaError
from mesh.net.clients import snapshots
from tests.formats.movie import samples
from tests.media.clip import AAC, AV1, H264, HEVC, VP9, clip, tags
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Poster, get, gop, meshed, written


def size(jpeg: bytes) -> tuple[int, int]:
    """Width and height of a picture."""
    with av.open(io.BytesIO(jpeg), format="jpeg_pipe") as container:
        (frame,) = container.decode(video=0)
    return frame.width, frame.height


@asynctest
async def test_every_node_shows_a_stream_though_only_one_has_it(tmp_path: Path):
    async with meshed(tmp_path, "a", "b") as mesh:
        sent = tags(clip(seconds=1))
        await Poster.begin(mesh[0], "/live/x.flv", *sent)
        await written(mesh[0], "live/x", len(sent))
        await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        decoding = mock.patch.object(snapshots, "_jpeg", wraps=snapshots._jpeg)
        with decoding as decoded, mock.patch.object(snapshots, "CHUNK", 100):
            answers = [await get(node, "/live/x.jpg") for node in (*mesh, *mesh)]
        assert {(status, headers["content-type"]) for status, headers, _ in answers} == {(200, "image/jpeg")}
        assert len({body for _, _, body in answers}) == 1 and size(answers[0][2]) == (160, 90)
        assert decoded.call_count == 1
        assert len(mesh[1].streams) == 0
        assert [node.sessions.players() for node in mesh] == [0, 0]


@pytest.mark.parametrize(
    ("sent", "status", "why"),
    [
        ([], 404, "no node has live/x"),
        (tags(clip(None, AAC, 1)), 415, "no keyframe"),
        ([*HEADERS, *gop(0)], 415, "there is no picture of live/x"),
    ],
    ids=["nothing", "sound", "nonsense"],
)
@asynctest
async def test_who_gets_no_picture_is_told_why_by_every_node(tmp_path: Path, sent, status: int, why: str):
    async with meshed(tmp_path, "a", "b") as mesh:
        if sent:
            await Poster.begin(mesh[0], "/live/x.flv", *sent)
            await written(mesh[0], "live/x", len(sent))
            await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        for node in mesh:
            told, _, body = await get(node, "/live/x.jpg")
            assert (told, why in body.decode()) == (status, True), body


@asynctest
async def test_only_who_may_play_gets_a_picture(tmp_path: Path):
    file = tmp_path / "secret"
    file.write_text("a secret of this mesh")
    file.chmod(0o600)
    async with meshed(tmp_path, "a", mesh__secret_file=str(file), auth__play="token") as (node,):
        sent = tags(clip(seconds=1))
        await Poster.begin(node, "/live/x.flv", *sent)
        await written(node, "live/x", len(sent))
        token = sign(Grant("play", "live/x", round(time()) + 60), node._rules.mesh_keys[0])
        assert (await get(node, "/live/x.jpg"))[0] == 401
        assert (await get(node, f"/live/x.jpg?token={token}"))[0] == 200


@pytest.mark.parametrize("codec", [H264, HEVC, VP9, AV1], ids=lambda codec: codec.codec)
def test_pictures_of_every_codec_are_shown_and_large_ones_become_small(codec):
    for shape, shown in (((160, 90), (160, 90)), ((720, 1280), (360, 640))):
        picture = samples(clip(codec, None, 1, size=shape))[0]
        assert size(snapshots._jpeg(picture)) == shown
        for broken in picture.data[: len(picture.data) // 9], bytes(1000), b"":
            try:
                snapshots._jpeg(picture._replace(data=broken))
            except MediaError as error:
                assert picture.coding.codec in str(error)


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
    jpeg = snapshots._jpeg(samples(output.getvalue())[0])
    with av.open(io.BytesIO(jpeg), format="jpeg_pipe") as container:
        shown = next(container.decode(video=0)).to_ndarray(format="rgb24")
    assert shown.shape == (360, 640, 3) and abs(shown[100, 100] - np.array([32, 192, 32])).max() <= 6
