"""Video: the coding of a video track, and the fields that the headers of several codecs have in common."""

from math import gcd

from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.media.bits import Bits
from mesh.wire import Record

UNSPECIFIED = 2
RANGES = {16: "PQ", 18: "HLG"}
"""The transfer characteristics of high dynamic range, with their names in HLS."""
PIXELS = dict(enumerate((
    (1, 1), (12, 11), (10, 11), (16, 11), (40, 33), (24, 11), (20, 11), (32, 11), (80, 33), (18, 11), (15, 11),
    (64, 33), (160, 99), (4, 3), (3, 2), (2, 1),
), 1))  # fmt: skip
"""Width and height of pixels, by `aspect_ratio_idc` (H.264 and H.265, table E-1)."""
EXTENDED = 255
"""The index after which width and height themselves follow."""
SQUARE = 1, 1
MONOCHROME, YUV420, YUV444 = 0, 1, 3


class Colours(Record, frozen=True):
    """The meaning of a picture's values, in the numbers of ITU-T H.273."""

    primaries: int = UNSPECIFIED
    transfer: int = UNSPECIFIED
    matrix: int = UNSPECIFIED
    full_range: bool = False


UNKNOWN = Colours()


class Video(Record, frozen=True):
    """The coding of a video track. Raises `MediaError` if MP4 cannot hold its size."""

    codec: str
    """The codec's name in `mesh.media.codec`, like "h264"."""
    name: str
    """The codec with its profile and level, for browsers and playlists (RFC 6381), like "avc1.64001f"."""
    record: bytes
    """The decoder configuration as MP4 has it."""
    width: int
    """The width in pixels, after cropping."""
    height: int
    pixel: tuple[int, int] = SQUARE
    """How wide and how high a pixel is, in the smallest whole numbers."""
    colours: Colours = UNKNOWN

    def __post_init__(self) -> None:
        if not all(0 < side < 1 << 16 for side in (self.width, self.height, *self.pixel)):
            raise MediaError(f"a picture of {self.width}x{self.height} pixels")

    @property
    def display_width(self) -> int:
        """The width at which the picture is shown, in square pixels."""
        return min(0xFFFF, max(1, round(self.width * self.pixel[0] / self.pixel[1])))

    @property
    def range(self) -> str:
        """The dynamic range: "SDR", "PQ" or "HLG"."""
        return RANGES.get(self.colours.transfer, "SDR")

    @property
    def key(self) -> tuple[object, ...]:
        """Equal for codings that can follow each other under one header of MP4.

        Size and profile may differ, because each keyframe has them. Players take the rest from the header.
        """
        return self.codec, self.pixel, self.range


def cropped(bits: Bits, chroma: int, width: int, height: int, interlaced: int = 0) -> tuple[int, int]:
    """Read the cropping fields of H.264 or H.265, and return the width and height that remain."""
    if not bits.read(1):
        return width, height
    across = 1 if chroma in (MONOCHROME, YUV444) else 2
    down = (2 if chroma == YUV420 else 1) << interlaced
    left, right, top, bottom = [bits.golomb() for _ in range(4)]
    return width - across * (left + right), height - down * (top + bottom)


def described(bits: Bits) -> Colours:
    """Read the flag for a description of colours, and then the description, as H.264, H.265 and AV1 have them."""
    return Colours(bits.read(8), bits.read(8), bits.read(8)) if bits.read(1) else UNKNOWN


def usability(bits: Bits) -> tuple[tuple[int, int], Colours]:
    """Read `vui_parameters_present_flag`, and then the pixel shape and the colours (H.264, E.1.1; H.265, E.2.1)."""
    pixel, colours = SQUARE, UNKNOWN
    if not bits.read(1):
        return pixel, colours
    if bits.read(1):
        index = bits.read(8)
        wide, high = (bits.read(16), bits.read(16)) if index == EXTENDED else PIXELS.get(index, SQUARE)
        pixel = (wide // gcd(wide, high), high // gcd(wide, high)) if wide and high else SQUARE
    bits.read(bits.read(1))
    if bits.read(1):
        full_range = bool(bits.read(4) & 1)
        colours = replace(described(bits), full_range=full_range)
    return pixel, colours
