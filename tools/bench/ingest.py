"""Ingest: measures the CPU time of a publisher, compared with nginx-rtmp in the same run."""

import tempfile
from pathlib import Path
from typing import Any

import click

from tools.bench.opponents.servers import nginx
from tools.bench.stage import Samples, load, median, samples_option
from tools.bench.table import tell
from tools.testbed.cluster import Cluster

SETTLE_S = 12.0
"""Seconds until the logs have reached their full size, and need no more memory."""
JOINS = 100
"""The most publishers that connect in one second."""
CAMERA = ("--fps", 5, "--no-sound")


def measure(count: int, runs: int, options: tuple[object, ...], samples: Samples) -> list[str]:
    """The number of publishers, and the µs of CPU per second for each: at a node by RTMP and by HTTP, and at nginx."""
    reports: dict[str, list[dict[str, Any]]] = {"rtmp": [], "http": [], "nginx": []}
    options = "-n", count, "--ramp", max(1, count / JOINS), "--settle", SETTLE_S, *options
    with (
        tempfile.TemporaryDirectory() as directory,
        Cluster(Path(directory), stream__hold_s="0", stream__linger_s="0") as cluster,
        nginx(Path(directory)) as rival,
    ):
        (node,) = cluster.start("a")
        servers = {
            "rtmp": (f"{node.rtmp}/live", node.pid),
            "http": (f"{node.http}/live", node.pid),
            "nginx": (rival.url, rival.pid),
        }
        for run in range(runs):
            for name, (url, pid) in servers.items():
                report = load("publish", f"{url}/{name}{run}-{{n}}", *options, "--pid", pid)
                assert report["joined"] == count and not report["errors"], report
                reports[name].append(samples.take(report, measure="ingest", server=name, publishers=count))
    return [str(count), *(f"{median(own, lambda report: report['cpu_us']):.0f}" for own in reports.values())]


@click.command()
@click.option("-n", "counts", multiple=True, type=int, default=[100], show_default=True, help="Publishers.")
@click.option("--kbps", default=2100, show_default=True)
@click.option("--camera", is_flag=True, help="Send five pictures a second, and no sound.")
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=4.0, show_default=True, help="Of each run.")
@samples_option
def ingest(counts: list[int], kbps: int, camera: bool, runs: int, seconds: float, samples: str | None) -> None:
    """How much CPU time does a publisher need?

    The node is compared with nginx-rtmp. RTMP has chunks of 4096 bytes.
    """
    options, taken = ("--seconds", seconds, "--kbps", kbps, *CAMERA * camera), Samples(samples)
    columns = ">publishers", ">node, RTMP", ">node, HTTP", ">nginx-rtmp"
    tell("µs of CPU per publisher and second", columns, (measure(count, runs, options, taken) for count in counts))
