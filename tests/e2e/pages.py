"""The code blocks in docs/, and simulated hosts on which their commands run as printed."""

import asyncio
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from types import TracebackType

from tools.testbed.cluster import ROOT, wait_until
from tools.testbed.network import Host


def block(page: str, beginning: str) -> str:
    """The code that begins with these words on the page with this name."""
    return re.search(rf"```\w*\n({re.escape(beginning)}.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)[1]


async def until(holds: Callable[[], object], what: str) -> None:
    """Wait in a thread, because `holds` runs a command."""
    await asyncio.to_thread(wait_until, holds, what)


class Shell:
    """The commands of a page at a host with a checkout, until the end of the `with` block."""

    def __init__(self, name: str, host: Host, directory: Path, hosts: str, words: dict[str, str]) -> None:
        """`hosts` are lines of `/etc/hosts` for the commands, and `words` are replaced in them."""
        for file in ROOT.iterdir():
            if not (directory / file.name).exists():
                (directory / file.name).symlink_to(file)
        self._name = name
        self._host = host
        self._directory = directory
        self._words = words
        self._hosts = directory / "hosts"
        self._hosts.write_text(f"127.0.0.1 localhost\n{hosts}")
        self._running = ExitStack()

    def here(self, text: str) -> str:
        """The text as a user would adapt it to this host."""
        for word, ours in self._words.items():
            text = text.replace(word, ours)
        return text

    def said(self, command: str) -> str:
        """Run a command until it ends, and return what it prints."""
        return self._start(command, subprocess.PIPE).communicate()[0]

    def stay(self, command: str) -> None:
        """Run a command until the end of the block; pytest shows its output if the test fails."""
        process = self._start(command, None)
        self._running.callback(process.wait)
        self._running.callback(os.killpg, process.pid, signal.SIGTERM)

    def _start(self, command: str, output: int | None) -> subprocess.Popen[str]:
        own = f"{self._directory}/{self._name}"
        environ = {
            "PATH": f"{Path(sys.executable).parent}:/usr/sbin:/usr/bin:/bin",
            "MESH_NODE_DRAIN_S": "0",  # the test ends without waiting for players
            "MESH_BALANCE_LIMITS": "{lag_ms = 10000}",  # or a busy machine would make nodes refuse clients
            "XDG_STATE_HOME": own,
            "RUNTIME_DIRECTORY": own,
            "MESH_NODE_NAME": self._name,  # all hosts have the name and the files of this machine
        }
        if (token := Path(own, "8080")).exists():  # nodes of other tests may have this port, too
            environ["MESHCTL_TOKEN"] = token.read_text()
        with self._host.entered():
            return subprocess.Popen(
                ["unshare", "--mount", "bash", "-c", f"mount --bind {self._hosts} /etc/hosts; {self.here(command)}"],
                cwd=self._directory,
                env=environ,
                process_group=0,
                text=True,
                stdout=output,
                stderr=subprocess.STDOUT,
            )

    def __enter__(self) -> "Shell":
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._running.close()
