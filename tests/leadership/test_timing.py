import ast
import re
from inspect import getsource
from itertools import pairwise
from pathlib import Path
from types import ModuleType

from mesh.gossip import detector
from mesh.leadership import timing
from mesh.relay import stall


def rows(module: ModuleType, prefix: str = "") -> list[str]:
    """The constants of a module as rows of a table; with a prefix, only those in seconds."""
    return [
        f"| `{prefix}{name.id}` | {getattr(module, name.id):g} | {' '.join(says.value.value.split())} |"
        for statement, says in pairwise(ast.parse(getsource(module)).body)
        if isinstance(statement, ast.Assign) and isinstance(name := statement.targets[0], ast.Name)
        if isinstance(says, ast.Expr) and isinstance(says.value, ast.Constant)
        if name.id.endswith("_S") or not prefix
    ]


def test_the_page_has_the_times_of_a_failover_as_they_are() -> None:
    table = re.findall(r"^\| `[\w.]+_(?:S|FRAMES)`.*", Path("docs/continuity.md").read_text(), re.MULTILINE)
    assert table == [*rows(timing), *rows(stall, "stall."), *rows(detector, "detector.")]
