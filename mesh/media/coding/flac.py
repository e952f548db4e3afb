"""FLAC: reads a STREAMINFO (RFC 9639, 8.2), and the duration of frames (9.1)."""

from functools import lru_cache

from mesh.errors import MediaError
from mesh.media.bits import Bits, crc, packed
from mesh.media.coding.audio import Audio

INFO_SIZE = 34
SYNC = 0xFFF8
BLOCKS = (0, 192, 576, 1152, 2304, 4608, 0, 0, 256, 512, 1024, 2048, 4096, 8192, 16384, 32768)
"""The samples in a frame, by the code in its header."""
SHORT_SIZE, LONG_SIZE = 6, 7
"""The codes after which the header has the number itself, in one byte or two."""
SILENT_SAMPLES = 256
MAX_SILENT_FRAMES = 1500
"""If a second of silence would need more frames, gaps are not filled."""


def read(record: bytes, data: bytes) -> tuple[Audio, list[tuple[bytes, int]]]:
    """The coding by the record, with or without "fLaC" and a block header, and the message as one frame."""
    code = data[2] >> 4
    if (data[0] << 8 | data[1]) & ~1 != SYNC or not code:
        raise MediaError(f"a frame of flac begins with {data[:4].hex(' ')}, expected its header")
    samples = BLOCKS[code]
    if code in (SHORT_SIZE, LONG_SIZE):
        at = 4 + max(1, 8 - (data[4] ^ 0xFF).bit_length())  # after the frame's number, which is coded like UTF-8
        samples = 1 + int.from_bytes(data[at : at + code - 5], "big")
    return _coding(record[8 * record.startswith(b"fLaC") :][:INFO_SIZE]), [(data, samples)]


@lru_cache(256)
def _coding(info: bytes) -> Audio:
    bits = Bits(info)
    _, longest, _, rate, channels, depth, _ = [bits.read(width) for width in (16, 16, 48, 20, 3, 5, 164)]
    samples = max(16, min(longest, SILENT_SAMPLES))
    # The rate and the depth are those of the record, and each channel has the constant value 0 (9.2.3).
    head = packed([(SYNC, 16), (SHORT_SIZE, 4), (0, 4), (channels, 4), (0, 12), (samples - 1, 8)])
    frame = head + bytes([crc(head, 8, 0x07)]) + packed([(0, (9 + depth) * (channels + 1))])
    silence = frame + crc(frame, 16, 0x8005).to_bytes(2, "big"), samples
    record = (0x80 << 24 | INFO_SIZE).to_bytes(4, "big") + info
    brief = samples * MAX_SILENT_FRAMES < rate
    return Audio("flac", "flac", record, rate, channels + 1, None if brief else silence, depth + 1, layout=info[:4])
