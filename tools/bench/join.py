"""Join: measures how long players wait for their first frame after they begin to connect, alone or in a crowd."""

import asyncio
import statistics
import tempfile
from collections.abc import Iterator
from pathlib import Path
from time import sleep

import click

from tools.bench import stage
from tools.bench.stage import STREAM, URLS, Samples, live, load, samples_option
from tools.bench.table import tell
from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, Node, eventually, wait_until
from tools.testbed.player import playing
from tools.testbed.publisher import publishing

STREAMS, COLD_KBPS = 200, 200
"""The streams that a node must fetch at once for a crowd, and their bit rate."""
LINGER_S = 2


@click.command()
@click.option("--crowd", default=0, metavar="PLAYERS", help="Let so many connect within a second, not one at a time.")
@click.option("--runs", default=5, show_default=True, help="Of each kind.")
@samples_option
def join(crowd: int, runs: int, samples: str | None) -> None:
    """How long does a player wait for its first frame, alone or in a crowd?"""
    settings = {"stream__linger_s": f"{LINGER_S if crowd else 0}", "balance__redirect": "false"}
    with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory), **settings) as cluster:
        a, b = cluster.start("a", "b")
        if crowd:
            columns = "", "joined", ">p50", ">p99", ">last"
            tell("first keyframe, ms", columns, _crowds(a, b, crowd, runs, Samples(samples)))
        else:
            columns = "the node", "protocol", ">median", ">least", ">most"
            tell(f"first frame, ms, {runs} joins each", columns, asyncio.run(_alone(a, b, runs, Samples(samples))))


async def _alone(a: Node, b: Node, runs: int, samples: Samples) -> list[tuple[str, ...]]:
    """For both nodes and each protocol: the median, the shortest and the longest wait for a frame, in ms."""
    rows = []
    async with publishing(f"{a.rtmp}/{STREAM}", synthetic.stream(3600)):
        await asyncio.to_thread(wait_until, lambda: a.stream(STREAM) and b.stream(STREAM), "both nodes know the stream")
        await asyncio.sleep(1.5)  # a whole GOP
        for what, node in ("has it", a), ("must fetch it", b):
            for scheme in URLS:
                waits = [1000 * await _first_frame(a, node, scheme) for _ in range(runs)]
                samples.take({"first_frame_ms": waits}, measure="join", scheme=scheme, node=what)
                rows.append((what, scheme, *(f"{figure(waits):.1f}" for figure in (statistics.median, min, max))))
    return rows


async def _first_frame(leader: Node, node: Node, scheme: str) -> float:
    """Play once, when no node but the leader has the stream; return the delay of the first frame in seconds."""
    if node is not leader:  # the log says it at once, and an answer of the API may be half a second old
        await eventually(lambda: node.log.count(" dropped: ") >= node.log.count(" fetched from "), "it has no stream")
        await asyncio.sleep(0.1)  # so that the CPU's caches are always cold, whether or not there was a wait
    suffix = "" if scheme == "rtmp" else ".flv?redirect=0"
    async with playing(f"{getattr(node, scheme)}/{STREAM}{suffix}") as (player,):
        await player.has(1)
        return player.first_media_s


def _crowds(a: Node, b: Node, players: int, runs: int, samples: Samples) -> Iterator[tuple[str, ...]]:
    """For each run: what was played, how many joined, and the median, p99 and longest wait for a keyframe, in ms."""
    with stage.publishing(f"{a.rtmp}/{STREAM}"):
        live(a)
        for scheme, url in URLS.items():
            for _ in range(runs):
                report = load("play", url(a), "-n", players, "--ramp", 1, "--seconds", 1, "--probes", 0)
                samples.take(report, measure="join", scheme=scheme)
                yield f"{players} players of one stream, {scheme}", *_figures(report)
    with stage.publishing(f"{a.rtmp}/live/s{{n}}", "-n", STREAMS, "--kbps", COLD_KBPS):
        live(b, STREAMS)
        for _ in range(runs):
            report = load("play", f"{b.http}/live/s{{n}}.flv", "-n", STREAMS, "--seconds", 1, "--probes", 0)
            samples.take(report, measure="join", scheme="http", streams=STREAMS)
            yield f"{STREAMS} streams of another node", *_figures(report)
            sleep(LINGER_S + 1)  # until the node has dropped all replicas


def _figures(report: dict) -> tuple[str, ...]:
    waits = report["keyframe_ms"] or ()
    return f"{report['joined']} of {report['clients']}", *(f"{wait:.0f}" for wait in waits)
