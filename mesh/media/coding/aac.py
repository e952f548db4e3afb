"""AAC: reads an AudioSpecificConfig (ISO 14496-3, 1.6.2.1), and writes what depends on it."""

from functools import lru_cache
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.media.bits import Bits, packed
from mesh.media.coding.audio import Audio

RATES = (96000, 88200, 64000, 48000, 44100, 32000, 24000, 22050, 16000, 12000, 11025, 8000, 7350)
LC, SBR, PS = 2, 5, 29
FRAME_SAMPLES = {1: (1024, 960), 2: (1024, 960), 4: (1024, 960), 23: (512, 480), 39: (512, 480)}
"""The samples in a frame, by the object type and its `frameLengthFlag`."""
ORDINARY = {1, 2, 4}
"""The object types whose frames consist of elements."""
SINGLE, PAIR, LOW, PROGRAM, END = 0, 1, 3, 5, 7
"""The ids of the elements of a frame (table 4.85)."""
ELEMENTS = {
    1: (SINGLE,), 2: (PAIR,), 3: (SINGLE, PAIR), 4: (SINGLE, PAIR, SINGLE), 5: (SINGLE, PAIR, PAIR),
    6: (SINGLE, PAIR, PAIR, LOW), 7: (SINGLE, PAIR, PAIR, PAIR, LOW), 11: (SINGLE, PAIR, PAIR, SINGLE, LOW),
    12: (SINGLE, PAIR, PAIR, PAIR, LOW), 14: (SINGLE, PAIR, PAIR, LOW, PAIR),
}  # fmt: skip
"""The elements of each `channelConfiguration` (table 1.19)."""
PLACES = {11: (2, 0, 2), 12: (2, 1, 1), 14: (2, 1, 1)}
"""The elements at the front, the side and the back of the configurations for which ADTS has no number."""
SILENT_CHANNEL = (100, 8), (0, 14)
"""An `individual_channel_stream` with a gain, but without any band (table 4.50)."""
MAX_RECORD = 512
"""The longest configuration, in bytes. Only a comment can make it longer than a few dozen."""


class SpecificConfig(NamedTuple):
    """The content of an AudioSpecificConfig."""

    coding: Audio
    samples: int
    """The samples in each frame."""
    adts: int | None
    """The profile, rate and channels for an ADTS header; None if ADTS cannot describe the coding."""
    program: bytes
    """The `program_config_element` for layouts without a number in ADTS; otherwise empty."""


def read(record: bytes, data: bytes) -> tuple[Audio, list[tuple[bytes, int]]]:
    """The coding by the record, and the message as one frame."""
    coding, samples, _, _ = configuration(record[:MAX_RECORD])
    return coding, [(data, samples)]


def has_adts(coding: Audio) -> bool:
    """Whether ADTS, and so MPEG-TS, can describe this coding of AAC."""
    return configuration(coding.record).adts is not None


def adts(coding: Audio, frame: bytes) -> bytes:
    """A frame with an ADTS header (1.A.2.2). Raises `MediaError` if ADTS cannot describe it."""
    _, _, fields, program = configuration(coding.record)
    size = 7 + len(program) + len(frame)
    if fields is None or size >= 1 << 13:
        raise MediaError(f"ADTS cannot describe a frame of {len(frame)} bytes of {coding.name}")
    return (0xFFF1 << 40 | fields << 30 | size << 13 | 0x7FF << 2).to_bytes(7, "big") + program + frame


def without_adts(frame: bytes, record: bytes) -> tuple[bytes, bytes]:
    """The AudioSpecificConfig of a frame with an ADTS header, and the frame without it. `record` is the one before.

    A layout without a number is described in some frames only, and frames before the first of these are returned empty.
    Raises `MediaError` if there is no header, or if it stands for several frames.
    """
    if len(frame) < 7 or frame[0] != 0xFF or frame[1] & 0xF6 != 0xF0 or frame[6] & 3:
        raise MediaError(f"a frame of aac begins with {frame[:7].hex(' ')}, expected an ADTS header for one frame")
    number, data = (frame[2] & 1) << 2 | frame[3] >> 6, frame[7 if frame[1] & 1 else 9 :]
    head = ((frame[2] >> 6) + 1 << 11 | (frame[2] >> 2 & 15) << 7 | number << 3).to_bytes(2, "big")
    if number:
        return head, data
    if not data or data[0] >> 5 != PROGRAM:
        return record, data if record.startswith(head) else b""
    bits = Bits(data[:MAX_RECORD])
    bits.read(3)
    _, fields = _program(bits)
    bits.read(-sum(width for _, width in fields) % 8)
    return head + packed(fields[1:]) + b"\0", data[len(packed(fields)) + 1 + bits.read(8) :]


@lru_cache(256)
def configuration(record: bytes) -> SpecificConfig:
    """Read an AudioSpecificConfig. Raises `MediaError` or `IndexError` if it is malformed."""
    bits = Bits(record)
    named = core = _object_type(bits)
    core_rate = rate = _rate(bits)
    number = bits.read(4)
    if named in (SBR, PS):
        rate, core = _rate(bits), _object_type(bits)
    if core not in FRAME_SAMPLES or not core_rate or (number not in ELEMENTS and (number or core not in ORDINARY)):
        raise MediaError(f"AAC of object type {core} with channel configuration {number} is not supported")
    samples = FRAME_SAMPLES[core][bits.read(1)] * max(1, rate // core_rate)
    if number:
        elements, program = [(it, ELEMENTS[number][:at].count(it)) for at, it in enumerate(ELEMENTS[number])], b""
    else:
        bits.read(14 * bits.read(1) + 1)
        elements, element = _program(bits)
        program = packed(element) + b"\0"  # without its comment
    channels = 2 if named == PS else sum(1 + (kind == PAIR) for kind, _ in elements)
    silence = (_silence(elements), samples) if core in ORDINARY else None
    layout = bytes([number, samples // 32 & 255]) + program
    coding = Audio("aac", f"mp4a.40.{named}", record, rate, channels, silence, layout=layout)
    if core not in ORDINARY or core_rate not in RATES:
        return SpecificConfig(coding, samples, None, b"")
    fields = core - 1 << 4 | RATES.index(core_rate)
    if number in PLACES:
        number, program = 0, _program_for(fields, elements, PLACES[number])
    return SpecificConfig(coding, samples, fields << 4 | number, program)


def _object_type(bits: Bits) -> int:
    value = bits.read(5)
    return 32 + bits.read(6) if value == 31 else value


def _rate(bits: Bits) -> int:
    index = bits.read(4)
    return bits.read(24) if index == 15 else RATES[index]


def _program(bits: Bits) -> tuple[list[tuple[int, int]], list[tuple[int, int]]]:
    """Read a `program_config_element` (table 4.2) up to its comment: the id and tag of each element, and its fields."""
    fields = [(PROGRAM, 3)]

    def take(width: int) -> int:
        fields.append((bits.read(width), width))
        return fields[-1][0]

    take(10)
    front, side, back, low, data, coupled = [take(width) for width in (4, 4, 4, 2, 3, 4)]
    for width in (4, 4, 3):
        take(width * take(1))
    elements = [(take(1), take(4)) for _ in range(front + side + back)] + [(LOW, take(4)) for _ in range(low)]
    take(4 * data + 5 * coupled)
    return elements, fields


def _program_for(profile_and_rate: int, elements: list[tuple[int, int]], places: tuple[int, int, int]) -> bytes:
    """A `program_config_element` for these elements, of which so many are at the front, the side and the back."""
    fields = [(PROGRAM, 3), (profile_and_rate, 10), *((count, 4) for count in places), (1, 2), (0, 10)]
    fields += [(kind << 4 | tag, 5) for kind, tag in elements if kind != LOW]
    return packed([*fields, (0, 4)]) + b"\0"


def _silence(elements: list[tuple[int, int]]) -> bytes:
    fields: list[tuple[int, int]] = []
    for kind, tag in elements:
        fields += (kind, 3), (tag, 4), *(((0, 1), *SILENT_CHANNEL * 2) if kind == PAIR else SILENT_CHANNEL)
    return packed([*fields, (END, 3)])
