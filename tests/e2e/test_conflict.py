"""A stream has one publisher: a second one is refused, on every node and over every protocol."""

import asyncio
from itertools import takewhile

import pytest

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, eventually
from tools.testbed.compare import assert_faithful
from tools.testbed.player import playing, waiting
from tools.testbed.publisher import Publisher, publishing
from tools.testbed.rtmp import Refused
from tools.testbed.tasks import asynctest

BAD_NAME = "NetStream.Publish.BadName"


async def led_by(cluster: Cluster, key: str, name: str) -> None:
    """Wait until all nodes know that the node with this name leads a stream."""
    nodes = cluster.nodes.values()
    await eventually(lambda: all((it.stream(key) or {}).get("leader") == name for it in nodes), f"{name} leads {key}")


async def refusal(url: str, expect: bool = False) -> str | int:
    """How a publisher who comes second is refused; he may have sent a little before he hears of it."""
    with pytest.raises(Refused) as refused:
        async with publishing(url, synthetic.stream(60, seed=2), expect=expect) as publisher:
            await publisher.done()
    (code,) = refused.value.args
    return code


@asynctest
async def test_a_live_stream_key_is_refused_on_every_node(shared: Cluster):
    a = shared["a"]
    url = f"{a.http}/live/taken.flv?wait=60"
    async with publishing(f"{a.rtmp}/live/taken", synthetic.stream(600)) as first, playing(url) as players:
        await players[0].has(25)
        await led_by(shared, "live/taken", "a")
        for node in shared.nodes.values():
            assert await refusal(f"{node.rtmp}/live/taken") == BAD_NAME
            assert await refusal(f"{node.http}/live/taken.flv", expect=True) == 409
            assert await refusal(f"{node.http}/live/taken.flv") == 409
        await players[0].has(len(players[0].frames) + 25)
        await assert_faithful(first, players)
        assert not first.error


@asynctest
async def test_a_stream_key_is_free_again_when_its_publisher_has_left(shared: Cluster):
    a, b = shared["a"], shared["b"]
    for node in (a, b, a):
        async with publishing(f"{node.rtmp}/live/again", synthetic.stream(0.3)) as publisher:
            await publisher.end()
        await asyncio.sleep(0.3)


@pytest.mark.parametrize("schemes", [("rtmp", "rtmp"), ("http", "http"), ("rtmp", "http")])
@asynctest
async def test_of_two_publishers_at_the_same_moment_on_two_nodes_exactly_one_stays(shared: Cluster, schemes):
    for turn in range(3):
        key = f"live/race-{'-'.join(schemes)}-{turn}"
        urls = [f"{getattr(shared[name], scheme)}/{key}" for name, scheme in zip("ab", schemes, strict=True)]
        decided = asyncio.Event()
        outcomes = await asyncio.gather(*(attempt(url, seed, decided) for seed, url in enumerate(urls)))
        assert sorted(outcomes, key=str) in (["", 409], ["", BAD_NAME]), outcomes


async def attempt(url: str, seed: int, decided: asyncio.Event) -> str | int:
    """Publish for a moment, and until one is refused; empty if that went well, else the code of the refusal."""
    tags = takewhile(lambda tag: tag.timestamp < 600 or not decided.is_set(), synthetic.stream(10, seed=seed))
    try:
        async with publishing(url, tags, expect=True) as publisher:
            await publisher.done()
            return ""
    except Refused as refused:
        decided.set()
        (code,) = refused.args
        return code


@asynctest
async def test_the_players_of_a_race_see_one_publisher_only(shared: Cluster):
    players = [f"{shared[name].http}/live/duel.flv?wait=60&redirect=0" for name in "abc"]
    async with waiting(shared, *players) as watching:
        contest = [contestant(f"{shared[name].rtmp}/live/duel", seed) for seed, name in enumerate("ab")]
        (winner,) = [publisher for publisher in await asyncio.gather(*contest) if publisher]
        await assert_faithful(winner, watching)


async def contestant(url: str, seed: int) -> Publisher | None:
    try:
        async with publishing(url, synthetic.stream(2, seed=seed)) as publisher:
            await publisher.done()
            return publisher
    except Refused:
        return None
