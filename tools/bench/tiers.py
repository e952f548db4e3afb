"""Tiers: measures streams that go from an origin to an edge, for nodes and for other servers, alternately."""

import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path
from statistics import median

import click
import psutil

from tools.bench.load.process import cost
from tools.bench.load.run import STAMPED
from tools.bench.opponents import servers
from tools.bench.stage import Server, footage, load, publishing
from tools.bench.table import tell
from tools.testbed.cluster import Cluster

Tiers = Callable[[Path], AbstractContextManager[tuple[Server, Server]]]
"""Runs an origin and an edge in a directory."""
SETTLE_S = 13
"""Seconds from the start of the players to the measurement, after which the caches of nodes have their full size."""


@contextmanager
def nodes(directory: Path, encrypted: bool = False) -> Iterator[tuple[Server, Server]]:
    """Run two nodes that serve each client themselves."""
    settings = {"balance__redirect": "false"}
    if encrypted:
        (secret := directory / "secret").write_text("a secret that is long enough for any mesh")
        secret.chmod(0o600)
        settings["mesh__secret_file"] = str(secret)
    with Cluster(directory, **settings) as cluster:
        origin, edge = (Server(f"{node.rtmp}/live", node.pid) for node in cluster.start("a", "b"))
        yield origin, edge


@contextmanager
def others(start: Callable[..., AbstractContextManager[Server]], directory: Path) -> Iterator[tuple[Server, Server]]:
    """Run another server twice; the second one pulls from the first what its players ask for."""
    with start(directory) as origin, start(Path(tempfile.mkdtemp(dir=directory)), origin=origin) as edge:
        yield origin, edge


def measure(origin: Server, edge: Server, clip: Path, streams: int, seconds: float, stop_s: float) -> list[float]:
    """The CPU time of origin and edge in µs per stream and second, the median delay in ms, and Mb/s per player."""
    options = "-n", streams, "--ramp", 1
    with publishing(f"{origin.url}/{{n}}", *options, "--stamp", "--file", clip), ThreadPoolExecutor() as threads:
        time.sleep(2)  # MediaMTX refuses players while it looks for the tracks
        options += "--probes", STAMPED, "--settle", SETTLE_S - 1, "--seconds", seconds
        playing = threads.submit(load, "play", f"{edge.url}/{{n}}", *options)
        time.sleep(SETTLE_S)
        began, before = time.monotonic(), [cost(server.pid).cpu_s for server in (origin, edge)]
        if stop_s:
            _stop_in_turn((origin, edge), stop_s, until=playing.done)
        else:
            time.sleep(seconds)
        spent = [cost(server.pid).cpu_s - cpu_s for server, cpu_s in zip((origin, edge), before, strict=True)]
        took_s, report = time.monotonic() - began, playing.result()
    assert report["joined"] == streams and not report["errors"], report
    return [*(1e6 * cpu_s / took_s / streams for cpu_s in spent), report["delay_ms"][0], report["mbps"] / streams]


def _stop_in_turn(tiers: tuple[Server, Server], stop_s: float, until: Callable[[], bool]) -> None:
    """Keep one of the servers stopped at any time, as on a machine that is far too busy."""
    processes = [psutil.Process(server.pid) for server in tiers]
    stopped, running = ([process, *process.children(recursive=True)] for process in processes)
    try:
        while not until():
            for process in stopped:
                process.suspend()
            for process in running:
                process.resume()
            time.sleep(stop_s)
            stopped, running = running, stopped
    finally:
        for process in *stopped, *running:
            process.resume()


def rows(starts: dict[str, Tiers], runs: int, streams: int, seconds: float, stop_s: float) -> Iterator[tuple[str, ...]]:
    """The medians of each pair of servers."""
    figures = defaultdict(list)
    with tempfile.TemporaryDirectory() as directory:
        clip = footage(Path(directory))
        for _ in range(runs):
            for name, start in starts.items():
                with start(Path(tempfile.mkdtemp(dir=directory))) as tiers:
                    origin_us, edge_us, *rest = measure(*tiers, clip, streams, seconds, stop_s)
                figures[name].append((origin_us, edge_us, origin_us + edge_us, *rest))
    medians = {name: [*map(median, zip(*each, strict=True))] for name, each in figures.items()}
    ours_us = medians["nodes"][2]
    for name, (*cpu_us, delay_ms, mbps) in medians.items():
        yield name, *(f"{us:.0f}" for us in cpu_us), f"{ours_us / cpu_us[2]:.2f}", f"{delay_ms:.1f}", f"{mbps:.2f}"


@click.command()
@click.option("--srs", metavar="PROGRAM", type=click.Path(exists=True, resolve_path=True), help="Built with -O2.")
@click.option("--mediamtx", metavar="PROGRAM", type=click.Path(exists=True, resolve_path=True))
@click.option("--streams", default=50, show_default=True, help="With one player each.")
@click.option("--stop-ms", default=0, help="Stop the two servers in turn, each for so long.")
@click.option("--runs", default=3, show_default=True)
@click.option("--seconds", default=6.0, show_default=True, help="Of each run.")
def tiers(srs: str, mediamtx: str, streams: int, stop_ms: int, runs: int, seconds: float) -> None:
    """How much CPU time do streams need from an origin to an edge, beside other servers?"""
    starts: dict[str, Tiers] = {"nodes": nodes, "nodes with CURVE": partial(nodes, encrypted=True)}
    if servers.NGINX_MODULE.exists():
        starts["nginx-rtmp"] = partial(others, servers.nginx)
    if srs:
        starts["SRS"] = partial(others, partial(servers.srs, program=srs))
    if mediamtx:
        starts["MediaMTX"] = partial(others, partial(servers.mediamtx, program=mediamtx))
    columns = "servers", ">origin", ">edge", ">both", ">nodes / this", ">delay, ms", ">Mb/s"
    title = f"{streams} streams with a player each; CPU time in µs per stream and second"
    tell(title, columns, rows(starts, runs, streams, seconds, stop_ms / 1000))
