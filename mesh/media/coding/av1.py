"""AV1: reads a sequence header (AV1 bitstream specification, 5.5)."""

from msgspec.structs import replace

from mesh.media.bits import Bits
from mesh.media.coding.video import Colours, Video, described

SEQUENCE_HEADER = 1
SRGB = Colours(1, 13, 0)
"""The colours that always have the full range and no subsampling."""


def read(record: bytes, keyframe: bytes) -> Video:
    """The coding by the keyframe's sequence header, or else by that of the record."""
    header = _sequence_header(keyframe) or _sequence_header(record[4:])
    bits = Bits(header)
    profile, _, reduced = bits.read(3), bits.read(1), bits.read(1)
    level, tier = (bits.read(5), 0) if reduced else _operating_points(bits)
    widths, heights = bits.read(4) + 1, bits.read(4) + 1
    size = bits.read(widths) + 1, bits.read(heights) + 1
    _skip_tools(bits, reduced)
    high = bits.read(1)
    twelve = bits.read(profile == 2 and high)
    mono = bits.read(profile != 1)
    colours, sampling = _colours(bits, profile, twelve, mono)
    # AV1 codec ISO media file format binding, 2.3.3.
    head = [0x81, profile << 5 | level, tier << 7 | high << 6 | twelve << 5 | mono << 4 | sampling, 0]
    length = [len(header)] if len(header) < 128 else [len(header) & 127 | 128, len(header) >> 7]
    name = f"av01.{profile}.{level:02}{'MH'[tier]}.{8 + 2 * high + 2 * twelve:02}"
    return Video("av1", name, bytes([*head, SEQUENCE_HEADER << 3 | 2, *length]) + header, *size, colours=colours)


def _operating_points(bits: Bits) -> tuple[int, int]:
    """Read the fields from `timing_info_present_flag` on, and return the level and tier of the first point."""
    delay_size = 0
    if bits.read(1):
        bits.read(64)
        if bits.read(1):
            bits.golomb()
        if bits.read(1):
            delay_size = bits.read(5) + 1
            bits.read(42)
    delayed = bits.read(1)
    points = []
    for _ in range(bits.read(5) + 1):
        bits.read(12)
        level = bits.read(5)
        points.append((level, bits.read(level > 7)))
        if delay_size and bits.read(1):
            bits.read(2 * delay_size + 1)
        if delayed and bits.read(1):
            bits.read(4)
    return points[0]


def _skip_tools(bits: Bits, reduced: int) -> None:
    """Skip the fields from `frame_id_numbers_present_flag` up to the colours."""
    if not reduced and bits.read(1):
        bits.read(7)
    bits.read(3)
    if not reduced:
        bits.read(4)
        ordered = bits.read(1)
        bits.read(2 * ordered)
        screen_tools = bits.read(1) or bits.read(1)
        if screen_tools and not bits.read(1):
            bits.read(1)
        bits.read(3 * ordered)
    bits.read(3)


def _colours(bits: Bits, profile: int, twelve: int, mono: int) -> tuple[Colours, int]:
    """Read the rest of a `color_config`. Also returns the subsampling and chroma position as the record has them."""
    colours = described(bits)
    if colours == SRGB and not mono:
        return replace(colours, full_range=True), 0
    colours = replace(colours, full_range=bool(bits.read(1)))
    across, down = (1, 1) if mono or profile == 0 else (profile - 1 & 1, 0)
    if twelve and not mono:
        across = bits.read(1)
        down = bits.read(across)
    return colours, across << 3 | down << 2 | bits.read(2 * (down and not mono))


def _sequence_header(units: bytes) -> bytes:
    """The payload of the sequence header among the first of these OBUs; empty if there is none."""
    at = 0
    for _ in range(8):  # it comes before all frames
        if at >= len(units):
            break
        head = units[at]
        at += 2 if head & 4 else 1
        size = shift = 0
        while head & 2 and at < len(units) and shift < 56:
            byte = units[at]
            size |= (byte & 127) << shift
            at, shift = at + 1, shift + 7
            if byte < 128:
                break
        end = at + size if head & 2 else len(units)
        if head >> 3 & 15 == SEQUENCE_HEADER:
            return units[at : min(end, at + 1024)]
        at = end
    return b""
