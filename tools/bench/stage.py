"""Stage: runs servers, publishers and players for measurements, each in its own process."""

import json
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import takewhile
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

import click

from tools.testbed import flv, testcard
from tools.testbed.cluster import ROOT, Cluster, Node, wait_until
from tools.testbed.ports import free_ports

BENCH = [sys.executable, str(ROOT / "tools/bench")]
STREAM = "live/bench"
URLS: dict[str, Callable[[Node], str]] = {
    "http": lambda node: f"{node.http}/{STREAM}.flv?redirect=0",
    "ws": lambda node: f"{node.ws}/{STREAM}.flv",
    "rtmp": lambda node: f"{node.rtmp}/{STREAM}",
}

F = TypeVar("F", bound=Callable[..., None])


def samples_option(command: F) -> F:
    """Add the option `--samples` to a command."""
    return click.option("--samples", metavar="FILE", help="Append every report to this file, a line of JSON each.")(
        command
    )


class Server(NamedTuple):
    """A server that is measured."""

    url: str
    pid: int
    http_port: int = 0


class Sample(NamedTuple):
    """The report of one load, and a description of what was measured."""

    what: dict[str, Any]
    report: dict[str, Any]

    def __getitem__(self, name: Any) -> Any:
        return self.report[name]


class Samples(list[Sample]):
    """All reports of a measurement. Each is also written to a file at once, if there is one."""

    def __init__(self, path: str | None) -> None:
        self._path = path

    def take(self, report: dict[str, Any], **what: Any) -> dict[str, Any]:
        """Store a report, and return it; `what` describes it."""
        self.append(Sample(what, report))
        if self._path:
            with open(self._path, "a") as file:
                print(json.dumps(what | {"report": report}), file=file)
        return report


@contextmanager
def running(*command: str) -> Iterator[subprocess.Popen[str]]:
    """Run a command during the block."""
    process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, cwd=ROOT)
    try:
        yield process
    finally:
        process.terminate()
        process.communicate()


@contextmanager
def publishing(url: str, *options: Any) -> Iterator[None]:
    """Publish to `url` during the block."""
    with running(*BENCH, "publish", url, "--seconds", "86400", *map(str, options)) as process:
        time.sleep(1.5)
        assert process.poll() is None, f"cannot publish to {url}"
        yield


def footage(directory: Path) -> Path:
    """Write an FLV file with 8 s of the test card at 2.1 Mb/s. MediaMTX parses pictures, and refuses random ones."""
    tags = takewhile(lambda tag: tag.timestamp < 8000, testcard.tags(1280, 720, 30, 2120))
    file = directory / "footage.flv"
    file.write_bytes(flv.HEADER + b"".join(tag.encode() for tag in tags))
    return file


def load(kind: str, url: str, *options: Any) -> dict[str, Any]:
    """Run `tools/bench play` or `publish` (`kind`), and return its report."""
    command = [*BENCH, kind, url, "-o", "json", *map(str, options)]
    done = subprocess.run(command, capture_output=True, text=True, cwd=ROOT)
    assert done.stdout, done.stderr
    report: dict[str, Any] = json.loads(done.stdout)
    return report


def played(url: str, count: int, *options: Any) -> dict[str, Any]:
    """The report of so many players of a stream of 2.1 Mb/s. Fails unless all of them have kept up."""
    report = load("play", url, "-n", count, *options)
    assert report["joined"] == count and not report["errors"], report
    assert report["mbps"] > 1.8 * count and report["gap_ms"][-1] < 2000, f"the players fell behind: {report}"
    return report


@contextmanager
def floor(form: str, passes: float, kbps: int) -> Iterator[Server]:
    """Run the floor of the fan-out (`tools.bench.opponents.floor`) during the block."""
    port = free_ports()
    arguments = map(str, (port, form, passes, kbps))
    with running(sys.executable, "-m", "tools.bench.opponents.floor", *arguments) as process:
        assert process.stdout and process.stdout.readline()  # it listens
        yield Server(f"tcp://127.0.0.1:{port}", process.pid)


@contextmanager
def alone(directory: Path, **settings: str) -> Iterator[Server]:
    """Run one node during the block; `settings` are those of a `Cluster`."""
    with Cluster(Path(tempfile.mkdtemp(dir=directory)), **settings) as cluster:
        (node,) = cluster.start("a")
        yield Server(f"{node.rtmp}/live", node.pid, node.http_port)


def live(node: Node, count: int = 1) -> None:
    """Wait until the node knows `count` streams."""
    wait_until(lambda: len((node.json("/api/v1/streams") or {"streams": ()})["streams"]) >= count, f"{count} streams")


def median(reports: list[dict[str, Any]], figure: Callable[[dict[str, Any]], float]) -> float:
    """The median of a figure in these reports."""
    return statistics.median(map(figure, reports))
