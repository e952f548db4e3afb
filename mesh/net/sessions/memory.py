"""Memory: limits the memory that all clients together use besides the streams (`limits.memory`).

This includes received messages and requests that are incomplete, and sent data that clients have not accepted yet, also
in the kernel. If the limit is exceeded, the connections that use most are closed.
"""

from collections import Counter
from collections.abc import Callable
from math import inf
from time import monotonic

from mesh.net.loop import contained, every

SWEEP_S = 1.0
"""Seconds between two checks for messages that take too long."""
SLACK = 8
"""When the limit is exceeded, 1/SLACK of it is freed, so that it is not exceeded again at once."""


class Allocation:
    """The memory that one connection uses."""

    __slots__ = ("_memory", "close", "ends_s", "fell_at", "size")

    def __init__(self, memory: "Memory", close: Callable[[str], None], ends_s: float) -> None:
        self.close = close
        self.ends_s = ends_s
        self.size = 0
        self.fell_at = 0.0
        """When the size last fell or began to grow, which means that a message ended or began."""
        self._memory = memory

    def resize(self, size: int) -> None:
        """Set the present size, in bytes."""
        if size != self.size:
            self._memory.resize(self, size)

    def release(self) -> None:
        """Note that the connection is closed. May be called repeatedly."""
        self._memory.release(self)


class Memory:
    """The memory of all client connections, and its limit."""

    def __init__(self, limit: int, met: Counter[str]) -> None:
        """`limit` is in bytes; `met` counts connections that are closed because of a limit, by its key."""
        self.used = 0
        self._limit = limit
        self._met = met
        self._allocations: set[Allocation] = set()

    def open(self, close: Callable[[str], None], ends_s: float = inf) -> Allocation:
        """Count a connection, which `close` disconnects; each of its messages must end within `ends_s` seconds."""
        allocation = Allocation(self, close, ends_s)
        self._allocations.add(allocation)
        return allocation

    def resize(self, allocation: Allocation, size: int) -> None:
        """Set the size of a connection, in bytes."""
        if allocation not in self._allocations:
            return
        if size < allocation.size or not allocation.size:
            allocation.fell_at = monotonic()
        self.used += size - allocation.size
        allocation.size = size
        if self.used > self._limit:
            self._reclaim()

    def release(self, allocation: Allocation) -> None:
        """Stop counting a connection."""
        if allocation in self._allocations:
            self._allocations.discard(allocation)
            self.used -= allocation.size
            allocation.close = ignore  # otherwise the two would keep each other in memory

    async def sweep(self) -> None:
        """Close connections that take too long to finish a message, until cancelled."""
        await every(SWEEP_S, self._sweep)

    def _sweep(self) -> None:
        now = monotonic()
        for allocation in [it for it in self._allocations if it.size and it.fell_at + it.ends_s < now]:
            with contained():
                self._close(allocation, "message_s", f"a message did not end within {allocation.ends_s:g} s")

    def _reclaim(self) -> None:
        """Close the connections that use most, until there is room again."""
        for allocation in sorted(self._allocations, key=lambda allocation: allocation.size, reverse=True):
            if self.used <= self._limit - self._limit // SLACK:
                break
            reason = (
                f"holds {allocation.size} bytes of the {self._limit} that limits.memory allows all clients together"
            )
            self._close(allocation, "memory", reason)

    def _close(self, allocation: Allocation, limit: str, reason: str) -> None:
        close = allocation.close
        self.release(allocation)
        self._met[limit] += 1
        close(reason)


def ignore(reason: str) -> None:
    """Do nothing; replaces a callback that must not be called again."""
