"""Isolation: measures whether slow players delay the frames of healthy ones."""

import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from time import sleep

import click

from tools.bench.stage import STREAM, URLS, Samples, live, load, publishing, samples_option
from tools.bench.table import tell
from tools.testbed.cluster import Cluster

SLOW_KBPS = (0, 1050, 200)
"""How fast the slow players read: one never, one at half of the stream's bit rate, one as over a very slow link."""
LAG_S = 5


def measure(directory: Path, players: int, runs: int, seconds: float, samples: Samples) -> Iterator[tuple[str, ...]]:
    """Run healthy players without and with slow ones; yield their gaps and delays, and how the slow ones ended."""
    with Cluster(directory, limits__player_lag_s=f"{LAG_S}") as cluster:
        (node,) = cluster.start("a")
        url = URLS["http"](node)
        with publishing(f"{node.rtmp}/{STREAM}", "--stamp"):
            live(node)
            for _ in range(runs):
                for slow in ((), SLOW_KBPS):
                    before = node.metric("mesh_player_skips_total")
                    with ThreadPoolExecutor() as threads:
                        lazy = [
                            threads.submit(load, "play", url, "--probes", 0, "--lazy", kbps, "--seconds", seconds + 6)
                            for kbps in slow
                        ]
                        sleep(1.5 if slow else 0)
                        options = ("-n", players, "--ramp", 1, "--settle", 1, "--seconds", seconds, "--probes", 5)
                        report = load("play", url, *options)
                        ends = [", ".join(one.result()["errors"]) or "stayed" for one in lazy]
                    skips = node.metric("mesh_player_skips_total") - before
                    samples.take(report, measure="isolation", slow=slow, ends=ends, skips=skips)
                    gaps, delays = report["gap_ms"], report["delay_ms"]
                    cells = (f"{figure:.0f}" for figure in (gaps[0], gaps[2], delays[0], delays[1]))
                    yield f"{len(slow)}", *cells, f"{skips:.0f}", "; ".join(ends)


@click.command()
@click.option("-n", "players", default=500, show_default=True)
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=10.0, show_default=True, help="Of each run.")
@samples_option
def isolation(players: int, runs: int, seconds: float, samples: str | None) -> None:
    """Do players that read too slowly, or not at all, delay the others?"""
    with tempfile.TemporaryDirectory() as directory:
        columns = ("slow players", ">gap p50, ms", ">longest", ">delay p50, ms", ">p99", ">skips", "how these ended")
        rows = measure(Path(directory), players, runs, seconds, Samples(samples))
        tell(f"{players} healthy players", columns, rows)
