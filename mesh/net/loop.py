"""The event loop: its timers, and tasks that fail alone.

Every task is started by this module, and periodic work runs in `contained`. An error ends only the task or the round of
work in which it happens, never the node. It is logged once, with its traceback, and counted.

The one clock of a node is `time.monotonic`. The timers of uvloop use it too, rounded to milliseconds.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from math import inf
from random import random
from time import monotonic
from traceback import extract_tb
from typing import Any, Protocol
from weakref import WeakMethod

logger = logging.getLogger("mesh")

EARLY_S = 0.002
"""Seconds by which a timer may fire too early, because uvloop counts whole milliseconds."""
ROUNDING_S = 0.0005
"""Seconds that are added to the time of a timer, so that uvloop rounds it up, and does not fire too early."""
RETRY_S = 1.0
"""Seconds after which `handle_timer` is called again if it has raised an error."""
_PHASE = random()  # without it, all nodes on a machine would wake up at the same time

failures: Counter[str] = Counter()
"""Number of errors that no code handled, by their type and the line of code that raised them."""

Spawn = Callable[[Coroutine[Any, Any, object]], asyncio.Task[Any]]
"""Starts a task in the background, whose errors do not affect the caller: the `Tasks.spawn` of the task's owner."""


def report(error: BaseException) -> None:
    """Count an error that no other code handles; log it if it is the first of its kind."""
    frames = extract_tb(error.__traceback__)
    kind = f"{type(error).__name__} at {frames[-1].filename}:{frames[-1].lineno}" if frames else type(error).__name__
    failures[kind] += 1
    if failures[kind] == 1:
        logger.error("unexpected error; the node continues", exc_info=error)


@contextmanager
def contained() -> Iterator[None]:
    """Report an error in this block, and continue after the block."""
    try:
        yield
    except Exception as error:
        report(error)


class Tasks:
    """The tasks of one owner, which cancels them when it closes."""

    def __init__(self) -> None:
        self._running: set[asyncio.Task[Any]] = set()

    def spawn(self, work: Coroutine[Any, Any, object]) -> asyncio.Task[Any]:
        """Start a task in the background. Its errors are reported, and do not affect the caller."""
        task = asyncio.create_task(work)
        self._running.add(task)
        task.add_done_callback(self._ended)
        return task

    async def close(self) -> None:
        """Cancel the tasks that still run, and wait until they have ended."""
        if running := [*self._running]:
            for task in running:
                task.cancel()
            await asyncio.wait(running)

    def _ended(self, task: asyncio.Task[Any]) -> None:
        self._running.discard(task)
        if not task.cancelled() and (error := task.exception()):
            report(error)


async def completed(work: Coroutine[Any, Any, None]) -> None:
    """Await `work`. A cancellation waits for its end and replaces its error; a second one cancels it."""
    task = asyncio.create_task(work)
    try:
        await asyncio.shield(task)
    except asyncio.CancelledError:
        await asyncio.gather(task, return_exceptions=True)
        raise


async def together(*works: Coroutine[Any, Any, object], until: str = asyncio.ALL_COMPLETED) -> None:
    """Run coroutines until all have ended, even if one fails, or `until` the first has. The others end with this."""
    tasks = Tasks()
    try:
        if running := [tasks.spawn(work) for work in works]:
            await asyncio.wait(running, return_when=until)
    finally:
        await tasks.close()


def next_tick(period_s: float) -> float:
    """Seconds until the next tick; ticks are `period_s` seconds apart.

    If one period is a multiple of another, both have ticks in common, so that the loop wakes up once for many chores.
    After a wake-up the CPU's caches are cold, which costs several times as much as most chores.
    """
    wait = period_s - (monotonic() + _PHASE) % period_s
    return wait if wait > EARLY_S else wait + period_s


async def tick(period_s: float) -> None:
    """Wait for the next tick; ticks are `period_s` seconds apart."""
    await asyncio.sleep(next_tick(period_s))


async def every(period_s: float, chore: Callable[[], object]) -> None:
    """Call a function now and every `period_s` seconds, until cancelled."""
    while True:
        with contained():
            chore()
        await tick(period_s)


@contextmanager
def repeating(period_s: float, chore: Callable[[], object]) -> Iterator[None]:
    """Call a function every `period_s` seconds in the background, until the block ends."""
    task = asyncio.create_task(every(period_s, chore))
    try:
        yield
    finally:
        task.cancel()


def weakly(method: Callable[[], object]) -> Callable[[], None]:
    """Return a function that calls `method`, but does not keep the method's object in memory.

    An object that is part of another one uses this to call its owner. If both referred to each other, their memory
    would only be freed by the next full garbage collection, for which a busy node rarely has time.
    """
    reference = WeakMethod(method)

    def call() -> None:
        if found := reference():
            found()

    return call


class Core(Protocol):
    """A protocol core that has timers but no clock."""

    def get_timer(self) -> float:
        """When `handle_timer` is to be called; `inf` for never."""

    def handle_timer(self, now: float) -> None:
        """Do what is due."""


class Alarm:
    """Calls a core's `handle_timer` when it is due, and then `ring`."""

    def __init__(self, core: Core, ring: Callable[[], None]) -> None:
        self._core = core
        self._ring = ring
        self._handle: asyncio.TimerHandle | None = None
        self._at = inf

    def set(self) -> None:
        """Make sure that the core is called in time. Must be called whenever the core's timer may have changed.

        If the timer is postponed, which is frequent, the core is still called at the old time, which costs less than a
        new alarm. So `ring` must set the alarm again.
        """
        self._call_at(self._core.get_timer())

    def cancel(self) -> None:
        """Do not call the core any more."""
        if self._handle:
            self._handle.cancel()
        self._handle, self._at = None, inf

    def _call_at(self, at: float) -> None:
        if at < self._at:
            self.cancel()
            self._at = at
            self._handle = asyncio.get_running_loop().call_at(at + ROUNDING_S, self._due)

    def _due(self) -> None:
        self._handle, self._at = None, inf
        try:
            self._core.handle_timer(monotonic())
            self._ring()
        except Exception as error:
            report(error)
            self.cancel()
            self._call_at(monotonic() + RETRY_S)
