"""Samples: the pictures and the sound in a log's frames, without FLV, as decoders and other formats need them."""

from collections.abc import Mapping
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.media import codec, coding, nal
from mesh.media.codec import Packet
from mesh.media.coding import Audio, Video
from mesh.media.frame import AUDIO, VIDEO, Frame

AV1_DELIMITER = b"\x12\0"
"""The temporal delimiter, with which AV1 pictures begin in other formats. MP4 omits it (AV1-ISOBMFF, 2.4)."""


class Picture(NamedTuple):
    """A coded picture, or a part of it: all messages with the same dts are one picture."""

    dts: int
    """Decoding time in ms."""
    cts: int
    """Presentation time minus `dts`, in ms."""
    keyframe: bool
    data: bytes
    """NAL units have lengths of 4 bytes. A keyframe has its parameter sets."""
    coding: Video

    def joined(self, more: "Picture") -> "Picture":
        """The picture with one more of its messages. It is a keyframe if any of them says so."""
        keyframe = self.keyframe or more.keyframe
        return Picture(self.dts, self.cts or more.cts, keyframe, self.data + more.data, more.coding)


class Sound(NamedTuple):
    """The coded sound in one message."""

    dts: int
    """The publisher's time for its beginning, in ms. `mesh.media.sound` finds the exact one."""
    frames: list[tuple[bytes, int]]
    """Each frame with its number of samples."""
    coding: Audio

    @property
    def samples(self) -> int:
        """The duration, in samples."""
        return sum([samples for _, samples in self.frames])


class Sampler:
    """Converts the frames of one log, in their order, to samples. A shallow copy continues independently."""

    def __init__(self) -> None:
        self._records: Mapping[tuple[int, str], bytes] = {}
        """The body of the newest sequence header of each kind, by kind and codec."""
        self._video: Video | None = None
        self._sets: list[bytes] | None = None
        """The parameter sets from which that coding was read. Each keyframe has them, and they rarely change."""
        self._length_size = 4
        self._described = -1
        """The dts of the newest picture that has got parameter sets."""

    def sample(self, frame: Frame) -> Picture | Sound | None:
        """The frame as a sample; None if it has none, or if its codec has no reader.

        Raises `MediaError` if the frame or its sequence header is malformed.
        """
        kind, payload = frame.kind, frame.payload
        if kind not in (AUDIO, VIDEO):
            return None
        header = codec.parse_header(kind, payload)
        name = header.codec
        if header.track or name not in (coding.VIDEO_READERS if kind == VIDEO else coding.AUDIO_READERS):
            return None  # ffplay and VLC show nothing of a stream with a second video track
        data = codec.body(kind, payload)
        if header.packet == Packet.SEQUENCE_START and data != self._records.get((kind, name)):
            others = {key: record for key, record in self._records.items() if key[0] != kind}
            self._records = others | {(kind, name): data}
            self._video = None if kind == VIDEO else self._video
        if not header.media or not data:
            return None
        record = self._records.get((kind, name), b"")
        if len(record) > nal.MAX_RECORD:
            raise MediaError(f"a sequence header of {name} with {len(record)} bytes, expected at most {nal.MAX_RECORD}")
        if kind == AUDIO:
            audio, frames = coding.read_audio(name, record, data)
            return Sound(frame.dts, frames, audio)
        return self._picture(frame, name, record, data)

    def _picture(self, frame: Frame, name: str, record: bytes, data: bytes) -> Picture | None:
        video = self._video if self._video and self._video.codec == name else None
        sets: list[bytes] = []
        if name not in nal.SEQUENCE_SETS:
            data = data.removeprefix(AV1_DELIMITER) if name == "av1" else data
            describes, self._sets = frame.keyframe, None
        else:
            if video is None:
                self._length_size = nal.configuration(name, record).length_size if record else 4
            units = nal.split(data, self._length_size)
            kinds = [nal.kind(name, unit) for unit in units]
            describes = nal.SEQUENCE_SETS[name] in kinds
            record = record or (video.record if video else b"")
            if frame.keyframe and not describes and self._described != frame.dts and record:
                at = kinds[:1] == [nal.DELIMITERS[name]]
                units[at:at], describes = nal.configuration(name, record).sets, True
            data = nal.join(units)
            sets = [unit for unit in units if nal.kind(name, unit) in nal.PARAMETER_SETS[name]] if describes else sets
        if video is None or (describes and sets != self._sets):
            self._video = video = coding.read_video(name, record, data)
            self._sets = sets
        self._described = frame.dts if describes else self._described
        return Picture(frame.dts, frame.cts, frame.keyframe, data, video) if data else None


class Progress(NamedTuple):
    """How far the two tracks of a stream have come, which tells a track that pauses from one that is only late."""

    newest: Mapping[int, int] = {}
    """The dts of each kind's newest sample, in ms."""
    other: Mapping[int, int] = {}
    """For each kind, the newest dts of the other kind when that sample came."""

    def after(self, kind: int, dts: int) -> "Progress":
        """The progress after one more sample. Until a kind has its first one, it counts as having one at the start."""
        newest = self.newest or {AUDIO: dts, VIDEO: dts}
        return Progress({**newest, kind: dts}, {**(self.other or newest), kind: newest[AUDIO + VIDEO - kind]})

    def reached(self, kind: int, patience_ms: int) -> int:
        """The dts before which no more samples of this kind are expected, in ms.

        That is the dts of its newest sample, until the other kind has gone on alone for `patience_ms`. From then on
        the kind pauses, and this time follows the other kind.
        """
        own, other = self.newest[kind], self.newest[AUDIO + VIDEO - kind]
        return max(own, min(own + other - self.other[kind], other) - patience_ms)
