"""NAL units: the parts of pictures in H.264 and HEVC, and the parameter sets that decoders need.

In FLV and MP4 each unit has its length in front, in MPEG-TS a start code. The parameter sets are in the sequence
header: an AVCDecoderConfigurationRecord or HEVCDecoderConfigurationRecord (ISO 14496-15, 5.3.3 and 8.3.3).
"""

from collections.abc import Iterable
from typing import NamedTuple

from mesh.errors import MediaError

DELIMITERS = {"h264": 9, "hevc": 35}
"""The unit type of an access unit delimiter, which comes before all other units of a picture."""
FILLERS = {"h264": 12, "hevc": 38}
"""The unit type with which encoders keep a constant bit rate."""
SEQUENCE_SETS = {"h264": 7, "hevc": 33}
"""The unit type of a sequence parameter set, which contains the size of the picture."""
PARAMETER_SETS = {"h264": {7, 8}, "hevc": {32, 33, 34}}
ACCESS_POINTS = {"h264": {5}, "hevc": {*range(16, 24)}}
"""The unit types of pictures at which browsers can begin: IDR, and in HEVC also CRA and BLA."""
SLICES = {"h264": range(1, 6), "hevc": range(32)}
"""The unit types with coded picture data."""
SEI = {"h264": 6, "hevc": 39}
CAPTIONS = b"\xb5\x00\x31GA94\x03"
"""The beginning of an SEI message with closed captions (ATSC A/53 part 4, 6.2.3)."""
MAX_SETS = 31
"""The most parameter sets of one type that a header of MP4 can have."""
MAX_SETS_BYTES = 4096
"""The greatest size of all parameter sets together. Real ones have less than 1 kB."""

MAX_RECORD, MAX_RECORD_UNITS = 8192, 128
"""The most bytes and units of a sequence header, which is copied into each keyframe. x265 adds 2 kB of SEI to it."""
FREE_UNITS, UNIT_BYTES, MAX_UNITS = 256, 64, 8192
"""A message may have `FREE_UNITS`, and one more for each `UNIT_BYTES`, up to `MAX_UNITS`. HEVC allows 600 slices."""

START_CODE = b"\0\0\0\1"
"""What is in front of each unit where it has no length (ISO 14496-10, annex B)."""


class Configuration(NamedTuple):
    """The content of a sequence header."""

    length_size: int
    """Size of the length in front of each unit, in bytes: 1, 2 or 4."""
    sets: tuple[bytes, ...]
    """The parameter sets, in the order that decoders expect."""


def configuration(codec: str, record: bytes) -> Configuration:
    """Read a decoder configuration record of "h264" or "hevc". Raises `MediaError` if it is malformed."""
    what = f"{codec} decoder configuration of {len(record)} bytes"
    if len(record) > MAX_RECORD:
        raise MediaError(f"{what}, expected at most {MAX_RECORD}")
    try:
        found = _avc_configuration(record) if codec == "h264" else _hevc_configuration(record)
    except IndexError:
        raise MediaError(f"{what} ends early") from None
    if len(found.sets) > MAX_RECORD_UNITS:
        raise MediaError(f"{what} has {len(found.sets)} units, expected at most {MAX_RECORD_UNITS}")
    return found


def kind(codec: str, unit: bytes) -> int:
    """The type of a unit."""
    return unit[0] & 31 if codec == "h264" else unit[0] >> 1 & 63


def split(picture: bytes, length_size: int = 4) -> list[bytes]:
    """The units of a picture from FLV or MP4, without padding.

    Raises `MediaError` if a length is wrong, or if there are more units than any encoder makes.
    """
    units, at, most = list[bytes](), 0, _most_units(picture)
    for _ in range(most + 1):
        if at >= len(picture):
            return units
        start = at + length_size
        size = int.from_bytes(picture[at:start], "big")
        at = start + size
        if size and at > len(picture):
            raise MediaError(f"NAL unit up to byte {at} in a picture of {len(picture)}")
        if size:
            units.append(picture[start:at])
    if picture.count(0, at) < len(picture) - at or len(units) > most:
        raise MediaError(f"a picture of {len(picture)} bytes has more than {most} NAL units")
    return units


def split_annex_b(picture: bytes) -> list[bytes]:
    """The units of a picture with start codes, without padding and without whatever precedes the first start code.

    Raises `MediaError` if there are more units than any encoder makes.
    """
    most = _most_units(picture)
    parts = picture.split(START_CODE[1:], most + 1)[1:]
    if len(parts) > most:
        raise MediaError(f"a picture of {len(picture)} bytes has more than {most} NAL units")
    return [unit for part in parts if (unit := part.rstrip(b"\0"))]


def join(units: Iterable[bytes], length_size: int = 4) -> bytes:
    """These units, each with its length in front."""
    return b"".join([part for unit in units for part in (len(unit).to_bytes(length_size, "big"), unit)])


def payload(unit: bytes) -> bytes:
    """A unit without its emulation prevention bytes (H.264, 7.4.1)."""
    return unit.replace(b"\0\0\x03", b"\0\0")


def parameter_sets(codec: str, record: bytes, keyframe: bytes) -> dict[int, list[bytes]]:
    """The parameter sets by type: those in a keyframe, or else those in the record, which may be empty.

    Raises `MediaError` if there is no sequence parameter set, or if the sets are too long.
    """
    sets: dict[int, list[bytes]] = {}
    for units in configuration(codec, record).sets if record else (), split(keyframe):
        found: dict[int, dict[bytes, None]] = {}
        for unit in units:
            if kind(codec, unit) in PARAMETER_SETS[codec]:
                found.setdefault(kind(codec, unit), {})[unit] = None
        sets |= {number: [*units][:MAX_SETS] for number, units in found.items()}
    if SEQUENCE_SETS[codec] not in sets:
        raise MediaError(f"{codec} without a sequence parameter set")
    if (size := sum(len(unit) for units in sets.values() for unit in units)) > MAX_SETS_BYTES:
        raise MediaError(f"{codec} with {size} bytes of parameter sets, expected at most {MAX_SETS_BYTES}")
    return sets


def has_slices(codec: str, message: bytes) -> bool:
    """Whether a message has more than SEI, parameter sets and the like. In doubt, or with another codec, it has."""
    try:
        return codec not in SLICES or any(kind(codec, unit) in SLICES[codec] for unit in split(message))
    except MediaError:
        return True


def has_captions(codec: str, picture: bytes) -> bool:
    """Whether a picture with lengths of 4 bytes has closed captions."""
    if codec not in SEI or CAPTIONS not in picture:
        return False
    return any(kind(codec, unit) == SEI[codec] and CAPTIONS in unit for unit in split(picture))


def _most_units(picture: bytes) -> int:
    return min(FREE_UNITS + len(picture) // UNIT_BYTES, MAX_UNITS)


def _avc_configuration(record: bytes) -> Configuration:
    first, at = _sets(record, 6, record[5] & 31)
    second, _ = _sets(record, at + 1, record[at])
    return Configuration((record[4] & 3) + 1, (*first, *second))


def _hevc_configuration(record: bytes) -> Configuration:
    sets, at = list[bytes](), 23
    for _ in range(record[22]):
        found, at = _sets(record, at + 3, record[at + 1] << 8 | record[at + 2])
        sets += found
    return Configuration((record[21] & 3) + 1, tuple(sets))


def _sets(record: bytes, at: int, count: int) -> tuple[list[bytes], int]:
    """Read `count` parameter sets from byte `at` on, each with a length of 2 bytes. Also returns where they end."""
    sets = []
    for _ in range(count):
        start = at + 2
        at = start + (record[at] << 8 | record[at + 1])
        if at > len(record) or at == start:
            raise IndexError
        sets.append(record[start:at])
    return sets, at
