"""The faults of simulated links have the intended effects on real nodes."""

from pathlib import Path

import pytest

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster
from tools.testbed.compare import assert_faithful, delay_s
from tools.testbed.network import Network, available
from tools.testbed.player import playing
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

pytestmark = pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")


@asynctest
async def test_links_delay_hold_and_reset_and_a_relay_loses_nothing(tmp_path: Path):
    with Network("a", "b") as network, Cluster(tmp_path, network) as cluster:
        a, b = cluster.start("a", "b")
        urls = f"{a.http}/live/x.flv?wait=60", f"{b.http}/live/x.flv?wait=60&redirect=0"
        async with publishing(f"{a.rtmp}/live/x", synthetic.stream(60)) as publisher, playing(*urls) as players:
            for player in players:
                await player.has(20)
            network.reset("a", "b")
            await players[1].has(len(players[0].frames) + 20)
            network.shape("a", "b", held=True)
            await players[0].has(len(players[0].frames) + 50)
            assert players[0].frames[-1] not in players[1].frames, "nothing comes through while the link is held"
            network.shape("a", "b", held=False)
            await assert_faithful(publisher, players)
            network.shape("a", "b", delay_ms=100)
            await players[1].until(lambda player: delay_s(publisher, player) > 0.1, "no frame is late")
