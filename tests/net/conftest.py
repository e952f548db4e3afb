"""Fixtures for tests with whole nodes."""

import gc
from collections.abc import Iterator

import pytest

from mesh.net.peers.questions import Questions


@pytest.fixture(autouse=True)
def no_wait_for_sound(monkeypatch: pytest.MonkeyPatch) -> None:
    """Most of these streams have no sound, and players begin without waiting for it."""
    monkeypatch.setattr("mesh.stream.log.SETTLE_MS", 0)
    monkeypatch.setattr("mesh.stream.log.JOINED_MS", 0)


@pytest.fixture
def patient_questions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nodes wait long for each other's answers, because the machine may be busy."""
    monkeypatch.setattr(Questions.ask, "__defaults__", (None, 10.0, None))


@pytest.fixture
def uncollected() -> Iterator[None]:
    """No garbage is collected during the test: what refers to itself stays."""
    gc.collect()
    gc.disable()
    yield
    gc.enable()
