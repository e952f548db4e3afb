"""Fragmented MP4: converts frames to samples, and samples to fragments (ISO 14496-12, 8.8; CMAF).

The same frames become the same bytes on every node, because the fragments do not depend on a clock, a counter or random
numbers. Each keyframe contains its parameter sets, so one header is enough even if the picture size changes.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from mesh.formats.boxes import TRACK_IDS, box, full_box, u32
from mesh.media import codec, nal
from mesh.media.codec import Packet
from mesh.media.frame import AUDIO, VIDEO, Frame

SYNC, NON_SYNC = 0x02000000, 0x01010000
"""The flags of samples at which a decoder can start, and of other samples (8.8.3.1)."""
DEFAULT_BASE, DEFAULT_FLAGS = 0x020000, 0x20
"""Flags of a `tfhd`."""
DATA_OFFSET, DURATIONS, SIZES, FLAGS, COMPOSITION = 0x1, 0x100, 0x200, 0x400, 0x800
"""Flags of a `trun`."""
AV1_DELIMITER = b"\x12\0"
"""The temporal delimiter, with which AV1 pictures begin in other formats. MP4 omits it (AV1-ISOBMFF, 2.4)."""
CODED = {Packet.CODED_FRAMES, Packet.CODED_FRAMES_X}


class Sample(NamedTuple):
    """One coded audio frame or picture in the form of MP4."""

    dts: int
    """Decoding time in ms."""
    cts: int
    """Presentation time minus `dts`, in ms."""
    keyframe: bool
    data: bytes


class Coding(NamedTuple):
    """The codec of a track and its configuration."""

    codec: str
    """The codec's name in `mesh.media.codec`."""
    record: bytes = b""
    """The decoder configuration; empty if the codec has none."""


class SampleRun(NamedTuple):
    """Consecutive samples of one track."""

    kind: int
    """`AUDIO` or `VIDEO`."""
    samples: Sequence[Sample]
    end: int
    """The dts of the next sample after these, in ms, from which the duration of the last one is known."""


class Sampler:
    """Converts the frames of one log, in their order, to samples."""

    def __init__(self) -> None:
        self.codings: Mapping[int, Coding] = {}
        """The current coding of each kind. Changes replace the mapping, so copies of this object can share it."""
        self._length_size = 4
        self._sets: tuple[bytes, ...] = ()
        self._picture_dts = -1
        """The dts of the newest picture, which may have several frames."""

    def sample(self, frame: Frame) -> Sample | None:
        """The frame as a sample; None if a decoder does not need it. Raises `MediaError` if it is malformed.

        If a video sample has the same dts as the one before it, both are parts of one picture (see `joined`).
        """
        kind, payload = frame.kind, frame.payload
        if kind not in (AUDIO, VIDEO):
            return None
        look = codec.look(kind, payload)
        if look.track:
            return None  # ffplay and VLC show nothing of a stream with a second video track
        data = codec.body(kind, payload)
        if look.packet == Packet.SEQUENCE_START:
            self._configure(kind, look.codec, data)
        if look.packet not in CODED or not data:
            return None
        if kind not in self.codings or self.codings[kind].codec != look.codec:
            self.codings = {**self.codings, kind: Coding(look.codec, b"")}
        if kind == VIDEO:
            begins, self._picture_dts = frame.dts != self._picture_dts, frame.dts
            data = self._picture(look.codec, data, frame.keyframe and begins)
        return Sample(frame.dts, frame.cts, frame.keyframe or kind == AUDIO, data)

    def _configure(self, kind: int, name: str, record: bytes) -> None:
        self.codings = {**self.codings, kind: Coding(name, record)}
        if name in nal.SEQUENCE_SETS:
            self._length_size, self._sets = nal.configuration(name, record)

    def _picture(self, name: str, data: bytes, keyframe: bool) -> bytes:
        if name in nal.SEQUENCE_SETS:
            if keyframe:
                return nal.join(nal.decodable(name, nal.split(data, self._length_size), self._sets))
            return data if self._length_size == 4 else nal.join(nal.split(data, self._length_size))
        return data.removeprefix(AV1_DELIMITER) if name == "av1" else data


def joined(before: Sample, sample: Sample) -> Sample | None:
    """Both samples as one picture; None if they have different times. Encoders may send each slice on its own."""
    return before._replace(data=before.data + sample.data) if before.dts == sample.dts else None


def fragment(runs: Sequence[SampleRun]) -> bytes:
    """A fragment, which is a `moof` and an `mdat` box, without the tracks that have no samples."""
    runs = [run for run in runs if run.samples]
    # The sequence number only has to increase. The dts does, and is the same on every node.
    number = full_box(b"mfhd", 0, u32(min(run.samples[0].dts for run in runs) & 0xFFFFFFFF))
    size = 8 + len(number) + sum(len(_traf(run, 0)) for run in runs)
    at, tables = size + 8, []
    for run in runs:
        tables.append(_traf(run, at))
        at += sum([len(sample.data) for sample in run.samples])
    media = [sample.data for run in runs for sample in run.samples]
    return box(b"moof", number, *tables) + box(b"mdat", *media)


def _traf(run: SampleRun, at: int) -> bytes:
    """The `traf` box of a track. The track's data begins `at` bytes after the start of the fragment."""
    kind, samples, end = run
    ends = [sample.dts for sample in samples[1:]] + [end]
    if kind == AUDIO:
        flags = DURATIONS | SIZES
        rows = [u32(until - dts, len(data)) for (dts, _, _, data), until in zip(samples, ends, strict=True)]
    else:
        flags = DURATIONS | SIZES | FLAGS | COMPOSITION
        rows = [
            u32(until - dts, len(data), SYNC if keyframe else NON_SYNC, cts & 0xFFFFFFFF)
            for (dts, cts, keyframe, data), until in zip(samples, ends, strict=True)
        ]
    head = full_box(b"tfhd", DEFAULT_BASE | DEFAULT_FLAGS, u32(TRACK_IDS[kind], SYNC))
    begin = full_box(b"tfdt", 0, samples[0].dts.to_bytes(8, "big"), version=1)
    return box(b"traf", head, begin, full_box(b"trun", DATA_OFFSET | flags, u32(len(rows), at), *rows, version=1))
