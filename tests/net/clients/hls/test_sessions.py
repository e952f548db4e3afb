import asyncio
from math import inf
from pathlib import Path

from aiohttp import web

from mesh.node import Node
from tests.net.admin.test_tokens import secret
from tests.net.asynctest import asynctest, until
from tests.net.clients.hls.test_routes import LIST, published
from tests.net.nodes import get, meshed, order
from tests.net.sessions.test_hooks import SECRET, backend, served


async def begun(node: Node, query: str = "", *headers: str) -> str:
    """The path of the media playlist for a new player."""
    status, _, body = await get(node, f"/live/x.m3u8?redirect=0&wait=60&{query}", *headers)
    assert status == 200, body
    return "/live/" + body.decode().splitlines()[-1]


@asynctest
async def test_no_request_passes_while_the_backend_decides_about_another(tmp_path: Path) -> None:
    both = asyncio.Barrier(2)

    async def refuse(request: web.Request) -> web.Response:
        await both.wait()
        return web.Response(status=403)

    async with served(refuse) as url, meshed(tmp_path, "a", hooks__play=url) as (a,):
        await published(a)
        answers = await asyncio.gather(*[get(a, f"{LIST}?sid=0123456789abcdef") for _ in range(2)])
        assert [status for status, _, _ in answers] == [403, 403]


@asynctest
async def test_a_backend_hears_one_play_and_one_stop_of_a_player_that_moves(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr("mesh.net.sessions.hooks.MOVE_S", 0)
    async with backend(lambda said: said["action"] != "on_play" or "token=good" in said["param"]) as (url, heard):
        hooks = {"hooks__play": url, "hooks__events": url, "hooks__secret": SECRET}
        async with meshed(tmp_path, "a", "b", "c", mesh__secret_file=secret(tmp_path), **hooks) as (a, b, c):
            await published(a)
            path = await begun(b, "token=good")
            await until(lambda: c.gossip.tables.leader("live/x"))
            assert (await get(c, path))[0] == 200
            b.sessions.look(inf)
            await get(b, "/api/v1/sessions")  # c answers this after b's question whether it has the session
            c.sessions.look(inf)
            await until(lambda: heard[-1]["server_id"] == "c")
            own = [(said["action"], said["server_id"]) for said in heard if said["client_id"] in path]
            assert own == [("on_play", "b"), ("on_stop", "c")]


@asynctest
async def test_a_player_that_was_disconnected_has_to_begin_again(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await published(a)
        path = await begun(a)
        await order(a, f"/api/v1/sessions/{path.partition('sid=')[2]}", method="DELETE")
        assert (await get(a, path))[0] == 403
        assert (await get(a, await begun(a)))[0] == 200


@asynctest
async def test_each_player_behind_a_proxy_is_one_session(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await published(a)
        for header in "X-Forwarded-For: 192.0.2.1", "X-Forwarded-For: 192.0.2.2":
            assert (await get(a, await begun(a, "", header), header))[0] == 200
        assert [it.address for it in a.sessions if it.protocol == "hls"] == ["192.0.2.1", "192.0.2.2"]


@asynctest
async def test_a_node_that_has_dropped_a_live_stream_fetches_it_again(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await published(a)
        for path in await begun(b), LIST:
            b.streams.get("live/x").drop("no player needs it")
            status, _, body = await get(b, path)
            assert status == 200 and b"ENDLIST" not in body
