"""CachedCall: an expensive answer, which is made once for all simultaneous callers, and cached for a moment."""

import asyncio
from collections.abc import Awaitable, Callable
from time import monotonic
from typing import Generic, TypeVar

T = TypeVar("T")


class CachedCall(Generic[T]):
    """One expensive answer."""

    def __init__(self, make: Callable[[], Awaitable[T]], kept_s: float) -> None:
        """`make` makes the answer, which is cached for `kept_s` seconds."""
        self._make = make
        self._kept_s = kept_s
        self._making = asyncio.Lock()
        self._answer: T | None = None
        self._fresh_until = 0.0

    async def get(self) -> T:
        """The answer, no older than `kept_s` seconds."""
        async with self._making:
            if self._answer is None or monotonic() >= self._fresh_until:
                self._answer = await self._make()
                self._fresh_until = monotonic() + self._kept_s
            return self._answer
