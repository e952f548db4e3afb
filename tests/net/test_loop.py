import asyncio
import logging
from math import inf
from time import monotonic

import pytest

from mesh.net import loop
from mesh.net.loop import EARLY_S, Alarm, Tasks, every, next_tick, tick, together
from tests.net.asynctest import asynctest, until
from tests.net.clock import Clock, clocked


async def fail() -> None:
    raise ValueError("broken")


@asynctest
async def test_a_task_fails_alone_and_is_logged_once_and_counted(caplog: pytest.LogCaptureFixture) -> None:
    tasks, done = Tasks(), asyncio.Event()

    async def work() -> None:
        await asyncio.sleep(0)
        done.set()

    loop.failures.clear()
    with caplog.at_level(logging.ERROR):
        await asyncio.wait([tasks.spawn(fail()) for _ in range(3)])
        tasks.spawn(work())
        await done.wait()
    assert loop.failures.total() == 3
    assert caplog.text.count("ValueError: broken") == 1
    loop.failures.clear()


@asynctest
async def test_what_runs_side_by_side_fails_alone_and_is_cancelled_together() -> None:
    ended: list[str] = []

    async def work(name: str) -> None:
        try:
            await asyncio.sleep(inf if name == "endless" else 0)
        finally:
            ended.append(name)

    await together(fail(), work("short"))
    assert ended == ["short"]
    tasks = Tasks()
    tasks.spawn(together(fail(), work("endless")))
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    await tasks.close()
    assert ended == ["short", "endless"]
    loop.failures.clear()


@asynctest
async def test_a_chore_that_fails_comes_round_again() -> None:
    called: list[int] = []

    def chore() -> None:
        called.append(1)
        raise ValueError("broken")

    tasks = Tasks()
    tasks.spawn(every(0.005, chore))
    await until(lambda: len(called) >= 3)
    await tasks.close()
    loop.failures.clear()


@asynctest
async def test_an_owner_that_ends_takes_its_tasks_with_it() -> None:
    tasks, before = Tasks(), len(asyncio.all_tasks())
    for _ in range(3):
        tasks.spawn(asyncio.sleep(inf))
    await tasks.close()
    await tasks.close()
    assert len(asyncio.all_tasks()) == before


@pytest.mark.parametrize(("often", "rarely"), [(0.1, 0.5), (0.25, 1.0), (0.1, 0.1)])
@clocked(loop)
async def test_periods_of_which_one_is_a_multiple_of_the_other_have_moments_in_common(
    clock: Clock, often: float, rarely: float
) -> None:
    for _ in range(100):
        clock.spend(0.0123)
        near, far = next_tick(often), next_tick(rarely)
        apart = (far - near) % often
        assert EARLY_S < near <= often + EARLY_S
        assert EARLY_S < far <= rarely + EARLY_S
        assert min(apart, often - apart) < 0.01


@clocked(loop)
async def test_a_tick_ends_at_the_next_of_these_moments(clock: Clock) -> None:
    for _ in range(5):
        clock.spend(0.003)
        then = clock() + next_tick(0.01)
        await tick(0.01)
        assert clock() == pytest.approx(then, abs=0.002)


@clocked(loop)
async def test_each_moment_is_waited_for_once_though_timers_end_early(clock: Clock) -> None:
    await tick(0.01)
    began = clock()
    for _ in range(40):
        clock.spend(-EARLY_S / 2)
        await tick(0.01)
    assert clock() == pytest.approx(began + 0.4, abs=0.004)


class Core:
    """Wants to be called at certain times."""

    def __init__(self) -> None:
        self.due: list[float] = []
        self.called: list[float] = []

    def get_timer(self) -> float:
        return min(self.due, default=inf)

    def handle_timer(self, now: float) -> None:
        if any(time <= now for time in self.due):
            self.called.append(now)
        self.due = [time for time in self.due if time > now]


def rung(*steps: tuple[float, ...]) -> list[float]:
    """When a core is called, in ms, whose due times (in ms) change at 0 and 5 ms."""

    called: list[float] = []

    @clocked(loop)
    async def run(clock: Clock) -> None:
        core = Core()
        alarm = Alarm(core, lambda: alarm.set())
        start = clock()
        for due in steps:
            core.due = [start + time / 1000 for time in due]
            alarm.set()
            await asyncio.sleep(0.005)
        await until(lambda: not core.due)
        called.extend((time - start) * 1000 for time in core.called)

    run()
    return called


def test_an_alarm_calls_its_core_when_it_is_time_and_again() -> None:
    first, second = rung((10, 200))
    assert 10 <= first <= second and second >= 200


def test_an_alarm_rings_for_a_time_that_was_moved_up_and_not_for_one_that_was_put_off() -> None:
    (once,) = rung((10_000,), (10,))
    assert once >= 10
    (once,) = rung((200,), (300,))
    assert once >= 300


def test_an_alarm_without_a_time_is_silent_as_is_one_that_was_cancelled() -> None:
    async def run() -> list[float]:
        core = Core()
        alarm = Alarm(core, lambda: None)
        alarm.set()
        core.due = [monotonic() + 0.005]
        alarm.set()
        alarm.cancel()
        await asyncio.sleep(0.02)
        return core.called

    assert rung(()) == [] and asyncio.run(run()) == []


@asynctest
async def test_a_core_that_fails_is_called_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(loop, "RETRY_S", 0.001)
    rings: list[float] = []

    class Broken(Core):
        def handle_timer(self, now: float) -> None:
            super().handle_timer(now)
            if len(self.called) == 1:
                self.called.append(now)
                raise ValueError("broken")

    core = Broken()
    core.due = [monotonic()]
    Alarm(core, lambda: rings.append(1)).set()
    await until(lambda: rings)
    loop.failures.clear()
