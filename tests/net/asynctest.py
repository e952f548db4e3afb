"""Runs coroutines as tests, and lets them wait for conditions."""

import asyncio
import functools
from collections.abc import Callable, Coroutine
from typing import Any

import uvloop

from mesh.net import loop

TIMEOUT_S = 120
"""How long a test may take on the slowest machine; one that is well ends in a fraction of it."""


def watched(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., Coroutine[Any, Any, None]]:
    """Let a test fail if it hangs, or if there is an error in one of its callbacks or tasks."""

    @functools.wraps(test)
    async def run(*args: Any, **kwargs: Any) -> None:
        raised: list[BaseException] = []
        asyncio.get_running_loop().set_exception_handler(
            lambda _, context: raised.append(context.get("exception") or Exception(str(context)))
        )
        loop.failures.clear()
        await asyncio.wait_for(test(*args, **kwargs), TIMEOUT_S)
        if raised:
            raise raised[0]
        assert not loop.failures

    return run


def asynctest(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    """Run a test on its own event loop. An error in one of its callbacks or tasks fails the test too."""

    @functools.wraps(test)
    def run(*args: Any, **kwargs: Any) -> None:
        uvloop.run(watched(test)(*args, **kwargs))

    return run


async def until(true: Callable[[], object]) -> None:
    """Wait for something to become true."""
    deadline = asyncio.get_running_loop().time() + TIMEOUT_S / 2
    while not true():
        assert asyncio.get_running_loop().time() < deadline, "it did not become true"
        await asyncio.sleep(0.001)
