import json
from pathlib import Path
from typing import Any

import pytest

from mesh.node import Node
from mesh.rtmp.event import Rejected
from tests.net.asynctest import asynctest, until
from tests.net.clients.test_rtmp import asked
from tests.net.nodes import ADMIN, HEADERS, HOST, Player, RTMPClient, get, gop, meshed, order, session

pytestmark = pytest.mark.usefixtures("patient_questions")


async def sessions(node: Node, query: str = "") -> list[dict[str, Any]]:
    """What a node says of the mesh's clients."""
    status, _, body = await get(node, f"/api/v1/sessions{query}")
    assert status == 200, body
    return json.loads(body)["sessions"]


async def kick(node: Node, target: str) -> tuple[int, dict[str, Any]]:
    return await order(node, f"/api/v1/sessions{target}", method="DELETE")


@asynctest
async def test_any_node_lists_the_clients_of_all_and_sends_them_away(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, b):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        player = await Player.begin(b, "/live/x.flv?redirect=0")
        await player.tags(8)
        for node in (a, b):
            rows = {row["node"]: row for row in await sessions(node)}
            assert [(row["action"], row["protocol"], row["address"]) for row in (rows["a"], rows["b"])] == [
                ("publish", "rtmp", HOST),
                ("play", "flv", HOST),
            ]
            assert rows["b"]["stream"] == "live/x" and rows["b"]["bytes"] > 0
        assert [row["node"] for row in await sessions(a, "?node=b")] == ["b"]
        assert len(await sessions(a, f"?stream=live/x&address={HOST}")) == 2
        assert not await sessions(a, "?stream=live/y") and not await sessions(a, "?address=10.0.0.1")
        status, told = await kick(a, f"/{rows['b']['id']}")
        assert status == 200 and [row["id"] for row in told["sessions"]] == [rows["b"]["id"]]
        await player.hung_up()
        await until(lambda: not b.sessions.players())
        assert publisher.session and len([*a.sessions]) == 1
        assert (await kick(a, f"/{rows['b']['id']}"))[0] == 404


@asynctest
async def test_whom_an_operator_bans_no_node_lets_in(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, b):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        status, told = await kick(b, "?stream=live/x&ban_s=600")
        assert status == 200 and [row["node"] for row in told["sessions"]] == ["a"]
        await publisher.hung_up()
        for node in (a, b):
            refused = await (await asked(node, "publish", "live/x")).event()
            assert isinstance(refused, Rejected) and "an operator has banned this client" in refused.description
        await RTMPClient.publish(a, "live/y", *HEADERS)


@asynctest
async def test_what_makes_no_sense_sends_nobody_away(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        for target, status in {
            "": 400,
            "?stream=x": 400,
            "?address=host": 400,
            f"?address={HOST}&ban_s=0": 400,
            "/none": 404,
        }.items():
            assert (await kick(a, target))[0] == status, target
        assert (await get(a, "/api/v1/sessions", method="DELETE"))[0] == 401
        assert (await get(a, "/api/v1/sessions?node=x"))[0] == 404
        assert len([*a.sessions]) == 1


@asynctest
async def test_a_client_without_an_address_cannot_be_banned(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        a.sessions.open(nameless := session("live/x", address=""))
        status, body = await order(a, f"/api/v1/sessions/{nameless.id}?ban_s=60", method="DELETE")
        assert status == 400 and "no address to ban" in body["error"]
        a.sessions.admit(session("live/x"))
