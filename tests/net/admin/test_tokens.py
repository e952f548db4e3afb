import asyncio
import json
from pathlib import Path

import pytest

from mesh.access.token import Grant, verified
from tests.net.asynctest import asynctest
from tests.net.nodes import HOST, Client, RTMPClient, get, http, meshed, order, rtmp


def secret(directory: Path) -> str:
    """The path of a file with a secret."""
    file = directory / "secret"
    file.write_text("a secret of this mesh")
    file.chmod(0o600)
    return str(file)


@asynctest
async def test_a_token_of_one_node_is_good_on_all(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", mesh__secret_file=secret(tmp_path)) as (a, b):
        code, made = await order(a, "/api/v1/tokens?action=publish&stream=live/x&duration_s=60&user=ann")
        grant = verified(made["token"], b.rules.mesh_keys, made["expires"] - 60)
        assert (code, grant) == (200, Grant("publish", "live/x", made["expires"], "", "ann"))
        _, long = await order(a, f"/api/v1/tokens?action=play&stream=live/x&user={'%E2%82%AC' * 100}")
        assert verified(long["token"], b.rules.mesh_keys, long["expires"] - 60).user == "€" * 85
        assert made["urls"]["rtmp"] == f"rtmp://{HOST}:{rtmp(a)}/live/x?token={made['token']}"
        assert made["urls"]["flv"] == f"http://{HOST}:{http(a)}/live/x.flv?token={made['token']}"


@asynctest
async def test_its_urls_have_the_name_by_which_the_operator_knows_the_node(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", mesh__secret_file=secret(tmp_path)) as (a,):
        reader, writer = await asyncio.open_connection(HOST, http(a))
        head = f"POST /api/v1/tokens?action=publish&stream=* HTTP/1.1\r\nHost: a:{http(a)}\r\nConnection: close\r\n"
        writer.write(f"{head}Authorization: Bearer {a.token.text}\r\n\r\n".encode())
        assert f"rtmp://a:{rtmp(a)}/".encode() in await reader.read()
        writer.close()


@pytest.mark.parametrize(
    ("query", "words"),
    [
        ("", "action is missing"),
        ("action=x", "action: invalid value 'x', expected admin or play or publish or read"),
        ("action=play", "names no stream, expected APP/NAME, a pattern like live/*, or * for all"),
        ("action=admin&stream=", "names no stream"),
        ("action=play&duration_s=0", "duration_s: expected int >= 1"),
        ("action=play&stream=a%20b", "stream='a b', expected APP/NAME"),
        ("action=read&address=here", "'here' does not appear to be an IPv4 or IPv6 network"),
    ],
)
@asynctest
async def test_what_makes_no_sense_is_refused(tmp_path: Path, query: str, words: str) -> None:
    async with meshed(tmp_path, "a", mesh__secret_file=secret(tmp_path)) as (a,):
        code, body = await order(a, f"/api/v1/tokens?{query}")
        assert code == 400 and words in body["error"]


@asynctest
async def test_without_a_secret_there_are_no_tokens(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        code, body = await order(a, "/api/v1/tokens?action=play&stream=live/x")
        assert code == 400 and "meshctl keygen" in body["error"]


@asynctest
async def test_a_stream_with_any_valid_name_has_tokens(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", mesh__secret_file=secret(tmp_path), auth__publish="token") as (a,):
        _, made = await order(a, "/api/v1/tokens?action=publish&stream=live/Tu%CC%88r%201")
        assert "/live/T%C3%BCr%201.flv?token=" in made["urls"]["flv"]
        await RTMPClient.publish(a, made["urls"]["rtmp"].split("/", 3)[3])
        assert a.streams.get("live/Tür 1")


@asynctest
async def test_without_a_secret_a_node_signs_admin_tokens_that_only_it_accepts(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        bearer = f"Authorization: Bearer {(await order(a, '/api/v1/tokens?action=admin'))[1]['token']}"
        assert [(await get(node, "/api/v1/nodes", bearer))[0] for node in (a, b)] == [200, 403]


NARROW = "action=admin&stream=shop/*&address=127.0.0.0/8&duration_s=600"
SIGN = "POST /api/v1/tokens?action=play"
CALLS = {
    "action=read": {
        "GET /metrics": 200,
        "GET /api/v1/sessions": 200,
        "POST /api/v1/nodes/a/drain": 403,
        "DELETE /api/v1/sessions?stream=shop/x": 403,
        "POST /api/v1/tokens?action=read&duration_s=1": 403,
    },
    NARROW: {
        "GET /api/v1/sessions?stream=shop/x": 200,
        "DELETE /api/v1/sessions?stream=shop/x&ban_s=1": 200,
        "GET /api/v1/streams/shop/x": 404,
        "GET /api/v1/streams/live/x": 403,
        "GET /api/v1/sessions": 403,
        "GET /metrics": 403,
        "GET /metrics?stream=shop/x": 403,
        "GET /api/v1/streams?stream=shop/x": 400,
        "GET /api/v1/sessions?stream=shop/x&stream=live/x": 400,
        "DELETE /api/v1/sessions?address=10.0.0.1&ban_s=60": 403,
        "DELETE /api/v1/sessions/1f": 403,
        "POST /api/v1/nodes/a/drain": 403,
        "POST /api/v1/nodes/a/drain?stream=shop/x": 400,
        "POST /api/v1/streams/live/x/preload?node=a": 403,
        f"{SIGN}&stream=shop/x*&address=127.0.0.1&duration_s=60": 200,
        f"{SIGN}&stream=shop/x&address=127.0.0.1": 200,
        f"{SIGN}&stream=*&address=127.0.0.1": 403,
        f"{SIGN}&stream=shop/x&address=127.0.0.1&duration_s=700": 403,
        f"{SIGN}&stream=shop/x&address=0.0.0.0/0": 403,
        f"{SIGN}&stream=shop/x&address=::1": 403,
        f"{SIGN}&stream=shop/x": 403,
        "POST /api/v1/tokens?action=admin&address=127.0.0.1": 403,
    },
}


@pytest.mark.parametrize("query", CALLS)
@asynctest
async def test_a_token_for_the_api_allows_and_signs_no_more_than_it_names(tmp_path: Path, query: str) -> None:
    async with meshed(tmp_path, "a", mesh__secret_file=secret(tmp_path), auth__read="token") as (a,):
        _, made = await order(a, f"/api/v1/tokens?{query}")
        for call, expected in CALLS[query].items():
            method, target = call.split()
            status, _, body = await get(a, target, f"Authorization: Bearer {made['token']}", method=method)
            assert status == expected, (call, body)
            if status == 200 and call.startswith(SIGN):
                assert json.loads(body)["expires"] <= made["expires"]


@asynctest
async def test_behind_a_proxy_the_urls_lead_through_it(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", mesh__secret_file=secret(tmp_path)) as (a,):
        headers = f"Authorization: Bearer {a.token.text}", "X-Forwarded-Proto: https", "Connection: close"
        client = await Client.ask(http(a), f"{SIGN}&stream=live/x", *headers, host="b.example.com")
        assert await client.status() == 200
        made = json.loads(await client.rest())
        assert made["urls"]["hls"] == f"https://b.example.com/live/x.m3u8?token={made['token']}"
