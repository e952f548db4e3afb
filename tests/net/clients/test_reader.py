import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from time import monotonic
from unittest import mock

import pytest

from mesh.net.clients import reader as module
from mesh.net.clients.reader import COALESCE_S, MAX_WAIT_S, READ, RELAYED, TURN_S, WATCHED, Pace, SocketReader
from tests.net.asynctest import asynctest, until
from tests.net.clock import Clock, clocked

MANY = 69


class Listener:
    """Keeps what it is given."""

    def __init__(self, socket_reader: SocketReader) -> None:
        self.socket_reader = socket_reader
        self.near, self.far = socket.socketpair()
        self.near.setblocking(False)
        self.heard = b""
        self.ended = ""
        socket_reader.add(self.near.fileno(), self)

    def receive(self, data: memoryview) -> None:
        self.heard += data

    def close(self, reason: str) -> None:
        self.ended = reason
        self.socket_reader.remove(self.near.fileno())
        self.near.close()


class Drain:
    """Where everything goes."""

    def __init__(self, awaits_at: float) -> None:
        self.awaits_at = awaits_at
        self.held = 0
        self.batches = 0

    def hold(self) -> None:
        self.held += 1

    def flush(self) -> None:
        assert self.held

    def release(self) -> None:
        self.held -= 1
        self.batches += 1


@asynccontextmanager
async def reading(awaits_at: float = 0.0, pace: Pace = WATCHED, relaying: bool = False) -> AsyncIterator[SocketReader]:
    drain = Drain(awaits_at)
    socket_reader = SocketReader(drain, pace, lambda: relaying)
    await socket_reader.start()
    try:
        yield socket_reader
    finally:
        await socket_reader.stop()
        assert drain.batches and not drain.held


@asynctest
async def test_each_gets_its_own_bytes_whoever_else_is_read() -> None:
    async with reading() as socket_reader:
        listeners = [Listener(socket_reader) for _ in range(MANY)]
        for number, listener in enumerate(listeners):
            listener.far.send(b"%d" % number)
        await until(lambda: all(listener.heard for listener in listeners))
        assert [listener.heard for listener in listeners] == [b"%d" % number for number in range(MANY)]


@asynctest
async def test_the_end_of_a_socket_is_told_once() -> None:
    async with reading() as socket_reader:
        listener, other = Listener(socket_reader), Listener(socket_reader)
        listener.far.send(b"last words")
        listener.far.close()
        await until(lambda: listener.ended)
        assert (listener.heard, listener.ended) == (b"last words", "the client left")
        other.far.send(b"still here")
        await until(lambda: other.heard)


@asynctest
async def test_who_is_removed_while_others_are_read_hears_nothing_more() -> None:
    async with reading() as socket_reader:
        first, second = Listener(socket_reader), Listener(socket_reader)

        def end_both(data: memoryview) -> None:
            first.close("")
            second.close("")

        first.receive = second.receive = end_both  # type: ignore[method-assign]
        first.far.send(b"a")
        second.far.send(b"b")
        await until(lambda: first.near.fileno() < 0)
        await asyncio.sleep(0)
        assert (first.heard, second.heard) == (b"", b"")


@asynctest
async def test_a_flood_leaves_the_loop_its_turn() -> None:
    async with reading() as socket_reader:
        flooded = Listener(socket_reader)
        flooded.far.setblocking(False)
        for _ in range(5):
            flooded.far.send(bytes(64 << 10))
            await asyncio.sleep(0)
        await until(lambda: len(flooded.heard) == 5 * (64 << 10))


@clocked(module)
@pytest.mark.parametrize(("ahead", "read_after"), [(0.05, 0.05), (30, MAX_WAIT_S)])
async def test_what_comes_before_a_pass_may_begin_is_read_together(
    clock: Clock, ahead: float, read_after: float
) -> None:
    began = clock()
    async with reading(began + ahead) as socket_reader:
        listener = Listener(socket_reader)
        times: list[float] = []
        listener.receive = lambda data: times.append(clock())  # type: ignore[method-assign]
        for _ in range(4):
            listener.far.send(b"a frame")
            await asyncio.sleep(0)
        await until(lambda: times)
        assert len(times) == 1
        assert times[0] == pytest.approx(began + read_after, abs=0.002)


@clocked(module)
@pytest.mark.parametrize(
    ("takes", "relaying", "pause"),
    [
        (0.0, False, COALESCE_S),
        (0.002, False, 0.032),
        (0.03, False, WATCHED.max_s),
        (0.04, False, 0.02),
        (0.06, False, 0.0),
        (0.001, True, 0.032),
        (0.01, True, RELAYED.max_s),
    ],
)
async def test_the_pause_grows_with_the_reading_up_to_a_limit(
    clock: Clock, takes: float, relaying: bool, pause: float
) -> None:
    async with reading(relaying=relaying) as socket_reader:
        listeners = [Listener(socket_reader), Listener(socket_reader)]
        times: list[float] = []

        def receive(data: memoryview) -> None:
            times.append(clock())
            clock.spend(takes)

        for listener in listeners:
            listener.receive = receive  # type: ignore[method-assign]
            listener.far.send(b"a frame")
        await until(lambda: len(times) == 2)
        listeners[0].far.send(b"another")
        await until(lambda: len(times) == 3)
        assert times[2] - times[1] == pytest.approx(takes + pause, abs=0.002)


@clocked(module)
async def test_what_comes_while_the_others_are_read_waits_for_the_next_time(clock: Clock) -> None:
    async with reading() as socket_reader:
        listeners = [Listener(socket_reader) for _ in range(MANY)]
        times: list[float] = []

        def receive(data: memoryview) -> None:
            times.append(clock())
            if len(times) == 1:
                listeners[0].far.send(b"again")
                clock.spend(2 * TURN_S)

        for listener in listeners:
            listener.receive = receive  # type: ignore[method-assign]
            listener.far.send(b"a frame")
        await until(lambda: len(times) == MANY + 1)
        assert times[-1] == pytest.approx(times[-2] + WATCHED.max_s, abs=0.002)


@asynctest
async def test_who_sends_more_than_one_read_takes_is_read_on_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "COALESCE_S", 60)
    async with reading(pace=Pace(1, 60)) as socket_reader:
        much, little = Listener(socket_reader), Listener(socket_reader)
        much.far.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4 * READ)
        much.far.send(bytes(READ + 1))
        little.far.send(b"a frame")
        await until(lambda: len(much.heard) == READ + 1)
        assert little.heard == b"a frame"


@asynctest
async def test_a_receiver_that_fails_keeps_nobody_else_from_being_read() -> None:
    failures: list[dict[str, object]] = []
    asyncio.get_running_loop().set_exception_handler(lambda loop, context: failures.append(context))
    async with reading(monotonic() + 0.05) as socket_reader:
        failing, other = Listener(socket_reader), Listener(socket_reader)
        failing.receive = mock.Mock(side_effect=ZeroDivisionError)  # type: ignore[method-assign]
        failing.far.send(b"a")
        await until(lambda: failures)
        other.far.send(b"b")
        await until(lambda: other.heard == b"b")


@clocked(module)
async def test_many_sockets_wait_only_once_for_a_distant_pass(clock: Clock) -> None:
    began = clock()
    async with reading(began + 30) as socket_reader:
        listeners = [Listener(socket_reader) for _ in range(6)]
        for listener in listeners:
            listener.far.send(b"a frame")
        with mock.patch.object(Drain, "flush", lambda _: clock.spend(0.6 * TURN_S)):
            await until(lambda: all(listener.heard for listener in listeners))
        assert clock() < began + 2 * MAX_WAIT_S


@clocked(module)
async def test_the_sink_is_flushed_after_each_socket_and_the_event_loop_runs_after_each_turn(clock: Clock) -> None:
    steps: list[str] = []

    def receive(data: memoryview) -> None:
        steps.append("read")
        clock.spend(0.6 * TURN_S)
        if len(steps) == 1:
            asyncio.get_running_loop().call_soon(steps.append, "other work")

    async with reading() as socket_reader:
        socket_reader._sink.flush = lambda: steps.append("flush")
        for listener in [Listener(socket_reader) for _ in range(3)]:
            listener.receive = receive  # type: ignore[method-assign]
            listener.far.send(b"a frame")
        await until(lambda: steps.count("read") == 3)
    assert steps == ["read", "flush", "read", "flush", "other work", "read", "flush"]
