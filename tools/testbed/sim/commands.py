"""Commands: the commands of `tools/sim`."""

import os
import statistics
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import cache, partial
from typing import TypeVar

import click
from rich.console import Console
from rich.progress import track
from rich.table import Table

import tools.testbed.sim.properties  # noqa: F401 (registers them)
from mesh.gossip.arrivals import heartbeat_period
from tools.testbed.sim.convergence import PROMISES, convergence
from tools.testbed.sim.detection import DEATHS, Detection, deaths
from tools.testbed.sim.property import PROPERTIES, Failed, try_out
from tools.testbed.sim.world import World, collect_seldom

S = TypeVar("S")
T = TypeVar("T")

BLOCK = 100
"""Number of worlds in which all properties are checked before the next worlds begin."""


@click.group(context_settings={"help_option_names": ["-h", "--help"]})
def sim() -> None:
    """Simulate meshes of any size, without waiting for their clocks."""


@sim.command()
@click.option(
    "-n", "--nodes", type=int, multiple=True, default=(8, 32, 64, 128), show_default=True, help="Size of the mesh."
)
@click.option("--seeds", default=100, show_default=True, help="Worlds of each kind.")
@click.option(
    "--loss", type=float, multiple=True, default=(0.0, 0.05), show_default=True, help="Share of packets lost."
)
def detect(nodes: tuple[int, ...], seeds: int, loss: tuple[float, ...]) -> None:
    """Measure how long it takes until the first node, and until all nodes, know that a node has died."""
    for size in nodes:
        table = Table(title=f"seconds until a death is known, {seeds} worlds each")
        for heading in ("nodes", "loss", "death", "first", "all: median", "p99", "most"):
            table.add_column(heading, justify="left" if heading == "death" else "right")
        for lost in loss:
            title = f"{size} nodes, {lost:.0%} lost"
            found = zip(*each(partial(deaths, size, lost), range(seeds), title), strict=True)
            for death, times in zip(DEATHS, found, strict=True):
                table.add_row(f"{size}", f"{lost:.0%}", death, *summary(times))
        Console().print(table)


@sim.command()
@click.option(
    "-n", "--nodes", type=int, multiple=True, default=(8, 32), show_default=True, help="Size of the mesh."
)  # fmt: skip
@click.option("--seeds", default=100, show_default=True, help="Worlds of each kind.")
def converge(nodes: tuple[int, ...], seeds: int) -> None:
    """Measure how long it takes until all nodes have the same tables again."""
    table = Table(title=f"seconds until all hold the same, {seeds} worlds each")
    for heading in ("nodes", "after", "promised", "median", "p99", "most"):
        table.add_column(heading, justify="left" if heading == "after" else "right")
    for size in nodes:
        found = zip(*each(partial(convergence, size), range(seeds), f"{size} nodes"), strict=True)
        for (after, promise), times in zip(PROMISES.items(), found, strict=True):
            table.add_row(f"{size}", after, f"{promise.most_s:g}", *spread(times))
    Console().print(table)


@sim.command()
@click.option(
    "-n", "--nodes", type=int, multiple=True, default=(8, 32, 100), show_default=True, help="Size of the mesh."
)
def budget(nodes: tuple[int, ...]) -> None:
    """Measure how many bytes an idle node sends."""
    table = Table("nodes", "heartbeat, s", "kB/s per node", title="what an idle node sends, without TCP and below")
    for size in nodes:
        world = World(1)
        mesh = world.mesh(size)
        world.network.counting = True
        world.run(10)
        spent = statistics.mean(node.bytes for node in mesh) / 10_000
        table.add_row(f"{size}", f"{heartbeat_period(size):.2f}", f"{spent:.1f}")
    Console().print(table)


@sim.command()
@click.argument("names", nargs=-1, type=click.Choice([*PROPERTIES]), metavar="[PROPERTY]...")
@click.option("--seeds", default=200, show_default=True, help="Worlds to try each property in.")
@click.option("--first", default=0, show_default=True, help="Seed of the first world.")
def check(names: tuple[str, ...], seeds: int, first: int) -> None:
    """Check these properties, or all, in many worlds; for each failure, print the command that repeats it.

    All properties are checked in the first 100 worlds, then in the next 100, and so on. After each round, the result so
    far is printed.
    """
    held: Counter[str] = Counter()
    failures = 0
    for start in range(first, first + seeds, BLOCK):
        end = min(start + BLOCK, first + seeds)
        worlds = [(name, seed) for name in names or PROPERTIES for seed in PROPERTIES[name].seeds(start, end - start)]
        for name, failure in each(failure_of, worlds, f"seeds {start} to {end - 1}"):
            held[name] += not failure
            failures += bool(failure)
            if failure:
                click.echo(f"{name}: {failure}")
        click.echo(f"seeds {first} to {end - 1}: held in {held.total()} worlds, {failures} failures")
    for name, count in held.items():
        click.echo(f"{name:50} held in {count:6} worlds")
    click.echo(f"{failures} failures" if failures else "everything held")
    sys.exit(bool(failures))


@sim.command()
@click.argument("name", type=click.Choice([*PROPERTIES]), metavar="PROPERTY")
@click.option("--seed", default=0, show_default=True, help="Seed of the world.")
def run(name: str, seed: int) -> None:
    """Check a property in one world, and print the events."""
    try:
        world, verdict = try_out(name, seed), "it held"
    except Failed as failure:
        world, verdict = failure.world, f"it did not hold: {failure}"
    click.echo(f"{PROPERTIES[name].check.__doc__}\n\n{world.story()}\n\n{verdict}\ntrace {world.trace_hash}")


@sim.command("list")
def list_properties() -> None:
    """List the properties that a mesh must have."""
    for name, it in PROPERTIES.items():
        click.echo(f"{name:45} {it.check.__doc__}")


def each(measure: Callable[[S], T], seeds: Sequence[S], title: str) -> Iterator[T]:
    """The result of `measure` for each seed, computed on all cores."""
    results = workers().map(measure, seeds)
    yield from track(results, title, len(seeds), console=Console(stderr=True), transient=True)


@cache
def workers() -> ProcessPoolExecutor:
    """A process for each core, shared by all measurements."""
    return ProcessPoolExecutor(os.cpu_count(), initializer=collect_seldom)


def summary(found: tuple[Detection, ...]) -> list[str]:
    first = statistics.median(detection.first for detection in found)
    return [f"{first:.3f}", *spread(detection.everyone for detection in found)]


def spread(times: Iterable[float]) -> list[str]:
    """The median, the 99th percentile and the maximum of these times."""
    ordered = sorted(times)
    p99 = ordered[round(0.99 * (len(ordered) - 1))]
    return [f"{seconds:.3f}" for seconds in (statistics.median(ordered), p99, ordered[-1])]


def failure_of(world: tuple[str, int]) -> tuple[str, str]:
    """Check a property with a seed; return its name, and the failure, or "" if it holds."""
    try:
        try_out(*world)
    except Failed as failure:
        return world[0], str(failure)
    return world[0], ""
