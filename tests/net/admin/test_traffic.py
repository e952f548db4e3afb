import json
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Player, RTMPClient, get, gop, meshed, payloads

pytestmark = pytest.mark.usefixtures("patient_questions")


async def traffic(node: Node, query: str = "") -> dict[str, Any]:
    """What a node says that the mesh has carried."""
    status, _, body = await get(node, f"/api/v1/traffic{query}")
    assert status == 200, body
    return json.loads(body)


@asynctest
async def test_any_node_tells_what_all_have_carried_also_after_a_restart(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", node__zone="fra") as mesh:
        a, b = mesh
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        player = await Player.begin(b, "/live/x.flv?redirect=0")
        size = sum(map(len, payloads(await player.tags(8))))
        for node in mesh:
            rows = {row["name"]: row for row in (await traffic(node))["rows"]}
            assert rows["a"]["received"] == sum(map(len, payloads(gop(0)))) and rows["a"]["relayed"] >= size
            assert rows["b"]["sent"] > size and rows["b"]["watched_s"] >= 0 and not rows["b"]["relayed"]
        assert [row["name"] for row in (await traffic(a, "?by=stream"))["rows"]] == ["live/x"]
        assert {row["name"] for row in (await traffic(b, "?by=zone"))["rows"]} == {"fra > -", "fra > fra"}
        player.close()
        publisher.close()
        await until(lambda: not [*a.sessions, *b.sessions])
        before = (await traffic(a, "?span=total"))["rows"]
        await mesh.stop(b)
        await mesh.start("b")
        await mesh.settled()
        assert (await traffic(a, "?span=total"))["rows"] == before


@asynctest
async def test_traffic_comes_as_a_table_for_spreadsheets_and_nonsense_is_refused(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await until(lambda: [it.bytes for it in a.sessions] == [sum(map(len, payloads(gop(0))))])
        _, headers, body = await get(a, "/api/v1/traffic?by=stream&format=csv&stream=live/x")
        assert headers["content-type"].startswith("text/csv")
        received = sum(map(len, payloads(gop(0))))
        assert body.decode().splitlines() == [
            "name,received,sent,relayed,watched_s,players,peak_players",
            f"live/x,{received},0,0,0,0.0,0.0",
        ]
        for query in ("span=week", "by=name", "format=xml", "stream=x"):
            assert (await get(a, f"/api/v1/traffic?{query}"))[0] == 400
        publisher.close()


@asynctest
async def test_a_history_that_cannot_be_read_is_ignored(tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "a" / "traffic.json").write_text('{"hour": 1}')
    with mock.patch("mesh.net.admin.archive.SAVE_S", 0.05):
        async with meshed(tmp_path, "a") as (a,):
            assert (await traffic(a))["rows"] == []
            await until(lambda: "total" in (tmp_path / "a" / "traffic.json").read_text())


@asynctest
async def test_the_words_of_clients_become_neither_zones_nor_formulas(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", node__zone="fra", balance__zones='{"10.0.0.0/8" = "ber"}') as (a,):
        await RTMPClient.publish(a, "=A1/x", *HEADERS, *gop(0))
        for zone in "fra", "ber", "invented":
            await (await Player.begin(a, f"/=A1/x.flv?zone={zone}&wait=60")).tags(8)
        for path in "x.flv", "x.flv?wait=0.01", "x.m3u8", "x.jpg":
            assert (await get(a, f"/invented/{path}"))[0] == 404
        assert [row["name"] for row in (await traffic(a, "?by=stream"))["rows"]] == ["=A1/x"]
        assert {row["name"] for row in (await traffic(a, "?by=zone"))["rows"]} == {"fra > fra", "fra > ber", "fra > -"}
        assert (await get(a, "/api/v1/traffic?by=stream&format=csv"))[2].splitlines()[1].startswith(b"'=A1/x,")
