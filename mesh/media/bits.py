"""Bits: reads and writes fields of any width in codec headers."""

from collections.abc import Iterable

from mesh.errors import MediaError

MAX_ZEROS = 32
"""The most leading zeros of an Exp-Golomb code."""


class Bits:
    """Reads bits from bytes, the highest bit first. Reading beyond the end raises `MediaError`."""

    def __init__(self, data: bytes) -> None:
        self._value = int.from_bytes(data, "big")
        self._left = 8 * len(data)

    def read(self, width: int) -> int:
        """The next `width` bits as an unsigned number."""
        self._left -= width
        if self._left < 0:
            raise MediaError(f"a codec's header ends {-self._left} bits early")
        return self._value >> self._left & ((1 << width) - 1)

    def golomb(self) -> int:
        """An unsigned Exp-Golomb code: "ue(v)" of H.264, 9.1, and "uvlc()" of AV1, 4.10.3."""
        zeros = 0
        while not self.read(1):
            zeros += 1
            if zeros > MAX_ZEROS:
                raise MediaError(f"an Exp-Golomb code with more than {MAX_ZEROS} leading zeros")
        return (1 << zeros) - 1 + self.read(zeros)

    def signed_golomb(self) -> int:
        """A signed Exp-Golomb code: "se(v)" of H.264, 9.1.1."""
        code = self.golomb()
        return (code + 1) // 2 if code % 2 else -code // 2


def packed(fields: Iterable[tuple[int, int]]) -> bytes:
    """Fields as bytes, the highest bit first; each is a value and its width. The last byte is filled with 0."""
    whole = size = 0
    for value, width in fields:
        whole, size = whole << width | value, size + width
    return (whole << -size % 8).to_bytes((size + 7) // 8, "big")


def crc(data: bytes, width: int, polynomial: int, value: int = 0) -> int:
    """The cyclic redundancy check of `width` bits that begins with `value`, the highest bit first."""
    for byte in data:
        value ^= byte << width - 8
        for _ in range(8):
            value = (value << 1 ^ (polynomial if value >> width - 1 else 0)) & (1 << width) - 1
    return value
