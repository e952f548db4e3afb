"""The commands that `pip install` brings; tests/e2e has what a node does with its options."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from mesh.main import notify

BIN = Path(sys.executable).parent


@pytest.mark.parametrize(
    ("command", "says"),
    [
        (["mediamesh", "--version"], "Mediamesh 0."),
        (["meshctl", "--version"], "meshctl 0."),
        (["mediamesh", "-s", "node.nmae=a"], "mediamesh: -s node.nmae: "),
        (["mediamesh", "--config", "a.toml"], "mediamesh: a.toml: no such file"),
        (["mediamesh", "a.toml"], "mediamesh: a.toml: no such file"),
    ],
)
def test_the_commands_run_from_anywhere(tmp_path, command, says):
    ran = subprocess.run([BIN / command[0], *command[1:]], cwd=tmp_path, capture_output=True, text=True, timeout=60)
    assert (ran.stdout + ran.stderr).startswith(says)


@pytest.mark.parametrize("abstract", [False, True])
def test_systemd_is_told_that_the_node_is_ready(tmp_path, monkeypatch, abstract):
    name = f"mediamesh-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{name}" if abstract else str(tmp_path / name))
        monkeypatch.setenv("NOTIFY_SOCKET", f"@{name}" if abstract else str(tmp_path / name))
        notify("READY=1")
        assert manager.recv(100) == b"READY=1"
