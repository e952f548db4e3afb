import asyncio
import hmac
from base64 import b64encode
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
from aiohttp import web

from mesh.control.sessions import Selection
from mesh.rtmp.event import Rejected
from tests.net.admin.test_tokens import secret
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
    """A redirect to another server, to which nginx-rtmp would push the stream, refuses."""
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
        for name, words in ("away", "redirects to another server"), ("odd", "has a part that is empty"):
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
        await until(lambda: not a.rtmp.clients)
        left.set()
        await until(lambda: not a.sessions.players())
        publisher.close()
        await until(lambda: "on_unpublish" in actions)
        assert actions == ["on_publish", "on_play", *["on_stop"] * admits, "on_unpublish"]


@asynctest
async def test_a_mediamtx_backend_makes_players_send_their_password_also_after_a_redirect(tmp_path: Path) -> None:
    async def on(request: web.Request) -> web.Response:
        said = await request.json()
        return web.Response(status=204 if (said["user"], said["password"]) == ("ann", "word") else 401)

    async with (
        served(on) as url,
        meshed(tmp_path, "a", "b", hooks__publish=url, hooks__play=url, hooks__form="mediamtx") as (a, b),
    ):
        await RTMPClient.publish(a, "live/x?user=ann&pass=word", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        status, headers, _ = await get(a, "/live/x.flv")
        assert (status, headers["www-authenticate"][:6]) == (401, "Basic ")
        for login in f"Authorization: Basic {b64encode(b'ann:word').decode()}", "Authorization: Bearer ann:word":
            assert await (await Client.ask(http(a), "GET /live/x.flv", login)).status() == 200
            _, headers, _ = await get(b, "/live/x.flv", login)
            target = headers["location"].removeprefix(f"http://{HOST}:{http(a)}")
            assert await (await Client.ask(http(a), f"GET {target}")).status() == 200


@asynctest
async def test_a_backend_gets_the_host_and_the_query_as_the_client_wrote_them(tmp_path: Path) -> None:
    query = "?abc123&sign=a+b:c==&%7E=%2f"
    async with backend(lambda said: True) as (url, heard), meshed(tmp_path, "a", "b", **settings(url)) as (a, b):
        await RTMPClient.publish(a, f"live/x{query}", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        _, headers, _ = await get(b, f"/live/x.flv{query}")
        target = headers["location"].removeprefix(f"http://{HOST}:{http(a)}")
        assert await (await Client.ask(http(a), f"GET {target}", host="live.example")).status() == 200
        urls = f"rtmp://{HOST}:1935/live", "http://live.example/live"
        assert [(said["tcUrl"], said["param"]) for said in heard] == [(url, query) for url in urls]


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("banned", "has banned"),
        ("keyed", "needs a token"),
        ("keyed?token=wrong", "not the stream key"),
        ("staff", "needs a token"),
    ],
)
@asynctest
async def test_the_name_that_a_backend_gives_is_checked_like_the_clients_own(tmp_path: Path, name, reason) -> None:
    calls = []

    async def on(request: web.Request) -> web.Response:
        said = await request.post()
        calls.append(said["call"])
        return web.Response(status=302, headers={"Location": f"rtmp://localhost/show/{said['name']}"})

    rules = {"auth__keys": '{"show/keyed" = "a-long-word"}', "stream__patterns": '{"show/staff" = {publish = "token"}}'}
    async with (
        served(on) as url,
        meshed(
            tmp_path,
            "a",
            hooks__publish=url,
            hooks__events=url,
            hooks__form="nginx",
            mesh__secret_file=secret(tmp_path),
            **rules,
        ) as (a,),
    ):
        a.sessions.kick(Selection("", "show/banned", "", 60))
        refused = await (await asked(a, "publish", f"live/{name}")).event()
        assert isinstance(refused, Rejected) and reason in refused.description
        await until(lambda: calls == ["publish", "publish_done"])
        assert not len(a.streams)


@pytest.mark.parametrize("method", ["GET", "HEAD"])
@asynctest
async def test_a_ban_reaches_a_player_that_waits_for_its_stream(tmp_path: Path, method: str) -> None:
    async with meshed(tmp_path, "a") as (a,):
        player = await Client.ask(http(a), f"{method} /live/x.flv?wait=60", "X-Forwarded-For: 10.0.0.7")
        await until(lambda: a.streams.waiting)
        a.sessions.kick(Selection("", "", "10.0.0.7", 60))
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        assert await player.status() == 403


@asynctest
async def test_what_happens_while_the_backend_decides_counts(tmp_path: Path) -> None:
    asking, decided = [], asyncio.Event()

    async def on(request: web.Request) -> web.Response:
        asking.append(param := (await request.json())["param"])
        if param != "?refused":
            await decided.wait()
        return web.json_response(int(param == "?refused"))

    async with served(on) as url, meshed(tmp_path, "a", hooks__publish=url) as (a,):
        banned = await Client.ask(http(a), "POST /live/y", "Expect: 100-continue", "Transfer-Encoding: chunked")
        admitted = asyncio.create_task(RTMPClient.publish(a, "live/x", *HEADERS, *gop(0)))
        await until(lambda: len(asking) == 2)
        a.sessions.kick(Selection("", "live/y", "", 60))
        assert isinstance(await (await asked(a, "publish", "live/x?refused")).event(), Rejected)
        decided.set()
        await admitted
        await written(a, "live/x", 8)
        await banned.hung_up()
        await until(lambda: [it.stream for it in a.sessions] == [it.key for it in a.streams] == ["live/x"])
