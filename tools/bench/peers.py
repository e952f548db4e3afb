"""Peers: measures publishers and players at a node and at each other server that is installed, alternately."""

import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

import click

from tools.bench.load.process import cost
from tools.bench.load.run import STAMPED
from tools.bench.opponents import servers
from tools.bench.stage import Server, alone, footage, load, publishing
from tools.bench.table import tell

Start = Callable[[Path], AbstractContextManager[Server]]

LIKE_SRS = {"cache__seconds": "1", "egress__pass_min_ms": "350"}
"""SRS keeps one GOP, which is a second here, and sends to its players every 350 ms."""
SETTLE_S = {"node": 12}
"""Seconds until the caches of a server have their full size, if that takes more than three."""


def _checked(kind: str, url: str, server: Server, count: int, *options: Any, missing: int = 0) -> dict[str, Any]:
    report = load(kind, url, "-n", count, "--ramp", 1, "--pid", server.pid, *options)
    assert report["joined"] >= count - missing and not report["errors"], report
    return report


def _publishers(count: int, chunk: int, seconds: float, name: str, server: Server) -> tuple[float, float]:
    """The CPU time in µs per publisher and second, and the memory in MB per publisher."""
    empty, options = cost(server.pid).rss, ("--chunk", chunk, "--seconds", seconds, "--settle", SETTLE_S.get(name, 3))
    report = _checked("publish", f"{server.url}/{{n}}", server, count, *options)
    return report["cpu_us"], (report["after"][2] - empty) / 1e6 / count


def _players(count: int, seconds: float, name: str, server: Server) -> tuple[float, float]:
    """The CPU time in µs per player and second, and the median delay in ms."""
    url = f"{server.url}/bench"
    with tempfile.TemporaryDirectory() as directory, publishing(url, "--stamp", "--file", footage(Path(directory))):
        time.sleep(2)  # MediaMTX refuses players while it looks for the tracks
        report = _checked("play", url, server, count, "--seconds", seconds)
    return report["cpu_us"], report["delay_ms"][0]


def _streams(count: int, seconds: float, name: str, server: Server) -> tuple[float, float]:
    """The CPU time in µs per second for a stream with one player, and the median delay in ms."""
    url = f"{server.url}/{{n}}"
    with (
        tempfile.TemporaryDirectory() as directory,
        publishing(url, "-n", count, "--ramp", 1, "--stamp", "--file", footage(Path(directory))),
    ):
        time.sleep(3)
        lost = count // 10 if name == "SRS" else 0  # 7.0.18 drops streams that begin just before its cleanup
        report = _checked("play", url, server, count, "--seconds", seconds, "--probes", STAMPED, missing=lost)
    return report["cpu_us"], report["delay_ms"][0]


def _rows(
    starts: dict[str, Start], runs: int, measure: Callable[[str, Server], tuple[float, float]]
) -> Iterator[tuple[str, ...]]:
    """The medians of each server. Each run has a new process, because freed memory would hide the need for it."""
    figures = defaultdict(list)
    for _ in range(runs):
        for name, start in starts.items():
            with tempfile.TemporaryDirectory() as directory, start(Path(directory)) as server:
                figures[name].append(measure(name, server))
    medians = {name: [*map(median, zip(*pairs, strict=True))] for name, pairs in figures.items()}
    for name, (cpu_us, other) in medians.items():
        yield name, f"{cpu_us:.0f}", f"{medians['node'][0] / cpu_us:.2f}", f"{other:.1f}"


@click.command()
@click.option("--srs", metavar="PROGRAM", type=click.Path(exists=True, resolve_path=True), help="Built with -O2.")
@click.option("--mediamtx", metavar="PROGRAM", type=click.Path(exists=True, resolve_path=True))
@click.option("--publishers", default=100, show_default=True, help="0 for none.")
@click.option("--chunk", "chunks", multiple=True, default=[4096, 60000], show_default=True, help="Of the publishers.")
@click.option("--players", default=500, show_default=True, help="0 for none.")
@click.option("--streams", default=100, show_default=True, help="With one player each; 0 for none.")
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=4.0, show_default=True, help="Of each run.")
def peers(
    srs: str, mediamtx: str, publishers: int, chunks: list[int], players: int, streams: int, runs: int, seconds: float
) -> None:
    """How does a node compare with nginx-rtmp, SRS and MediaMTX?

    All get RTMP streams of 2.1 Mb/s.
    """
    starts: dict[str, Start] = {"node": alone}
    if srs:
        starts |= {"node, set like SRS": partial(alone, **LIKE_SRS), "SRS": partial(servers.srs, program=srs)}
    if servers.NGINX_MODULE.exists():
        starts["nginx-rtmp"] = servers.nginx
    if mediamtx:
        starts["MediaMTX"] = partial(servers.mediamtx, program=mediamtx)
    columns = "server", ">µs of CPU per client and second", ">node / this"
    for chunk in chunks if publishers else ():
        rows = _rows(starts, runs, partial(_publishers, publishers, chunk, seconds))
        tell(f"{publishers} publishers, chunks of {chunk} bytes", (*columns, ">MB each"), rows)
    if players:
        tell(f"{players} players", (*columns, ">delay, ms"), _rows(starts, runs, partial(_players, players, seconds)))
    if streams:
        rows = _rows(starts, runs, partial(_streams, streams, seconds))
        tell(f"{streams} streams with a player each", (*columns, ">delay, ms"), rows)
