import asyncio
import json
from pathlib import Path
from typing import Any

from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Client, Player, Poster, get, gop, http, meshed, order


def parsed(body: bytes) -> list[dict[str, Any]]:
    """The events of a response, whose headers for browsers say the same as their JSON."""
    events = []
    for block in body.decode().split("\n\n")[:-1]:
        id, name, data = [line.partition(": ")[2] for line in block.splitlines()]
        events.append(json.loads(data))
        assert (id, name) == (events[-1]["id"], events[-1]["event"])
    return events


async def recent(node: Node, *headers: str) -> list[dict[str, Any]]:
    status, told, body = await get(node, "/api/v1/events?follow=0", *headers)
    assert status == 200 and told["content-type"] == "text/event-stream"
    return [event for event in parsed(dechunked(body)) if event["event"] != "draining"]


def dechunked(body: bytes) -> bytes:
    """The content of a chunked body."""
    content = b""
    while body:
        size, _, body = body.partition(b"\r\n")
        content, body = content + body[: int(size, 16)], body[int(size, 16) + 2 :]
    return content


@asynctest
async def test_every_node_tells_what_happened_to_all(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as mesh:
        a, b = mesh
        publisher = await Poster.begin(b, "/live/x", *HEADERS, *gop(0))
        await until(lambda: a.gossip.tables.leader("live/x"))
        await publisher.end()
        await until(lambda: not a.gossip.tables.leader("live/x"))
        await mesh.stop(b)
        await until(lambda: a.gossip.tables.members[b.gossip.id].status == "left")
        events = await recent(a)
        assert [(event["event"], event["node"]) for event in events] == [
            ("joined", "a"),
            ("joined", "b"),
            ("published", "b"),
            ("unpublished", "b"),
            ("left", "b"),
        ]
        assert events[2]["stream"] == "live/x" and events[2]["epoch"] == 1 and "stream" not in events[0]
        assert await recent(a, f"Last-Event-ID: {events[2]['id']}") == events[3:]


@asynctest
async def test_an_event_comes_as_it_happens_until_the_node_stops(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as mesh:
        (a,) = mesh
        client = await Client.ask(http(a), "GET /api/v1/events")
        assert await client.status() == 200
        async with asyncio.timeout(60):
            assert b'"event":"joined"' in await client.reader.readuntil(b"}\n\n")
            a.gossip.drain(True)
            assert b'"event":"draining"' in await client.reader.readuntil(b"}\n\n")
        await mesh.stop(a)
        assert (await client.rest()).endswith(b"0\r\n\r\n")


@asynctest
async def test_an_id_that_makes_no_sense_is_refused(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        status, _, body = await get(a, "/api/v1/events?after=yesterday")
        assert status == 400 and b"yesterday" in body


@asynctest
async def test_every_node_tells_what_operators_have_ordered_but_not_what_failed(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        assert (await order(a, "/api/v1/nodes/nowhere/drain"))[0] == 404
        await order(a, "/api/v1/sessions?address=192.0.2.1", method="DELETE")
        await order(a, "/api/v1/nodes/a/undrain")
        await until(lambda: any(event.detail == "undrain a" for _, event in b.events.log.after((0, 0))))
        for node in a, b:
            ordered = [(it["node"], it["address"], it["detail"]) for it in await recent(node) if "detail" in it]
            assert ordered == [("a", "127.0.0.1", "kick 192.0.2.1"), ("a", "127.0.0.1", "undrain a")]


@asynctest
async def test_the_clients_of_all_nodes_are_followed_at_one_and_each_event_comes_once(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(b, "/live/x", *HEADERS, *gop(0))
        await until(lambda: a.gossip.tables.leader("live/x"))
        a.gossip.drain(True)
        reader = await Client.ask(http(a), "GET /api/v1/events?clients=1")

        async def next_event() -> dict[str, Any]:
            while b'"protocol"' not in (line := await reader.reader.readline()):
                assert line
            return json.loads(line.removeprefix(b"data: "))

        assert (await get(a, "/live/x.flv"))[0] == 302
        assert (await next_event()).items() >= {"event": "redirected", "node": "a", "detail": "b"}.items()
        player = await Player.begin(b, "/live/x.flv?redirect=0")
        await player.tags(8)
        played = await next_event()
        assert played.items() >= {"event": "played", "node": "b", "stream": "live/x", "protocol": "flv"}.items()
        player.close()
        stopped = await next_event()
        assert (stopped["event"], stopped["session"]) == ("stopped", played["session"]) and stopped["bytes"] > 70
        resumed = await get(b, "/api/v1/events?clients=1&follow=0", f"Last-Event-ID: {played['id']}")
        assert [it for it in parsed(dechunked(resumed[2])) if "protocol" in it] == [stopped]
        assert not any("protocol" in event for event in await recent(b))
