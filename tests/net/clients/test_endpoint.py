import json
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from mesh.control.reply import Reply
from mesh.net.admin.openapi import document
from mesh.net.clients import endpoint
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import ADMIN, Client, get, http, meshed, order

TOKENS = "POST /api/v1/tokens"
JSON = "Content-Type: application/json"
BEARER = f"Authorization: Bearer {ADMIN}"


async def send(node: Node, request: str, body: bytes, *headers: str) -> tuple[int, dict[str, Any]]:
    """The status and the answer to a request with a body."""
    client = await Client.ask(http(node), request, f"Content-Length: {len(body)}", "Connection: close", *headers)
    client.send(body)
    return await client.status(), json.loads(await client.rest())


@asynctest
async def test_every_call_of_the_api_refuses_a_parameter_that_it_does_not_know(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        paths = json.loads((await get(a, "/api/v1/openapi.json"))[2])["paths"]
        calls = [(method.upper(), path) for path, methods in paths.items() for method in methods]
        assert len(calls) > 15
        for method, path in calls:
            path = path.format(stream="live/x", node="a", id="1")
            status, answer = await order(a, f"{path}?steam=live/x", method=method)
            assert (status, answer["error"][:36]) == (400, "unknown parameter 'steam', expected "), path
        assert (await get(a, "/api/v1/nothing?x=1"))[0] == 404
        assert (await get(a, "/watch/live/x?utm_source=mail"))[0] == 200


WRONG = [
    ("GET /api/v1/sessions?stream=live/x&stream=live/y", b"", 400, "parameter 'stream' is repeated, expected it once"),
    ("GET /api/v1/sessions", b'{"stream": "live/x"}', 400, "expected all parameters in the query"),
    ("DELETE /api/v1/sessions?stream=live/x", b'{"ban_s": 60}', 400, "expected all parameters in the query"),
    (TOKENS, b'{"action": "read", "action": "admin"}', 400, "parameter 'action' is repeated"),
    (TOKENS, b'{"action": "admin", "for": 1}', 400, "unknown parameter 'for', expected action, stream, duration_s"),
    (TOKENS, b'{"action": "admin", "duration_s": "1"}', 400, "duration_s: expected int, got str"),
    (TOKENS, b'{"action": "admin", "user": "\\ud800"}', 400, "surrogates not allowed"),
    (TOKENS, b'{"action": "admin", "seconds": 1, "duration_s": 9}', 400, "parameter 'duration_s' is repeated"),
    ("GET /api/v1/nodes?ip=::1", b"", 400, "unknown parameter 'ip'"),
    (TOKENS, b"action=admin", 400, "the body is not JSON: Expecting value: line 1 column 1"),
    (TOKENS, b'"\xff"', 400, "can't decode byte 0xff"),
    (TOKENS, b"[]", 400, "the body is not a JSON object"),
    (TOKENS, b"[" * endpoint.MAX_BODY, 400, "recursion"),
    (TOKENS, b" " * (endpoint.MAX_BODY + 1), 413, "a body of 65537 bytes, expected no more than 65536"),
]


@asynctest
async def test_invalid_arguments_are_refused_with_the_reason(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", auth__admin=ADMIN) as (a,):
        for request, body, expected, words in WRONG:
            status, answer = await send(a, request, body, BEARER, JSON)
            assert status == expected and words in answer["error"], (request, body[:50], answer)
        assert (await send(a, TOKENS, b"{}", BEARER, "Content-Type: a/;a*"))[0] == 415
        status, answer = await send(a, TOKENS, b'{"action": "admin"}', BEARER, "Content-Type: text/plain")
        assert (status, answer["code"]) == (415, "unsupported_type"), "which a form can send"
        assert await (await Client.ask(http(a), TOKENS, BEARER, JSON, "Transfer-Encoding: chunked")).status() == 411


@asynctest
async def test_the_arguments_of_the_release_before_still_work(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", auth__admin=ADMIN) as (a,):
        route = "/api/v1/route?stream=live/x&action=publish"
        assert json.loads((await get(a, f"{route}&proto=ts&ip=10.0.0.1"))[2])["url"].endswith("/live/x.ts")
        _, made = await send(a, TOKENS, b'{"action": "admin", "seconds": 9999999999}', BEARER, JSON)
        assert made["expires_at"] > "2300"
        await order(a, "/api/v1/sessions?stream=live/x&ban=60", method="DELETE")
        assert [ban.stream for ban in a.sessions.bans] == ["live/x"]


@asynctest
async def test_a_token_for_some_streams_is_checked_against_the_stream_in_a_body(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", auth__admin=ADMIN) as (a,):
        _, made = await send(a, TOKENS, b'{"action": "admin", "stream": "shop/*"}', BEARER, JSON)
        narrow = f"Authorization: Bearer {made['token']}"
        for asked, expected in ({"stream": "shop/x"}, 200), ({"stream": "live/x"}, 403), ({"address": "::1"}, 403):
            body = json.dumps(asked | {"ban_s": 60}).encode()
            assert (await send(a, "DELETE /api/v1/sessions", body, narrow, JSON))[0] == expected
        assert [ban.stream for ban in a.sessions.bans] == ["shop/x"]


@asynctest
async def test_a_body_counts_while_it_arrives_and_only_an_operator_is_waited_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    longest = JSON, f"Content-Length: {endpoint.MAX_BODY}"
    async with meshed(tmp_path, "a", auth__admin=ADMIN) as (a,):
        assert await (await Client.ask(http(a), TOKENS, *longest)).status() == 401
        client = await Client.ask(http(a), TOKENS, BEARER, *longest)
        client.send(b'{"action": "admin"'.ljust(endpoint.MAX_BODY - 1))
        await until(lambda: a.quotas.memory.used > endpoint.MAX_BODY)
        client.send(b"}")
        assert await client.status() == 200
        monkeypatch.setattr(endpoint, "BODY_S", 0.01)
        assert await (await Client.ask(http(a), TOKENS, BEARER, *longest)).status() == 408


class Retry(endpoint.Arguments):
    times: int


class Source(endpoint.Arguments):
    url: str
    retry: Retry
    """When to try again."""


class Saved(Reply, frozen=True):
    name: str
    source: Source


async def put_source(request: web.Request, name: str, asked: Source) -> Saved:
    return Saved(name, asked)


@asynctest
async def test_a_handler_takes_and_gives_nested_structs_by_its_signature_alone() -> None:
    site = web.Application()
    site.add_routes([endpoint.endpoint("PUT", "/sources/{name}", put_source)])
    source = {"url": "rtsp://camera", "retry": {"times": 3}}
    async with TestClient(TestServer(site)) as client:
        assert await (await client.put("/sources/door", json=source)).json() == {"name": "door", "source": source}
        wrong = await client.put("/sources/door", json=source | {"retry": {"times": 3, "tims": 4}})
        assert await wrong.json() == {"error": "retry: object contains unknown field tims", "code": "invalid_request"}
    retry = document(site)["components"]["schemas"]["Source"]["properties"]["retry"]
    assert retry == {"$ref": "#/components/schemas/Retry", "description": "When to try again."}
