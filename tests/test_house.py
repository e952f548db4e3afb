"""The conventions of this project: names, captions, and a test module for each module."""

import ast
import re
from pathlib import Path

import pytest

MODULES = [path for path in sorted(Path("mesh").rglob("*.py"))]
CODE = [
    *MODULES,
    Path("node.py"),
    *(path for path in sorted(Path("tools").rglob("*")) if path.is_file()),
]
CODE = [path for path in CODE if path.suffix not in (".pyc", ".js")]
TESTS = sorted(Path("tests").rglob("*.py"))

EMPTY_NAMES = {"manager", "handler", "helper", "helpers", "util", "utils", "base", "impl", "data", "info"}
"""Words that say nothing about a class or a module."""
TESTED_ELSEWHERE = {
    "mesh/net/metrics.py": "tests/net/admin/test_metrics.py",
    "mesh/net/admin/console.py": "tests/test_node.py",
    "mesh/config/port.py": "tests/net/test_service.py",
    "mesh/config/settings.py": "tests/net/clients/hls/test_routes.py",
    **{
        f"mesh/media/coding/{name}.py": "tests/media/coding/test_video.py"
        for name in ("__init__", "h264", "hevc", "av1", "vp9")
    },
    **{
        f"mesh/media/coding/{name}.py": "tests/media/coding/test_audio.py"
        for name in ("aac", "mp3", "opus", "flac", "ac3")
    },
    "mesh/formats/pes.py": "tests/formats/test_ts_demuxer.py",
    "mesh/formats/psi.py": "tests/formats/test_ts_demuxer.py",
    "mesh/formats/selection.py": "tests/formats/test_mp4.py",
    "mesh/hls/reload.py": "tests/net/clients/hls/test_routes.py",
    "mesh/net/clients/hls/stream.py": "tests/net/clients/hls/test_routes.py",
    "mesh/net/clients/hls/packager.py": "tests/net/clients/hls/test_routes.py",
    "mesh/formats/format.py": "tests/stream/test_muxed.py",
    "mesh/leadership/context.py": "tests/leadership/test_leadership.py",
    "mesh/net/admin/api.py": "tests/e2e/test_api.py",
    "mesh/net/admin/openapi.py": "tests/e2e/test_openapi.py",
    "mesh/net/peers/fetch.py": "tests/net/peers/test_relay.py",
    "mesh/net/clients/http.py": "tests/e2e/test_fidelity.py",
    "mesh/net/sessions/player.py": "tests/net/sessions/test_fanout.py",
    "mesh/net/clients/rtmp.py": "tests/e2e/test_clients.py",
    "mesh/net/clients/forwarding.py": "tests/net/clients/test_http_sessions.py",
    "mesh/net/clients/output.py": "tests/net/clients/test_connection.py",
    "mesh/net/clients/errors.py": "tests/net/clients/test_http.py",
    "mesh/net/admin/persisted.py": "tests/net/admin/test_mirror.py",
    "mesh/net/admin/holdings.py": "tests/e2e/test_api.py",
    "mesh/node.py": "tests/e2e/test_death.py",
}
"""Modules that join others and sockets: only whole nodes put them to the test."""


def words(name: str) -> set[str]:
    return {word.lower() for word in re.findall(r"[A-Z]?[a-z0-9]+|[A-Z]+(?![a-z])", name)}


def has_code(path: Path) -> bool:
    """Whether there is anything to test: a module that only declares has no function."""
    return any(
        isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) for node in ast.walk(ast.parse(path.read_text()))
    )


@pytest.mark.parametrize("path", CODE, ids=str)
def test_a_file_begins_with_its_caption(path):
    caption = (ast.get_docstring(ast.parse(path.read_text())) or "").partition("\n\n")[0]
    assert re.fullmatch(r"[^\n]+[.?]", caption), "a docstring whose first line is one sentence"


@pytest.mark.parametrize("path", CODE, ids=str)
def test_names_say_something(path):
    classes = [node.name for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.ClassDef)]
    for name in [path.stem, *classes]:
        assert not words(name) & EMPTY_NAMES, name


@pytest.mark.parametrize("path", [path for path in MODULES if has_code(path)], ids=str)
def test_a_module_has_its_test_module(path):
    own = Path("tests", *path.parts[1:-1], f"test_{path.name}")
    assert own.exists() or Path(TESTED_ELSEWHERE.get(str(path), "nowhere")).exists()


@pytest.mark.parametrize("path", [path for path in TESTS if path.name.startswith("test_")], ids=str)
def test_a_test_module_mirrors_its_module(path):
    mirrored = Path(*path.parts[1:-1], path.name.removeprefix("test_"))
    whole = path.parent in (Path("tests"), Path("tests/e2e"), Path("tests/sim"))
    assert whole or Path("mesh", mirrored).exists() or mirrored.exists()


def test_tools_import_no_tests():
    importing = re.compile(r"^\s*(from|import) tests\b", re.MULTILINE)
    assert [str(path) for path in CODE if importing.search(path.read_text())] == []


def test_tasks_are_started_in_one_place():
    """Whatever else starts one can end the node with an error, or lose the error."""
    starts = re.compile(r"\b(create_task|ensure_future|TaskGroup|run_coroutine_threadsafe)\b")
    assert [str(path) for path in MODULES if starts.search(path.read_text())] == ["mesh/net/loop.py"]
