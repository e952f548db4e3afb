import os
import subprocess
import sys
from pathlib import Path

import pytest

from mesh import __version__
from mesh.cli.client import Client

MESHCTL = Path("tools/meshctl").resolve()


def launch(*args, cwd, command=(MESHCTL,), **env):
    return subprocess.run([*command, *args], cwd=cwd, env=os.environ | env, capture_output=True, text=True, timeout=120)


@pytest.mark.parametrize("command", [(MESHCTL,), (sys.executable, MESHCTL)], ids=["itself", "python"])
def test_the_launcher_works_from_any_directory(api, tmp_path, command):
    result = launch("nodes", cwd=tmp_path, command=command, MESHCTL_URL=api)
    assert result.stdout.startswith("NODE  ZONE  STATUS")
    assert result.returncode == 0


def test_the_launcher_works_through_a_link(api, tmp_path):
    (tmp_path / "meshctl").symlink_to(MESHCTL)
    assert launch("-u", api, "streams", cwd=tmp_path, command=("./meshctl",)).stdout.startswith("STREAM")


def test_piped_output_has_no_colours_and_is_not_cut(api, tmp_path):
    result = launch("streams", cwd=tmp_path, MESHCTL_URL=api, COLUMNS="40")
    assert "\x1b" not in result.stdout
    assert "h264 1280x720, aac 48000x2" in result.stdout


def test_a_node_that_cannot_be_reached_is_exit_code_1(tmp_path):
    result = launch("-u", "http://127.0.0.1:1", "nodes", cwd=tmp_path)
    assert (result.returncode, result.stdout) == (1, "")
    advice = "start a node there, or name another one with -u"
    assert result.stderr == f"Error: http://127.0.0.1:1 cannot be reached: connection refused; {advice}\n"


@pytest.mark.parametrize(
    "line", ["nosuch", "--nosuch", "-u", "nodes -o xml", "tree", "token", "kick", "config", "config check"]
)
def test_a_wrong_command_line_is_one_line_and_exit_code_2(run, line):
    result = run(*line.split())
    assert (result.exit_code, result.stdout, result.stderr.count("\n")) == (2, "", 1)
    assert result.stderr.endswith(" --help)\n")


def test_the_version_is_that_of_the_package(run):
    assert run("--version").output == f"meshctl {__version__}\n"


def test_every_command_has_a_whole_summary(run):
    summaries, _, examples = run().output.partition("Commands:\n")[2].partition("\n\n")
    assert [line for line in summaries.splitlines() if not line.endswith(".") or line.endswith("...")] == []
    assert "meshctl drain b" in examples


@pytest.mark.parametrize("command", ["streams", "sessions", "quality", "traffic"])
def test_an_empty_list_says_so(run, monkeypatch, command):
    monkeypatch.setattr(Client, "ask", lambda *_, **__: '{"streams":[],"sessions":[],"hops":[],"rows":[],"by":"node"}')
    assert run(command).output.startswith("no ")
