import asyncio
import hmac
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from aiohttp import web

from mesh.rtmp.event import Rejected
from tests.net.asynctest import asynctest, until
from tests.net.clients.test_rtmp import asked
from tests.net.nodes import HEADERS, HOST, Client, Poster, RTMPClient, get, gop, http, meshed, written

SECRET = "a-secret-of-the-backend"


@asynccontextmanager
async def backend(answer: Callable[[dict[str, Any]], object]) -> AsyncIterator[tuple[str, list[dict[str, Any]]]]:
    """An SRS backend: its URL, and what it was asked and told. It answers 0 for what `answer` allows."""
    heard: list[dict[str, Any]] = []

    async def on(request: web.Request) -> web.Response:
        data = await request.read()
        digest = hmac.digest(SECRET.encode(), data, "sha256").hex()
        assert request.headers["X-Mediamesh-Signature"] == f"sha256={digest}"
        said = await request.json()
        heard.append(said)
        return web.json_response({"code": 0 if answer(said) else 403})

    async with served(on) as url:
        yield url, heard


@asynccontextmanager
async def served(on: Callable[[web.Request], Awaitable[web.Response]]) -> AsyncIterator[str]:
    """The URL at which a backend answers."""
    app = web.Application()
    app.router.add_post("/hook", on)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, HOST, 0)
    await site.start()
    try:
        yield f"http://{HOST}:{runner.addresses[0][1]}/hook"
    finally:
        await runner.cleanup()


def settings(url: str, **more: str) -> dict[str, str]:
    return {"hooks__publish": url, "hooks__play": url, "hooks__events": url, "hooks__secret": SECRET} | more


@asynctest
async def test_an_srs_backend_decides_for_every_node_and_hears_who_comes_and_goes(tmp_path: Path) -> None:
    async with (
        backend(lambda said: said["param"] == "?token=good") as (url, heard),
        meshed(tmp_path, "a", "b", "c", **settings(url)) as (a, b, c),
    ):
        for node in (a, b, c):
            refused = await (await asked(node, "publish", "live/x?token=bad")).event()
            assert isinstance(refused, Rejected) and "the backend of this mesh refuses" in refused.description
        publisher = await RTMPClient.publish(a, "live/x?token=good", *HEADERS, *gop(0))
        await until(lambda: all(node.gossip.tables.leader("live/x") for node in (b, c)))
        assert (await get(b, "/live/x.flv?redirect=0"))[0] == 403
        viewer = await RTMPClient.play(c, "live/x?token=good")
        await viewer.tags(8)
        viewer.close()
        publisher.close()
        await until(lambda: {"on_stop", "on_unpublish"} <= {said["action"] for said in heard})
        ends = {said["action"]: said for said in heard}
        assert ends["on_stop"]["server_id"] == "c" and ends["on_stop"]["bytes"] > 0
        assert ends["on_unpublish"]["server_id"] == "a" and ends["on_unpublish"]["stream"] == "x"
        # Each client was asked about once, at the node that serves it.
        assert [said["server_id"] for said in heard if said["action"] == "on_play"] == ["b", "c"]


@pytest.mark.parametrize(("fail", "status"), [("closed", 503), ("open", 200)])
@asynctest
async def test_a_backend_that_is_gone_refuses_all_or_lets_all_in(tmp_path: Path, fail: str, status: int) -> None:
    gone = {"hooks__play": f"http://{HOST}:1/hook", "hooks__fail": fail}
    async with meshed(tmp_path, "a", **gone) as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        assert await (await Client.ask(http(a), "GET /live/x.flv?wait=60")).status() == status
        assert a.streams._hooks.failures == {"play": 1}


@asynctest
async def test_a_backend_that_hangs_or_answers_without_end_does_not_answer(tmp_path: Path) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        request = await reader.readuntil(b"}")
        if b"hang" not in request:
            writer.write(b"HTTP/1.1 200 OK\r\n\r\n" + b"0" * (10 << 20))

    server = await asyncio.start_server(serve, HOST, 0)
    url = f"http://{HOST}:{server.sockets[0].getsockname()[1]}/hook"
    async with meshed(tmp_path, "a", hooks__play=url) as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        for query, answer_s in ("hang", 0.3), ("endless", 3600):
            with mock.patch("mesh.net.sessions.hooks.ANSWER_S", answer_s):
                assert await (await Client.ask(http(a), f"GET /live/x.flv?wait=60&{query}=")).status() == 503
    server.close()


@asynctest
async def test_events_are_told_again_until_the_backend_takes_them(tmp_path: Path) -> None:
    times = iter([False, False])
    async with backend(lambda said: next(times, True)) as (url, heard):
        with mock.patch("mesh.net.sessions.hooks.RETRIES_S", (0.01, 0.01, 0.01)):
            async with meshed(tmp_path, "a", hooks__events=url, hooks__secret=SECRET) as (a,):
                publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
                await until(lambda: len(heard) == 3)
                publisher.close()
                await until(lambda: len(heard) == 4)
    assert [said["action"] for said in heard] == ["on_publish"] * 3 + ["on_unpublish"]


@asynctest
async def test_an_nginx_backend_publishes_a_secret_name_under_another(tmp_path: Path) -> None:
    """A redirect to an URL, which would be nginx-rtmp's push to another server, refuses."""
    heard = []

    async def on(request: web.Request) -> web.Response:
        said = await request.post()
        heard.append((said["call"], said["name"]))
        names = {"s3cret": "ann", "away": "rtmp://other.example/live/x", "odd": "a//b"}
        return web.Response(status=302, headers={"Location": names[str(said["name"])]})

    async with served(on) as url, meshed(tmp_path, "a", hooks__publish=url, hooks__form="nginx") as (a,):
        publisher = await RTMPClient.publish(a, "live/s3cret", *HEADERS, *gop(0))
        await written(a, "live/ann", 8)
        assert not a.streams.get("live/s3cret") and heard == [("publish", "s3cret")]
        assert [it.stream for it in a.sessions] == ["live/ann"]
        for name, words in ("away", "the backend of this mesh refuses"), ("odd", "has a part that is empty"):
            refused = await (await asked(a, "publish", f"live/{name}")).event()
            assert isinstance(refused, Rejected) and words in refused.description
        publisher.close()
        await until(lambda: not [*a.sessions])


@asynctest
async def test_a_backend_gets_any_token_of_its_own_as_a_parameter(tmp_path: Path) -> None:
    async with backend(lambda said: True) as (url, heard), meshed(tmp_path, "a", **settings(url)) as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        assert await (await Client.ask(http(a), "GET /live/x.flv", "Authorization: Bearer a.b.c")).status() == 200
        assert [said["param"] for said in heard] == ["", "?token=a.b.c"]


@pytest.mark.parametrize("admits", [True, False])
@mock.patch.multiple("mesh.net.sessions.hooks", ANSWER_S=60, WORKERS=1)
@asynctest
async def test_the_end_of_a_player_that_left_before_the_answer_is_told_if_it_was_admitted(tmp_path, admits) -> None:
    actions, left = [], asyncio.Event()

    async def on(request: web.Request) -> web.Response:
        actions.append(action := (await request.json())["action"])
        if action == "on_play":
            await left.wait()
        return web.json_response({"code": 0 if admits or action != "on_play" else 403})

    async with served(on) as url, meshed(tmp_path, "a", **settings(url)) as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        player = await asked(a, "play", "live/x?wait=60")
        asking = asyncio.create_task(player.event())
        await until(lambda: "on_play" in actions)
        asking.cancel()
        player.close()
        await until(lambda: not a._rtmp.clients)
        left.set()
        await until(lambda: not a.sessions.players())
        publisher.close()
        await until(lambda: "on_unpublish" in actions)
        assert actions == ["on_publish", "on_play", *["on_stop"] * admits, "on_unpublish"]
