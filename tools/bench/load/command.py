"""tools/bench play, publish: load any server by its URL, and measure what the clients get."""

import json
import sys
from collections.abc import Callable, Iterable
from dataclasses import asdict
from typing import Any, TypeVar

import click
import psutil
from rich.console import Console

from mesh.cli.output import as_json, output_option, table
from mesh.errors import MeshError
from tools.bench.load import run
from tools.bench.load.clip import FPS, noise, read
from tools.bench.load.hls import is_hls
from tools.bench.load.report import Report, Spread
from tools.bench.load.run import Plan
from tools.bench.load.wire import PLAY, PUBLISH

F = TypeVar("F", bound=Callable[..., None])


def load_options(command: F) -> F:
    """Add the arguments and options that `play` and `publish` have in common."""
    for option in reversed(
        (
            click.argument("url"),
            click.option(
                "-n",
                "clients",
                type=click.IntRange(1),
                default=1,
                show_default=True,
                help="How many clients; {n} in URL is replaced by the number of each.",
            ),
            click.option(
                "--seconds", type=click.FloatRange(0.1), default=10.0, show_default=True, help="How long to measure."
            ),
            click.option(
                "--ramp",
                type=click.FloatRange(0),
                default=0.0,
                show_default=True,
                help="Seconds within which they connect.",
            ),
            click.option(
                "--settle",
                type=click.FloatRange(0),
                default=2.0,
                show_default=True,
                help="Seconds between the last join and the measurement.",
            ),
            click.option("--pid", type=int, help="The server's process, on this machine: measure its CPU and memory."),
            output_option,
        )
    ):
        command = option(command)
    return command


@click.command("play")
@load_options
@click.option("--probes", default=1, show_default=True, help="Players that read all frames, to measure delays.")
@click.option("--lazy", type=int, metavar="KBPS", help="Highest rate at which the others read; 0: never again.")
def play(url: str, probes: int, lazy: int | None, **plan: Any) -> None:
    """How does any server cope with many players?

    Play URL (http: with FLV or low-latency HLS, ws:, rtmp:) many times. Redirects are followed.
    """
    if lazy is not None and is_hls(url):
        raise click.UsageError("--lazy needs a URL for FLV or RTMP, not a playlist")
    _run(lambda hear: run.play(_plan(url, PLAY, **plan), probes, lazy, hear))


@click.command("publish")
@load_options
@click.option("--file", help="An FLV file to send in a loop; random frames by default.")
@click.option("--kbps", default=2100, show_default=True, help="The bit rate of random frames.")
@click.option("--fps", type=click.IntRange(1), default=FPS, show_default=True, help="Random pictures per second.")
@click.option("--sound/--no-sound", default=True, help="Whether to send random sound too.")
@click.option("--stamp", is_flag=True, help=f"Add the time to the pictures of {run.STAMPED} streams, for `play`.")
@click.option("--chunk", type=click.IntRange(1), default=4096, show_default=True, help="RTMP's chunk size.")
@click.option("--burst-ms", type=click.IntRange(0), default=0, help="Send the frames of so many ms in one write.")
def publish(
    url: str, file: str | None, kbps: int, fps: int, sound: bool, stamp: bool, chunk: int, burst_ms: int, **plan: Any
) -> None:
    """How does any server cope with many publishers?

    Publish to URL (rtmp:, or http: with POST), or to many of them. Redirects are followed.
    """

    def load(hear: Callable[[str], None]) -> Report:
        clip = read(file) if file else noise(kbps, fps, sound)
        return run.publish(_plan(url, PUBLISH, **plan), clip, stamp, chunk, burst_ms, hear)

    _run(load)


def _plan(url: str, known: Iterable[str], clients: int, ramp: float, settle: float, **rest: Any) -> Plan:
    if url.partition(":")[0] not in known:
        raise click.BadParameter(f"{url} begins with none of {', '.join(f'{scheme}:' for scheme in known)}")
    urls = [url.replace("{n}", str(number)) for number in range(clients)]
    return Plan(urls, ramp_s=ramp, settle_s=settle, **rest)


def _run(load: Callable[[Callable[[str], None]], Report]) -> None:
    console = Console(stderr=True)
    try:
        with console.status("") as status:
            report = load(status.update)
    except (OSError, ValueError, MeshError, psutil.Error) as error:
        raise click.ClickException(str(error)) from None
    if as_json():
        click.echo(json.dumps(asdict(report) | {"cores": report.cores, "cpu_us": report.cpu_us}))
    else:
        Console(highlight=False, width=None if sys.stdout.isatty() else 120).print(*_shown(report), sep="\n")
    if report.joined < report.clients:
        raise click.exceptions.Exit(1)


def _shown(report: Report) -> Iterable[Any]:
    yield f"{report.joined} of {report.clients} joined, {report.redirects} redirected; {report.seconds:.1f} s measured"
    spreads = table("", ">p50", ">p99", ">most")
    for name, unit, figures in (
        ("first byte", "ms", report.first_byte_ms),
        ("first keyframe", "ms", report.keyframe_ms),
        ("longest gap", "ms", report.gap_ms),
        ("delay", "ms", report.delay_ms),
        ("rate of each", "kb/s", report.kbps),
    ):
        if isinstance(figures, Spread):
            spreads.add_row(f"{name}, {unit}", *(f"{figure:.1f}" for figure in figures))
    yield spreads
    yield f"{report.mbps:.1f} Mb/s together"
    if report.cpu_us is not None and report.before and report.after:
        memory = f"{report.before.rss / 2**20:.1f} MiB, then {report.after.rss / 2**20:.1f}"
        yield f"server: {report.cores:.3f} cores, {report.cpu_us:.1f} µs per client and second; {memory}"
    for reason, count in report.errors.items():
        yield f"{count} x {reason}"
