"""Ring: a queue of messages in memory that two processes share. One of them writes, and the other one reads.

The memory holds the whole state, so a process that is started again continues where its predecessor ended.
"""

import struct
from collections.abc import Sequence
from itertools import accumulate, pairwise

STATE_BYTES = 64
"""The bytes before the messages: one cache line, with the head and the tail."""
HEAD, TAIL = 0, 1
PREFIX = struct.Struct("II")
"""The beginning of a record: its size in bytes, and the number of its parts. Their sizes follow, and then the parts."""


def to_record(parts: Sequence[bytes | memoryview]) -> bytes:
    """The record for the parts of a message."""
    sizes = struct.pack(f"{len(parts)}I", *map(len, parts))
    return b"".join([PREFIX.pack(PREFIX.size + len(sizes) + sum(map(len, parts)), len(parts)), sizes, *parts])


def to_parts(record: bytes) -> list[bytes]:
    """The parts in a record."""
    _, count = PREFIX.unpack_from(record)
    sizes = struct.unpack_from(f"{count}I", record, PREFIX.size)
    return [record[start:end] for start, end in pairwise(accumulate(sizes, initial=len(record) - sum(sizes)))]


class Ring:
    """One process's view of a ring."""

    def __init__(self, memory: memoryview) -> None:
        """`memory` is all zeros if the ring is new."""
        self._ends = memory[:STATE_BYTES].cast("I")
        self._bytes = memory[STATE_BYTES:]

    @property
    def head(self) -> int:
        """The position after the newest message. Only the writer changes it, and tells the reader in another way:
        the reader's core may see a new head here before it sees the message."""
        return self._ends[HEAD]

    @property
    def tail(self) -> int:
        """The position of the oldest message, which equals `head` if there is none. Only the reader changes it."""
        return self._ends[TAIL]

    def put(self, parts: Sequence[bytes | memoryview]) -> bool:
        """Append a message; return False if there is no room for it."""
        record, head, length = to_record(parts), self.head, len(self._bytes)
        if len(record) > (self.tail - head - 1) % length:  # one byte stays free, or a full ring would look empty
            return False
        first, rest = record[: length - head], record[length - head :]
        self._bytes[head : head + len(first)] = first
        self._bytes[: len(rest)] = rest
        self._ends[HEAD] = (head + len(record)) % length
        return True

    def take(self) -> list[bytes]:
        """Remove the oldest message, which must exist, and return its parts."""
        tail = self.tail
        size, _ = PREFIX.unpack(self._read(tail, PREFIX.size))
        parts = to_parts(self._read(tail, size))
        self._ends[TAIL] = (tail + size) % len(self._bytes)
        return parts

    def _read(self, start: int, size: int) -> bytes:
        """A copy of some bytes, which may continue at the beginning of the ring."""
        first = self._bytes[start : start + size]
        return b"".join([first, self._bytes[: size - len(first)]])
