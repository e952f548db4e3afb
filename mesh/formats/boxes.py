"""MP4 boxes (ISO 14496-12): the header of a fragmented MP4 file, which describes its tracks.

The times of video are in ms, like those of the log, so they are not rounded. Those of audio are in samples.
"""

from collections.abc import Iterable

from mesh.media.coding import Audio, Coding, Video
from mesh.media.coding.video import UNKNOWN
from mesh.media.frame import AUDIO, VIDEO

TIMESCALE = 1000
TRACK_IDS = {VIDEO: 1, AUDIO: 2}
"""The track id of each kind. A file has at most one track of a kind."""
UNITY = b"".join(value.to_bytes(4, "big") for value in (1 << 16, 0, 0, 0, 1 << 16, 0, 0, 0, 1 << 30))
"""The transformation matrix that does not change the picture."""
UNDETERMINED = b"\x55\xc4"
"""The packed language code "und"."""
ENTRIES = {
    "h264": (b"avc1", b"avcC"), "hevc": (b"hvc1", b"hvcC"), "av1": (b"av01", b"av1C"), "vp9": (b"vp09", b"vpcC"),
    "aac": (b"mp4a", b"esds"), "mp3": (b"mp4a", b"esds"), "opus": (b"Opus", b"dOps"), "flac": (b"fLaC", b"dfLa"),
    "ac3": (b"ac-3", b"dac3"),
}  # fmt: skip
"""The names of each codec's sample entry, and of the box with its configuration."""
CODECS = frozenset(ENTRIES)
"""The codecs that MP4 supports, by their names in `mesh.media.codec`."""


def box(name: bytes, *parts: bytes) -> bytes:
    """A box with these parts."""
    return b"".join([(8 + sum(map(len, parts))).to_bytes(4, "big"), name, *parts])


def full_box(name: bytes, flags: int, *parts: bytes, version: int = 0) -> bytes:
    """A box with a version and flags."""
    return box(name, (version << 24 | flags).to_bytes(4, "big"), *parts)


def u16(*values: int) -> bytes:
    """The values as big-endian integers of 2 bytes each."""
    return b"".join([value.to_bytes(2, "big") for value in values])


def u32(*values: int) -> bytes:
    """The values as big-endian integers of 4 bytes each."""
    return b"".join([value.to_bytes(4, "big") for value in values])


def header(codings: Iterable[Coding]) -> bytes:
    """The header of a fragmented file with a track for each coding, which HLS calls initialization segment."""
    tracks = sorted((TRACK_IDS[VIDEO if isinstance(it, Video) else AUDIO], it) for it in codings)
    movie = full_box(b"mvhd", 0, u32(0, 0, TIMESCALE, 0, 1 << 16), u16(1 << 8, 0), bytes(8), UNITY, bytes(24), u32(3))
    extends = [full_box(b"trex", 0, u32(number, 1, 0, 0, 0)) for number, _ in tracks]
    return box(b"ftyp", b"iso6", u32(0), b"iso6cmfcmp41") + box(
        b"moov", movie, *(_trak(*track) for track in tracks), box(b"mvex", *extends)
    )


def muted(header: bytes) -> bytes:
    """The header with its audio track declared as metadata, so that players skip the sound in the same fragments."""
    handler = b"hdlr" + bytes(8)
    before, found, after = header.rpartition(handler + b"soun")
    return before + handler + b"meta" + after if found else header


def _trak(number: int, coding: Coding) -> bytes:
    if isinstance(coding, Video):
        volume, size, scale, kind = 0, (coding.display_width << 16, coding.height << 16), TIMESCALE, b"vide"
        media, entry = full_box(b"vmhd", 1, bytes(8)), _visual_entry(coding)
    else:
        volume, size, scale, kind = 1 << 8, (0, 0), coding.rate, b"soun"
        media, entry = full_box(b"smhd", 0, bytes(4)), _audio_entry(coding)
    placed = full_box(b"tkhd", 3, u32(0, 0, number, 0, 0), bytes(8), u16(0, 0, volume, 0), UNITY, u32(*size))
    timed = full_box(b"mdhd", 0, u32(0, 0, scale, 0), UNDETERMINED, bytes(2))
    # The name of a handler is free text. Scripts in browsers need the codec's name, and find it here.
    handler = full_box(b"hdlr", 0, u32(0), kind, bytes(12), coding.name.encode(), b"\0")
    source = box(b"dinf", full_box(b"dref", 0, u32(1), full_box(b"url ", 1)))
    tables = [full_box(name, 0, u32(0)) for name in (b"stts", b"stsc", b"stco")]
    samples = box(b"stbl", full_box(b"stsd", 0, u32(1), entry), *tables, full_box(b"stsz", 0, u32(0, 0)))
    return box(b"trak", placed, box(b"mdia", timed, handler, box(b"minf", media, source, samples)))


def _visual_entry(video: Video) -> bytes:
    """A VisualSampleEntry (12.1.3), with the shape of pixels (12.1.4) and the colours (12.1.5)."""
    name, configuration = ENTRIES[video.codec]
    shown = u16(video.width, video.height) + u32(72 << 16, 72 << 16, 0) + u16(1) + bytes(32) + u16(24, 0xFFFF)
    # Without a pixel aspect ratio, Chromium shows later pictures of another size in the proportions of the first. It
    # ignores the ratio 1:1, but not 2:2.
    described = [box(configuration, video.record), box(b"pasp", u32(*(2 * side for side in video.pixel)))]
    if (colours := video.colours) != UNKNOWN:
        numbers = u16(colours.primaries, colours.transfer, colours.matrix)
        described.append(box(b"colr", b"nclx", numbers, bytes([colours.full_range << 7])))
    return box(name, bytes(6), u16(1), bytes(16), shown, *described)


def _audio_entry(audio: Audio) -> bytes:
    """An AudioSampleEntry (12.2.3). A rate that is too great for its field is halved until it fits, as for FLAC."""
    name, configuration = ENTRIES[audio.codec]
    rate = audio.rate >> max(0, audio.rate.bit_length() - 16)
    version = bytes(4 * (configuration in (b"esds", b"dfLa")))
    record = _descriptors(audio) if configuration == b"esds" else audio.record
    fields = u16(audio.channels, audio.depth, 0, 0, rate, 0)
    return box(name, bytes(6), u16(1), bytes(8), fields, box(configuration, version, record))


def _descriptors(audio: Audio) -> bytes:
    """An MPEG-4 elementary stream descriptor (ISO 14496-1, 7.2.6), for AAC or for MP3 of MPEG-1 or MPEG-2."""
    object_type = 0x40 if audio.codec == "aac" else 0x6B if audio.rate >= 32000 else 0x69
    specific = _descriptor(5, audio.record) if audio.record else b""
    decoder = _descriptor(4, bytes([object_type, 0x15]), bytes(11), specific)
    return _descriptor(3, bytes(3), decoder, _descriptor(6, b"\x02"))


def _descriptor(tag: int, *parts: bytes) -> bytes:
    body = b"".join(parts)
    size = len(body)
    return bytes([tag, size >> 21 | 128, size >> 14 & 127 | 128, size >> 7 & 127 | 128, size & 127]) + body
