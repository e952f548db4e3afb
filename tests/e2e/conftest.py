"""Three nodes that all tests share, and their logs where a test fails."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tools.testbed.cluster import Cluster
from tools.testbed.programs import TEST_SOURCE


@pytest.fixture(scope="session")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Nodes a, b and c, for tests that leave them as they were."""
    with Cluster(tmp_path_factory.mktemp("shared"), stream__linger_s="2", stream__hold_s="3") as cluster:
        cluster.start("a", "b", "c")
        yield cluster


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    """A mesh without nodes, for tests that stop and kill."""
    with Cluster(tmp_path) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def recording(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The path of a file with 40 s of the test source, the FILE in the examples of docs/."""
    path = str(tmp_path_factory.mktemp("recording") / "file.flv")
    subprocess.run([*(word for word in TEST_SOURCE if word != "-re"), "-t", "40", path], check=True)
    return path


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Any:
    report = yield
    if report.failed:
        for value in getattr(item, "funcargs", {}).values():
            for node in value.nodes.values() if isinstance(value, Cluster) else ():
                report.sections.append((f"node {node.name}", node.log[-4000:]))
    return report
