"""Nodes of the previous release and of this version are one mesh, so that a mesh is upgraded node by node."""

import asyncio
import signal
import subprocess
import sys
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from tests.e2e.shape import KEY, aligned, url
from tests.e2e.test_largest import has_the_largest, with_the_largest
from tools.testbed import synthetic
from tools.testbed.cluster import ROOT, Cluster, Node, eventually
from tools.testbed.player import playing
from tools.testbed.publisher import publishing
from tools.testbed.roaming import RoamingPlayer, RoamingPublisher, sent_by
from tools.testbed.tasks import asynctest, running

RELEASE = "Release 0.2.0"
"""The subject of the commit that is the previous release."""


@pytest.fixture
def released(tmp_path: Path) -> list[str]:
    """The command of the previous release, built and installed as a wheel."""
    git = ("git", "-C", str(ROOT))
    commit = subprocess.check_output([*git, "log", "-1", "--format=%H", f"--grep=^{RELEASE}$"], text=True).strip()
    if not commit:
        pytest.skip("the previous release is not in the history of this checkout")
    archive = subprocess.check_output([*git, "archive", "--prefix=release/", commit, ":!tests", ":!docs"])
    subprocess.run(["tar", "-x", "-C", str(tmp_path)], input=archive, check=True)
    pip = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
    offline = ("--no-deps", "--no-build-isolation", "--no-index")  # tests need no internet
    installed = tmp_path / "installed"
    subprocess.run(
        [*pip, "install", *offline, "--target", installed, "--no-compile", "--use-pep517", tmp_path / "release"],
        check=True,
    )
    return ["env", f"PYTHONPATH={installed}", str(installed / "bin" / "mediamesh")]


def rejected(node: Node) -> float:
    """How many messages of other nodes it did not accept."""
    return node.metric("mesh_dropped_total", reason="rejected message")


@asynctest
async def test_a_mesh_is_upgraded_node_by_node_and_no_player_of_another_node_misses_a_frame(
    cluster: Cluster, released: list[str]
) -> None:
    nodes = [cluster.create(name, stream__standby="true", node__drain_s="2") for name in "ab"]
    present = nodes[0].program
    for node in nodes:
        node.program = released
    a, b = cluster.start("a", "b")
    tags = list(synthetic.stream(240))
    publishers = [RoamingPublisher([f"{node.rtmp}/{KEY}"], tags, pace=3) for node in nodes]
    players = [RoamingPlayer([url(node)]) for node in nodes]
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(running(publishers[0].run()))
        await eventually(lambda: a.stream(KEY), "a leads")
        for part in publishers[1], *players:
            await stack.enter_async_context(running(part.run()))
        for node in b, a:
            await aligned(b)
            await play_on(players)
            node.signal(signal.SIGTERM)
            assert await asyncio.to_thread(node.wait) == 0
            node.log_path.unlink()
            node.program = present
            node.start()
            await eventually(lambda: all(each.sees("a", "b") for each in nodes), "the nodes see each other")
            for each in nodes:
                assert (await asyncio.to_thread(each.get, "/api/v1/sessions"))[0] == 200  # asks the other node
            if node is b:
                await asyncio.gather(relays(a, b), relays(b, a))
            assert [rejected(each) for each in nodes] == [0, 0]
        await play_on(players)
    for player in players:
        assert sum(bool(session.frames) for session in player.sessions) == 2, "only its own node has disconnected it"
        for report in player.reports(sent_by(publishers, tags)):
            assert report.faithful, report


async def relays(origin: Node, edge: Node) -> None:
    """Check that a stream goes from one node to the other, also a frame that travels in pieces."""
    key = f"live/from-{origin.name}"
    async with (
        publishing(f"{origin.rtmp}/{key}", with_the_largest(synthetic.stream(60))) as publisher,
        playing(f"{edge.http}/{key}.flv?wait=60&redirect=0") as (player,),
    ):
        await player.until(has_the_largest, "not the largest")
        await player.receives(publisher.sent[-1])
    assert not edge.metric("mesh_dropped_total", reason="malformed")


async def play_on(players: list[RoamingPlayer]) -> None:
    """Wait until each player has more than a second more of the stream."""
    for player, count in [(player, len(player.arrivals)) for player in players]:
        await eventually(lambda player=player, count=count: len(player.arrivals) > count + 75, "the stream plays")
