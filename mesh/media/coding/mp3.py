"""MP3: reads the headers of its frames (ISO 11172-3, 2.4.2.3, and ISO 13818-3 for the lower rates)."""

from functools import lru_cache

from mesh.errors import MediaError
from mesh.media.coding.audio import Audio

RATES = (44100, 48000, 32000)
MPEG1 = 3
HALVINGS = {MPEG1: 0, 2: 1, 0: 2}
"""How often the rate is halved, by version."""
KBPS = (
    (0, 8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160),
    (0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320),
)
"""The bit rates of the later versions, and of MPEG-1."""
MONO = 3
MAX_FRAMES = 256
"""The most frames into which a message is split, which last 6 s."""


def read(record: bytes, data: bytes) -> tuple[Audio, list[tuple[bytes, int]]]:
    """The coding by the first frame, and the frames of a message, which may have several."""
    size, samples = measure(data[:4])
    frames, at = list[tuple[bytes, int]](), 0
    while size and data[at + size : at + size + 2] == data[:2] and len(frames) < MAX_FRAMES:
        frames.append((data[at : at + size], samples))
        at += size
        size, _ = measure(data[at : at + 4])
    return _coding(data[1] >> 3 & 3, data[2] >> 2 & 3, data[3] >> 6 == MONO), [*frames, (data[at:], samples)]


def measure(header: bytes) -> tuple[int, int]:
    """The bytes and the samples of the frame with this header. Frames with a free bit rate have the size 0."""
    version = header[1] >> 3 & 3
    if header[0] != 0xFF or header[1] & 0xE6 != 0xE2 or version not in HALVINGS:
        raise MediaError(f"a frame of mp3 begins with {header.hex(' ')}, expected a header of layer III")
    samples, kbps = 1152 if version == MPEG1 else 576, KBPS[version == MPEG1][header[2] >> 4]
    rate = RATES[header[2] >> 2 & 3] >> HALVINGS[version]
    return kbps and 125 * samples * kbps // rate + (header[2] >> 1 & 1), samples


@lru_cache
def _coding(version: int, index: int, mono: bool) -> Audio:
    header = bytes([0xFF, 0xE3 | version << 3, 4 << 4 | index << 2, MONO * mono << 6])
    size, samples = measure(header)
    # A frame whose side information is all 0 has no spectrum.
    return Audio(
        "mp3", "mp4a.40.34", b"", RATES[index] >> HALVINGS[version], 2 - mono, (header.ljust(size, b"\0"), samples)
    )
