import asyncio
from pathlib import Path
from time import time
from unittest import mock

import psutil
import pytest

from mesh.access.token import Grant, sign
from mesh.net.clients import snapshots
from mesh.net.codecs.sandbox import Sandbox
from mesh.net.peers import questions
from tests.media.clip import AAC, clip, tags
from tests.net.asynctest import asynctest, until
from tests.net.codecs.test_jpeg import size
from tests.net.nodes import HEADERS, Poster, get, gop, meshed, written


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, a sandbox starts slowly."""
    monkeypatch.setattr(snapshots, "WAIT_S", 60.0)


@asynctest
async def test_every_node_shows_a_stream_though_only_one_has_it(tmp_path: Path):
    async with meshed(tmp_path, "a", "b") as mesh:
        sent = tags(clip(seconds=1))
        await Poster.begin(mesh[0], "/live/x.flv", *sent)
        await written(mesh[0], "live/x", len(sent))
        await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        decoding = mock.patch.object(Sandbox, "ask", autospec=True, side_effect=Sandbox.ask)
        with decoding as decoded, mock.patch.object(questions, "PART_BYTES", 100):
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
        token = sign(Grant("play", "live/x", round(time()) + 60), node.rules.mesh_keys[0])
        assert (await get(node, "/live/x.jpg"))[0] == 401
        assert (await get(node, f"/live/x.jpg?token={token}"))[0] == 200


@asynctest
async def test_a_stream_whose_decoder_hangs_does_not_delay_others_and_no_sandbox_outlives_its_node(tmp_path: Path):
    def sandboxes() -> set[psutil.Process]:
        return {*psutil.Process().children()} - others

    others = {*psutil.Process().children()}
    async with meshed(tmp_path, "a") as (node,):
        sent = tags(clip(seconds=1))
        for key in "live/slow", "live/x":
            await Poster.begin(node, f"/{key}.flv", *sent)
            await written(node, key, len(sent))
        waiting = [asyncio.create_task(get(node, "/live/slow.jpg")) for _ in range(3)]
        await until(sandboxes)
        (hanging,) = sandboxes()
        hanging.suspend()
        assert (await get(node, "/live/x.jpg"))[0] == 200
        assert not any(task.done() for task in waiting)
        hanging.kill()
        assert [status for status, _, _ in await asyncio.gather(*waiting)] == [415] * 3
    await until(lambda: not sandboxes())
