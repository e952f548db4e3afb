import asyncio
import json
import re
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from unittest import mock

import pytest

from mesh.control.sessions import Selection
from mesh.net.clients import http_server
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.clients.hls.test_routes import LIST, hint, published, until_ms
from tests.net.clients.test_tls import SETTINGS, port
from tests.net.nodes import Client, Poster, get, http, meshed, rtmp
from tools.testbed.certificate import certify


@asynctest
async def test_an_address_with_too_many_connections_is_told_so(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", limits__connections="2", http__proxies="") as (a,):
        with mock.patch("mesh.net.sessions.quota.is_loopback", return_value=False):
            clients = [await Client.connect(port) for port in (http(a), rtmp(a))]
            await until(lambda: a.quotas._taken["127.0.0.1", "connections"] == 2)
            status, _, body = await get(a, "/livez")
            assert status == 429 and b"has 2 connections at this node already" in body
            await (await Client.connect(rtmp(a))).hung_up()
            for client in clients:
                client.close()
            await until(lambda: not a.quotas._taken)
            assert (await get(a, "/livez"))[0] == 200


@asynctest
async def test_a_request_that_does_not_end_is_given_up(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", limits__message_s="0.2") as (a,):
        client = await Client.connect(http(a))
        client.send(b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n")
        assert await client.status() == 200
        client.send(b"GET /livez HTTP/1.1\r\nHost:")
        await client.hung_up()
        assert a.quotas.hits == {"message_s": 1}


@pytest.mark.parametrize("size", [30_000, 40_000])
@asynctest
async def test_a_request_has_a_small_head_which_counts_until_it_is_answered(tmp_path: Path, size: int) -> None:
    async with meshed(tmp_path, "a") as (a,):
        headers = [f"X-{number}: {'x' * 5000}" for number in range(size // 5000)]
        client = await Client.ask(http(a), "GET /live/x.m3u8?wait=60", *headers)
        if size > http_server.MAX_HEAD:
            assert await client.status() == 431 and b"more than 32768 bytes besides its body" in await client.rest()
            return
        await until(lambda: a.quotas.memory.used > http_server.PARSED * size)
        (await published(a)).close()
        assert await client.status() == 200
        await until(lambda: a.quotas.memory.used < http_server.PARSED * size)


@asynctest
async def test_the_trailer_of_a_body_is_as_small_as_a_head(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        poster = await published(a)
        poster.send(b"0\r\n" + b"X: %b\r\n" % (b"x" * 5000) * 20)
        await poster.hung_up()
        assert a.quotas.hits == {"head": 1}


class Repeater(Client):
    """An HLS player that keeps its connection."""

    def get(self, *targets: str, header: str = "Accept: */*") -> None:
        self.send("".join(f"GET {target} HTTP/1.1\r\nHost: a\r\n{header}\r\n\r\n" for target in targets).encode())

    async def answer(self) -> tuple[bool, str, dict[str, str], bytes]:
        """Whether the next response has taken the shortcut, and its status, headers and body."""
        first, *lines = (await self.head()).strip().splitlines()
        headers = dict(line.split(": ", 1) for line in lines)
        del headers["Date"]
        short = headers.pop("Server", None) is None
        return short, first.split()[1], headers, await self.reader.readexactly(int(headers["Content-Length"]))


@asynccontextmanager
async def repeating(directory: Path) -> AsyncIterator[tuple[Node, Poster, Repeater, str]]:
    """A node, its publisher, a player, and the playlist that the player has loaded."""
    with mock.patch.multiple(http_server, SHORTCUT_S=600, HOLD_S=600):
        async with meshed(directory, "a") as (a,):
            poster, player = await published(a), await Repeater.connect(http(a))
            player.get(LIST)
            yield a, poster, player, (await player.answer())[3].decode()


@asynctest
async def test_the_shortcut_answers_and_counts_like_aiohttp(tmp_path: Path) -> None:
    async with repeating(tmp_path) as (a, _, player, text):
        for target in f"{LIST}?_HLS_skip=YES", "/live/x.hls/" + re.findall(r"(?m)^\w.*m4s", text)[0]:
            answers = []
            for _ in range(2):
                player.get(target, header=f"Referer: {target}")
                answers.append(await player.answer())
            assert [short for short, *_ in answers] == [False, True] and answers[0][1:] == answers[1][1:]
        assert [it.bytes for it in a.sessions if it.protocol == "hls"] == [2 * len(answers[0][3])]


@pytest.mark.parametrize("then", ["nothing", "another request", "a long wait"])
@asynctest
async def test_a_held_request_is_answered_in_its_turn(tmp_path: Path, then: str) -> None:
    async with repeating(tmp_path) as (a, poster, player, text):
        listeners = a.packager.get("live/x")._listeners
        http_server.HOLD_S = 0 if then == "a long wait" else 600
        player.get(f"/live/x.hls/{hint(text)}")
        await until(lambda: listeners)
        if then == "another request":
            player.get(LIST)
        if then != "nothing":
            await until(lambda: [type(it.__self__) for it in listeners] == [asyncio.Event])
        poster.feed(*until_ms(6000, 5000))
        short, status, _, body = await player.answer()
        assert (short, status, body[4:8]) == (then == "nothing", "200", b"moof") and not listeners
        if then == "another request":
            assert (await player.answer())[3].startswith(b"#EXTM3U")


@asynctest
async def test_the_shortcut_leaves_refusals_and_pipelined_requests_to_aiohttp(tmp_path: Path) -> None:
    refused = {f"{LIST}?token=x": "403", f"{LIST}?_HLS_msn=x": "400", f"{LIST}?_HLS_msn={1 << 40}": "400"}
    async with repeating(tmp_path) as (a, _, player, _):
        for target, status in (refused | {"/live/y.hls/live.m3u8": "404", "/live/x.hls/x": "404"}).items():
            for asked, expected in (target, status), (LIST, "200"):
                player.get(asked)
                assert (await player.answer())[:2] == (False, expected)
        for targets in (LIST, LIST), (LIST,):
            player.get(*targets)
            assert {(await player.answer())[:2] for _ in targets} == {(False, "200")}
        a.sessions.kick(Selection(address="127.0.0.1", ban_s=600))
        player.get(LIST)
        assert (await player.answer())[1] == "403"


@asynctest
async def test_a_thousand_requests_for_a_part_that_never_comes_leave_nothing_behind(tmp_path: Path) -> None:
    with mock.patch("mesh.net.clients.hls.routes.BEGIN_S", 600):
        async with repeating(tmp_path) as (a, _, player, text):
            listeners, target = a.packager.get("live/x")._listeners, f"/live/x.hls/{hint(text)}"
            waiting = [await Client.ask(http(a), f"GET {target}") for _ in range(1000)]
            await until(lambda: len(listeners) == 1000)
            player.get(LIST)
            assert (await player.answer())[1] == "200"
            player.get(target)
            await until(lambda: len(listeners) == 1001)
            for client in player, *waiting:
                client.abort()
            await until(lambda: not listeners)


@asynctest
async def test_the_shortcut_works_over_tls(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", **SETTINGS, **certify(tmp_path)) as (a,):
        await published(a)
        context = ssl.create_default_context(cafile=tmp_path / "cert.pem")
        player, answers = Repeater(*await asyncio.open_connection("localhost", port(a, "https"), ssl=context)), []
        for _ in range(2):
            player.get(LIST)
            answers.append(await player.answer())
        assert answers[1] == (True, *answers[0][1:])


@asynctest
async def test_a_request_without_a_route_gets_an_error_with_a_code(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for method, target, expected in ("DELETE", "/live/one.ts", 405), ("POST", "/", 405), ("OPTIONS", "*", 404):
            status, headers, body = await get(a, target, method=method)
            assert (status, json.loads(body)["code"]) == (expected, "unknown_call")
            assert headers["content-type"].startswith("application/json")
            assert ("GET" in headers.get("allow", "")) == (status == 405)


@asynctest
async def test_an_unknown_expectation_is_refused_on_every_route(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for request in b"GET /livez", b"GET /api/v1/nodes", b"POST /live/x", b"DELETE /live/x", b"OPTIONS *":
            for expected in b"\xff", b"a miracle":
                client = await Client.connect(http(a))
                client.send(b"%b HTTP/1.1\r\nHost: a\r\nConnection: close\r\nExpect: %b\r\n\r\n" % (request, expected))
                assert await client.status() == 417
                assert json.loads(await client.rest())["code"] == "invalid_request"
