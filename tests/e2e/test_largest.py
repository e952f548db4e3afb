"""The largest frame that a publisher may send reaches players at other nodes, over fast links and slow ones."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from mesh.limits import FRAME_BYTES
from tests.e2e.test_death import status
from tools.testbed import synthetic
from tools.testbed.cluster import Cluster
from tools.testbed.flv import Tag
from tools.testbed.network import Network, available
from tools.testbed.player import Player, playing
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

pytestmark = pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")


def with_the_largest(tags: Iterator[Tag]) -> Iterator[Tag]:
    """The same stream, whose first keyframe after one second is as large as a frame may be."""
    for tag in tags:
        if tag.keyframe and tag.timestamp >= 1000:
            head = tag.payload[:5] + (FRAME_BYTES - 9).to_bytes(4, "big")
            yield tag._replace(payload=(head + tag.payload[9:]).ljust(FRAME_BYTES, b"x"))
            break
        yield tag
    yield from tags


def has_the_largest(player: Player) -> bool:
    return any(len(tag.payload) == FRAME_BYTES for tag in player.tags)


@pytest.mark.parametrize("rate_kbps", [100_000, pytest.param(10_000, marks=pytest.mark.soak)])
@asynctest
async def test_the_largest_frame_reaches_a_player_at_another_node(tmp_path: Path, rate_kbps: int) -> None:
    with Network("a", "b") as network, Cluster(tmp_path, network) as cluster:
        a, b = cluster.start("a", "b")
        network.shape("a", "b", rate_kbps=rate_kbps)
        large, small = (f"{b.http}/live/{name}.flv?wait=60&redirect=0" for name in ("large", "small"))
        tags = with_the_largest(synthetic.stream(900))
        async with publishing(f"{a.rtmp}/live/small", synthetic.stream(900)) as other, playing(small, large) as players:
            async with publishing(f"{a.rtmp}/live/large", tags) as publisher:
                await players[1].until(has_the_largest, "not the largest")
                await players[1].receives(publisher.sent[-1])
                await players[0].receives(other.sent[-1])
            assert not publisher.error
        assert status(a, "b") == status(b, "a") == "alive"
        assert "floods" not in a.log + b.log
