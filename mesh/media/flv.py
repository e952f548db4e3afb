"""FLV: reads and writes tags.

Source: Adobe Flash Video File Format Specification 10.1, annex E. Enhanced RTMP only changes the bodies of tags.
"""

import struct
from collections.abc import Iterator
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.media.frame import Kind

HEADER_SIZE = 9
TAG_HEADER_SIZE = 11
BACK_POINTER_SIZE = 4
MAX_HEADER_SIZE = 1024

KINDS = {kind.value: kind for kind in Kind}
_TAG_HEADER = struct.Struct(">II3x")


class Tag(NamedTuple):
    """One FLV tag."""

    kind: Kind
    timestamp: int
    """Decoding time in ms, modulo 2**32."""
    payload: bytes


def header(audio: bool, video: bool) -> bytes:
    """The file header and the first back pointer. It must name the right tracks, because players wait for them."""
    return b"FLV\x01" + bytes([audio << 2 | video]) + b"\0\0\0\x09\0\0\0\0"


def encode(tag: tuple[int, int, bytes]) -> bytes:
    """A whole `Tag` with its back pointer."""
    return b"".join(parts(*tag))


def parts(kind: int, timestamp: int, payload: bytes) -> tuple[bytes, bytes, bytes]:
    """The header, body and back pointer of a tag. The highest byte of the timestamp follows the other three."""
    size = len(payload)
    head = _TAG_HEADER.pack(kind << 24 | size, (timestamp & 0xFFFFFF) << 8 | timestamp >> 24 & 0xFF)
    return head, payload, (TAG_HEADER_SIZE + size).to_bytes(BACK_POINTER_SIZE)


class Reader:
    """Reads tags from a stream of bytes that arrives in pieces of any size."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._read = 0
        self._begun = False

    def __len__(self) -> int:
        """Buffered bytes of an incomplete tag."""
        return len(self._buffer)

    def feed(self, data: bytes) -> Iterator[Tag]:
        """The tags that `data` completes. Raises `MediaError` at the first byte that is not FLV."""
        self._buffer += data
        at = 0
        try:
            if not self._begun:
                at = self._file_header()
            while self._begun and (tag := self._tag(at)):
                at += TAG_HEADER_SIZE + len(tag.payload) + BACK_POINTER_SIZE
                yield tag
        finally:
            del self._buffer[:at]
            self._read += at

    def flush(self) -> list[Tag]:
        """Nothing: an incomplete tag at the end of the input is of no use."""
        return []

    def _file_header(self) -> int:
        buffer = self._buffer
        if not b"FLV\x01".startswith(buffer[:4]):
            raise MediaError(f"FLV begins with {bytes(buffer[:4]).hex(' ')}, expected 46 4c 56 01")
        if len(buffer) < HEADER_SIZE:
            return 0
        size = int.from_bytes(buffer[5:9], "big")
        if not HEADER_SIZE <= size <= MAX_HEADER_SIZE:
            raise MediaError(f"FLV header of {size} bytes, expected {HEADER_SIZE} to {MAX_HEADER_SIZE}")
        if len(buffer) < size + BACK_POINTER_SIZE:
            return 0
        self._begun = True
        return size + BACK_POINTER_SIZE

    def _tag(self, at: int) -> Tag | None:
        buffer = self._buffer
        body = at + TAG_HEADER_SIZE
        if len(buffer) < body:
            return None
        # Back pointers are not checked, because several muxers write 0.
        kind = KINDS.get(buffer[at])
        if kind is None:
            raise MediaError(f"FLV tag of type {buffer[at]} at byte {self._read + at}, expected 8, 9 or 18")
        size = buffer[at + 1] << 16 | buffer[at + 2] << 8 | buffer[at + 3]
        end = body + size
        if len(buffer) < end + BACK_POINTER_SIZE:
            return None
        timestamp = buffer[at + 7] << 24 | buffer[at + 4] << 16 | buffer[at + 5] << 8 | buffer[at + 6]
        return Tag(kind, timestamp, memoryview(buffer)[body:end].tobytes())
