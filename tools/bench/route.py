"""Redirects: measures how long an HTTP player waits for one, compared with a bare aiohttp server in the same run.

Players send requests at a fixed rate, even if the server is slow, and each on its own connection. Each delay begins at
the time when the request was due, even if it was sent later. So a server that stalls cannot hide its delays.

Run as `python -m tools.bench.route PORT`, it is the bare server, which no node can beat.
"""

import select
import socket
import statistics
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import click
import psutil
from aiohttp import web
from rich.console import Console

from tools.bench.stage import STREAM, live, publishing, running
from tools.bench.table import titled
from tools.testbed.cluster import Cluster, wait_until
from tools.testbed.ports import free_ports

HOST = "127.0.0.1"
PATIENCE_S = 10.0


class Row(NamedTuple):
    """The results of one run with one server; delays in ms."""

    server: str
    p50: float
    p99: float
    most: float
    cpu_us: float
    """The CPU time of the server for each response, in µs."""
    answers: str


@dataclass
class Answers:
    """The responses of a server, and their delays in seconds."""

    statuses: Counter[int] = field(default_factory=Counter)
    """Number of responses by status; 0 stands for no response."""
    delays: list[float] = field(default_factory=list)

    def take(self, player: "Player") -> None:
        """Read and count the response to one player; its head arrives in a single TCP segment."""
        head = b""
        with player.sock as sock, suppress(OSError):
            head = sock.recv(4096)
        self.statuses[int(head.split(b" ", 2)[1]) if head else 0] += 1
        self.delays.append(time.monotonic() - player.due)


class Player(NamedTuple):
    """One request that waits for its response."""

    sock: socket.socket
    due: float


def measure(directory: Path, rate: float, seconds: float, runs: int) -> Iterator[Row]:
    """Measure the node and the bare server alternately."""
    bare, command = free_ports(), (sys.executable, "-m", "tools.bench.route")
    with Cluster(directory) as cluster, running(*command, str(bare)):
        cluster.create("a", node__zone="east")
        cluster.create("b", node__zone="west")
        a, b = cluster.start("a", "b")
        wait_until(lambda: ask(bare, "/", 1, 1).statuses[302], "the bare server answers")
        with publishing(f"{a.rtmp}/{STREAM}"):
            live(b)
            for _ in range(runs):
                for server, port in ("node", b.http_port), ("bare aiohttp", bare):
                    yield _row(server, port, rate, seconds)


def median(server: str, rows: list[Row]) -> Row:
    """The median of each figure of a server."""
    figures = [row[1:5] for row in rows if row.server == server]
    return Row(server, *map(statistics.median, zip(*figures, strict=True)), f"median of {len(figures)}")


def ask(port: int, target: str, rate: float, seconds: float) -> Answers:
    """Send `rate` requests per second to a server on this machine, with as little CPU time as possible."""
    request = f"GET {target} HTTP/1.1\r\nHost: {HOST}:{port}\r\nConnection: close\r\n\r\n".encode()
    answers, poll, open_ = Answers(), select.epoll(), dict[int, Player]()
    began = time.monotonic()
    dues = [began + number / rate for number in reversed(range(round(rate * seconds)))]
    while dues or open_:
        while dues and dues[-1] <= time.monotonic():
            player = Player(_connecting(port), dues.pop())
            open_[player.sock.fileno()] = player
            poll.register(player.sock, select.EPOLLOUT)
        events = poll.poll(max(0.0, dues[-1] - time.monotonic()) if dues else PATIENCE_S)
        for file, event in events:
            if event == select.EPOLLOUT:
                open_[file].sock.send(request)
                poll.modify(file, select.EPOLLIN)
            else:
                answers.take(open_.pop(file))
        if not events and not dues:
            answers.statuses[0] += len(open_)
            break
    return answers


def serve(port: int) -> None:
    """Redirect all requests, until terminated."""

    async def found(request: web.Request) -> web.Response:
        raise web.HTTPFound("http://127.0.0.1:8080/live/x.flv?via=b")

    site = web.Application()
    site.add_routes([web.get("/{path:.*}", found)])
    web.run_app(site, host=HOST, port=port, access_log=None, print=None)


def _row(server: str, port: int, rate: float, seconds: float) -> Row:
    busy = _cpu_s(port)
    answers = ask(port, f"/{STREAM}.flv?zone=east", rate, seconds)
    cost = (_cpu_s(port) - busy) / len(answers.delays)
    delays = sorted(delay * 1000 for delay in answers.delays)
    p50, p99, most = (delays[min(int(len(delays) * share), len(delays) - 1)] for share in (0.5, 0.99, 1))
    said = ", ".join(f"{count} x {status}" for status, count in answers.statuses.items())
    return Row(server, p50, p99, most, cost * 1e6, said)


def _connecting(port: int) -> socket.socket:
    sock = socket.socket()
    sock.setblocking(False)
    sock.connect_ex((HOST, port))
    return sock


def _cpu_s(port: int) -> float:
    """The CPU time of the process that listens on this port, in seconds since its start."""
    (pid,) = {it.pid for it in psutil.net_connections("tcp") if it.status == "LISTEN" and it.laddr.port == port}
    times = psutil.Process(pid).cpu_times()
    return times.user + times.system


@click.command()
@click.option("--rate", default=500.0, show_default=True, help="Requests per second.")
@click.option("--seconds", default=5.0, show_default=True, help="How long each run takes.")
@click.option("--runs", default=7, show_default=True, help="Runs of each server, alternately.")
def route(rate: float, seconds: float, runs: int) -> None:
    """How long does an HTTP player wait for its redirect?

    The node is compared with a bare aiohttp server.
    """
    table = titled(f"redirects at {rate:g}/s, ms", "server", ">median", ">p99", ">most", ">CPU each, µs", "answers")
    with tempfile.TemporaryDirectory() as directory:
        rows = list(measure(Path(directory), rate, seconds, runs))
    for row in (*rows, median("node", rows), median("bare aiohttp", rows)):
        table.add_row(row.server, *(f"{cell:.2f}" for cell in row[1:4]), f"{row.cpu_us:.0f}", row.answers)
    Console().print(table)


if __name__ == "__main__":
    serve(int(sys.argv[1]))
