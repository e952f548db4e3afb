"""AC-3: reads the header of a frame (ETSI TS 102 366, 4.3)."""

from functools import lru_cache

from mesh.errors import MediaError
from mesh.media.bits import Bits, crc, packed
from mesh.media.coding.audio import Audio

SYNC = b"\x0b\x77"
RATES = (48000, 44100, 32000)
CHANNELS = (2, 1, 2, 3, 3, 4, 4, 5)
"""The channels without the one for low frequencies, by `acmod`."""
DUAL, STEREO = 0, 2
KBPS = (32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 384, 448, 512, 576, 640)
FRAME_SAMPLES = 1536
POLYNOMIAL = 0x8005


def read(record: bytes, data: bytes) -> tuple[Audio, list[tuple[bytes, int]]]:
    """The coding by the frame, and the message as one frame."""
    if not data.startswith(SYNC):
        raise MediaError(f"a frame of ac3 begins with {data[:2].hex(' ')}, expected {SYNC.hex(' ')}")
    if len(data) < 4 * KBPS[data[4] >> 1 & 31] * RATES[0] // RATES[data[4] >> 6] - 2:
        raise MediaError(f"a frame of ac3 with {len(data)} bytes is shorter than its header says")
    return _coding(data[4:7]), [(data, FRAME_SAMPLES)]


@lru_cache(256)
def _coding(header: bytes) -> Audio:
    bits = Bits(header)
    rate, size, stream, mode, channels = [bits.read(width) for width in (2, 6, 5, 3, 3)]
    mixing = 2 * (channels & 1 and channels != 1) + 2 * (channels & 4 > 0) + 2 * (channels == STEREO)
    bits.read(mixing)
    low = bits.read(1)
    record = packed([(rate, 2), (stream, 5), (mode, 3), (channels, 3), (low, 1), (size >> 1, 5)])  # F.4
    fields = [(rate, 2), (size & ~1, 6), (8, 5), (mode, 3), (channels, 3), (0, mixing), (low, 1)]
    fields += [*[(31, 5), (0, 3)] * (1 + (channels == DUAL)), (0, 5), *_silent_blocks(channels, low)]
    frame = _checked(packed(fields), KBPS[size >> 1] * 1000 * FRAME_SAMPLES // RATES[rate] // 16)
    return Audio("ac3", "ac-3", record, RATES[rate], CHANNELS[channels] + low, (frame, FRAME_SAMPLES))


def _silent_blocks(mode: int, low: int) -> list[tuple[int, int]]:
    """Six blocks in which no coefficient gets any bit, and none gets noise instead (4.3.3)."""
    count, stereo = CHANNELS[mode], int(mode == STEREO)
    flags = 0, 2 * count + 1 + (mode == DUAL)
    first = [flags, (2, 2), (16 * stereo, 5 * stereo), *[(3, 2)] * count, (low, low), (0, 6 * count)]
    level = 62, 7  # three equal exponents
    first += [(15, 4), *[level] * 6, (0, 2)] * count + [(15, 4), level, level] * low
    first += [(1, 1), (0, 11), (1, 1), (0, 6 + 7 * (count + low) + 2)]
    return first + [flags, (0, 1 + stereo + 2 * count + low + 4)] * 5


def _checked(body: bytes, words: int) -> bytes:
    """A frame of so many words with this body, and with its two checksums (6.10.1)."""
    body, part = body.ljust(2 * words - 6, b"\0"), 2 * ((words >> 1) + (words >> 3)) - 4
    first = crc(body[:part], 16, POLYNOMIAL)
    for _ in range(8 * part + 16):  # it stands before the bytes that it checks
        first = (first ^ (POLYNOMIAL | 1 << 16) * (first & 1)) >> 1
    return SYNC + first.to_bytes(2, "big") + body + crc(body[part:], 16, POLYNOMIAL).to_bytes(2, "big")
