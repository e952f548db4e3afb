"""Cluster: runs real nodes as processes on this machine, and asks, stops and kills them."""

import asyncio
import json
import os
import re
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request
import uuid
from collections.abc import Callable
from contextlib import closing, nullcontext
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from types import TracebackType
from typing import Any

from prometheus_client.parser import text_string_to_metric_families

from mesh.config.port import PORTS
from tools.testbed.network import Host, Network
from tools.testbed.ports import free_ports

ROOT = Path(__file__).resolve().parents[2]
PATIENCE_S = float(os.environ.get("PATIENCE_S", 180))
"""Seconds to wait for anything that should happen at once; many, because the machine may be busy."""
INTERRUPTS = 6
"""How often a node gets SIGINT in that time. Python 3.11 sometimes loses one while it starts."""

_OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def wait_until(holds: Callable[[], Any], what: str, patience_s: float = PATIENCE_S) -> Any:
    """Call `holds` every 50 ms until its result is true, and return that. Fails after `patience_s` seconds."""
    deadline = time.monotonic() + patience_s
    while not (value := holds()):
        assert time.monotonic() < deadline, f"{what}: not true after {patience_s} s"
        time.sleep(0.05)
    return value


async def eventually(holds: Callable[[], Any], what: str, patience_s: float = PATIENCE_S) -> float:
    """Like `wait_until`, for coroutines; return how long it took, in seconds."""
    began = time.perf_counter()
    await asyncio.to_thread(wait_until, holds, what, patience_s)
    return time.perf_counter() - began


class Node:
    """A node that runs as `python node.py`."""

    def __init__(
        self,
        name: str,
        directory: Path,
        overrides: dict[str, str],
        environ: dict[str, str],
        host: Host | None = None,
        path: Path | None = None,
    ) -> None:
        """`overrides` are the settings for `-s`, by `section.key`, and `path` is a configuration file for `-c`.

        `host` is the simulated host on which the node runs, if any.
        """
        self.name = name
        self.log_path = directory / f"{name}.log"
        self.address = host.address if host else "127.0.0.1"
        self.http_port = int(overrides["http.listen"].rpartition(":")[2])
        self.rtmp_port = int(overrides["rtmp.listen"].rpartition(":")[2])
        self.mesh_port = int(overrides["mesh.listen"].rpartition(":")[2])
        self.http = f"http://{self.address}:{self.http_port}"
        self.ws = f"ws://{self.address}:{self.http_port}"
        self.rtmp = f"rtmp://{self.address}:{self.rtmp_port}"
        self._host = host
        self._directory = Path(overrides["node.data_dir"])
        self.program = [sys.executable, str(ROOT / "node.py")]
        """The command without its options. Another program is a node of another version."""
        self._options = ["-c", str(path)] if path else []
        for key, value in overrides.items():
            self._options += ["-s", f"{key}={value}"]
        self._environ = environ
        self.process_group: int | None = None
        """0 gives the node a process group of its own, so that Ctrl-C in the terminal does not stop it."""
        self.process: subprocess.Popen[bytes] | None = None

    @property
    def pid(self) -> int:
        """The pid of its present or last process."""
        assert self.process
        return self.process.pid

    @property
    def running(self) -> bool:
        """Whether its process is running."""
        return self.process is not None and self.process.poll() is None

    @property
    def log(self) -> str:
        """Everything that it has logged, also before restarts."""
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def start(self) -> None:
        """Start its process, without waiting until it is ready."""
        with self.log_path.open("ab") as log, self._host.entered() if self._host else nullcontext():
            self.process = subprocess.Popen(
                [*self.program, *self._options],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env=self._environ,
                process_group=self.process_group,
            )

    def get(self, path: str) -> tuple[int, bytes]:
        """The status and body of a GET request; the status is 0 if the node cannot be reached."""
        try:
            with _OPENER.open(self.http + path, timeout=5) as reply:
                return reply.status, reply.read()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read()
        except OSError:
            return 0, b""

    def post(self, path: str) -> tuple[int, bytes]:
        """The status and body of a POST request, sent from the node's own host with its admin token."""
        return self.request("POST", path)

    def request(self, method: str, path: str) -> tuple[int, bytes]:
        """Like `post`, for any method."""
        with self._host.entered() if self._host else nullcontext():
            connection = HTTPConnection(self.address, self.http_port, timeout=5, source_address=("127.0.0.1", 0))
            with closing(connection):
                token = (self._directory / "admin").read_text()
                connection.request(method, path, headers={"Authorization": f"Bearer {token}"})
                reply = connection.getresponse()
                return reply.status, reply.read()

    def json(self, path: str) -> Any:
        """The JSON in the response to a GET request; None if the status is not 200."""
        status, body = self.get(path)
        return json.loads(body) if status == 200 else None

    def metric(self, name: str, **labels: str) -> float:
        """The sum of a metric's samples that have these labels. Fails if the node has no such metric."""
        page = wait_until(lambda: self.get("/metrics")[1], f"the metrics of {self.name}").decode()
        (family,) = (it for it in text_string_to_metric_families(page) if it.name == name.removesuffix("_total"))
        return sum(sample.value for sample in family.samples if labels.items() <= sample.labels.items())

    def sees(self, *names: str) -> bool:
        """Whether it considers exactly the nodes with these names alive."""
        answer = self.json("/api/v1/nodes")
        return answer is not None and sorted(names) == sorted(
            node["name"] for node in answer["nodes"] if node["status"] == "alive"
        )

    def stream(self, key: str) -> dict[str, Any] | None:
        """The row of `/api/v1/streams` with this key."""
        answer = self.json("/api/v1/streams") or {"streams": []}
        return next((row for row in answer["streams"] if row["stream"] == key), None)

    def ready(self) -> bool:
        """Whether `/readyz` answers 200. Fails if the process has ended."""
        assert self.running, f"{self.name} ended with {self.process and self.process.returncode}:\n{self.log[-2000:]}"
        return self.get("/readyz")[0] == 200

    def signal(self, number: signal.Signals) -> None:
        """Send its process a signal."""
        if self.process:
            self.process.send_signal(number)

    def wait(self, patience_s: float = PATIENCE_S) -> int:
        """Wait for its exit code."""
        assert self.process
        return self.process.wait(patience_s)

    def stop(self) -> int | None:
        """Stop it like Ctrl-C does, and return its exit code; None if it had to be killed."""
        self.signal(signal.SIGCONT)
        self.signal(signal.SIGINT)
        return self.ended()

    def ended(self) -> int | None:
        """Wait until it has ended after SIGINT, and return its exit code; None if it has to be killed."""
        for _ in range(INTERRUPTS):
            try:
                return self.wait(PATIENCE_S / INTERRUPTS)
            except subprocess.TimeoutExpired:
                self.signal(signal.SIGINT)
        self.kill()
        return None

    def kill(self) -> None:
        """Kill its process (`kill -9`)."""
        self.signal(signal.SIGKILL)
        self.wait()


class Cluster:
    """Nodes of one mesh. The end of the `with` block stops them, and fails if one had an error."""

    def __init__(self, directory: Path, network: Network | None = None, **settings: str) -> None:
        """`settings` are for every node: `stream__linger_s="1"` is `-s stream.linger_s=1`.

        With a `network`, each node runs on its host with the same name, otherwise on loopback.
        """
        self.nodes: dict[str, Node] = {}
        self._directory = directory
        self._network = network
        self._settings = {key.replace("__", "."): value for key, value in settings.items()}
        self._mesh = f"test-{uuid.uuid4().hex[:8]}"

    def __getitem__(self, name: str) -> Node:
        return self.nodes[name]

    def create(self, name: str, path: Path | None = None, **settings: str) -> Node:
        """Create a node without starting it; `path` is its configuration file. The first node is the others' seed."""
        seeds = [f"{node.address}:{node.mesh_port}" for node in self.nodes.values()][:1]
        host = self._network[name] if self._network else None
        address = host.address if host else "127.0.0.1"
        overrides = {
            "node.name": name,
            "node.data_dir": str(self._directory / f"data-{name}"),
            **{port.key: f"{address}:{free_ports()}" for port in PORTS.values() if not port.tls},
            "mesh.listen": f"{address}:{free_ports(3)}",
            "mesh.name": self._mesh,
            "mesh.mdns": "false",
            "auth.admin": "a-token-of-the-operator",  # lets nodes accept commands from each other
            "balance.limits": "{lag_ms = 10000}",  # or a busy machine would make nodes refuse clients
            "mesh.seeds": ",".join(seeds),
        }
        if host:  # in a container, private addresses are not trusted by themselves
            overrides["auth.private"] = f"{address.rpartition(chr(46))[0]}.0/24"
        overrides |= self._settings | {key.replace("__", "."): value for key, value in settings.items()}
        environ = {key: value for key, value in os.environ.items() if not key.startswith("MESH_")}
        environ["SSL_CERT_FILE"] = os.devnull  # to load the system's certificates takes a tenth of a start
        environ["XDG_STATE_HOME"] = str(self._directory / "state")
        self.nodes[name] = Node(name, self._directory, overrides, environ, host, path)
        return self.nodes[name]

    def start(self, *names: str, **settings: str) -> list[Node]:
        """Start nodes with these names, and wait until all running nodes see each other."""
        started = [self.nodes.get(name) or self.create(name, **settings) for name in names]
        for node in started:
            node.start()
        for node in started:
            wait_until(node.ready, f"{node.name} ready")
        self.settle()
        return started

    def settle(self) -> None:
        """Wait until each running node considers exactly the running ones alive."""
        alive = [node for node in self.nodes.values() if node.running]
        for node in alive:
            wait_until(partial(node.sees, *(n.name for n in alive)), f"{node.name} sees all others")

    def stop(self) -> dict[str, int | None]:
        """Stop all running nodes, and return their exit codes by name; None for a node that had to be killed."""
        running = [node for node in self.nodes.values() if node.running]
        for node in running:
            node.signal(signal.SIGCONT)
            node.signal(signal.SIGINT)
        return {node.name: node.ended() for node in running}

    def __enter__(self) -> "Cluster":
        self._directory.mkdir(exist_ok=True)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        codes = self.stop()
        if isinstance(error, Exception):
            for node in self.nodes.values():
                print(f"\n--- {node.name} ---\n{node.log[-4000:]}")
            return
        assert set(codes.values()) <= {0}, f"exit codes {codes}, expected 0"
        for node in self.nodes.values():
            trace = re.search(r"Traceback[^\0]*", node.log)
            assert not trace, f"{node.name} wrote\n{trace and trace[0][:3000]}"
