"""A simulated clock that jumps to the next timer when the event loop is idle, so tests of timing are exact."""

import asyncio
import functools
import inspect
from collections.abc import Callable, Coroutine
from contextlib import ExitStack
from selectors import DefaultSelector, SelectorKey
from types import ModuleType
from typing import Any
from unittest import mock

TURN_S = 0.00005
"""How long a turn of the loop takes that finds something to do."""


class Clock(DefaultSelector):
    """The selector of a loop, which lets the time pass instead of waiting for it."""

    def __init__(self) -> None:
        super().__init__()
        self.now = 1000.0

    def __call__(self) -> float:
        return self.now

    def spend(self, seconds: float) -> None:
        """Let time pass as if something had been computed for so long."""
        self.now += seconds

    def select(self, timeout: float | None = None) -> list[tuple[SelectorKey, int]]:
        """Return the ready sockets. If there are none, jump to the next timer or, without a timer, really wait."""
        ready = super().select(timeout and 0)
        self.now += timeout if timeout and not ready else TURN_S
        return ready


def clocked(*modules: ModuleType) -> Callable[[Callable[..., Coroutine[Any, Any, None]]], Callable[..., None]]:
    """Run a test, which gets the clock, with that clock in the loop and as `monotonic` of these modules."""

    def decorate(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
        @functools.wraps(test)
        def run(*args: Any, **kwargs: Any) -> None:
            clock = Clock()

            def loop() -> asyncio.AbstractEventLoop:
                made = asyncio.SelectorEventLoop(clock)
                made.time = clock  # type: ignore[method-assign]
                return made

            with ExitStack() as stack:
                for module in modules:
                    stack.enter_context(mock.patch.object(module, "monotonic", clock))
                stack.enter_context(asyncio.Runner(loop_factory=loop)).run(test(clock, *args, **kwargs))

        asked = inspect.signature(test)
        run.__signature__ = asked.replace(parameters=[*asked.parameters.values()][1:])  # type: ignore[attr-defined]
        return run

    return decorate
