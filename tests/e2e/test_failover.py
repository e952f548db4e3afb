"""Replicas and players continue at another node if their upstream is killed, stopped or cut off."""

import asyncio
import re
import signal
import time
from contextlib import AsyncExitStack, suppress
from itertools import pairwise, product
from pathlib import Path

import pytest

from tests.e2e.shape import KEY, SETTINGS, fed, playing_in, url
from tools.testbed import http, synthetic
from tools.testbed.cluster import Cluster, Node, wait_until
from tools.testbed.compare import assert_faithful
from tools.testbed.flv import Reader, Tag
from tools.testbed.network import Network, available
from tools.testbed.player import Player, playing
from tools.testbed.publisher import Publisher, publishing
from tools.testbed.tasks import asynctest

pytestmark = pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")

KILLED = "kill -9 in the middle of a chain"


async def shaped(node: Node, **upstreams: str) -> None:
    """Wait until each of these is fed by that one, or by one of those."""
    what = f"{upstreams} in the tree"
    await asyncio.to_thread(wait_until, lambda: fits(fed(node), upstreams), what)


def fits(tree: dict[str, str], upstreams: dict[str, str]) -> bool:
    return all(tree.get(name) in wanted.split() for name, wanted in upstreams.items())


async def stall_s(publisher: Publisher, players: list[Player], since: float) -> float:
    """The longest that any of these waited for a frame since then, when they have more than was on its way by then."""
    await asyncio.gather(*[player.has(len(player.frames) + 50) for player in players])
    await assert_faithful(publisher, players)
    times = [[arrival.at for arrival in player.arrivals if arrival.at > since - 0.1] for player in players]
    return max(later - earlier for arrivals in times for earlier, later in pairwise(arrivals))


@asynctest
async def test_in_a_chain_players_of_a_lost_node_and_below_it_miss_no_frame(tmp_path: Path, capsys):
    with Network("a", "b", "c", "d") as network, Cluster(tmp_path, network) as cluster:
        a, b, c, d = cluster.start("a", "b", "c", "d")
        async with publishing(f"{a.rtmp}/live/x", synthetic.stream(600), pace=2) as publisher:
            urls = [f"{node.http}/live/x.flv?wait=60&redirect=0" for node in (b, c, d)]
            async with playing(urls[0]) as (first,):
                await first.has(10)
                network.cut("a", ["c", "d"])
                network.cut("b", "d")
                async with playing(urls[1]) as (second,):
                    await shaped(b, b="a", c="b")
                    async with playing(urls[2]) as (third,):
                        await third.has(10)
                        await shaped(c, c="b", d="c")
                        await lose_one_after_the_other(network, publisher, [second, third], [a, b, c, d], capsys)


async def lose_one_after_the_other(network, publisher, players, nodes, capsys) -> None:
    a, b, c, d = nodes
    stalls = {}
    leaving = await http.get(f"{url(b)}&offset=")
    network.heal()
    began = time.perf_counter()
    b.kill()
    await assert_goes_on(publisher, leaving, c)
    stalls[KILLED] = await stall_s(publisher, players, began)
    # Whether d waited until c had found another, or found one itself, is a matter of milliseconds.
    await shaped(a, c="a", d="c a")
    began = time.perf_counter()
    c.signal(signal.SIGSTOP)
    stalls["SIGSTOP"] = await stall_s(publisher, players[1:], began)
    await shaped(a, d="a")
    c.signal(signal.SIGCONT)
    await assert_faithful(publisher, players)
    await asyncio.to_thread(wait_until, lambda: a.sees("a", "c", "d") and d.sees("a", "c", "d"), "c is back")
    await shaped(a, c="a", d="a")
    began = time.perf_counter()
    network.cut("a", "d")
    stalls["a link of a star cut"] = await stall_s(publisher, players[1:], began)
    await shaped(c, d="c")
    with capsys.disabled():
        print("\n" + "; ".join(f"{fault}: longest stall {1000 * stall:.0f} ms" for fault, stall in stalls.items()))


async def assert_goes_on(publisher: Publisher, leaving: http.Reply, node: Node) -> None:
    """A player whose node has died gets the very next frame from another, by the position that it was told."""
    told = re.match(r"(\d+)\.(\w+)\.(\d+); headers=(\d+)", leaving.headers["x-mesh-position"])
    assert told
    epoch, leader, number, headers = told.groups()
    before = await tags(leaving)
    position = f"{epoch}.{leader}.{int(number) + len(before) - int(headers)}"
    after = await tags(await http.get(f"{url(node)}&offset={position}"), 100)
    seen = [tag for tag in before + after if not tag.config]
    sent = [tag for tag in publisher.sent if not tag.config]
    first = sent.index(seen[0])
    assert seen == sent[first : first + len(seen)]


async def tags(reply: http.Reply, count: int = 10_000) -> list[Tag]:
    """So many tags of a player, or as many as come before its node is gone."""
    reader, found = Reader(), list[Tag]()
    with suppress(OSError, asyncio.IncompleteReadError):
        async for data in reply.chunks():
            found += reader.feed(data)
            if len(found) >= count:
                break
    reply.close()
    return found


TIMES = [*product((0.3, 0.7, 1.5, 3, 6), (0, 0.05, 0.2, 1))]
"""How long the cut lasts, and how long after its end the node dies, in seconds."""
RUNS = len(TIMES)
AFTER_CUT = {"star": {"b": "a", "c": "b", "d": "b"}, "chain": {"b": "a", "c": "b", "d": "c"}}
"""The upstream of each replica when b dies."""


@pytest.mark.soak
@pytest.mark.parametrize("shape", AFTER_CUT)
def test_players_below_a_node_that_dies_soon_after_a_cut_miss_no_frame(tmp_path: Path, capsys, shape):
    # Each run has its own event loop, since the threads of an older one stand on the hosts of an older network.
    runs = [stall_after_cut_s(tmp_path / str(run), AFTER_CUT[shape], *times) for run, times in enumerate(TIMES)]
    stalls = sorted(map(asyncio.run, runs))
    with capsys.disabled():
        median, most, worst = (1000 * stalls[place] for place in (RUNS // 2, RUNS * 9 // 10, -1))
        print(f"\n{shape}: stalls of {median:.0f} ms (90 %: {most:.0f}, worst: {worst:.0f}):", end=" ")
        print(*(f"{1000 * stall:.0f}" for stall in stalls))


async def stall_after_cut_s(directory: Path, shape: dict[str, str], cut_s: float, pause_s: float) -> float:
    """The longest that a player waits if a is cut off from c and d for `cut_s`, and b dies `pause_s` later."""
    async with AsyncExitStack() as stack:
        network = stack.enter_context(Network(*"abcd"))
        cluster = stack.enter_context(Cluster(directory, network, stream__standby="false", **SETTINGS["chain"]))
        a, b, *_ = cluster.start(*"abcd")
        publisher = await stack.enter_async_context(publishing(f"{a.rtmp}/{KEY}", synthetic.stream(60)))
        players = await stack.enter_async_context(playing_in(shape, network, cluster))
        network.cut("a", ["c", "d"])
        await asyncio.sleep(cut_s)
        network.heal()
        await asyncio.sleep(pause_s)
        began = time.perf_counter()
        b.kill()
        return await stall_s(publisher, [players["c"], players["d"]], began)
