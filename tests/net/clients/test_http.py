import asyncio
import gc
import json
import logging
from base64 import b64encode
from collections.abc import Callable
from pathlib import Path
from time import time
from typing import Any
from unittest import mock

import aiohttp
import pytest
from aiohttp import WSMsgType, web

from mesh.access.token import Grant, sign
from mesh.media import flv
from mesh.media.frame import Kind
from mesh.net.clients.http_server import ServerLog
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    HEADERS,
    HOST,
    LEAVES,
    Client,
    Player,
    Poster,
    RTMPClient,
    footprint,
    get,
    gop,
    http,
    meshed,
    payloads,
    picture,
    sending,
    written,
)

PLAYER_HEAD = (
    "HTTP/1.1 200 OK\r\n"
    "Content-Type: video/x-flv\r\n"
    "Connection: close\r\n"
    "Access-Control-Allow-Origin: *\r\n"
    "Cache-Control: no-store\r\n"
    "X-Accel-Buffering: no\r\n\r\n"
)


async def refusal(node: Node, request: str, *headers: str) -> tuple[int, str]:
    """The status that answers a request, and why."""
    client = await Client.ask(http(node), request, *headers)
    head = await client.head()
    assert "Content-Type: application/json" in head and "Access-Control-Allow-Origin: *\r\n" in head, head
    error = json.loads(await client.reader.readline())["error"]
    client.close()
    return int(head.split(" ")[1]), error


async def location(node: Node, request: str, *headers: str, host: str = "", status: int = 302) -> str:
    """Where a request is redirected."""
    client = await Client.ask(http(node), request, *headers, host=host)
    first, *lines = (await client.head()).split("\r\n")
    client.close()
    assert first.split(" ")[1] == str(status), first
    told = dict(line.split(": ", 1) for line in lines if line)
    assert told["Access-Control-Allow-Origin"] == "*"
    return told["Location"]


def known(node: Node, key: str) -> Callable[[], Any]:
    return lambda: node.gossip.tables.leader(key)


@asynctest
async def test_a_player_gets_this_head_and_the_stream_from_its_newest_keyframe(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x.flv", *HEADERS, *gop(0), *gop(5))
        await written(a, "live/x", 13)
        player = await Client.ask(http(a), "GET /live/x.flv")
        assert await player.head() == PLAYER_HEAD
        wanted = b"".join([flv.header(False, True), *(flv.encode(tag) for tag in HEADERS[:1])])
        assert await player.reader.readexactly(len(wanted)) == wanted


@asynctest
async def test_a_player_is_redirected_to_the_node_that_has_the_stream_with_all_of_its_query(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        query = "word=a%2Bb%26c&word=2&empty="
        assert await location(b, f"GET /live/x.flv?{query}") == f"http://{HOST}:{http(a)}/live/x.flv?{query}&via=b"
        assert await location(b, "HEAD /live/x.flv") == f"http://{HOST}:{http(a)}/live/x.flv?via=b"


@asynctest
async def test_a_redirect_keeps_the_session_of_the_query_or_else_that_of_the_cookie(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        for query, cookie, kept in (
            ("?sid=1", "mesh_sid=2", "sid=1&via=b"),
            ("", "other=1; mesh_sid=2", "via=b&sid=2"),
        ):
            told = await location(b, f"GET /live/x.flv{query}", f"Cookie: {cookie}")
            assert told == f"http://{HOST}:{http(a)}/live/x.flv?{kept}"


@asynctest
async def test_a_client_is_in_the_zone_of_its_own_address_whoever_it_says_to_speak_for(tmp_path: Path) -> None:
    zones = {"balance.zones": f'{{"{HOST}/32" = "east", "10.0.0.0/8" = "west"}}'}
    async with meshed(tmp_path, **zones) as mesh:
        west = await mesh.start("a", node__zone="west")
        east = await mesh.start("b", node__zone="east", node__public_url="http://east.example")
        await mesh.settled()
        await Poster.begin(west, "/live/x", *HEADERS, *gop(0))
        await until(known(east, "live/x"))
        assert await location(west, "GET /live/x.flv", "X-Forwarded-For: 10.0.0.1") == (
            "http://east.example/live/x.flv?via=a"
        )
        player = await RTMPClient.play(west, "live/x")
        assert len(await player.tags(8)) == 8, "no RTMP client follows a redirect"


@pytest.mark.parametrize(("host", "named"), [("localhost", "localhost"), ("evil.example", HOST)])
@asynctest
async def test_a_redirect_names_this_machine_as_the_client_did_only_by_one_of_its_own_names(
    tmp_path: Path, host: str, named: str
) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        told = await location(b, "GET /live/x.flv", host=f"{host}:{http(b)}")
        assert told == f"http://{named}:{http(a)}/live/x.flv?via=b"


@pytest.mark.parametrize("secure", [False, True])
@asynctest
async def test_a_player_behind_a_proxy_or_a_mapped_port_is_served_where_it_comes(tmp_path: Path, secure: bool) -> None:
    headers = ["X-Forwarded-Proto: https", "Host: media.example"] if secure else ["Host: media.example:18080"]
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        client = await Client.connect(http(b))
        client.send("\r\n".join(["GET /live/x.flv HTTP/1.1", *headers, "", ""]).encode())
        assert await client.status() == 200


@asynctest
async def test_a_token_goes_along_with_a_redirect_however_it_came_and_no_cache_keeps_it(tmp_path: Path) -> None:
    file = tmp_path / "secret"
    file.write_text("a secret of this mesh")
    file.chmod(0o600)
    async with meshed(tmp_path, "a", "b", mesh__secret_file=str(file), auth__play="token") as (a, b):
        token = sign(Grant("play", "live/x", round(time()) + 60), a.rules.mesh_keys[0])
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        assert (await get(b, "/live/x.flv"))[0] == 401
        basic = b64encode(f"ann:{token}".encode()).decode()
        for header in (f"Authorization: Bearer {token}", f"Authorization: Basic {basic}"):
            code, told, _ = await get(b, "/live/x.flv", header)
            assert code == 302 and told["cache-control"] == "no-store"
            assert told["location"] == f"http://{HOST}:{http(a)}/live/x.flv?token={token}&via=b"
        await (await Player.begin(a, f"/live/x.flv?token={token}&via=b")).sees(*gop(0))
        player = await RTMPClient.play(b, f"live/x?token={token}")
        assert len(await player.tags(8)) == 8


@pytest.mark.parametrize("host", ["", "[::1", "a b", "host:port", ":"])
@asynctest
async def test_a_host_that_is_none_is_no_reason_to_fail(tmp_path: Path, host: str) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        client = await Client.connect(http(b))
        client.send(f"GET /live/x.flv HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())
        assert await client.status() in (200, 302, 400)


@pytest.mark.parametrize("query", ["redirect=0", "via=c", "via=", "redirect=0&via=b"])
@asynctest
async def test_who_asks_to_be_served_here_or_was_redirected_here_is_served_here(tmp_path: Path, query: str) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        if query == "via=":
            assert await location(b, f"GET /live/x.flv?{query}")
        else:
            player = await Player.begin(b, f"/live/x.flv?{query}")
            assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])


@asynctest
async def test_a_mesh_may_be_told_to_redirect_nobody(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", balance__redirect="false") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        player = await Player.begin(b, "/live/x.flv")
        assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])


REFUSED = [
    ("GET /live/none.flv", 404, "no node has live/none"),
    ("GET /live/none.flv?via=b", 404, "no node has live/none"),
    ("GET /live/none.flv?wait=0.05", 404, "no node has live/none"),
    ("GET /live/none.flv?wait=soon", 400, "wait=soon, expected seconds from 0 to 60"),
    ("GET /live/none.flv?wait=1e9", 400, "wait=1e9, expected seconds from 0 to 60"),
    ("GET /live/none.flv?zone=%20", 400, "zone= , expected a word"),
    ("GET /live/none.flv?sid=%00", 400, "expected up to 64 ASCII characters"),
    ("POST /live/x?redirect=2", 400, "redirect=2, expected 0 or 1"),
    ("GET /live/x.flv?tracks=2", 400, "tracks=2, expected all"),
    ("GET /live/none.mkv", 404, "live/none.mkv: expected .flv or .mp4 or .ts or .m3u8 or .jpg at the end"),
    ("GET /favicon.ico", 404, "favicon.ico: expected .flv or .mp4 or .ts or .m3u8 or .jpg at the end"),
    ("GET /none.flv", 400, "stream 'none/' has a part that is empty"),
    ("GET /live/%2e%2e/x.flv", 400, "stream 'live/../x' has a part that is empty, only dots"),
    ("GET /live/a%00b.flv", 400, "stream 'live/a\\x00b' has the character"),
    ("GET /live//x.flv", 400, "stream 'live//x' has a part that is empty"),
    (f"GET /live/{'x' * 300}.flv", 400, "305 bytes long, expected no more than 200"),
    ("POST /none", 400, "stream 'none/' has a part that is empty"),
    ("PUT /live/x.mkv", 415, "live/x.mkv: expected .flv or .ts at the end"),
    ("POST /live/x.m3u8", 415, "live/x.m3u8: expected .flv or .ts at the end"),
    ("POST /live/taken", 409, "live/taken is live on a"),
    ("PUT /live/taken.flv", 409, "live/taken is live on a"),
]


@asynctest
async def test_who_is_refused_is_told_why(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await Poster.begin(a, "/live/taken", *HEADERS)
        await until(known(b, "live/taken"))
        async with sending(publisher):
            for node in (a, b):
                for request, status, words in REFUSED:
                    body = [] if request.startswith("GET") else ["Transfer-Encoding: chunked"]
                    assert (told := await refusal(node, request, *body))[0] == status, (request, told)
                    assert words in told[1], request


@pytest.mark.parametrize("request_", ["HEAD /live/none.flv", "HEAD /live/none.mkv"])
@asynctest
async def test_head_is_answered_as_get_is_without_a_body(tmp_path: Path, request_: str) -> None:
    async with meshed(tmp_path, "a") as (a,):
        client = await Client.ask(http(a), request_, "Connection: close")
        assert await client.status() == 404
        assert await client.rest() == b""


@asynctest
async def test_head_of_a_stream_says_what_it_is(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS)
        client = await Client.ask(http(a), "HEAD /live/x.flv?wait=60", "Connection: close")
        head = await client.head()
        assert head.startswith("HTTP/1.1 200 OK\r\n") and "Content-Type: video/x-flv\r\n" in head
        assert "Content-Length" not in head
        assert await client.rest() == b"" and not len(a.fanout)


@asynctest
async def test_head_fetches_no_stream_and_counts_no_player(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        with mock.patch.object(b.streams.balance, "book") as book:
            assert (await get(b, "/live/x.flv?redirect=0", method="HEAD"))[0] == 200
        assert not book.called and not len(b.streams) and not b.sessions.players()


@asynctest
async def test_pages_of_other_sites_cannot_publish_through_a_visitors_browser(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        body = "Transfer-Encoding: chunked"
        status, reason = await refusal(a, "POST /live/x", body, "Origin: http://example")
        assert (
            status == 403
            and reason == "publishing needs a token, because the request comes from a page of http://example"
        )


@asynctest
async def test_a_compressed_body_is_refused(tmp_path: Path) -> None:
    """A few kB could become gigabytes."""
    async with meshed(tmp_path, "a") as (a,):
        status, reason = await refusal(a, "POST /live/x", "Transfer-Encoding: chunked", "Content-Encoding: gzip")
        assert status == 415 and reason == "Content-Encoding: gzip, expected none"


@asynctest
async def test_pages_of_other_sites_may_ask_what_they_can_do(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        asked = "Origin: http://example", "Access-Control-Request-Headers: content-type"
        head = await (await Client.ask(http(a), "OPTIONS /live/x.flv", *asked)).head()
        assert head.startswith("HTTP/1.1 204 ")
        assert "Access-Control-Allow-Origin: *\r\n" in head
        assert "Access-Control-Allow-Methods: GET, POST, PUT, DELETE\r\n" in head
        assert "Access-Control-Allow-Headers: Authorization, *\r\n" in head


@asynctest
async def test_a_publisher_from_the_internet_is_refused(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        with mock.patch.object(a.rules, "_private", lambda host: host != HOST):
            assert await refusal(a, "POST /live/x", "Transfer-Encoding: chunked") == (
                403,
                f"publishing is for private addresses, and {HOST} is not private: use a token, or change auth.publish",
            )
        assert not a.gossip.tables.leads("live/x")


@asynctest
async def test_a_node_without_room_says_503_and_when_to_try_again(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS)
        await until(known(a, "live/x"))
        a.gossip.drain(True)
        client = await Client.ask(http(a), "GET /live/x.flv")
        head = await client.head()
        assert head.startswith("HTTP/1.1 503 ") and "Retry-After: 1\r\n" in head
        assert await refusal(a, "POST /live/y", "Transfer-Encoding: chunked") == (
            503,
            "no node can take it: a is draining",
        )


@asynctest
async def test_a_publisher_who_asks_first_is_redirected_and_who_does_not_is_not(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        b.gossip.drain(True)
        asks = "Transfer-Encoding: chunked", "Expect: 100-continue"
        told = await location(b, "POST /live/x?word=1", *asks, status=307)
        assert told == f"http://{HOST}:{http(a)}/live/x.flv?word=1&via=b"
        for request in ("POST /live/x?via=a", "POST /live/x?redirect=0"):
            assert (await refusal(b, request, *asks))[0] == 503
        assert (await refusal(b, "POST /live/x", asks[0]))[0] == 503
        assert not a.gossip.tables.leads("live/x")


@pytest.mark.parametrize("expect", [True, False])
@pytest.mark.parametrize("method", ["POST", "PUT"])
@asynctest
async def test_a_publisher_is_told_how_much_was_taken(tmp_path: Path, method: str, expect: bool) -> None:
    async with meshed(tmp_path, "a") as (a,):
        body = flv.header(True, True) + b"".join(map(flv.encode, [*HEADERS, *gop(0)]))
        expects = ["Expect: 100-continue"] * expect
        client = await Client.ask(http(a), f"{method} /live/x.flv", f"Content-Length: {len(body)}", *expects)
        if expect:
            assert await client.head() == "HTTP/1.1 100 Continue\r\n\r\n"
        for byte in body:
            client.send(bytes([byte]))
        assert await client.status() == 200
        assert json.loads(await client.reader.readexactly(35)) == {"stream": "live/x", "messages": 8}


@asynctest
async def test_a_publisher_who_asks_first_is_refused_before_he_sends(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS)
        await until(known(a, "live/x"))
        async with sending(publisher):
            told = await refusal(a, "POST /live/x", "Transfer-Encoding: chunked", "Expect: 100-continue")
            assert told == (409, "live/x is live on a")


@asynctest
async def test_a_publish_without_a_body_is_none(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for request in ("POST /live/x", "PUT /live/x.flv"):
            status, words = await refusal(a, request)
            assert (status, words) == (411, "no body, expected Transfer-Encoding: chunked or Content-Length")
        assert not a.streams.get("live/x") and not a.gossip.tables.leads("live/x")


MALFORMED = [
    (b"RIFF....", "FLV begins with 52 49 46 46, expected 46 4c 56 01"),
    (flv.header(True, True) + b"\xc8" + bytes(20), "FLV tag of type 200 at byte 13, expected 8, 9 or 18"),
    (flv.header(True, True) + flv.encode(picture(0)._replace(payload=b"\x27")), "video of 1 bytes (27) ends within"),
]


@pytest.mark.parametrize(("body", "words"), MALFORMED, ids=str)
@asynctest
async def test_what_is_no_flv_is_refused_with_what_was_expected(tmp_path: Path, body: bytes, words: str) -> None:
    async with meshed(tmp_path, "a", stream__end_s="0", stream__hold_s="600") as (a,):
        client = await Client.ask(http(a), "POST /live/x", "Transfer-Encoding: chunked")
        client.send(b"%x\r\n%b\r\n" % (len(body), body))
        assert await client.status() == 400
        assert words in json.loads(await client.reader.readline())["error"]
        await until(lambda: not a.gossip.tables.leads("live/x") and not a.streams.get("live/x"))
        client.close()


@asynctest
async def test_a_websocket_player_gets_the_stream_in_binary_messages_and_pongs_between_them(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,), aiohttp.ClientSession() as session:
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        async with session.ws_connect(f"ws://{HOST}:{http(a)}/live/x.flv", autoping=False) as player:
            reader = flv.Reader()
            seen: list[bytes] = []
            pongs = []
            for turn in range(1, 20):
                await player.ping(bytes([turn]) * (turn * 6))
                publisher.feed(*gop(5 * turn))
            while len(seen) < 103 or len(pongs) < 19:
                message = await player.receive()
                if message.type == WSMsgType.PONG:
                    pongs.append(bytes(message.data))
                else:
                    assert message.type == WSMsgType.BINARY
                    seen += payloads(reader.feed(message.data))
            assert seen[3:] == payloads(tag for turn in range(20) for tag in gop(5 * turn))
            assert pongs == [bytes([turn]) * (turn * 6) for turn in range(1, 20)]


@asynctest
async def test_a_websocket_player_who_says_goodbye_is_answered(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,), aiohttp.ClientSession() as session:
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await session.ws_connect(f"ws://{HOST}:{http(a)}/live/x.flv", autoclose=False)
        await player.receive()
        await player.close()
        assert player.close_code == 1000
        await until(lambda: not len(a.fanout))


@asynctest
async def test_a_websocket_player_is_told_that_the_stream_ended(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", stream__hold_s="0") as (a,), aiohttp.ClientSession() as session:
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await session.ws_connect(f"ws://{HOST}:{http(a)}/live/x.flv")
        await publisher.end()
        while (message := await player.receive()).type == WSMsgType.BINARY:
            pass
        assert message.type == WSMsgType.CLOSE and message.data == 1000
        await until(lambda: not len(a.fanout))


@asynctest
async def test_websocket_players_are_not_redirected_but_told_as_others_what_is_not_there(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b), aiohttp.ClientSession() as session:
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(b, "live/x"))
        async with session.ws_connect(f"ws://{HOST}:{http(b)}/live/x.flv") as player:
            assert (await player.receive()).data[:3] == b"FLV"
        with pytest.raises(aiohttp.WSServerHandshakeError) as refused:
            await session.ws_connect(f"ws://{HOST}:{http(b)}/live/none.flv")
        assert refused.value.status == 404


ASKED = "GET /live/x.flv HTTP/1.1\r\nHost: x\r\n\r\n"
HEADS = {"playing": ASKED, "half a head": ASKED[:20], "waiting": ASKED.replace("x.flv", "none.flv?wait=600")}


@pytest.mark.parametrize("leave", LEAVES)
@pytest.mark.parametrize("asked", HEADS)
@mock.patch("mesh.net.clients.query.MAX_WAIT_S", 600)
@asynctest
async def test_however_a_player_leaves_nothing_of_him_stays(
    tmp_path: Path, asked: str, leave: Callable[[Client], None]
) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        before = footprint()
        client = await Client.connect(http(a))
        client.send(HEADS[asked].encode())
        await until(lambda: {"playing": len(a.fanout), "waiting": a.streams.waiting}.get(asked, a.quotas.memory.used))
        assert len(a.fanout) == (asked == "playing")
        leave(client)
        await client.hung_up()
        client.close()
        await until(lambda: footprint() == before)
        assert not len(a.fanout)


@asynctest
async def test_a_player_takes_one_descriptor_and_no_task_and_may_talk_on(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        descriptors, tasks = footprint()
        player = await Player.begin(a, "/live/x.flv")
        await until(lambda: footprint() == (descriptors + 2, tasks))  # one of them is the test's own
        player.send(ASKED.encode() * 10_000)
        publisher.feed(*gop(5))
        await player.sees(*gop(5))
        player.close()
        await until(lambda: footprint() == (descriptors, tasks))


WEBSOCKET = [
    "Upgrade: websocket",
    "Connection: Upgrade",
    "Sec-WebSocket-Version: 13",
    "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
]


@pytest.mark.parametrize("leave", LEAVES)
@asynctest
async def test_however_a_websocket_player_leaves_nothing_of_him_stays(
    tmp_path: Path, leave: Callable[[Client], None]
) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        before = footprint()
        client = await Client.ask(http(a), "GET /live/x.flv", *WEBSOCKET)
        assert await client.status() == 101
        await until(lambda: len(a.fanout))
        leave(client)
        await client.hung_up()
        client.close()
        await until(lambda: footprint() == before)
        assert not len(a.fanout)


@pytest.mark.parametrize("leave", LEAVES)
@asynctest
async def test_however_a_publisher_leaves_nothing_of_him_stays(tmp_path: Path, leave: Callable[[Client], None]) -> None:
    async with meshed(tmp_path, "a") as (a,):
        before = footprint()
        client = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(known(a, "live/x"))
        leave(client)
        await client.hung_up()
        client.close()
        await until(lambda: not a.gossip.tables.leads("live/x"))
        await until(lambda: footprint() == before)


class Unread:
    """A transport of which the client has not read everything."""

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport

    def __getattr__(self, name: str) -> Any:
        return getattr(self._transport, name)

    def get_write_buffer_size(self) -> int:
        return 1


@asynctest
async def test_no_stream_is_sent_into_a_response_that_has_not_been_read(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        real = web.BaseRequest.transport.fget
        with mock.patch("aiohttp.web.BaseRequest.transport", property(lambda request: Unread(real(request)))):
            assert await refusal(a, "GET /live/x.flv") == (
                400,
                "the response to the request before this one has not been read",
            )
        assert not len(a.fanout)


@asynctest
async def test_what_is_no_http_is_closed_with_one_line_of_log(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for nonsense in (
            b"GET /\x00 HTTP/1.1\r\n\r\n",
            b"GET / HTTP/1.1\r\nno colon\r\n\r\n",
            b"\x16\x03\x01\x02\r\n\r\n",
        ):
            client = await Client.connect(http(a))
            client.send(nonsense)
            assert await client.status() == 400
            await client.hung_up()
    assert caplog.records
    for record in caplog.records:
        assert record.levelname == "WARNING" and not record.exc_info and "\n" not in record.getMessage()


async def placed(node: Node, offset: str) -> tuple[Player, str, int]:
    """A player who asks where he is: with his position and the number of headers that he gets first."""
    player = await Player.ask(http(node), f"GET /live/x.flv?redirect=0&offset={offset}")
    told = next(line for line in (await player.head()).splitlines() if line.startswith("X-Mesh-Position: "))
    position, headers = told.removeprefix("X-Mesh-Position: ").split("; headers=")
    return player, position, int(headers)


@asynctest
async def test_a_player_goes_on_at_another_node_where_he_was(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0), *gop(5))
        await written(a, "live/x", 13)
        await until(lambda: b.gossip.tables.leader("live/x"))
        player, position, headers = await placed(b, "")
        assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(5)]) and headers == 3
        player.abort()
        epoch, leader, number = position.split(".")
        assert (epoch, leader) == ("1", a.gossip.id)
        publisher.feed(*gop(10))
        await written(a, "live/x", 18)
        # He had three frames, so he asks for the next.
        player, again, headers = await placed(a, f"{epoch}.{leader}.{int(number) + 3}")
        assert again == f"{epoch}.{leader}.{int(number) + 3}"
        assert payloads(await player.tags(10)) == payloads([*HEADERS, *gop(5)[3:], *gop(10)])
        assert (await get(a, "/live/x.flv?offset=7"))[0] == 400


@asynctest
async def test_a_player_goes_on_where_it_was_also_while_the_stream_is_cut_for_hls(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        a.streams.get("live/x").publication.leader.record(b"a cut")
        publisher.feed(*gop(5)[1:])
        await written(a, "live/x", 12)
        player, position, headers = await placed(a, "")
        got = (await player.tags(headers + 8))[headers : headers + 8]
        player.abort()
        epoch, leader, number = position.split(".")
        player, _, headers = await placed(a, f"{epoch}.{leader}.{int(number) + len(got)}")
        assert payloads((await player.tags(headers + 2))[headers:]) == payloads(gop(5)[3:])


@pytest.mark.parametrize("suffix", [".ts", ".mp4"])
@asynctest
async def test_a_codec_that_a_format_does_not_carry_is_named_with_the_format(tmp_path: Path, suffix: str) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *[flv.Tag(Kind.VIDEO, 40 * n, b"\x14" + bytes(9)) for n in range(60)])
        await written(a, "live/x", 60)
        status, error = await refusal(a, f"GET /live/x{suffix}")
        assert status == 415 and error.startswith(f"live/x has vp6, and {suffix} carries only "), error


@asynctest
async def test_a_player_who_has_more_than_this_node_waits_for_the_next_frame(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        asked = f"1.{a.gossip.id}.10"
        asking = asyncio.create_task(placed(a, asked))
        await asyncio.sleep(0.1)
        publisher.feed(*gop(5))
        player, position, headers = await asking
        assert (position, headers) == (asked, 3)
        assert payloads(await player.tags(3 + 3)) == payloads([*HEADERS, *gop(5)[2:]])


@asynctest
async def test_a_player_of_a_websocket_goes_on_where_he_was(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,), aiohttp.ClientSession() as session:
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0), *gop(5))
        await written(a, "live/x", 13)
        url = f"ws://127.0.0.1:{http(a)}/live/x.flv?offset=1.{a.gossip.id}.5"
        async with session.ws_connect(url) as websocket:
            assert "X-Mesh-Position" in websocket._response.headers
            reader, got = flv.Reader(), []
            while len(got) < 3 + 8:
                got += reader.feed((await websocket.receive()).data)
            assert payloads(got) == payloads([*HEADERS, *gop(0)[2:], *gop(5)])


@asynctest
async def test_nobody_waits_on_a_stream_that_ended_while_he_was_placed(tmp_path):
    async with meshed(tmp_path, "a", stream__hold_s="1") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS)
        await written(a, "live/x", 1)
        publisher.close()
        await until(lambda: a.streams.get("live/x").publication is None)
        status, _, body = await get(a, "/live/x.flv?offset=1." + a.gossip.id + ".0")
        assert (status, json.loads(body)) == (404, {"error": "live/x has ended", "code": "not_found"})


@asynctest
async def test_refused_requests_need_no_garbage_collection(tmp_path: Path, uncollected: None) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        async with sending(publisher):
            assert (await get(a, "/live/missing.flv"))[0] == 404
            second = await Poster.begin(a, "/live/x", *HEADERS)
            assert await second.status() == 409
            second.abort()
            publishing = 1
            await until(lambda: sum(isinstance(each, web.Request) for each in gc.get_objects()) == publishing)


def test_a_client_that_left_before_its_response_is_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    log = ServerLog(logging.getLogger("mesh.http"))
    for error in aiohttp.ClientConnectionResetError("Cannot write to closing transport"), OSError("out of memory"):
        log.exception("Error handling request from %s", HOST, exc_info=error)
    (record,) = caplog.records
    assert record.exc_info and str(record.exc_info[1]) == "out of memory"
