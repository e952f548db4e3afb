"""Workers: measures one worker against two with 1.8 times the clients, and the transport between them."""

import os
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from typing import NamedTuple

import click

from tools.bench.opponents.transports import all_transports, measure
from tools.bench.stage import alone, played, publishing
from tools.bench.table import tell

MORE = 1.8
PROBES = 8
"""Players that measure the delay; enough that each worker probably has one."""


class Trial(NamedTuple):
    """A host and its clients. Each player plays another stream, as long as there is more than one."""

    workers: int
    publishers: int
    players: int
    protocol: str = "RTMP"
    cores: int = 2
    """The cores that the workers and their clients share."""


@contextmanager
def _confined(cores: int) -> Iterator[None]:
    """Let the processes that begin during the block use only so many cores."""
    allowed = os.sched_getaffinity(0)
    assert len(allowed) >= cores, f"this measurement needs {cores} cores"
    os.sched_setaffinity(0, sorted(allowed)[:cores])
    try:
        yield
    finally:
        os.sched_setaffinity(0, allowed)


def _run(trial: Trial) -> tuple[float, float, float]:
    """The cores that the host uses, and the median and 99th percentile of the players' delay in ms."""
    with (
        _confined(trial.cores),
        tempfile.TemporaryDirectory() as directory,
        alone(Path(directory), node__workers=str(trial.workers), cache__seconds="2") as server,
        publishing(f"{server.url}/{{n}}", "-n", trial.publishers, "--ramp", 1, "--stamp"),
    ):
        name = "{n}" if trial.publishers > 1 else "0"
        urls = {"RTMP": f"{server.url}/{name}", "HLS": f"http://127.0.0.1:{server.http_port}/live/{name}.m3u8"}
        options = "--ramp", 3, "--seconds", 4, "--probes", PROBES, "--pid", server.pid
        report = played(f"{urls[trial.protocol]}?wait=10", trial.players, *options)
    return report["cores"], *report["delay_ms"][:2]


def _compared(runs: int, trials: list[Trial]) -> Iterator[tuple[str, ...]]:
    figures = [[_run(trial) for trial in trials] for _ in range(runs)]
    for trial, own in zip(trials, zip(*figures, strict=True), strict=True):
        cores, p50, p99 = map(median, zip(*own, strict=True))
        yield *map(str, trial), f"{cores:.2f}", f"{p50:.0f}", f"{p99:.0f}"


@click.command()
@click.option("--players", default=1000, show_default=True, help="RTMP players of one worker; 0 for none.")
@click.option("--hls", default=1000, show_default=True, help="Low-latency HLS players of one worker; 0 for none.")
@click.option("--publishers", default=100, show_default=True, help="Of one worker; 0 for none.")
@click.option("--runs", default=5, show_default=True)
def workers(players: int, hls: int, publishers: int, runs: int) -> None:
    """Do two workers carry 1.8 times the clients of one?

    The streams have 2.1 Mb/s.
    """
    trials = []
    if players:
        trials += Trial(1, 1, players), Trial(2, 1, round(MORE * players))
    if publishers:
        trials += Trial(1, publishers, PROBES), Trial(2, round(MORE * publishers), PROBES)
    if hls:
        # These clients need much CPU time, which competes with two workers, but not with one beside a spare core.
        trials += Trial(1, 1, hls, "HLS", cores=1), Trial(1, 1, hls, "HLS"), Trial(2, 1, round(MORE * hls), "HLS")
    columns = ">workers", ">publishers", ">players", "protocol", ">cores", ">used", ">delay p50, ms", ">p99"
    tell("one host", columns, _compared(runs, trials))


@click.command()
@click.option("--passes", default=500, show_default=True, help="Of ten messages, in each run.")
@click.option("--runs", default=5, show_default=True)
def transports(passes: int, runs: int) -> None:
    """Which is the cheapest way to send media from one process to another?

    Each is measured by its CPU time for a message of 26 kB.
    """
    with tempfile.TemporaryDirectory() as directory:
        named = all_transports(Path(directory))
        figures = [[measure(transport, passes) for transport in named.values()] for _ in range(runs)]
    costs = [[*map(median, zip(*own, strict=True))] for own in zip(*figures, strict=True)]
    tell(
        "µs per message",
        ("transport", ">sender", ">receiver", ">times shared memory"),
        [
            (name, f"{sender:.0f}", f"{receiver:.0f}", f"{(sender + receiver) / sum(costs[0]):.1f}")
            for name, (sender, receiver) in zip(named, costs, strict=True)
        ],
    )
