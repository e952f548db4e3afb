"""Framer: converts coded samples, as other formats have them, to the FLV tags that a log takes.

It is the inverse of `mesh.media.sample.Sampler`. H.264, AAC and MP3 get the tags of FLV 10.1, which all players know,
and the other codecs those of Enhanced RTMP.
"""

from collections.abc import Sequence
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.limits import FRAME_BYTES
from mesh.media import coding, nal
from mesh.media.codec import EX_AUDIO, FOURCC, KEYFRAME, WITH_CTS, Packet
from mesh.media.coding import aac, h264, opus
from mesh.media.flv import KINDS, Tag
from mesh.media.frame import AUDIO, VIDEO
from mesh.media.sample import AV1_DELIMITER

CODECS = {VIDEO: {"h264", "hevc", "av1", "vp9"}, AUDIO: {"aac", "mp3", "ac3", "opus"}}
"""The codecs that get tags, by kind."""
FOURCCS = {name: fourcc for fourcc, name in FOURCC.items()}
INTER_FRAME = 2


class Coded(NamedTuple):
    """One coded picture, or one frame of sound, from a format other than FLV."""

    kind: int
    """`AUDIO` or `VIDEO`."""
    codec: str
    """The codec's name in `mesh.media.codec`, like "h264"."""
    dts: int
    """Decoding time in ms, on a clock that both kinds share. It may begin anywhere, and may jump."""
    cts: int
    """Presentation time minus `dts`, in ms."""
    data: bytes
    """NAL units have lengths if `record` is a decoder configuration record, and start codes otherwise. AAC has an ADTS
    header if there is no `record`."""
    record: bytes = b""
    """The configuration, if the format has it apart from the data: a decoder configuration record, parameter sets with
    start codes, an AudioSpecificConfig or an "OpusHead"."""
    keyframe: bool = False
    """Whether a decoder can start at this picture of AV1 or VP9. With H.264 and HEVC, the NAL units decide."""


class Framer:
    """Converts the samples of one publisher, in their order, to tags."""

    def __init__(self) -> None:
        self.left_out: dict[int, str] = {}
        """The codec of each kind whose newest sample got no tag, because that codec is not among `CODECS`."""
        self._headers: dict[int, tuple[str, bytes]] = {}
        """The codec and the body of the newest sequence header of each kind."""
        self._sets: list[bytes] = []
        """The parameter sets from which the video's header was made. Each keyframe has them, and they rarely change."""
        self._early_sets: list[bytes] = []
        """The parameter sets that came without a picture, which belong before the next one."""

    def frame(self, sample: Coded) -> list[Tag]:
        """The tag for a sample, after a sequence header if the sample needs a new one; none if it is left out.

        Raises `MediaError` if the sample or its configuration is malformed, or if it is too large for a tag.
        """
        kind, name = sample.kind, sample.codec
        if name not in CODECS[kind]:
            self.left_out[kind] = name
            return []
        self.left_out.pop(kind, None)
        record, data, keyframe = self._picture(sample) if kind == VIDEO else self._sound(sample)
        if not data:
            return []
        payloads = [_tag_header(kind, name, Packet.CODED_FRAMES, keyframe, sample.cts) + data]
        if len(payloads[0]) > FRAME_BYTES:
            raise MediaError(f"a sample of {name} with {len(payloads[0])} bytes, expected at most {FRAME_BYTES}")
        if (name, record) != self._headers.get(kind):
            self._headers[kind] = name, record
            if record:
                payloads.insert(0, _tag_header(kind, name, Packet.SEQUENCE_START, True, 0) + record)
        return [Tag(KINDS[kind], sample.dts & 0xFFFFFFFF, payload) for payload in payloads]

    def _record(self, sample: Coded) -> bytes:
        """The body of the sequence header that applies to this sample so far; empty if there is none."""
        name, record = self._headers.get(sample.kind, ("", b""))
        return record if name == sample.codec else b""

    def _sound(self, sample: Coded) -> tuple[bytes, bytes, bool]:
        """The body of the sequence header, the frame as FLV has it, and that it is no keyframe."""
        if sample.codec == "aac" and not sample.record:
            return *aac.without_adts(sample.data, self._record(sample)), False
        return sample.record or (opus.STEREO if sample.codec == "opus" else b""), sample.data, False

    def _picture(self, sample: Coded) -> tuple[bytes, bytes, bool]:
        """The body of the sequence header, the picture as FLV has it, and whether it is a keyframe."""
        name, record = sample.codec, self._record(sample)
        if name not in nal.SLICES:
            data = sample.data.removeprefix(AV1_DELIMITER) if name == "av1" else sample.data
            if sample.keyframe:
                record = coding.read_video(name, sample.record, data).record
            return record, data, sample.keyframe
        given, units = _units(sample)
        units, self._early_sets = [*self._early_sets, *units], []
        kinds = [nal.kind(name, unit) for unit in units]
        sets = [unit for unit, kind in zip(units, kinds, strict=True) if kind in nal.PARAMETER_SETS[name]]
        if not any(kind in nal.SLICES[name] for kind in kinds):
            self._early_sets = sets if sum(map(len, sets)) <= nal.MAX_SETS_BYTES else []
            return record, b"", False
        keyframe = not nal.ACCESS_POINTS[name].isdisjoint(kinds) or (name == "h264" and h264.recovers(units))
        sets = sets if nal.SEQUENCE_SETS[name] in kinds else [*given]
        if keyframe and sets and (sets != self._sets or not record):
            record, self._sets = coding.read_video(name, record, nal.join(sets)).record, sets
        # No decoder can start without parameter sets, which a publisher misses if it joins its source late.
        return record, nal.join(units), keyframe and bool(record)


def _units(sample: Coded) -> tuple[Sequence[bytes], list[bytes]]:
    """The NAL units in the record of a sample, and those in its data without the ones that only MPEG-TS needs."""
    name = sample.codec
    if sample.record.startswith(b"\1"):  # the version of a decoder configuration record
        length_size, given = nal.configuration(name, sample.record)
        units = nal.split(sample.data, length_size)
    else:
        given, units = tuple(nal.split_annex_b(sample.record)), nal.split_annex_b(sample.data)
    return given, [unit for unit in units if nal.kind(name, unit) not in (nal.DELIMITERS[name], nal.FILLERS[name])]


def _tag_header(kind: int, name: str, packet: int, keyframe: bool, cts: int) -> bytes:
    """What precedes a coded frame or a decoder configuration in the payload of a tag."""
    if kind == AUDIO:
        if name == "mp3":
            return b"\x2f"
        return bytes([0xAF, packet]) if name == "aac" else bytes([EX_AUDIO << 4 | packet]) + FOURCCS[name]
    first, time = (KEYFRAME if keyframe else INTER_FRAME) << 4, (cts & 0xFFFFFF).to_bytes(3, "big")
    if name == "h264":
        return bytes([first | 7, packet]) + time
    timed = packet == Packet.CODED_FRAMES and FOURCCS[name] in WITH_CTS
    return bytes([0x80 | first | packet]) + FOURCCS[name] + time * timed
