"""Workers: measures one worker against two with 1.8 times the clients."""

import tempfile
from collections.abc import Iterator
from pathlib import Path
from statistics import median

import click

from tools.bench.stage import Server, alone, load, publishing
from tools.bench.table import tell

MORE = 1.8
PROBES = 8
"""Players that measure the delay; enough that each worker probably has one."""


def _played(server: Server, name: str, count: int) -> tuple[float, float]:
    """The cores that a server uses while so many players play, and their median delay in ms."""
    options = "-n", count, "--ramp", 2, "--seconds", 4, "--probes", PROBES, "--pid", server.pid
    report = load("play", f"{server.url}/{name}?wait=10", *options)
    assert report["joined"] == count and not report["errors"], report
    return report["cores"], report["delay_ms"][0]


def _run(workers: int, publishers: int, players: int) -> tuple[float, float]:
    """Each player plays another stream, as long as there is more than one."""
    with (
        tempfile.TemporaryDirectory() as directory,
        alone(Path(directory), node__workers=str(workers), cache__seconds="2") as server,
        publishing(f"{server.url}/{{n}}", "-n", publishers, "--ramp", 1, "--stamp"),
    ):
        return _played(server, "{n}" if publishers > 1 else "0", players)


def _compared(runs: int, *loads: tuple[int, int, int]) -> Iterator[tuple[str, ...]]:
    figures = [[_run(*each) for each in loads] for _ in range(runs)]
    for each, pairs in zip(loads, zip(*figures, strict=True), strict=True):
        cores, delay = map(median, zip(*pairs, strict=True))
        yield *map(str, each), f"{cores:.2f}", f"{delay:.0f}"


@click.command()
@click.option("--players", default=1000, show_default=True, help="Of one worker.")
@click.option("--publishers", default=100, show_default=True, help="Of one worker.")
@click.option("--runs", default=5, show_default=True)
def workers(players: int, publishers: int, runs: int) -> None:
    """Compare one worker with two that have 1.8 times the clients, at 2.1 Mb/s."""
    more = round(MORE * publishers)
    loads = (
        *((1, 1, players), (2, 1, round(MORE * players))),
        *((1, publishers, PROBES), (2, more, PROBES)),
        (1, publishers, publishers),
    )
    tell("one host", (">workers", ">publishers", ">players", ">cores", ">delay, ms"), _compared(runs, *loads))
