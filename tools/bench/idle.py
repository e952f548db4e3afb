"""Idle: measures the CPU time of nodes without clients while their number grows."""

import tempfile
from collections.abc import Iterator
from pathlib import Path
from time import sleep

import click

from tools.bench.load.process import cost
from tools.bench.stage import Samples, median, samples_option
from tools.bench.table import tell
from tools.testbed.cluster import Cluster

REST_S = 5.0


def measure(directory: Path, counts: list[int], runs: int, samples: Samples) -> Iterator[tuple[str, str]]:
    """For each number of nodes: that number, and the CPU time in µs per node and second."""
    with Cluster(directory) as cluster:
        names = [f"n{number}" for number in range(max(counts))]
        for count in sorted(counts):
            cluster.start(*names[len(cluster.nodes) : count])
            sleep(REST_S)
            reports = []
            for _ in range(runs):
                before = [cost(node.pid).cpu_s for node in cluster.nodes.values()]
                sleep(REST_S)
                spent = sum(cost(node.pid).cpu_s for node in cluster.nodes.values()) - sum(before)
                reports.append(samples.take({"cpu_us": spent * 1e6 / count / REST_S}, measure="idle", nodes=count))
            yield str(count), f"{median(reports, lambda report: report['cpu_us']):.0f}"


@click.command()
@click.option("-n", "counts", multiple=True, type=int, default=[2, 4, 8, 16], show_default=True, help="Nodes.")
@click.option("--runs", default=3, show_default=True)
@samples_option
def idle(counts: list[int], runs: int, samples: str | None) -> None:
    """How much CPU time does a node without clients need as the mesh grows?"""
    with tempfile.TemporaryDirectory() as directory:
        rows = measure(Path(directory), counts, runs, Samples(samples))
        tell("µs of CPU per node and second", (">nodes", ">each"), rows)
