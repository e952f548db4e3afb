"""Fan-out: measures the CPU time of a player, compared with a minimal sender and nginx-rtmp in the same run."""

import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any, NamedTuple

import click
from rich.console import Console

from tools.bench.load.process import cost
from tools.bench.opponents.servers import nginx
from tools.bench.stage import (
    STREAM,
    URLS,
    Samples,
    Server,
    floor,
    live,
    load,
    median,
    publishing,
    samples_option,
)
from tools.bench.table import titled
from tools.testbed.cluster import Cluster, Node, wait_until

RAMP_S, SETTLE_S = 1.0, 1.5
JOINS = 2000
"""The most players that connect in one second."""


class Row(NamedTuple):
    """The results for one protocol and number of players; CPU in µs per player and second, delays in ms."""

    scheme: str
    players: int
    passes: float
    """Passes of the fan-out per second."""
    ours: float
    rest: float
    """The part of `ours` that the node needs without players, for its publisher."""
    floor: float
    nginx: float | None
    delay_p50: float
    delay_p99: float

    @property
    def ratio(self) -> float:
        """`ours` divided by `floor`."""
        return self.ours / self.floor


class Trial(NamedTuple):
    """The settings of a measurement."""

    runs: int
    seconds: float
    kbps: int
    pass_ms: int
    """The time between passes in ms; 0 lets the node choose it."""
    beside_nginx: bool


def measure(directory: Path, schemes: list[str], counts: list[int], trial: Trial, samples: Samples) -> Iterator[Row]:
    """Measure each scheme and count; each run is for our node, then the floor with equally many passes, then nginx."""
    rates = {"egress__pass_min_ms": f"{trial.pass_ms}", "egress__pass_max_ms": f"{trial.pass_ms}"}
    with Cluster(directory, **(rates if trial.pass_ms else {})) as cluster, ExitStack() as stack:
        (node,) = cluster.start("a")
        noise = ("--kbps", trial.kbps, "--stamp")
        stack.enter_context(publishing(f"{node.rtmp}/{STREAM}", *noise))
        rival = stack.enter_context(nginx(directory)) if trial.beside_nginx else None
        if rival:
            stack.enter_context(publishing(f"{rival.url}/bench", *noise))
        live(node)
        for scheme in schemes:
            for count in counts:
                yield _row(node, rival, scheme, count, trial, samples)


def _row(node: Node, rival: Server | None, scheme: str, count: int, trial: Trial, samples: Samples) -> Row:
    options = ("-n", count, "--seconds", trial.seconds, "--ramp", max(RAMP_S, count / JOINS), "--settle", SETTLE_S)
    what = {"measure": "fanout", "scheme": scheme, "players": count, "kbps": trial.kbps, "pass_ms": trial.pass_ms}
    ours, floors, rivals, paces, rests = [], [], [], [], []
    for _ in range(trial.runs):
        rests.append(_spent(node, trial.seconds) * 1e6 / trial.seconds / count)
        rates, report = _paced(node, count, trial.seconds, URLS[scheme](node), *options, "--pid", node.pid)
        paces.append(rates)
        ours.append(samples.take(report, server="ours", passes=rates, **what))
        with floor(scheme, rates, trial.kbps) as bare:
            report = load("play", bare.url, *options, "--pid", bare.pid)
            floors.append(samples.take(report, server="floor", passes=rates, **what))
        if rival and scheme == "rtmp":
            report = load("play", f"{rival.url}/bench", *options, "--pid", rival.pid)
            rivals.append(samples.take(report, server="nginx", **what))
    return Row(
        scheme,
        count,
        statistics.median(paces),
        median(ours, _cpu_us),
        statistics.median(rests),
        median(floors, _cpu_us),
        median(rivals, _cpu_us) if rivals else None,
        median(ours, lambda report: report["delay_ms"][0]),
        median(ours, lambda report: report["delay_ms"][1]),
    )


def _spent(node: Node, seconds: float) -> float:
    before = cost(node.pid).cpu_s
    time.sleep(seconds)
    return cost(node.pid).cpu_s - before


def _paced(node: Node, count: int, seconds: float, *options: Any) -> tuple[float, dict[str, Any]]:
    """The number of passes per second while all players were connected, and the report of the load."""
    with ThreadPoolExecutor() as threads:
        loading = threads.submit(load, "play", *options)
        wait_until(lambda: node.metric("mesh_players") >= count, f"{count} players")
        time.sleep(SETTLE_S / 2)
        began, before = time.monotonic(), node.metric("mesh_passes_total")
        time.sleep(seconds / 2)
        rate = (node.metric("mesh_passes_total") - before) / (time.monotonic() - began)
        return rate, loading.result()


def _cpu_us(report: dict[str, Any]) -> float:
    assert report["joined"] == report["clients"] and not report["errors"], report
    return float(report["cpu_us"])


@click.command()
@click.option("-n", "counts", multiple=True, type=int, default=[100, 500, 2000], show_default=True, help="Players.")
@click.option("--proto", "schemes", multiple=True, type=click.Choice([*URLS]), default=[*URLS], help="All by default.")
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=4.0, show_default=True, help="Of each run.")
@click.option("--kbps", default=2100, show_default=True)
@click.option("--pass-ms", default=0, help="Time between passes; by default, the node chooses it.")
@click.option("--nginx/--no-nginx", default=True, help="Whether to measure nginx-rtmp too.")
@samples_option
def fanout(counts: list[int], schemes: list[str], samples: str | None, nginx: bool, **trial: Any) -> None:
    """How much CPU time does a player need?

    The node is compared with nginx-rtmp, and with a floor that only sends the same bytes.
    """
    with tempfile.TemporaryDirectory() as directory:
        console = Console()
        table = titled("µs of CPU per player and second", "protocol", ">players", ">passes/s", ">node", ">at rest",
                       ">floor", ">ratio", ">nginx", ">delay p50, ms", ">p99")  # fmt: skip
        trial = Trial(beside_nginx=nginx, **trial)
        for row in measure(Path(directory), list(schemes), list(counts), trial, Samples(samples)):
            cells = [row.passes, row.ours, row.rest, row.floor]
            beside = "" if row.nginx is None else f"{row.nginx:.0f}"
            table.add_row(row.scheme, str(row.players), *(f"{cell:.0f}" for cell in cells), f"{row.ratio:.2f}", beside,
                          f"{row.delay_p50:.1f}", f"{row.delay_p99:.1f}")  # fmt: skip
            console.print(*("" if cell is None else f"{cell}" for cell in row), style="dim")
        console.print(table)
