"""HLS from whichever node: a player that asks another one each time gets every frame once."""

import asyncio
import hashlib
import io
import re
from collections.abc import Sequence
from contextlib import AsyncExitStack
from copy import copy
from itertools import count, pairwise
from pathlib import Path

import av
import pytest

from tests.e2e.shape import KEY, aligned
from tests.e2e.test_standby import leads
from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, Node, eventually
from tools.testbed.flv import VIDEO
from tools.testbed.ports import free_ports
from tools.testbed.programs import TEST_SOURCE, program
from tools.testbed.tasks import asynctest


class Roamer:
    """A player that never asks the same node twice in a row."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = [*nodes]
        self.segments: dict[int, bytes] = {}
        """By their media sequence numbers."""
        self.init = b""
        self._turn = count()

    def fetch(self, name: str) -> bytes:
        """A file from the node whose turn it is; the next node is asked where that one is dead."""
        for _ in self.nodes:
            status, body = self.nodes[next(self._turn) % len(self.nodes)].get(f"/{KEY}.hls/{name}")
            if status:
                assert status == 200, f"{name}: {status} {body[:200]!r}"
                return body
        raise AssertionError(f"no node has {name}")

    def follow(self) -> int:
        """Get what the playlist has new; how many segments there are by now."""
        playlist = self.fetch("live.m3u8").decode()
        self.init = self.init or self.fetch(re.findall(r'MAP:URI="([^"]+)"', playlist)[0])
        for name, number in re.findall(r"^(\w+-(\d+)\.m4s)$", playlist, re.MULTILINE):
            if int(number) not in self.segments:
                self.segments[int(number)] = self.fetch(name)
        return len(self.segments)

    @property
    def pictures(self) -> list[bytes]:
        """Every picture that it got, in decoding order."""
        movie = self.init + b"".join(data for _, data in sorted(self.segments.items()))
        with av.open(io.BytesIO(movie)) as container:
            return [bytes(packet) for packet in container.demux(video=0) if packet.size]


def digests(node: Node, playlist: str) -> dict[str, str]:
    """What a node has under each name in a playlist."""
    names = re.findall(r'(?:MAP|DURATION).*URI="([^"]+)"', playlist) + re.findall(r"^\w.*", playlist, re.MULTILINE)
    answers = {name: node.get(f"/{KEY}.hls/{name}") for name in names}
    assert {status for status, _ in answers.values()} == {200}
    return {name: hashlib.sha256(body).hexdigest() for name, (_, body) in answers.items()}


SETTINGS = {"stream__standby": "true", "hls__segment_s": "1"}


@pytest.mark.parametrize("more", [3, pytest.param(60, marks=pytest.mark.soak)])
@asynctest
async def test_segments_are_equal_everywhere_though_the_leader_dies_and_a_node_comes_late(cluster: Cluster, more: int):
    nodes = cluster.start("a", "b", **SETTINGS)
    frames = list(synthetic.stream(120 + more))
    async with AsyncExitStack() as stack:
        leader, other, _ = await leads(stack, frames, *nodes, pace=2)
        player = Roamer(nodes)
        await aligned(other)
        await eventually(lambda: player.follow() >= 2, "two segments")
        playlist = other.get(f"/{KEY}.hls/live.m3u8")[1].decode()
        assert digests(leader, playlist) == digests(other, playlist)
        leader.kill()
        await eventually(lambda: (other.stream(KEY) or {}).get("leader") == other.name, "the standby leads")
        seed = f"{other.address}:{other.mesh_port}"  # by default it is the first node, which is dead
        late = cluster.create("c", mesh__seeds=seed, **SETTINGS)
        late.start()
        await eventually(lambda: player.follow() and late.stream(KEY), "the late node knows the stream")
        player.nodes.append(late)
        done = len(player.segments) + more
        await eventually(lambda: player.follow() >= done, "more segments")
        playlist = player.fetch("live.m3u8").decode()
        assert digests(late, playlist) == digests(other, playlist)
    sent = [tag.payload[5:] for tag in frames if tag.kind == VIDEO and not tag.config]
    got = player.pictures
    first = next(place for place, payload in enumerate(sent) if got[0].endswith(payload))
    assert all(mine.endswith(theirs) for mine, theirs in zip(got, sent[first:], strict=False))
    assert sorted(player.segments) == [*range(min(player.segments), max(player.segments) + 1)]


@pytest.mark.soak
@asynctest
async def test_a_player_plays_on_when_the_publisher_comes_back_with_another_size(shared: Cluster):
    target = ("-f", "flv", f"{shared['a'].rtmp}/live/sizes")
    smaller = [option.replace("320x240", "160x120") for option in TEST_SOURCE]
    shown: list[tuple[int, int, int]] = []

    def play() -> None:
        with av.open(f"{shared['b'].http}/live/sizes.m3u8?wait=60") as container:
            for frame in container.decode(video=0):
                shown.append((frame.pts, frame.width, frame.height))
                if shown[-1][1] == 160 and len(shown) > 400:
                    return

    async with program(*TEST_SOURCE, "-t", "10", *target) as first:
        await eventually(lambda: shared["a"].stream("live/sizes"), "it is published")
        playing = asyncio.create_task(asyncio.to_thread(play))
        await first.wait()
    async with program(*smaller, "-t", "30", *target), asyncio.timeout(60):
        await playing
    assert {(width, height) for _, width, height in shown} == {(320, 240), (160, 120)}
    assert {after[0] - before[0] for before, after in pairwise(shown)} == {40}, "no time passes while nobody publishes"


CACHE = """daemon off; master_process off; pid pid; error_log log; events {}
http { access_log off; proxy_cache_path cache keys_zone=hls:1m use_temp_path=off;
    server { listen 127.0.0.1:%d; location / { proxy_pass %s; proxy_cache hls; } } }"""


@pytest.mark.soak
@asynctest
async def test_nginx_caches_segments_and_no_first_playlist(cluster: Cluster, tmp_path: Path):
    (a,) = cluster.start("a")
    cache, port = copy(a), free_ports()
    cache.http = f"http://127.0.0.1:{port}"
    (tmp_path / "conf").write_text(CACHE % (port, a.http))
    async with (
        program(*TEST_SOURCE, "-f", "flv", f"{a.rtmp}/{KEY}"),
        program("nginx", "-p", str(tmp_path), "-c", "conf"),
    ):
        await eventually(lambda: cache.get(f"/{KEY}.m3u8")[0] == 200, "the stream plays through nginx")
        playlist = cache.get(f"/{KEY}.hls/live.m3u8")[1].decode()
        assert (files := digests(a, playlist)) == digests(cache, playlist)
        a.kill()
        assert digests(cache, playlist) == files and cache.get(f"/{KEY}.m3u8")[0] == 502
