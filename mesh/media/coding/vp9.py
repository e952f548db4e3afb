"""VP9: reads the header of a keyframe (VP9 bitstream specification 0.6, 6.2)."""

from mesh.errors import MediaError
from mesh.media.bits import Bits
from mesh.media.coding.video import UNSPECIFIED, Colours, Video

VERSION = b"\1\0\0\0"
"""What precedes the record in MP4. Some publishers send it too."""
SYNC = 0x498342
RGB = 7
MATRICES = (UNSPECIFIED, 5, 1, 6, 7, 9, UNSPECIFIED, 0)
"""The matrix of each `color_space`."""
SAMPLINGS = {3: 1, 2: 2, 1: 1, 0: 3}
"""The record's `chromaSubsampling`, by the two flags for subsampling."""
LEVEL = 41
"""The level for a stream without a record, because its frames have none."""


def read(record: bytes, keyframe: bytes) -> Video:
    """The coding by the keyframe. Only the record has the level, the primaries and the transfer characteristics."""
    bits = Bits(keyframe[:16])
    bits.read(2)
    profile = bits.read(1) | bits.read(1) << 1
    bits.read(4 + (profile == 3))
    if bits.read(24) != SYNC:
        raise MediaError(f"a keyframe of vp9 begins with {keyframe[:5].hex(' ')}, expected its sync code")
    depth = 10 + 2 * bits.read(1) if profile >= 2 else 8
    space = bits.read(3)
    full_range = space == RGB or bool(bits.read(1))
    sampling = SAMPLINGS[bits.read(1 if space == RGB else 3) >> 1 if profile & 1 else 3]
    size = bits.read(16) + 1, bits.read(16) + 1
    record = record.removeprefix(VERSION)
    level, primaries, transfer = (record[1], record[3], record[4]) if record else (LEVEL, UNSPECIFIED, UNSPECIFIED)
    colours = Colours(primaries, transfer, MATRICES[space], full_range)
    record = VERSION + bytes(
        [profile, level, depth << 4 | sampling << 1 | full_range, primaries, transfer, colours.matrix, 0, 0]
    )
    return Video("vp9", f"vp09.{profile:02}.{level:02}.{depth:02}", record, *size, colours=colours)
