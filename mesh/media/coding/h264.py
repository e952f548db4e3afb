"""H.264: reads a sequence parameter set (ITU-T H.264, 7.3.2.1.1)."""

from collections.abc import Iterable

from mesh.media import nal
from mesh.media.bits import Bits
from mesh.media.coding.video import YUV420, YUV444, Video, cropped, usability

HIGH_PROFILES = {100, 110, 122, 244, 44, 83, 86, 118, 128, 138, 139, 134, 135}
"""Profiles with additional fields in their sequence parameter sets."""
SLICE, SPS, PPS = 1, 7, 8
RECOVERY_POINT = b"\6\6"
"""The beginning of an SEI unit that marks a recovery point (D.2.8)."""
I_SLICES = 2, 7


def read(record: bytes, keyframe: bytes) -> Video:
    """The coding by the keyframe's parameter sets, or else by those of the record."""
    sets = nal.parameter_sets("h264", record, keyframe)
    sequence, picture = sets[SPS], sets.get(PPS, [])
    bits = Bits(nal.payload(sequence[0][1:]))
    profile = bits.read(8)
    bits.read(16)
    bits.golomb()
    sampling = _sampling(bits) if profile in HIGH_PROFILES else ()
    _skip_order(bits)
    width, height = 16 * (bits.golomb() + 1), 16 * (bits.golomb() + 1)
    interlaced = 1 - bits.read(1)
    bits.read(1 + interlaced)
    size = cropped(bits, sampling[0] if sampling else YUV420, width, height << interlaced, interlaced)
    # ISO 14496-15, 5.3.3.1. Our samples have lengths of 4 bytes, whatever the publisher uses.
    head = b"\1" + sequence[0][1:4] + bytes([0xFF, 0xE0 | len(sequence)])
    tail = bytes([0xFC | sampling[0] & 3, 0xF8 | sampling[1] & 7, 0xF8 | sampling[2] & 7, 0]) if sampling else b""
    record = head + nal.join(sequence, 2) + bytes([len(picture)]) + nal.join(picture, 2) + tail
    return Video("h264", f"avc1.{record[1:4].hex()}", record, *size, *usability(bits))


def recovers(units: Iterable[bytes]) -> bool:
    """Whether a picture without IDR is meant for decoders to start at: an open GOP or an intra refresh begins there.

    It is marked as a recovery point, or is an I picture with a sequence parameter set, as in many broadcasts.
    """
    described = False
    for unit in units:
        if unit.startswith(RECOVERY_POINT):
            return True
        if nal.kind("h264", unit) == SLICE:
            if not described:
                return False
            bits = Bits(unit[1:9])
            return bits.golomb() == 0 and bits.golomb() in I_SLICES
        described |= nal.kind("h264", unit) == SPS
    return False


def _sampling(bits: Bits) -> tuple[int, ...]:
    """Read the chroma format and the bits beyond 8 of luma and chroma, and skip the scaling lists."""
    chroma = bits.golomb()
    bits.read(chroma == YUV444)
    sampling = chroma, bits.golomb(), bits.golomb()
    bits.read(1)
    if bits.read(1):
        for number in range(12 if chroma == YUV444 else 8):
            if bits.read(1):
                _skip_scaling_list(bits, 16 if number < 6 else 64)
    return sampling


def _skip_scaling_list(bits: Bits, size: int) -> None:
    last = 8
    for _ in range(size):
        last = (last + bits.signed_golomb()) % 256
        if not last:
            return


def _skip_order(bits: Bits) -> None:
    """Skip the fields from `log2_max_frame_num_minus4` up to the size."""
    bits.golomb()
    order = bits.golomb()
    if order == 0:
        bits.golomb()
    elif order == 1:
        bits.read(1)
        bits.golomb()
        bits.golomb()
        for _ in range(min(bits.golomb(), 255)):
            bits.golomb()
    bits.golomb()
    bits.read(1)
