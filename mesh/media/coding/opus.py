"""Opus: reads an "OpusHead" (RFC 7845, 5.1), and the duration of packets (RFC 6716, 3.1)."""

from functools import lru_cache

from mesh.errors import MediaError
from mesh.media.coding.audio import Audio

RATE = 48000
"""The rate at which Opus is decoded and counted, whatever the encoder's input had."""
FRAME_SAMPLES = (480, 960, 1920, 2880) * 3 + (480, 960) * 2 + (120, 240, 480, 960) * 4
"""The samples in a frame, by the configuration in a packet's first byte."""
MAX_SAMPLES = 5760
SILENT = 30
"""The configuration of silent packets: 10 ms of CELT."""
SILENCE = b"\xff\xfe"
"""A frame of CELT with only its flag for silence."""
MAX_HEAD = 21 + 255
STEREO = b"OpusHead\1\2\0\0\x80\xbb\0\0\0\0\0"
"""The header for streams that have none."""


def read(record: bytes, data: bytes) -> tuple[Audio, list[tuple[bytes, int]]]:
    """The coding by the record, and the message as one packet. Without a record, Opus is stereo."""
    frames = (1, 2, 2)[data[0] & 3] if data[0] & 3 < 3 else data[1] & 63
    samples = frames * FRAME_SAMPLES[data[0] >> 3]
    if not 0 < samples <= MAX_SAMPLES:
        raise MediaError(f"a packet of opus with {samples} samples, expected 120 to {MAX_SAMPLES}")
    return _coding(record[:MAX_HEAD] or STEREO), [(data, samples)]


@lru_cache(256)
def _coding(head: bytes) -> Audio:
    if head[:8] != b"OpusHead" or len(head) < 19:
        raise MediaError(f"Opus header {head[:8]!r} of {len(head)} bytes, expected OpusHead and 11 or more")
    channels, family = head[9], head[18]
    streams, coupled = (head[19], head[20]) if family else (1, channels - 1)
    layout = head[18 : 21 + channels] if family else b"\0"
    # MP4 has the same fields, but in big-endian order. Chromium refuses any other rate than that of the track.
    record = bytes([0, channels]) + head[11:9:-1] + RATE.to_bytes(4, "big") + head[17:15:-1] + layout
    # All streams but the last have their length (RFC 6716, appendix B).
    packets = [
        bytes([SILENT << 3 | (it < coupled) << 2, *[len(SILENCE)] * (it < streams - 1)]) for it in range(streams)
    ]
    silence = SILENCE.join([*packets, b""]), FRAME_SAMPLES[SILENT]
    return Audio("opus", "opus", record, RATE, channels, silence, layout=layout)
