import asyncio
from pathlib import Path
from unittest import mock
from weakref import ref

import pytest

from mesh.errors import StreamError
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Client, Player, Poster, gop, http, meshed, payloads, written
from tests.net.streaming import KEY, Encoder, Show, aligned, follow, leads, pair, rest, seamless, source, waits

ASKS = "Transfer-Encoding: chunked", "Expect: 100-continue"


@pytest.mark.parametrize("goes", ["publisher", "node"])
@asynctest
async def test_a_standby_of_the_same_encoder_goes_on_with_the_next_frame(tmp_path: Path, goes: str) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__standby="true") as mesh:
        a, b, c = mesh
        outputs = await pair(a, b)
        async with Encoder(*outputs) as encoder:
            players = [await Player.begin(node, f"/{KEY}.flv?redirect=0&wait=60") for node in (b, c)]
            await aligned(b)
            encoder.outputs.pop(0)
            outputs[0].close()
            if goes == "node":
                await mesh.kill(a)
            await until(lambda: leads(c, b))
            await asyncio.sleep(0.2)
            for player in players:
                await seamless(player, encoder, encoder.sent[-1])
            assert c.gossip.tables.leader(KEY).epoch == 2 and not waits(c, b)


@asynctest
async def test_a_standby_takes_over_when_it_is_asked_to_and_back(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__standby="true") as mesh:
        a, b, c = mesh
        async with Encoder(*await pair(a, b)) as encoder:
            players = [await Player.begin(node, f"/{KEY}.flv?redirect=0&wait=60") for node in mesh]
            for one, other in ((a, b), (b, a)):
                await aligned(other)
                await other.streams.get(KEY).take_over()
                await until(lambda one=one, other=other: leads(c, other) and waits(c, one))
            assert c.gossip.tables.leader(KEY).epoch == 3
            await asyncio.sleep(0.2)
            for player in players:
                await seamless(player, encoder, encoder.sent[-1])


@asynctest
async def test_a_second_publisher_on_the_same_node_is_refused(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__standby="true") as (a, b):
        async with Encoder(*await pair(a, b)):
            for node in (a, b):
                client = await Client.ask(http(node), f"POST /{KEY}", *ASKS)
                assert await client.status() == 409
        with pytest.raises(StreamError, match="this node has no standby for live/x"):
            await a.streams.get(KEY).take_over()
        assert leads(b, a)


@asynctest
async def test_a_standby_that_leaves_is_told_to_nobody_any_more(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__standby="true", stream__linger_s="0.2") as (a, b):
        first, second = await pair(a, b)
        first.feed(*gop(0))
        await written(a, KEY, 8)
        used = a.catalog.budget.used
        assert used > 0
        second.close()
        await until(lambda: not waits(a, b))
        await until(lambda: not len(b.streams) and b.catalog.budget.used == 0)
        assert leads(b, a)


@asynctest
async def test_the_end_of_a_dead_leaders_log_reaches_a_replica_that_lags(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        a, b, c = mesh
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        players = [await follow(node, a) for node in (b, c)]
        for player in players:
            await player.tags(8)
        (link,) = [link for link in a.relay._upstream if link.peer == b.gossip.id]
        link.credit = 0
        publisher.feed(*gop(5))
        assert payloads(await players[1].tags(5)) == payloads(gop(5))
        await mesh.kill(a)
        assert payloads(await players[0].tags(5)) == payloads(gop(5))


@mock.patch.multiple("mesh.leadership.timing", MIN_BETTER_S=0.3, MAX_BETTER_S=1.1)
@asynctest
async def test_when_an_upstream_fills_up_one_of_those_it_feeds_moves_below_the_other_and_misses_nothing(
    tmp_path: Path,
) -> None:
    async with meshed(tmp_path, "a", "b", "c", balance__limits="{players = 8, lag_ms = 10000}") as (a, b, c):
        show = Show(await Poster.begin(a, "/live/x", *HEADERS))
        showing = asyncio.create_task(show.run(25))
        await until(lambda: all(node.gossip.tables.leader("live/x") for node in (b, c)))
        players = [await Player.begin(node, "/live/x.flv?redirect=0") for node in (b, c)]
        await until(lambda: [source(b), source(c)] == ["a", "a"])
        crowd = [await Player.begin(a, "/live/x.flv?via=x") for _ in range(7)]
        await until(lambda: sorted([source(b), source(c)]) in (["a", "b"], ["a", "c"]))
        await showing
        for player in [*players, *crowd]:
            await rest(player, show)


@asynctest
async def test_a_node_whose_players_have_left_steps_aside_and_those_it_fed_miss_nothing(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__linger_s="0.2") as (a, b, c):
        show = Show(await Poster.begin(a, "/live/x", *HEADERS))
        showing = asyncio.create_task(show.run(10))
        gone, player = [await follow(node, upstream) for node, upstream in [(b, a), (c, b)]]
        await until(lambda: [it.upstream for it in b.gossip.tables.replicas("live/x") if it.node == c.gossip.id])
        assert source(c) == "b"
        gone.close()
        await until(lambda: not len(b.streams))
        assert source(c) == "a"
        await showing
        await rest(player, show)


@asynctest
async def test_a_dropped_stream_needs_no_garbage_collection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, uncollected: None
) -> None:
    monkeypatch.setattr("mesh.net.live.stream.CLEAR_S", 0)
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await Player.begin(b, "/live/x.flv?wait=60&redirect=0")
        streams = [ref(node.streams.get("live/x")) for node in (a, b)]
        for stream in streams:
            stream().drop("the test ends it")
        await until(lambda: not any(stream() for stream in streams))
