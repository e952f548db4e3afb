"""Memory: measures what a player needs besides socket buffers, and whether many short visits leave memory in use."""

import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from time import sleep

import click

from tools.bench.load.process import cost
from tools.bench.stage import STREAM, URLS, Samples, live, load, publishing, samples_option
from tools.bench.table import tell
from tools.testbed.cluster import Cluster

WINDOW_S = 25.0
"""Seconds until a log has reached its full size."""
VISIT = ("-n", 200, "--ramp", 60, "--settle", 0, "--seconds", 0.1, "--probes", 0)
"""The load of each protocol in a minute; with all three protocols, ten players connect per second."""


def measure_players(directory: Path, count: int, runs: int, samples: Samples) -> Iterator[tuple[str, ...]]:
    """For each run, with a new node: the protocol, the number of players, and the KiB of memory for each of them."""
    for scheme, url in URLS.items():
        for run in range(runs):
            (here := directory / f"{scheme}{run}").mkdir()
            with Cluster(here) as cluster:
                (node,) = cluster.start("a")
                with publishing(f"{node.rtmp}/{STREAM}"):
                    live(node)
                    sleep(WINDOW_S)
                    before = cost(node.pid).rss
                    report = load("play", url(node), "-n", count, "--ramp", 4, "--seconds", 2, "--pid", node.pid)
                    samples.take(report, measure="memory", scheme=scheme, rss=before)
                    yield scheme, str(report["joined"]), f"{(report['after'][2] - before) / count / 1024:.1f}"


def measure_churn(directory: Path, minutes: int, kbps: int, samples: Samples) -> Iterator[tuple[str, ...]]:
    """For each minute, while players of all protocols come and go: their number, and the resident memory in MiB."""
    with Cluster(directory) as cluster:
        (node,) = cluster.start("a")
        with publishing(f"{node.rtmp}/{STREAM}", "--kbps", kbps):
            live(node)
            for minute in range(minutes):
                with ThreadPoolExecutor() as threads:
                    reports = list(threads.map(lambda url: load("play", url(node), *VISIT), URLS.values()))
                rss = cost(node.pid).rss
                samples.take({"rss": rss, "errors": [report["errors"] for report in reports]}, measure="churn")
                yield str(minute + 1), str(sum(report["joined"] for report in reports)), f"{rss / 2**20:.1f}"


@click.command()
@click.option("-n", "players", default=2000, show_default=True)
@click.option("--runs", default=3, show_default=True, help="Of each protocol.")
@samples_option
def memory(players: int, runs: int, samples: str | None) -> None:
    """How much memory does a player need, besides socket buffers?"""
    with tempfile.TemporaryDirectory() as directory:
        columns = ("protocol", ">players", ">KiB each")
        tell("resident memory", columns, measure_players(Path(directory), players, runs, Samples(samples)))


@click.command()
@click.option("--minutes", default=60, show_default=True)
@click.option("--kbps", default=2100, show_default=True)
@samples_option
def churn(minutes: int, kbps: int, samples: str | None) -> None:
    """Does a node's memory grow while ten players come and go per second?"""
    with tempfile.TemporaryDirectory() as directory:
        columns = (">minute", ">joined", ">MiB")
        tell("players come and go", columns, measure_churn(Path(directory), minutes, kbps, Samples(samples)))
