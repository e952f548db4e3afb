import socket
from itertools import count
from time import monotonic

import pytest

from tools.bench.load.loop import Loop


@pytest.fixture
def now(monkeypatch: pytest.MonkeyPatch) -> float:
    """The first time of a simulated clock, which advances by 5 ms whenever the loop reads it."""
    monkeypatch.setattr("tools.bench.load.loop.monotonic", count(1000.0, 0.005).__next__)
    return 1000.0


def test_what_is_due_is_called_in_its_order(now: float):
    loop, called = Loop(), []
    for delay in (0.02, 0.0, 0.01, 0.0):
        loop.at(now + delay, lambda delay=delay: called.append(delay))
    loop.run(now + 0.05)
    assert called == [0.0, 0.0, 0.01, 0.02]


def test_a_readable_socket_is_told_until_it_is_forgotten(now: float):
    loop, (near, far) = Loop(), socket.socketpair()
    heard: list[bytes] = []

    def ready() -> None:
        heard.append(near.recv(1))
        if len(heard) == 2:
            loop.forget(near.fileno())

    with near, far:
        loop.watch(near.fileno(), False, ready)
        far.send(b"abc")
        loop.run(now + 0.05)
        assert heard == [b"a", b"b"]


def test_time_passes_while_nothing_happens():
    began = monotonic()
    Loop().run(began + 0.05)
    assert monotonic() >= began + 0.05
