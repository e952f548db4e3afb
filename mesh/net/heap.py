"""Heap: memory goes back to the system when it is free."""

import ctypes
from contextlib import suppress

M_MMAP_THRESHOLD = -3
"""The parameter of mallopt(3)."""
LARGE = 1 << 20
"""The size in bytes from which a block gets its own memory mapping, which ends when the block is freed."""


def return_large_blocks() -> None:
    """Make glibc return large blocks to the system; do nothing with other C libraries, like musl.

    By default, glibc keeps freed blocks of up to 32 MiB once a block of that size has been freed. A node that had
    stored unfinished messages for a moment never became smaller again.
    """
    with suppress(OSError, AttributeError):
        ctypes.CDLL(None).mallopt(M_MMAP_THRESHOLD, LARGE)


def trim() -> None:
    """Return the free pages between small blocks to the system. Takes a few ms."""
    with suppress(OSError, AttributeError):
        ctypes.CDLL(None).malloc_trim(0)
