import ctypes
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import psutil
import pytest

from mesh.errors import MediaError
from mesh.net.codecs import sandbox
from mesh.net.codecs.sandbox import Sandbox
from tests.net.asynctest import asynctest, until

PROGRAM = """
import os, resource, socket, time
from mesh.errors import MediaError
from mesh.net.codecs.sandbox import HEAD, serve

def answer(expression):
    try:
        return str(eval(expression)).encode()
    except Exception as error:
        raise MediaError(type(error).__name__)

serve(answer, str, 256 << 20, 0.2)
"""
"""Does whatever it is told, like a library that an attacker has taken over."""
FORBIDDEN = {
    "open(f'/proc/{os.getppid()}/environ')": "OSError",
    "socket.socket()": "OSError",
    "os.fork() or os._exit(0)": "BlockingIOError",
    "resource.setrlimit(resource.RLIMIT_NOFILE, (9, 9))": "ValueError",
    "bytes(256 << 20)": "MemoryError",
}


@pytest.fixture(autouse=True)
def program(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "obedient.py").write_text(PROGRAM)
    monkeypatch.syspath_prepend(tmp_path)


@pytest.fixture
def inheritable() -> Iterator[int]:
    """A descriptor like those that a worker has inherited."""
    with open(os.devnull) as file:
        os.set_inheritable(file.fileno(), True)
        yield file.fileno()


@asynctest
async def test_a_program_has_nothing_of_the_node_and_can_get_nothing(monkeypatch: pytest.MonkeyPatch, inheritable: int):
    monkeypatch.setenv("MESH_SECRET", "a secret of this mesh")
    with closing(Sandbox("obedient")) as box:
        pid = await box.ask("os.getpid()")
        assert b"secret" not in await box.ask("os.environ.get('MESH_SECRET')")
        for expression, error in {**FORBIDDEN, f"os.fstat({inheritable})": "OSError"}.items():
            with pytest.raises(MediaError, match=error):
                await box.ask(expression)
        assert await box.ask("os.getpid()") == pid


@pytest.mark.skipif(ctypes.CDLL(None).syscall(sandbox.CREATE_RULESET, None, 0, 1) < 1, reason="needs Landlock")
@asynctest
async def test_a_program_makes_no_file_even_where_its_user_may():
    with closing(Sandbox("obedient")) as box, tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)
        with pytest.raises(MediaError, match="PermissionError"):
            await box.ask(f"os.mkdir('{folder}/x')")


@pytest.mark.parametrize(
    ("expression", "patience_s"),
    [
        ("os.abort()", 600),
        ("any(iter(int, 1))", 600),
        ("time.sleep(600)", 0.1),
        ("os.write(0, HEAD.pack(False, 1 << 31))", 600),
    ],
    ids=["crashes", "loops", "blocks", "lies"],
)
@asynctest
async def test_a_process_that_fails_is_replaced(monkeypatch: pytest.MonkeyPatch, expression: str, patience_s: float):
    with closing(Sandbox("obedient")) as box:
        pid = int(await box.ask("os.getpid()"))
        with monkeypatch.context() as patch, pytest.raises(MediaError, match="the codec "):
            patch.setattr(sandbox, "PATIENCE_S", patience_s)
            await box.ask(expression)
        await until(lambda: not psutil.pid_exists(pid))
        assert await box.ask("1 + 1") == b"2"


def test_the_process_of_a_node_loads_no_codec_library():
    subprocess.run([sys.executable, "-c", "import sys, mesh.main; sys.exit('av' in sys.modules)"], check=True)
    importing = [path for path in Path("mesh").rglob("*.py") if "import av\n" in path.read_text()]
    assert {path.parent for path in importing} == {Path("mesh/net/codecs")}
