"""Ingest: measures the CPU time of a publisher, compared with nginx-rtmp in the same run."""

import tempfile
from pathlib import Path
from typing import Any, NamedTuple

import click
from rich.console import Console

from tools.bench.opponents.servers import nginx
from tools.bench.stage import Samples, load, median, samples_option
from tools.bench.table import titled
from tools.testbed.cluster import Cluster

SETTLE_S = 12.0
"""Seconds until the logs have reached their full size, and need no more memory."""


class Ingest(NamedTuple):
    """The CPU time in µs per publisher and second."""

    publishers: int
    rtmp: float
    http: float
    nginx: float


def measure(directory: Path, count: int, runs: int, seconds: float, samples: Samples) -> Ingest:
    """Measure our node with RTMP and with HTTP, and nginx, one after the other."""
    reports: dict[str, list[dict[str, Any]]] = {"rtmp": [], "http": [], "nginx": []}
    with Cluster(directory, stream__hold_s="0", stream__linger_s="0") as cluster, nginx(directory) as rival:
        (node,) = cluster.start("a")
        servers = {
            "rtmp": (f"{node.rtmp}/live", node.pid),
            "http": (f"{node.http}/live", node.pid),
            "nginx": (rival.url, rival.pid),
        }
        for run in range(runs):
            for name, (url, pid) in servers.items():
                options = ("-n", count, "--seconds", seconds, "--ramp", 1, "--settle", SETTLE_S, "--pid", pid)
                report = load("publish", f"{url}/{name}{run}-{{n}}", *options)
                assert report["joined"] == count and not report["errors"], report
                reports[name].append(samples.take(report, measure="ingest", server=name, publishers=count))
    return Ingest(count, *(median(reports[name], lambda report: report["cpu_us"]) for name in reports))


@click.command()
@click.option("-n", "count", default=100, show_default=True, help="Publishers.")
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=4.0, show_default=True, help="Of each run.")
@samples_option
def ingest(count: int, runs: int, seconds: float, samples: str | None) -> None:
    """Measure the CPU time of a publisher of 2.1 Mb/s in chunks of 4096 bytes, compared with nginx-rtmp."""
    with tempfile.TemporaryDirectory() as directory:
        row = measure(Path(directory), count, runs, seconds, Samples(samples))
    table = titled("µs of CPU per publisher and second", ">publishers", ">node, RTMP", ">node, HTTP", ">nginx-rtmp")
    table.add_row(*(f"{cell:.0f}" for cell in row))
    Console().print(table)
