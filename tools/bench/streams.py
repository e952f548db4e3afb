"""Streams: measures one host with many streams and a player for each, beside what bare sockets need."""

import socket
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from statistics import median

import click

from mesh.net.descriptor import raise_limit
from tools.bench.load.run import STAMPED
from tools.bench.stage import alone, load, publishing
from tools.bench.table import tell

JOINS_PER_S = 50
"""How many publishers connect per second, and as many players. `tools/bench join --crowd` measures crowds."""
HOSTS = {
    "one": {},
    "shared": {"node__workers": "2"},
    "own": {"node__workers": "2", "node__worker_ports": "true"},
}
"""The settings for one worker, for two at a shared port, and for two that redirect to their own ports."""
READS, FRAMES, FRAME = 20, 4, bytes(3300)
"""A stream of 2.1 Mb/s as the floor sees it: reads per second, frames per read, and an average frame."""


def _run(host: str, count: int, burst_ms: int) -> tuple[float, ...]:
    """The players that stayed, their mean rate in kb/s, the host's cores, the median and longest delay in ms, and the
    longest time in ms for which any player got nothing."""
    ramp_s = count / JOINS_PER_S
    clients = "-n", count, "--ramp", ramp_s
    settings = {"cache__seconds": "1", "cache__total": "2GiB", "balance__limits": "{}"} | HOSTS[host]
    with (
        tempfile.TemporaryDirectory() as directory,
        alone(Path(directory), **settings) as server,
        publishing(f"{server.url}/{{n}}", *clients, "--stamp", "--burst-ms", burst_ms),
    ):
        url = f"http://127.0.0.1:{server.http_port}/live/{{n}}.flv?wait=10"
        report = load("play", url, *clients, "--settle", 4, "--probes", STAMPED, "--pid", server.pid)
    delay, _, longest = report["delay_ms"]
    stayed = min(report["joined"], count - sum(report["errors"].values()))
    return stayed, 1000 * report["mbps"] / count, report["cores"], delay, longest, report["gap_ms"][-1]


def _floor(streams: int) -> Counter[str]:
    """The cores that bare sockets need to publish, forward and play so many streams."""
    raise_limit()
    spent, buffer = Counter[str](), memoryview(bytearray(1 << 16))
    with ExitStack() as stack, socket.create_server(("127.0.0.1", 0)) as listener:

        def pair() -> tuple[socket.socket, socket.socket]:
            sender = stack.enter_context(socket.create_connection(listener.getsockname()))
            sender.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return sender, stack.enter_context(listener.accept()[0])

        paths = [(*pair(), *pair()) for _ in range(streams)]
        steps = {
            "publishers": lambda: [publisher.send(FRAME) for _ in range(FRAMES) for publisher, _, _, _ in paths],
            "server": lambda: [out.send(buffer[: source.recv_into(buffer)]) for _, source, out, _ in paths],
            "players": lambda: [player.recv_into(buffer) for _, _, _, player in paths],
        }
        for _ in range(2):  # the first second opens the windows of TCP
            spent.clear()
            for name, step in [*steps.items()] * READS:
                began = time.process_time()
                step()
                spent[name] += time.process_time() - began
    return spent


@click.command()
@click.option("-n", "count", default=1000, show_default=True, help="How many streams.")
@click.option("--host", type=click.Choice([*HOSTS]), default="own", show_default=True, help="One worker, or two.")
@click.option("--burst-ms", default=100, show_default=True, help="With 0, the publishers take a core for themselves.")
@click.option("--runs", default=5, show_default=True)
def streams(count: int, host: str, burst_ms: int, runs: int) -> None:
    """Can one host carry so many streams with a player each?

    They have 2.1 Mb/s, and are published over RTMP and played over HTTP.
    """
    figures = [_run(host, count, burst_ms) for _ in range(runs)]
    rows = [*enumerate(figures, 1), ("median", tuple(map(median, zip(*figures, strict=True))))]
    floor = _floor(count)
    tell(
        f"{count} streams; times in ms",
        ("run", ">players", ">kb/s", ">cores", ">times the floor", ">delay", ">longest", ">longest gap"),
        [
            f"{run} {players:.0f} {kbps:.0f} {cores:.2f} {cores / floor['server']:.1f}".split()
            + [f"{ms:.0f}" for ms in times]
            for run, (players, kbps, cores, *times) in rows
        ],
    )
    tell("cores for bare sockets", [f">{name}" for name in floor], [[f"{it:.2f}" for it in floor.values()]])
