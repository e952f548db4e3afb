"""Nodes that are killed, stopped and started again, while others play."""

import asyncio
import signal

import pytest

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, Node, eventually, wait_until
from tools.testbed.compare import assert_faithful, witness
from tools.testbed.player import playing
from tools.testbed.publisher import publishing
from tools.testbed.rtmp import Refused
from tools.testbed.tasks import asynctest


def status(observer: Node, name: str) -> str:
    nodes = observer.json("/api/v1/nodes")["nodes"]
    return next((node["status"] for node in nodes if node["name"] == name), "gone")


@asynctest
async def test_players_never_notice_the_death_of_another_node_which_is_taken_back_at_once(cluster: Cluster, capsys):
    a, b, c = cluster.start("a", "b", "c")
    urls = [f"{a.http}/live/x.flv?wait=60", f"{b.http}/live/x.flv?wait=60&redirect=0", f"{b.rtmp}/live/x?wait=60"]
    async with publishing(f"{a.rtmp}/live/x", synthetic.stream(60)) as publisher, playing(*urls) as players:
        async with playing(f"{c.http}/live/x.flv?wait=60&redirect=0") as (victim,):
            await victim.has(50)
            c.kill()
            gone = lambda: {status(a, "c"), status(b, "c")} <= {"dead", "gone", "left"}  # noqa: E731
            died_s = await eventually(gone, "c is dead to a and b")
            replicas = lambda: [row["node"] for row in a.stream("live/x")["replicas"]]  # noqa: E731
            await eventually(lambda: replicas() == ["b"], "c holds no replica")
        c.start()
        back_s = await eventually(lambda: c.get("/readyz")[0] == 200, "c is ready again")
        seen_s = await eventually(lambda: status(a, "c") == status(b, "c") == "alive", "c is alive again")
        await eventually(lambda: c.sees("a", "b", "c"), "c sees all")
        async with playing(f"{c.http}/live/x.flv?redirect=0") as (returned,):
            await returned.has(50)
        await assert_faithful(publisher, players)
        stalls = [report.longest_stall_s for report in await witness(publisher, players)]
    with capsys.disabled():
        print(f"\nkill -9: dead to both after {died_s:.1f} s; ready {back_s:.1f} s after its start,", end=" ")
        print(f"alive {seen_s:.1f} s later; longest stall of others {max(stalls) * 1000:.0f} ms")


@asynctest
async def test_a_node_that_stood_still_for_a_while_is_taken_back_and_its_players_lose_nothing(cluster: Cluster):
    a, b = cluster.start("a", "b")
    urls = [f"{a.http}/live/x.flv?wait=60", f"{b.http}/live/x.flv?wait=60&redirect=0"]
    async with publishing(f"{a.rtmp}/live/x", synthetic.stream(60)) as publisher, playing(*urls) as players:
        for player in players:
            await player.has(30)
        b.signal(signal.SIGSTOP)
        await eventually(lambda: status(a, "b") in ("suspect", "dead"), "b is missed")
        b.signal(signal.SIGCONT)
        await eventually(lambda: status(a, "b") == status(b, "a") == "alive", "both are alive")
        await assert_faithful(publisher, players)


def test_a_node_without_clients_exits_with_0_and_is_known_to_have_left(cluster: Cluster):
    a, b, c = cluster.start("a", "b", "c")
    b.signal(signal.SIGTERM)
    c.signal(signal.SIGINT)
    assert b.wait() == c.wait() == 0
    wait_until(lambda: {status(a, "b"), status(a, "c")} <= {"left", "gone"}, "both have left")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
@asynctest
async def test_a_node_with_clients_exits_with_0_and_they_are_told(cluster: Cluster, number):
    _, b = cluster.start("a", "b")
    urls = [f"{b.http}/live/x.flv?wait=60&redirect=0", f"{b.rtmp}/live/x?wait=60", f"{b.ws}/live/x.flv?wait=60"]
    async with publishing(f"{b.rtmp}/live/x", synthetic.stream(60)) as publisher, playing(*urls) as players:
        for player in players:
            await player.has(10)
        b.signal(number)
        assert await asyncio.to_thread(b.wait) == 0
        await publisher.finished.wait()
        assert publisher.error
        await asyncio.gather(*(player.over() for player in players))


@asynctest
async def test_a_publisher_whose_node_was_killed_takes_his_stream_to_another(cluster: Cluster):
    a, b = cluster.start("a", "b")
    with pytest.raises(OSError):
        async with publishing(f"{b.rtmp}/live/x", synthetic.stream(60)) as publisher:
            await eventually(lambda: a.stream("live/x"), "a knows the stream")
            b.kill()
            await publisher.done()
    while True:
        try:
            async with publishing(f"{a.rtmp}/live/x", synthetic.stream(1)) as publisher:
                await publisher.done()
                break
        except (Refused, OSError):
            await asyncio.sleep(0.2)  # until the others know that b is dead
