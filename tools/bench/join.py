"""First frames: measures how long a player waits for its first frame after it begins to connect."""

import asyncio
import statistics
import tempfile
from pathlib import Path

import click
from rich.console import Console
from rich.table import Table

from tools.bench.stage import STREAM, URLS
from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, Node, eventually, wait_until
from tools.testbed.player import playing
from tools.testbed.publisher import publishing


@click.command()
@click.option("--runs", default=15, show_default=True, help="Joins to measure of each kind.")
def join(runs: int) -> None:
    """Measure how long a player waits for its first frame after it begins to connect."""
    with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory), stream__linger_s="0") as cluster:
        a, b = cluster.start("a", "b")
        measured = asyncio.run(delays(a, b, runs))
    title = f"first frame, ms, {runs} joins each"
    show(title, [(*case, f"< {target:g}", [s * 1000 for s in delays]) for (*case, target), delays in measured])


async def delays(a: Node, b: Node, runs: int) -> list[tuple[tuple[str, str, float], list[float]]]:
    """The delays in seconds for both nodes and each protocol, with a description and the target in ms."""
    cases = [("has it", a, 20.0), ("must fetch it", b, 100.0)]
    async with publishing(f"{a.rtmp}/{STREAM}", synthetic.stream(3600)):
        await asyncio.to_thread(wait_until, lambda: a.stream(STREAM) and b.stream(STREAM), "both nodes know the stream")
        await asyncio.sleep(1.5)  # a whole GOP
        return [
            ((what, scheme, target), [await first_frame(a, node, scheme) for _ in range(runs)])
            for what, node, target in cases
            for scheme in URLS
        ]


async def first_frame(leader: Node, node: Node, scheme: str) -> float:
    """Play once, when no node but the leader has the stream; return the delay of the first frame in seconds."""
    if node is not leader:  # the log says it at once, and an answer of the API may be half a second old
        await eventually(lambda: node.log.count(" dropped: ") >= node.log.count(" fetched from "), "it has no stream")
        await asyncio.sleep(0.1)  # so that the CPU's caches are always cold, whether or not there was a wait
    suffix = "" if scheme == "rtmp" else ".flv?redirect=0"
    async with playing(f"{getattr(node, scheme)}/{STREAM}{suffix}") as (player,):
        await player.has(1)
        return player.first_media_s


def show(title: str, rows: list[tuple[str, str, str, list[float]]]) -> None:
    """Print a table, and below it all measured values."""
    console = Console()
    table = Table(title=title)
    for column in ("the node", "protocol", "target", "median", "least", "most"):
        table.add_column(column, justify="left" if column in ("the node", "protocol") else "right")
    for *names, figures in rows:
        table.add_row(*names, *(f"{f(figures):.1f}" for f in (statistics.median, min, max)))
    console.print(table)
    for *names, figures in rows:
        console.print(f"{', '.join(names)}: {' '.join(f'{figure:.1f}' for figure in figures)}", style="dim")
