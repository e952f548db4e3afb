"""HLS: measures the CPU time of responses and of low-latency players, compared with bare aiohttp and MediaMTX."""

import asyncio
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urljoin

import click
import uvloop

from tools.bench.load.process import cost
from tools.bench.opponents import servers
from tools.bench.stage import STREAM, alone, footage, played, publishing, running
from tools.bench.table import tell
from tools.testbed.ports import free_ports

REQUESTS = {"playlist": 20_000, "segment": 3000}
"""Requests of each kind in one run."""
CONNECTIONS = 20


class Connection:
    """A client that keeps its connection open, as players do."""

    def __init__(self, port: int) -> None:
        self._port = port
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def get(self, path: str) -> bytes:
        """Request a path, and return the body of the response. The status must be 200."""
        if self._streams is None:
            self._streams = await asyncio.open_connection("127.0.0.1", self._port, limit=1 << 22)
        reader, writer = self._streams
        writer.write(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1:{self._port}\r\n\r\n".encode())
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        assert head.startswith("HTTP/1.1 200"), f"{path}: {head}"
        if length := re.search(r"Content-Length: (\d+)", head):
            return await reader.readexactly(int(length[1]))
        chunks = []
        while chunk := (await reader.readexactly(int(await reader.readline(), 16) + 2))[:-2]:
            chunks.append(chunk)
        return b"".join(chunks)


async def _requests_us(port: int, pid: int, path: str, count: int) -> float:
    """The CPU time of a server for one request, in µs."""

    async def ask(connection: Connection, count: int) -> None:
        for _ in range(count):
            await connection.get(path)

    connections = [Connection(port) for _ in range(CONNECTIONS)]
    await asyncio.gather(*[ask(connection, 5) for connection in connections])
    before = cost(pid).cpu_s
    await asyncio.gather(*[ask(connection, count // CONNECTIONS) for connection in connections])
    return (cost(pid).cpu_s - before) * 1e6 / count


class Origin(NamedTuple):
    """A server with a stream as HLS."""

    port: int
    pid: int
    first: str
    """The path of its first playlist."""

    async def join(self) -> tuple[Connection, str, str]:
        """Begin to play; return the connection, and the path and text of the media playlist with the video."""
        connection = Connection(self.port)
        path = urljoin(self.first, (await connection.get(self.first)).decode().split()[-1])
        return connection, path, (await connection.get(path)).decode()

    async def newest(self, answer: str) -> tuple[str, bytes]:
        """The path and the bytes of the "playlist", or of its newest "segment"."""
        connection, path, text = await self.join()
        path = path if answer == "playlist" else urljoin(path, re.findall(r"(?m)^\w.*", text)[-1])
        return path, await connection.get(path)


def _players_us(origin: Origin, count: int, seconds: float) -> float:
    """The CPU time of a server for a low-latency player, in µs per second."""
    url = f"http://127.0.0.1:{origin.port}{origin.first}"
    return float(played(url, count, "--ramp", 2, "--seconds", seconds, "--pid", origin.pid)["cpu_us"])


@contextmanager
def _plain(directory: Path, *bodies: bytes) -> Iterator[tuple[int, int]]:
    """Run bare aiohttp, which answers with these bodies, during the block; yields its port and pid."""
    port, files = free_ports(), [directory / f"{number}" for number in range(len(bodies))]
    for file, body in zip(files, bodies, strict=True):
        file.write_bytes(body)
    with running(sys.executable, "-m", "tools.bench.opponents.plain", str(port), *map(str, files)) as process:
        assert process.stdout and process.stdout.readline()  # it listens
        yield port, process.pid


def _answer_us(origin: Origin, answer: str, requests: int) -> float:
    path, _ = uvloop.run(origin.newest(answer))
    return uvloop.run(_requests_us(origin.port, origin.pid, path, requests))


def _rows(what: str, runs: list[dict[str, float]]) -> Iterator[tuple[str, ...]]:
    medians = {name: statistics.median(run[name] for run in runs) for name in runs[0]}
    return ((what, name, f"{us:.0f}", f"{medians['node'] / us:.2f}") for name, us in medians.items())


def _measure(
    origins: dict[str, Origin], directory: Path, count: int, runs: int, seconds: float
) -> Iterator[tuple[str, ...]]:
    """Measure each kind of load, at all servers alternately."""
    for answer, requests in REQUESTS.items():
        with _plain(directory, uvloop.run(origins["node"].newest(answer))[1]) as (port, pid):
            figures = [
                {name: _answer_us(origin, answer, requests) for name, origin in origins.items()}
                | {"bare aiohttp": uvloop.run(_requests_us(port, pid, "/0", requests))}
                for _ in range(runs)
            ]
        yield from _rows(answer, figures)
    figures = [{name: _players_us(it, count, seconds) for name, it in origins.items()} for _ in range(runs)]
    yield from _rows(f"a second of one of {count} players", figures)


@click.command()
@click.option("-n", "count", default=500, show_default=True, help="Low-latency players.")
@click.option("--runs", default=5, show_default=True)
@click.option("--seconds", default=10.0, show_default=True, help="For which the players are measured.")
@click.option("--mediamtx", metavar="PROGRAM", type=click.Path(exists=True, resolve_path=True))
def hls(count: int, runs: int, seconds: float, mediamtx: str) -> None:
    """How much CPU time do playlists, segments and low-latency players need?

    The stream has 2.1 Mb/s.
    """
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        file, origins = footage(directory), {}
        starts = {"node": (alone(directory), ".m3u8")}
        if mediamtx:
            starts["MediaMTX"] = servers.mediamtx(directory, mediamtx), "/index.m3u8"
        for name, (start, suffix) in starts.items():
            server = stack.enter_context(start)
            stack.enter_context(publishing(f"{server.url}/bench", "--file", file))
            origins[name] = Origin(server.http_port, server.pid, f"/{STREAM}{suffix}")
        time.sleep(3)
        for origin in origins.values():
            uvloop.run(origin.join())
        time.sleep(15)  # until the playlists have their full length
        columns = "request", "server", ">µs of CPU", ">node / this"
        tell("HLS", columns, _measure(origins, directory, count, runs, seconds))
