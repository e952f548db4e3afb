"""Mirror: measures the CPU time that a node needs to write its streams to Redis."""

import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from time import sleep

import click

from tools.bench.load.process import cost
from tools.bench.stage import live, publishing
from tools.bench.table import tell
from tools.testbed.cluster import Cluster, Node
from tools.testbed.redis import RedisServer

CAMERA = ("--fps", 1, "--kbps", 20, "--no-sound")
"""Cheap streams, so that the cost of the mirror is not lost in the noise."""
RAMP_S = 10
SETTLE_S = 15.0
"""Seconds until the logs of new streams need no more memory."""


def _core_percent(nodes: list[Node], seconds: float) -> list[float]:
    """The share of a core that each node uses in the next seconds."""
    before = [cost(node.pid).cpu_s for node in nodes]
    sleep(seconds)
    return [100 * (cost(node.pid).cpu_s - spent) / seconds for node, spent in zip(nodes, before, strict=True)]


@click.command()
@click.option("-n", "streams", default=500, show_default=True)
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=10.0, show_default=True, help="Of each run.")
def mirror(streams: int, runs: int, seconds: float) -> None:
    """How much CPU time does a node need to mirror its streams in Redis?

    Two nodes have that many streams each, and one of them writes to a real redis-server. Both are measured at a time.
    """
    with (
        tempfile.TemporaryDirectory() as directory,
        RedisServer(Path(directory)) as redis,
        Cluster(Path(directory)) as cluster,
        ExitStack() as publishers,
    ):
        nodes = [*cluster.start("without"), *cluster.start("with", redis__url=redis.url)]
        for node in nodes:
            url = f"{node.rtmp}/{node.name}/{{n}}"
            publishers.enter_context(publishing(url, "-n", streams, "--ramp", RAMP_S, *CAMERA))
            live(node, streams)
        sleep(SETTLE_S)
        pairs = [_core_percent(nodes, seconds) for _ in range(runs)]
        written = len(redis.cli("keys", "*:stream:*"))
    bare, told = map(median, zip(*pairs, strict=True))
    more = median(b - a for a, b in pairs)
    columns = (">streams", ">in Redis", ">without Redis", ">with Redis", ">the mirror")
    tell("percent of a core", columns, [(str(streams), str(written), f"{bare:.1f}", f"{told:.1f}", f"{more:.1f}")])
