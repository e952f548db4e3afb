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


class Holding:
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
        self._holdings: set[Holding] = set()

    def open(self, close: Callable[[str], None], ends_s: float = inf) -> Holding:
        """Count a connection, which `close` disconnects; each of its messages must end within `ends_s` seconds."""
        holding = Holding(self, close, ends_s)
        self._holdings.add(holding)
        return holding

    def resize(self, holding: Holding, size: int) -> None:
        """Set the size of a connection, in bytes."""
        if holding not in self._holdings:
            return
        if size < holding.size or not holding.size:
            holding.fell_at = monotonic()
        self.used += size - holding.size
        holding.size = size
        if self.used > self._limit:
            self._reclaim()

    def release(self, holding: Holding) -> None:
        """Stop counting a connection."""
        if holding in self._holdings:
            self._holdings.discard(holding)
            self.used -= holding.size
            holding.close = ignore  # otherwise the two would keep each other in memory

    async def sweep(self) -> None:
        """Close connections whose messages take too long, until cancelled."""
        await every(SWEEP_S, self._sweep)

    def _sweep(self) -> None:
        now = monotonic()
        for holding in [it for it in self._holdings if it.size and it.fell_at + it.ends_s < now]:
            with contained():
                self._close(holding, "message_s", f"a message did not end within {holding.ends_s:g} s")

    def _reclaim(self) -> None:
        """Close the connections that use most, until there is room again."""
        for holding in sorted(self._holdings, key=lambda holding: holding.size, reverse=True):
            if self.used <= self._limit - self._limit // SLACK:
                break
            reason = f"holds {holding.size} bytes of the {self._limit} that limits.memory allows all clients together"
            self._close(holding, "memory", reason)

    def _close(self, holding: Holding, limit: str, reason: str) -> None:
        close = holding.close
        self.release(holding)
        self._met[limit] += 1
        close(reason)


def ignore(reason: str) -> None:
    """Do nothing; replaces a callback that must not be called again."""
