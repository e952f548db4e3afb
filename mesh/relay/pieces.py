"""Pieces: cuts a long run of frames into several short messages.

A frame of 16 MiB takes 13 s at 10 Mbit/s. As one message it would delay all other streams on that connection, and the
receiver could not tell it from an attack that fills its memory. So the parts of the run are joined, each after its
size, and cut into pieces. The `Media` of each piece says how many bytes were sent before it, and how many follow.
"""

from collections.abc import Sequence

from mesh.errors import WireError
from mesh.limits import FRAME_BYTES, HEADERS_BYTES

MAX_BYTES = FRAME_BYTES + HEADERS_BYTES + (1 << 20)
"""The most bytes in all pieces of one message: the largest frame, the headers before it, and smaller frames."""
SIZE = 4
"""The bytes of the size before each part, which is a big-endian integer."""


def cut(parts: Sequence[bytes], start: int, size: int) -> tuple[bytes, int]:
    """The piece of `size` bytes that begins at byte `start`, and how many bytes follow after it."""
    piece, end = list[memoryview](), start + size
    for buffer in [buffer for part in parts for buffer in (len(part).to_bytes(SIZE, "big"), part)]:
        if start < len(buffer) and end > 0:
            piece.append(memoryview(buffer)[max(start, 0) : end])
        start, end = start - len(buffer), end - len(buffer)
    return b"".join(piece), max(-end, 0)


def join(data: bytes | bytearray) -> list[bytes]:
    """The parts in the joined pieces of one message. Raises `WireError` if the sizes are wrong."""
    view, parts, end = memoryview(data), list[bytes](), 0
    while end < len(view):
        start = end + SIZE
        end = start + int.from_bytes(view[end:start], "big")
        if end > len(view):
            raise WireError(f"part of {end - start} bytes in pieces of {len(view)}")
        parts.append(bytes(view[start:end]))
    return parts
