"""A real mesh with a real Redis: players notice no failure of Redis."""

import asyncio
import shutil
import signal
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, wait_until
from tools.testbed.player import playing
from tools.testbed.publisher import publishing
from tools.testbed.redis import RedisServer
from tools.testbed.tasks import asynctest

KEY = "live/x"
FRAMES = 150
"""What players get while a fault lasts: some two seconds."""
MESH = {"mesh__name": "studio", "mesh__seeds": ""}


def told(*words: str) -> Callable[[RedisServer], object]:
    return lambda server: server.cli(*words)


def full(policy: str, server: RedisServer) -> None:
    server.cli("config", "set", "maxmemory-policy", policy)
    server.cli("config", "set", "maxmemory", "1")


def locked(server: RedisServer) -> None:
    server.cli("config", "set", "requirepass", "other")
    server.cli("-a", "other", "client", "kill", "type", "normal")


Act = Callable[[RedisServer], object]
FROZEN = (lambda server: server.signal(signal.SIGSTOP), lambda server: server.signal(signal.SIGCONT))
KILLED = (RedisServer.kill, RedisServer.start)
FAULTS: dict[str, tuple[Act, Act]] = {
    "frozen": FROZEN,
    "killed": KILLED,
    "slow": (told("client", "pause", "2500", "all"), told("ping")),
    "full": (partial(full, "noeviction"), told("config", "set", "maxmemory", "0")),
    "evicting": (partial(full, "allkeys-lru"), told("config", "set", "maxmemory", "0")),
    "read-only": (told("replicaof", "127.0.0.1", "1"), told("replicaof", "no", "one")),
    "flushed": (told("flushall"), told("ping")),
    "locked": (locked, told("-a", "other", "config", "set", "requirepass", "")),
}


async def suffer(directory: Path, *faults: tuple[Act, Act]) -> None:
    """Have three nodes, a stream and its players go through these, and count what the players get.

    The nodes have no seeds: they find each other by Redis.
    """
    with RedisServer(directory) as server, Cluster(directory, redis__url=server.url, **MESH) as cluster:
        a, b, c = cluster.start("a", "b", "c")
        urls = f"{b.http}/{KEY}.flv?wait=60&redirect=0", f"{c.ws}/{KEY}.flv?wait=60", f"{a.rtmp}/{KEY}?wait=60"
        async with publishing(f"{a.rtmp}/{KEY}", synthetic.stream(600)) as publisher, playing(*urls) as players:
            for begin, end in faults:
                await asyncio.to_thread(begin, server)
                await asyncio.gather(*(player.has(len(player.frames) + FRAMES) for player in players))
                await asyncio.to_thread(end, server)
                await asyncio.to_thread(whole, server)
        sent = [tag.payload for tag in publisher.sent if not tag.config]
        for player in players:
            got = [tag.payload for tag in player.frames]
            first = sent.index(got[0])
            assert got == sent[first : first + len(got)]


def whole(server: RedisServer) -> None:
    """Wait until Redis has all of the mesh."""
    for name in "abc":
        wait_until(lambda name=name: server.hash(f"studio:node:{name}").get("status") == "alive", f"{name} is there")
        wait_until(lambda name=name: server.hash(f"studio:held:{name}:{KEY}"), f"the stream at {name} is there")
    wait_until(lambda: server.hash(f"studio:stream:{KEY}").get("leader") == "a", "the leader is there")


@asynctest
async def test_players_lose_nothing_when_redis_freezes_or_dies(tmp_path: Path) -> None:
    await suffer(tmp_path, FROZEN, KILLED)


@pytest.mark.soak
@asynctest(300)
async def test_players_lose_nothing_whatever_happens_to_redis(tmp_path: Path) -> None:
    await suffer(tmp_path, *FAULTS.values())


@pytest.mark.soak
def test_nodes_that_remember_nothing_find_each_other_by_redis(tmp_path: Path) -> None:
    with RedisServer(tmp_path) as server, Cluster(tmp_path, redis__url=server.url, **MESH) as cluster:
        for node in cluster.start("a", "b", "c"):
            node.kill()
            shutil.rmtree(tmp_path / f"data-{node.name}")
        cluster.start("a", "b", "c")
