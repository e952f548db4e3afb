"""Replicas: fetched once for any number of players, registered, and dropped when the last has left."""

import asyncio

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, Node, eventually, wait_until
from tools.testbed.compare import assert_faithful
from tools.testbed.player import playing
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest


def holders(node: Node, key: str) -> list[str]:
    row = node.stream(key)
    return [] if row is None else [replica["node"] for replica in row["replicas"]]


def links(node: Node, direction: str) -> float:
    """How many streams it fetches ("in") or feeds ("out")."""
    return node.metric("mesh_relay_links", direction=direction)


@asynctest
async def test_many_players_cost_one_fetch_and_the_replica_goes_when_they_have_gone(cluster: Cluster):
    a, b, c = cluster.start("a", "b", "c", stream__linger_s="0.5")
    urls = [f"{c.http}/live/x.flv?redirect=0"] * 4 + [f"{c.rtmp}/live/x"] * 4 + [f"{c.ws}/live/x.flv?redirect=0"] * 2
    async with publishing(f"{a.rtmp}/live/x", synthetic.stream(60)) as publisher:
        await eventually(lambda: (c.stream("live/x") or {}).get("state") == "live", "c knows the stream")
        async with playing(*urls) as players:
            for player in players:
                await player.has(50)
            await assert_faithful(publisher, players)
            for node in (a, b, c):
                await asyncio.to_thread(wait_until, lambda node=node: holders(node, "live/x") == ["c"], "one replica")
                row = node.stream("live/x")
                assert (row["leader"], row["replicas"][0]["supplier"], row["replicas"][0]["depth"]) == ("a", "a", 1)
            await asyncio.to_thread(wait_until, lambda: b.stream("live/x")["players"] == 10, "ten players")
            assert links(a, "out") == links(c, "in") == 1 and links(b, "in") == 0, "one fetch for all"
        await asyncio.to_thread(wait_until, lambda: not any(holders(n, "live/x") for n in (a, b, c)), "it is dropped")


@asynctest
async def test_a_player_that_comes_back_while_the_replica_lingers_gets_media_from_it(cluster: Cluster):
    a, b = cluster.start("a", "b", stream__linger_s="60")
    url = f"{b.http}/live/x.flv?redirect=0&wait=60"
    async with publishing(f"{a.rtmp}/live/x", synthetic.stream(30)) as publisher:
        for _ in range(3):
            async with playing(url) as (player,):
                await player.has(10)
                await assert_faithful(publisher, [player])
        await eventually(lambda: holders(a, "live/x") == ["b"], "a knows the replica")
        async with playing(f"{b.http}/live/x.flv") as (player,):
            await player.has(10)
            assert len(player.hops) == 1, "who has the stream serves it"


@asynctest
async def test_players_of_a_replica_join_at_a_keyframe_with_the_headers_in_force(shared: Cluster):
    a, b = shared["a"], shared["b"]
    async with publishing(f"{a.rtmp}/live/join", synthetic.stream(600)) as publisher:
        for _ in range(6):
            await asyncio.sleep(0.37)
            async with playing(f"{b.http}/live/join.flv?redirect=0&wait=60", f"{b.rtmp}/live/join?wait=60") as players:
                for player in players:
                    await player.has(30)
                    kinds = [(tag.kind, tag.config) for tag in player.tags[:4]]
                    assert sorted(kinds[:3]) == [(8, True), (9, True), (18, True)], f"{player.url}: {kinds}"
                    assert player.tags[3].keyframe
                await assert_faithful(publisher, players)
