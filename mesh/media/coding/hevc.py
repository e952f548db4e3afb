"""HEVC: reads a sequence parameter set (ITU-T H.265, 7.3.2.2)."""

from mesh.errors import MediaError
from mesh.media import nal
from mesh.media.bits import Bits
from mesh.media.coding.video import YUV444, Video, cropped, usability

SPS = 33
MAX_SETS, MAX_PICTURES = 64, 32
"""The most sets of reference pictures, and the most pictures in one."""


def read(record: bytes, keyframe: bytes) -> Video:
    """The coding by the keyframe's parameter sets, or else by those of the record."""
    sets = nal.parameter_sets("hevc", record, keyframe)
    bits = Bits(nal.payload(sets[SPS][0][2:]))
    bits.read(4)
    layers, nested, profile = bits.read(3), bits.read(1), bits.read(96).to_bytes(12, "big")
    described = [(bits.read(1), bits.read(1)) for _ in range(8 if layers else 0)][:layers]
    for has_profile, has_level in described:
        bits.read(88 * has_profile + 8 * has_level)
    bits.golomb()
    chroma = bits.golomb()
    bits.read(chroma == YUV444)
    size = cropped(bits, chroma, bits.golomb(), bits.golomb())
    sampling = [0xFC | chroma & 3, 0xF8 | bits.golomb() & 7, 0xF8 | bits.golomb() & 7]
    _skip_tools(bits, layers)
    # ISO 14496-15, 8.3.3.1. Our samples have lengths of 4 bytes, whatever the publisher uses.
    head = bytes([1, *profile, 0xF0, 0, 0xFC, *sampling, 0, 0, (layers + 1 & 7) << 3 | nested << 2 | 3, len(sets)])
    arrays = [bytes([0x80 | kind, 0, len(units)]) + nal.join(units, 2) for kind, units in sorted(sets.items())]
    return Video("hevc", _name(profile), head + b"".join(arrays), *size, *usability(bits))


def _name(profile: bytes) -> str:
    """The name for the general part of a `profile_tier_level` (ISO 14496-15, E.3)."""
    space, tier, number = profile[0] >> 6, profile[0] >> 5 & 1, profile[0] & 31
    compatible = int(f"{int.from_bytes(profile[1:5], 'big'):032b}"[::-1], 2)
    constraints = "".join(f".{byte:x}" for byte in profile[5:11].rstrip(b"\0"))
    return f"hvc1.{' ABC'[space].strip()}{number}.{compatible:x}.{'LH'[tier]}{profile[11]}{constraints}"


def _skip_tools(bits: Bits, layers: int) -> None:
    """Skip the fields from `log2_max_pic_order_cnt_lsb_minus4` up to the VUI."""
    order_size = bits.golomb() + 4
    for _ in range(3 * (layers + 1 if bits.read(1) else 1) + 6):
        bits.golomb()
    if bits.read(1) and bits.read(1):
        _skip_scaling_lists(bits)
    bits.read(2)
    if bits.read(1):
        bits.read(8)
        bits.golomb()
        bits.golomb()
        bits.read(1)
    _skip_reference_sets(bits)
    if bits.read(1):
        bits.read(_count(bits, MAX_PICTURES) * (order_size + 1))
    bits.read(2)


def _skip_scaling_lists(bits: Bits) -> None:
    """Skip a `scaling_list_data` (7.3.4)."""
    for size in range(4):
        for _ in range(2 if size == 3 else 6):
            for _ in range(min(64, 16 << 2 * size) + (size > 1) if bits.read(1) else 1):
                bits.golomb()


def _skip_reference_sets(bits: Bits) -> None:
    """Skip all `st_ref_pic_set` (7.3.7). The size of a set that is predicted depends on the one before it."""
    pictures = 0
    for number in range(_count(bits, MAX_SETS)):
        if number and bits.read(1):
            bits.read(1)
            bits.golomb()
            pictures = sum(bits.read(1) or bits.read(1) for _ in range(pictures + 1))
        else:
            pictures = _count(bits, MAX_PICTURES) + _count(bits, MAX_PICTURES)
            for _ in range(pictures):
                bits.golomb()
                bits.read(1)


def _count(bits: Bits, most: int) -> int:
    if (count := bits.golomb()) > most:
        raise MediaError(f"a list of {count} in a sequence parameter set of hevc, expected at most {most}")
    return count
