"""Redis: runs a real redis-server, which tests can stop and kill."""

import os
import signal
import subprocess
from pathlib import Path
from types import TracebackType
from typing import Self

from tools.testbed.cluster import wait_until
from tools.testbed.ports import free_ports


class RedisServer:
    """A server on loopback that stores nothing on disk, and runs during the `with` block."""

    def __init__(self, directory: Path) -> None:
        self.port = free_ports()
        self.url = f"redis://127.0.0.1:{self.port}"
        self._directory = directory
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, *options: str) -> None:
        """Start it, with options as on its command line, and wait until it answers."""
        command = ["redis-server", "--port", str(self.port), "--bind", "127.0.0.1", "--save", "", *options]
        with (self._directory / "redis.log").open("ab") as log:
            self._process = subprocess.Popen([*command, "--dir", str(self._directory)], stdout=log, stderr=log)
        wait_until(lambda: self.cli("ping"), "redis-server answers")

    def cli(self, *words: str) -> list[str]:
        """The lines that redis-cli prints."""
        command = ["redis-cli", "-p", str(self.port), *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=120).stdout.splitlines()

    def hash(self, key: str) -> dict[str, str]:
        """The fields of a hash."""
        lines = self.cli("--no-raw", "hgetall", key) and self.cli("hgetall", key)
        return dict(zip(lines[::2], lines[1::2], strict=False))

    def signal(self, number: signal.Signals) -> None:
        """Send its process a signal."""
        assert self._process
        os.kill(self._process.pid, number)

    def kill(self) -> None:
        """Kill its process (`kill -9`)."""
        if self._process and self._process.poll() is None:
            self.signal(signal.SIGKILL)
            self._process.wait()

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.kill()
