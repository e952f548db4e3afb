"""Memory: limits the memory that all clients together use besides the streams (`limits.memory`).

This includes their connections, their messages and requests until these are handled, and sent data that they have not
accepted yet, also in the kernel. A buffer for which several clients wait, like a segment, counts once.

If the limit is exceeded, the connections are closed that have held most for longest, and whose address has most others.
So many small ones do not push out a large one that moves.
"""

import gc
from collections import Counter
from collections.abc import Callable, Iterable
from math import inf
from time import monotonic

from mesh.net.heap import trim
from mesh.net.loop import contained, every

SWEEP_S = 1.0
"""Seconds between two checks for messages that take too long."""
SLACK = 8
"""When the limit is exceeded, 1/SLACK of it is freed, so that it is not exceeded again at once."""
BRIEF_S, LONG_S = 0.01, 10.0
"""The least and the most time for which a connection counts as having held its memory, in seconds."""


class Allocation:
    """The memory that one connection uses."""

    __slots__ = ("_memory", "buffers", "close", "ends_s", "moved_at", "owner", "size")

    def __init__(self, memory: "Memory", close: Callable[[str], None], ends_s: float, owner: str) -> None:
        self.close = close
        self.owner = owner
        self.ends_s = ends_s
        self.size = 0
        """Its own bytes."""
        self.buffers: dict[int, memoryview] = {}
        """The whole buffers that it keeps in memory, perhaps together with others, by their id."""
        self.moved_at = 0.0
        """When its client last made progress, by `monotonic`. A size that falls or begins to grow counts as such."""
        self._memory = memory

    def resize(self, size: int) -> None:
        """Set its own size, in bytes."""
        if size != self.size:
            self._memory.resize(self, size)

    def keep(self, views: Iterable[memoryview]) -> None:
        """Set the views that wait to be sent. Each keeps its whole buffer in memory."""
        buffers = {id(view.obj): memoryview(view.obj) for view in views}
        if buffers.keys() != self.buffers.keys():
            self._memory.keep(self, buffers)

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
        self._keepers: Counter[int] = Counter()
        """How many connections keep each buffer, by its id."""
        self._reclaiming = False
        self._released = 0
        """The bytes of the connections that have been closed since the last garbage collection."""

    def open(self, close: Callable[[str], None], ends_s: float = inf, owner: str = "") -> Allocation:
        """Count a connection, which `close` disconnects; each of its messages must end within `ends_s` seconds.

        `owner` is the client's address; "" if it stands for many clients.
        """
        allocation = Allocation(self, close, ends_s, owner)
        self._allocations.add(allocation)
        return allocation

    def resize(self, allocation: Allocation, size: int) -> None:
        """Set the own size of a connection, in bytes."""
        if allocation not in self._allocations:
            return
        if size < allocation.size or not allocation.size:
            allocation.moved_at = monotonic()
        self.used += size - allocation.size
        allocation.size = size
        if self.used > self._limit:
            self._reclaim()

    def keep(self, allocation: Allocation, buffers: dict[int, memoryview]) -> None:
        """Set the buffers of a connection, by their id."""
        if allocation not in self._allocations:
            return
        self._exchange(allocation, buffers)
        allocation.moved_at = monotonic()
        if self.used > self._limit:
            self._reclaim()

    def release(self, allocation: Allocation) -> None:
        """Stop counting a connection."""
        if allocation in self._allocations:
            self._allocations.discard(allocation)
            self.used -= allocation.size
            self._released += allocation.size
            self._exchange(allocation, {})
            allocation.close = ignore  # otherwise the two would keep each other in memory

    async def sweep(self) -> None:
        """Close connections that take too long to finish a message, until cancelled."""
        await every(SWEEP_S, self._sweep)

    def _exchange(self, allocation: Allocation, buffers: dict[int, memoryview]) -> None:
        for key, buffer in buffers.items():
            self.used += 0 if key in self._keepers else len(buffer)
            self._keepers[key] += 1
        for key, buffer in allocation.buffers.items():
            self._keepers[key] -= 1
            if not self._keepers[key]:
                del self._keepers[key]
                self.used -= len(buffer)
        allocation.buffers = buffers

    def _sweep(self) -> None:
        now = monotonic()
        for allocation in [it for it in self._allocations if it.size and it.moved_at + it.ends_s < now]:
            with contained():
                self._close(allocation, "message_s", f"a message did not end within {allocation.ends_s:g} s")
        released = self._released > self._limit // 2
        if released:
            self._released = 0
            gc.collect()  # aiohttp's errors leave cycles
        if released or self.used > self._limit // 2:
            trim()

    def _share(self, allocation: Allocation) -> int:
        """The bytes for which a connection is responsible."""
        return allocation.size + sum([len(it) // self._keepers[key] for key, it in allocation.buffers.items()])

    def _reclaim(self) -> None:
        """Close the connections that have held most for longest, until there is room again."""
        if self._reclaiming:
            return  # a connection that is being closed may write a last time
        now, self._reclaiming = monotonic(), True
        owned = Counter(it.owner for it in self._allocations if it.owner and (it.size or it.buffers))

        def burden(allocation: Allocation) -> float:
            held_s = min(max(BRIEF_S, now - allocation.moved_at), LONG_S)
            return self._share(allocation) * held_s * owned.get(allocation.owner, 1)

        for allocation in sorted(self._allocations, key=burden, reverse=True):
            if self.used <= self._limit - self._limit // SLACK:
                break
            held = f"holds {self._share(allocation)} bytes of the {self._limit}"
            with contained():
                self._close(allocation, "memory", f"{held} that limits.memory allows all clients together")
        self._reclaiming = False

    def _close(self, allocation: Allocation, limit: str, reason: str) -> None:
        if allocation in self._allocations:
            close = allocation.close
            self.release(allocation)
            self._met[limit] += 1
            close(reason)


def ignore(reason: str) -> None:
    """Do nothing; replaces a callback that must not be called again."""
