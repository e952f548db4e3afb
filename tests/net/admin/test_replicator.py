import asyncio
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

from mesh.errors import NoRoom, StreamNotFound
from mesh.gossip.member import Replica
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    ADMIN,
    HEADERS,
    Mesh,
    Player,
    Poster,
    RTMPClient,
    gop,
    meshed,
    order,
    payloads,
    publish,
    written,
)

PATTERNS = '{"live/*" = {replicas = 2}}'


def holders(mesh: Mesh) -> set[str]:
    """Who holds the stream, besides its leader."""
    return {node.settings.config.node.name for node in mesh if (s := node.streams.get("live/x")) and not s.publication}


@mock.patch("mesh.net.admin.replicator.PLACE_INTERVAL_S", 0.1)
@asynctest
async def test_a_stream_has_replicas_without_players_and_a_lost_one_is_replaced(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__patterns=PATTERNS, node__zone="one") as mesh:
        d = await mesh.start("d", node__zone="two")
        await mesh.settled()
        publisher = await Poster.begin(mesh[0], "/live/x", *HEADERS, *gop(0))
        await until(lambda: len(holders(mesh)) == 2)
        assert "d" in holders(mesh), "another zone goes first"
        await until(lambda: d.streams.get("live/x").log.access_point)
        await mesh.stop(d)
        await until(lambda: holders(mesh) == {"b", "c"})
        publisher.feed(*gop(5))
        player = await Player.begin(mesh[1], "/live/x.flv?redirect=0")
        await player.sees(*gop(5))


@mock.patch("mesh.net.admin.replicator.PIN_S", 0.3)
@mock.patch("mesh.net.admin.replicator.PLACE_INTERVAL_S", 0.1)
@asynctest
async def test_when_nobody_wants_a_replica_any_more_it_goes(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__patterns=PATTERNS, stream__linger_s="0.2") as mesh:
        publisher = await Poster.begin(mesh[0], "/live/x", *HEADERS, *gop(0))
        await until(lambda: holders(mesh) == {"b", "c"})
        settings = mesh[0].settings
        settings.update(replace(settings.config, stream=replace(settings.config.stream, patterns={})))
        await until(lambda: not holders(mesh))
        publisher.close()


@mock.patch("mesh.net.admin.replicator.COOLDOWN_S", 1.0)
@mock.patch("mesh.net.admin.replicator.FAILED_S", 0.3)
@mock.patch("mesh.net.admin.replicator.PLACE_INTERVAL_S", 0.1)
@asynctest
async def test_who_holds_nothing_although_it_was_asked_is_passed_over_and_asked_again_later(tmp_path: Path) -> None:
    patterns = '{"live/*" = {replicas = 1}}'
    async with meshed(tmp_path, "a", "b", stream__patterns=patterns, node__zone="one") as mesh:
        deaf = await mesh.start("deaf", node__zone="two")
        await mesh.settled()
        asked: list[str] = []
        publish(deaf.gossip, Replica(deaf.gossip.id, "live/x", 1, "", ()))  # of long ago, and gets no more
        with mock.patch.object(deaf.streams, "keep", lambda key, seconds: asked.append(key)):
            publisher = await Poster.begin(mesh[0], "/live/x", *HEADERS, *gop(0))
            await until(lambda: holders(mesh) == {"b"})
            count = len(asked)
            assert count, "another zone goes first"
            await until(lambda: len(asked) > count)
            assert holders(mesh) == {"b"}
        publisher.close()


@mock.patch.multiple("mesh.net.admin.replicator", FAILED_S=0.2, COOLDOWN_S=3600)
@mock.patch("mesh.net.admin.replicator.PLACE_INTERVAL_S", 0.1)
@asynctest
async def test_nobody_is_passed_over_for_holding_nothing_before_there_is_anything(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__patterns=PATTERNS) as (a, b):
        asked: list[str] = []
        with mock.patch.object(b.streams, "keep", lambda key, seconds: asked.append(key)):
            await RTMPClient.publish(a, "live/x", *HEADERS)
            await until(lambda: asked)
            await asyncio.sleep(0.6)
            asked.clear()
            await until(lambda: asked)


@asynctest
async def test_a_stream_is_preloaded_by_node_or_zone_and_let_go_in_time(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__linger_s="0.2", auth__admin=ADMIN) as mesh:
        await mesh.start("c", node__zone="fra")
        await mesh.settled()
        a, b, c = mesh
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        await until(lambda: all(node.gossip.tables.leader("live/x") for node in mesh))
        for asked, query, node in (b, "zone=fra&duration_s=2", "c"), (c, "node=b", "b"):
            told = await order(asked, f"/api/v1/streams/live/x/preload?{query}")
            assert told == (200, {"node": node, "order": "preload", "stream": "live/x"})
        await until(lambda: holders(mesh) == {"b", "c"})
        player = await Player.begin(c, "/live/x.flv?redirect=0")
        assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])
        player.close()
        await until(lambda: holders(mesh) == {"b"})
        with pytest.raises(NoRoom):
            a.replicator.choose("live/x", "", "ams")
        with pytest.raises(StreamNotFound):
            a.replicator.choose("live/y", "b", "")
        publisher.close()


@pytest.mark.parametrize(
    ("query", "status"),
    [
        ("node=b&duration_s=5", 200),
        ("zone=", 200),
        ("node=c", 404),
        ("zone=fra", 404),
        ("node=b&duration_s=0", 400),
        ("node=b&duration_s=1.5", 400),
        ("", 400),
    ],
)
@asynctest
async def test_the_api_has_a_stream_kept(tmp_path: Path, query: str, status: int) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as mesh:
        await Poster.begin(mesh[0], "/live/x", *HEADERS, *gop(0))
        await written(mesh[0], "live/x", 8)
        target = f"/api/v1/streams/live/x/preload?{query}"
        assert (await order(mesh[0], target))[0] == status
        if query.startswith("node=b&duration_s=5"):
            await until(lambda: holders(mesh) == {"b"})
