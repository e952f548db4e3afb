"""Procedure: a sequence of steps that takes time, written from top to bottom and without a clock.

The steps are a generator. It yields a `Wait` for a moment, a condition, or whichever comes first. So the code of an
election reads like its protocol, and a test runs it without real waiting.
"""

from collections.abc import Callable, Generator
from math import inf
from typing import Generic, NamedTuple, TypeVar

T = TypeVar("T")


class Wait(NamedTuple):
    """What a step waits for."""

    until: float
    """The time at which the procedure continues in any case."""
    ready: Callable[[], bool] = lambda: False
    """A condition that lets the procedure continue earlier."""


Steps = Generator[Wait, None, T]


class Procedure(Generic[T]):
    """One execution of a sequence of steps."""

    def __init__(self, steps: Steps[T]) -> None:
        self.done = False
        self.error: Exception | None = None
        """The exception that ended it."""
        self._steps = steps
        self._wait = Wait(-inf)
        self._result: T

    @property
    def due(self) -> float:
        """When to call `proceed`, unless something happens earlier."""
        return self._wait.until

    def proceed(self, now: float) -> bool:
        """Run all steps that are ready; return whether the procedure has finished."""
        while not self.done and (now >= self._wait.until or self._wait.ready()):
            try:
                self._wait = next(self._steps)
            except StopIteration as end:
                self.done, self._result = True, end.value
            except Exception as error:
                self.done, self.error = True, error
        return self.done

    def cancel(self, error: Exception) -> None:
        """End the procedure with this error; its steps can clean up."""
        self.done, self.error = True, error
        self._steps.close()

    def result(self) -> T:
        """The return value of the steps. Raises their exception if they failed. To be called once."""
        if self.error:
            try:
                raise self.error
            finally:
                self.error = None  # its traceback refers to the caller, which still has this procedure
        return self._result
