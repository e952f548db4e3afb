import asyncio
import json
from datetime import datetime
from pathlib import Path
from time import time
from typing import Any
from unittest import mock
from urllib.parse import quote

import pytest

from mesh.formats import FORMATS
from mesh.gossip import membership
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    AAC_HEADER,
    HEADERS,
    HOST,
    Mesh,
    Player,
    Poster,
    RTMPClient,
    get,
    gop,
    http,
    meshed,
    order,
    rtmp,
    sound,
    written,
)

NODE = {"id", "name", "zone", "status", "incarnation", "version", "urls", "load", "links"}
LOAD = {
    "cpu",
    "mem",
    "rx_bps",
    "tx_bps",
    "capacity_bps",
    "players",
    "streams",
    "loop_lag_ms",
    "ill",
    "relays",
    "usable",
    "cores",
}


async def told(node: Node, target: str, *headers: str, status: int = 200) -> Any:
    """What the API answers."""
    answered, told, body = await get(node, target, *headers)
    assert (answered, told["content-type"]) == (status, "application/json; charset=utf-8"), (answered, body)
    assert body.endswith(b"}\n")
    return json.loads(body)


@asynctest
async def test_a_node_is_ready_from_when_it_has_joined_until_it_drains(tmp_path: Path) -> None:
    mesh = Mesh(tmp_path)
    with mock.patch.object(membership, "JOIN_S", 3600):
        starting = asyncio.create_task(mesh.start("a"))
        await until(lambda: mesh._running and next(iter(mesh._running)).connections._servers)
        (node,) = mesh._running
        assert [(await get(node, path))[0] for path in ("/livez", "/readyz")] == [200, 503]
        assert (await get(node, "/readyz"))[2] == b"joining\n"
        node.gossip.membership._join_by = 0  # its time to wait for other nodes is over
        node.gossip.flush()
        await starting
    try:
        assert [(await get(node, path))[::2] for path in ("/livez", "/readyz")] == [(200, b"ok\n")] * 2
        node.gossip.drain(True)
        assert [(await get(node, path))[::2] for path in ("/livez", "/readyz")] == [
            (200, b"ok\n"),
            (503, b"draining\n"),
        ]
    finally:
        await mesh.stop(node)


@asynctest
async def test_any_node_tells_of_all(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", node__zone="here") as mesh:
        a, b = mesh
        await until(lambda: all(len(m.links) == 1 for node in mesh for m in node.gossip.tables.listed()))
        for node in mesh:
            rows = (await told(node, "/api/v1/nodes"))["nodes"]
            assert [row["name"] for row in rows] == ["a", "b"]
            for row, shown, other in zip(rows, (a, b), "ba", strict=True):
                assert set(row) == NODE and set(row["load"]) == LOAD and set(row["links"]) == {other}
                assert (row["id"], row["status"], row["zone"]) == (shown.gossip.id, "alive", "here")
                assert row["urls"] == {
                    "http": f"http://{HOST}:{http(shown)}",
                    "rtmp": f"rtmp://{HOST}:{rtmp(shown)}",
                }
        b.gossip.drain(True)
        await until(lambda: a.gossip.tables.members[b.gossip.id].status == "draining")
        assert [row["status"] for row in (await told(a, "/api/v1/nodes"))["nodes"]] == ["alive", "draining"]


@asynctest
async def test_addresses_are_those_of_the_host_that_was_asked_for(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", auth__read="open") as (a,):
        client = await get(a, "/api/v1/nodes", "Host: ignored.example")
        assert client[0] in (200, 400), "two hosts are one too many"
        for host, name in (
            ("localhost:1", "localhost"),
            ("evil.example:1", HOST),
            ("[2001:db8::1]:1", HOST),
            ("[", HOST),
        ):
            (row,) = json.loads(await ask_as(a, host))["nodes"]
            assert row["urls"]["http"] == f"http://{name}:{http(a)}"


async def ask_as(node: Node, host: str) -> str:
    reader, writer = await asyncio.open_connection(HOST, http(node))
    writer.write(f"GET /api/v1/nodes HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
    body = (await reader.read()).decode().partition("\r\n\r\n")[2]
    writer.close()
    return body


@asynctest
async def test_any_node_tells_of_all_streams_and_their_players(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        (a, b, _), began = mesh, time()
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0), AAC_HEADER, sound(5))
        await written(a, "live/x", 10)
        published = time()
        await until(lambda: all(node.gossip.tables.leader("live/x") for node in mesh))
        players = [await RTMPClient.play(node, "live/x") for node in (a, a, b)]
        for player in players:
            await player.tags(10)
        await until(lambda: all(len(node.gossip.tables.replicas("live/x")) == 1 for node in mesh))
        await until(lambda: all(node.gossip.tables.leader("live/x").video for node in mesh))
        for node in mesh:
            (row,) = (await told(node, "/api/v1/streams"))["streams"]
            replica = {"node": "b", "supplier": "a", "depth": 1, "head": row["head"]}
            assert row == {
                "stream": "live/x",
                "leader": "a",
                "epoch": 1,
                "head": (1 << 32) + 10,
                "standby": [],
                "replicas": [replica],
                "players": 3,
                "bps": 1000 * row["kbps"],
                "kbps": row["kbps"],
                "video": "h264",
                "audio": "aac 48000x2",
                "state": "live",
                "started_at": row["started_at"],
                "urls": {
                    "watch": f"http://{HOST}:{http(node)}/watch/live/x",
                    "hls": f"http://{HOST}:{http(node)}/live/x.m3u8",
                    "flv": f"http://{HOST}:{http(node)}/live/x.flv",
                    "mp4": f"http://{HOST}:{http(node)}/live/x.mp4",
                    "ts": f"http://{HOST}:{http(node)}/live/x.ts",
                    "rtmp": f"rtmp://{HOST}:{rtmp(node)}/live/x",
                },
                "warnings": row["warnings"],
            }
            assert int(began) <= datetime.fromisoformat(row["started_at"]).timestamp() <= published
            assert row["warnings"][0].startswith("The H.264 is malformed, so only RTMP and FLV carry it: h264 decoder")
            one = await told(node, "/api/v1/streams/live/x")
            (branch,) = one["replicas"]
            quality = {"lag_ms": branch["lag_ms"], "skips": 0, "losses": 0}
            measured = {"fps": 25.0, "gap_ms": 40, "frame_jitter_ms": 0.0, "jitter_ms": 0.0, "late_ms": 0}
            branches = [replica | {"players": 1, "replicas": [], "behind_ms": 0} | quality | measured]
            assert one == row | {"replicas": branches} | measured
            (hop,) = (await told(node, "/api/v1/quality"))["hops"]
            assert hop == {"stream": "live/x", "node": "b", "supplier": "a"} | quality | {
                name: hop[name] for name in ("lag_ms", "rtt_ms", "jitter_ms", "loss")
            }


@asynctest
async def test_a_stream_that_nobody_has_is_not_found(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        assert await told(a, "/api/v1/streams") == {"streams": []}
        assert await told(a, "/api/v1/streams/live/x", status=404) == {
            "error": "no node has live/x",
            "code": "not_found",
        }


@asynctest
async def test_a_stream_without_a_publisher_is_stalled(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        await publisher.end()
        await until(lambda: not b.gossip.tables.leader("live/x") and b.gossip.tables.replicas("live/x"))
        (row,) = (await told(b, "/api/v1/streams"))["streams"]
        assert (row["leader"], row["state"], row["epoch"]) == (None, "stalled", 1)
        assert row["replicas"] == [{"node": "a", "supplier": None, "depth": 0, "head": (1 << 32) + 8}]


@asynctest
async def test_a_node_that_does_not_answer_is_named_and_the_others_are_shown(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as (a, b, c):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        await until(lambda: c.gossip.tables.leader("live/x"))
        with mock.patch.dict(b.gossip._callbacks, clear=True):
            shown = await told(c, "/api/v1/streams")
            assert shown["partial"] == ["b"]
            assert shown["streams"][0]["head"] == (1 << 32) + 8, "the others have answered"
            assert (await told(c, "/api/v1/streams/live/x"))["partial"] == ["b"]
            assert (await told(c, "/api/v1/quality"))["partial"] == ["b"]
        assert "partial" not in await told(c, "/api/v1/streams")


@asynctest
async def test_a_route_is_the_one_that_a_client_takes(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        cases = [
            (a, "stream=live/x", "serve", "a", f"http://{HOST}:{http(a)}/live/x.flv"),
            (b, "stream=live/x", "redirect", "a", f"http://{HOST}:{http(a)}/live/x.flv"),
            (b, "stream=live/x&protocol=rtmp", "serve", "b", f"rtmp://{HOST}:{rtmp(b)}/live/x"),
            (b, "stream=live/x&protocol=ws", "serve", "b", f"ws://{HOST}:{http(b)}/live/x.flv"),
            (b, "stream=live/x&redirect=0", "serve", "b", f"http://{HOST}:{http(b)}/live/x.flv"),
            (b, "stream=live/x&via=a", "serve", "b", f"http://{HOST}:{http(b)}/live/x.flv"),
            (b, "stream=live/y&action=publish", "serve", "b", f"http://{HOST}:{http(b)}/live/y.flv"),
        ]
        for node, query, action, name, url in cases:
            route = await told(node, f"/api/v1/route?{query}")
            assert (route["decision"], route["node"], route["url"]) == (action, name, url), query
            assert route["reasons"] and "candidates" not in route
        refused = await told(b, "/api/v1/route?stream=live/x&action=publish&explain=1")
        assert refused == {"decision": "refuse", "code": "stream_taken", "reasons": ["live/x is live on a"]} | {
            "action": "refuse",
            "status": 409,
        }
        route = await told(b, "/api/v1/route?stream=live/x&explain=1")
        explained = sorted(route["candidates"], key=lambda row: row["node"])
        assert [(row["node"], row["role"], row["lost"]) for row in explained] == [
            ("a", "leader", ""),
            ("b", "", "does not have the stream"),
        ]
        for row in explained:
            assert list(row["terms"]) == list(route["weights"]) and all(0 <= it <= 1 for it in row["terms"].values())
            total = sum(route["weights"][term] * value for term, value in row["terms"].items())
            assert row["score"] == pytest.approx(total, abs=0.05)


@asynctest
async def test_a_route_in_a_mesh_that_redirects_nobody_leads_here(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", balance__redirect="false") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        assert (await told(b, "/api/v1/route?stream=live/x"))["node"] == "b"


@asynctest
async def test_a_route_is_that_of_a_client_in_its_zone_and_keeps_its_session(tmp_path: Path) -> None:
    zones = {"balance.zones": '{"10.1.0.0/16" = "west", "2001:db8::/32" = "west"}'}
    async with meshed(tmp_path, **zones) as mesh:
        east, west = await mesh.start("a", node__zone="east"), await mesh.start("b", node__zone="west")
        await mesh.settled()
        await Poster.begin(east, "/live/x", *HEADERS, *gop(0))
        await until(lambda: west.gossip.tables.leader("live/x"))
        cases = [
            ("", "a"),
            ("&zone=west", "b"),
            ("&address=10.1.2.3", "b"),
            ("&address=2001:db8::7", "b"),
            ("&address=10.2.0.1", "a"),
            ("&address=10.1.2.3&zone=east", "a"),
        ]
        for query, name in cases:
            assert (await told(east, f"/api/v1/route?stream=live/x{query}"))["node"] == name, query
        for asked, sent in ("&sid=s", []), ("", ["Cookie: mesh_sid=s"]), ("&sid=s", ["Cookie: mesh_sid=t"]):
            route = await told(east, f"/api/v1/route?stream=live/x{asked}", *sent)
            assert route["url"] == f"http://{HOST}:{http(east)}/live/x.flv?sid=s"


@asynctest
async def test_every_list_can_be_read_page_by_page(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as (a, b, _):
        for key in "live/z", "live/x y", "live/x":
            await Poster.begin(a, f"/{quote(key)}", *HEADERS, *gop(0))
            await until(lambda key=key: b.gossip.tables.leader(key))
            await (await Player.begin(b, f"/{quote(key)}.flv?redirect=0")).tags(1)
        lists = {"nodes": "name", "streams": "stream", "hops": "stream", "sessions": "id"}
        for name, field in lists.items():
            target = f"/api/v1/{name.replace('hops', 'quality')}"
            whole, pages = await told(b, target), [await told(b, f"{target}?limit=2")]
            while after := pages[-1].get("next"):
                pages.append(await told(b, f"{target}?limit=2&after={quote(after)}"))
            assert "next" not in whole and [len(page[name]) for page in pages] in ([2, 1], [2, 2, 2]), name
            assert [row[field] for page in pages for row in page[name]] == [row[field] for row in whole[name]]
        assert (await get(b, "/api/v1/events?limit=2"))[2].count(b"\ndata: ") == 2


WRONG = [
    ("/api/v1/route", 400, "stream is missing"),
    ("/api/v1/route?stream=x", 400, "has a part that is empty"),
    ("/api/v1/route?stream=live/../x&action=publish", 400, "only dots"),
    ("/api/v1/route?stream=live/x&action=watch", 400, "action: invalid value 'watch', expected play or publish"),
    (
        "/api/v1/route?stream=live/x&protocol=gopher",
        400,
        "protocol: invalid value 'gopher', expected flv or hls",
    ),
    *[
        (f"/api/v1/route?stream=live/x&action=publish&protocol={name}", 400, "played, expected flv or ts or rtmp")
        for name in ("mp4", "hls", "jpg", "ws")
    ],
    ("/api/v1/route?stream=live/x&address=nowhere", 400, "address 'nowhere', expected an IPv4 or IPv6 address"),
    ("/api/v1/route?stream=live/x&zone=a%20b", 400, "zone=a b, expected a word"),
    ("/api/v1/route?stream=live/x&sid=a%20b", 400, "sid=a b, expected up to 64"),
    ("/api/v1/nothing", 404, "GET /api/v1/nothing: no such call"),
    ("/api/v1/streams/live/%0Ax", 404, "no such call"),
    ("/api/", 404, "GET /api/: no such call"),
    ("/static/nothing.js", 404, "no page nothing.js"),
    ("/static/..%2f..%2fapi.py", 404, "no page ../../api.py"),
    ("/static/..%2fhttp.js", 404, "no page ../http.js"),
    ("/static/%00.js", 404, "no page"),
    (f"/static/{300 * 'x'}.js", 404, "no page xxx"),
    ("/static/web", 404, "no page web"),
]


@asynctest
async def test_what_makes_no_sense_is_refused_with_what_was_expected(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for target, status, words in WRONG:
            assert words in (await told(a, target, status=status))["error"], target
        (tmp_path / "secret.txt").write_text("a secret")
        for path in (f"{tmp_path}/secret.txt", f"../../../../../../../..{tmp_path}/secret.txt"):
            assert "no page" in (await told(a, f"/static/{path.replace('/', '%2F')}", status=404))["error"]
        assert await order(a, "/api/v1/nodes") == (
            404,
            {"error": "POST /api/v1/nodes: no such call", "code": "unknown_call"},
        )


@pytest.mark.parametrize(
    ("target", "kind"), [("/", "html"), ("/watch/live/x", "html"), ("/static/watch.js", "javascript")]
)
@asynctest
async def test_there_are_pages_to_look_at(tmp_path: Path, target: str, kind: str) -> None:
    async with meshed(tmp_path, "a") as (a,):
        status, headers, body = await get(a, target)
        assert (status, headers["content-type"]) == (200, f"text/{kind}; charset=utf-8") and body
        assert headers["cache-control"] == "no-cache"
        assert (await get(a, target, method="HEAD"))[::2] == (200, b"")


@asynctest
async def test_players_may_be_called_like_the_api(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for key in ("watching/x", "apis/v1", "static2/x"):
            await Poster.begin(a, f"/{key}", *HEADERS, *gop(0))
            assert len(await (await Player.begin(a, f"/{key}.flv?wait=60")).tags(8)) == 8


def test_the_documentation_names_every_protocol_of_a_route() -> None:
    listed = Path("docs/api.md").read_text().partition("The protocols are ")[2].partition(".")[0]
    assert listed.split("`")[1::2] == [*FORMATS]


@asynctest
async def test_openapi_lists_the_values_of_states_and_decisions(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        schemas = json.loads((await get(a, "/api/v1/openapi.json"))[2])["components"]["schemas"]
    for (name, field), values in {
        ("StreamView", "state"): ["live", "stalled"],
        ("WatchView", "state"): ["live", "offline", "stalled"],
        ("Route", "decision"): ["redirect", "refuse", "serve"],
        ("SessionRow", "action"): ["play", "publish"],
    }.items():
        assert schemas[name]["properties"][field]["enum"] == values
    assert schemas["NodeView"]["properties"]["status"] == {"$ref": "#/components/schemas/Status"}
    assert {"alive", "draining", "dead"} < {*schemas["Status"]["enum"]}
