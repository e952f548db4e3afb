"""Window: the segments in the playlist, and the records with which the leader describes them in the log.

Only the leader decides where segments and parts end. Every node muxes the frames between two cuts itself, and knows by
the checksum whether it had all of them.
"""

from functools import lru_cache
from hashlib import blake2b
from itertools import pairwise

from msgspec.structs import replace

from mesh.errors import WireError
from mesh.formats import boxes
from mesh.formats.hls import UNPLAYABLE
from mesh.media.coding import Audio, Coding, Video
from mesh.media.sound import SoundClock
from mesh.wire import Finite, Message, Record, decode, encode

LISTED, MAX_LISTED = 6, 64
"""The fewest and the most finished segments in a playlist. All players can start with six, and VLC starts later with
more. Only a publisher that returns again and again makes so many short ones that the limit matters."""
TARGETS = 3
"""How many target durations a playlist lasts at least (RFC 8216, 6.2.2)."""
RECORD_BYTES = 1 << 20


class Init(Record, frozen=True):
    """An initialization segment, and the codings of its tracks."""

    data: bytes
    video: Video | None
    audio: Audio | None
    tag: str
    """The tag of the epoch that needed it first."""

    @property
    def name(self) -> str:
        """The file name, which is a keyed digest of the bytes."""
        return f"{_digest(self.tag, self.data)}.mp4"

    @property
    def muted(self) -> "Init":
        """The initialization segment for players that cannot play its sound; itself if all can."""
        mutes = self.video and self.audio and self.audio.codec in UNPLAYABLE
        return replace(self, data=boxes.muted(self.data), audio=None) if mutes else self

    def fits(self, coding: Coding) -> bool:
        """Whether samples with this coding can follow it."""
        own = self.video if isinstance(coding, Video) else self.audio
        return own is not None and own.key == coding.key


class Mark(Record, frozen=True):
    """The place between two parts. Its times are those of the log, in ms."""

    time: int
    """The time by which the durations of parts are measured. It may lie within a picture."""
    video: int
    """Pictures with a smaller dts are before the mark."""
    audio: int
    """Sound with a smaller dts is before the mark."""
    epoch: int
    """The epoch of the last picture before the mark or, without video, of the last sound."""
    sound: SoundClock | None
    """Where the sound has come to, without the segment's `shift`; None without audio."""


class Part(Record, frozen=True):
    """A part of a segment, which is one MP4 fragment."""

    end: Mark
    shown: int
    """The dts until which its last picture lasts, in ms."""
    independent: bool
    """Whether a decoder can start with this part."""
    empty: bool
    """Whether it has no sample, because it lies within a long picture of a stream without sound."""
    size: int
    """The size in bytes."""
    checksum: int
    """The CRC-32 of the bytes."""


class Segment(Record, frozen=True):
    """A finished segment, or the one that still gets parts."""

    tag: str
    """The random tag of the epoch in which the segment began. Only nodes know it: it is the key for all file names."""
    number: int
    """The media sequence number."""
    discontinuity: int
    """The discontinuity sequence number."""
    init: str
    """The name of the initialization segment."""
    start: Mark
    shift: int
    """The ms that are subtracted from the log's times, because HLS leaves out the time without a publisher."""
    wall_ms: int
    """The time at which the segment began, by the leader's clock, in ms since 1970."""
    parts: tuple[Part, ...] = ()
    complete: bool = False
    fps: Finite = 0.0
    """The rate of its pictures, once it is complete; 0 if it is not known."""

    @property
    def name(self) -> str:
        """The file name."""
        return _file_name(self.tag, f"{self.number}")

    def part_name(self, index: int) -> str:
        """The file name of a part."""
        return _file_name(self.tag, f"{self.number}.{index}")

    @property
    def listed(self) -> int:
        """How many parts are in playlists: those before the first empty one, at which hls.js gives a segment up."""
        return next((index for index, part in enumerate(self.parts) if part.empty), len(self.parts))

    @property
    def in_parts(self) -> bool:
        """Whether players can load all of it in parts."""
        return self.listed == len(self.parts)

    @property
    def end(self) -> Mark:
        """The start of the next part."""
        return self.parts[-1].end if self.parts else self.start

    @property
    def duration(self) -> int:
        """The duration of all its parts, in ms."""
        return self.end.time - self.start.time

    @property
    def durations(self) -> list[int]:
        """The duration of each part, in ms."""
        ends = [self.start.time, *(part.end.time for part in self.parts)]
        return [until - since for since, until in pairwise(ends)]


class Window(Message, tag=51, frozen=True):
    """The content of a playlist. The leader writes it into the log whenever a segment or a GOP begins, so that
    nodes that have missed a cut know all of them again.
    """

    target_ms: int
    """The greatest duration of a segment, in whole seconds. It never changes after the first segment is complete."""
    part_ms: int
    """The greatest duration of a part. It never changes."""
    inits: tuple[Init, ...]
    """The initialization segments of `segments`; that of the last segment is the last."""
    segments: tuple[Segment, ...]
    """The segments, the oldest first."""
    video: Video | None = None
    """The coding of the newest pictures, whose size and profile may differ from those in the initialization segment."""
    captions: bool = False
    """Whether any picture has had closed captions."""

    @property
    def muted(self) -> "Window":
        """The window for players that cannot play the sound."""
        names = {init.name: init.muted.name for init in self.inits}
        segments = tuple(replace(segment, init=names.get(segment.init, "")) for segment in self.segments)
        return replace(self, inits=tuple(init.muted for init in self.inits), segments=segments)

    def renamed(self, name: str) -> str:
        """The current name of a part. The name changes if a new leader continues the segment with another tag."""
        place = name.partition("-")[2].removesuffix(".m4s")
        tags = [segment.tag for segment in self.segments if segment.number == int(place.partition(".")[0])]
        return _file_name(tags[0], place) if tags else name

    def extended(self, cut: "Cut") -> "Window | None":
        """The window with one more part; None if a cut before this one is missing."""
        last = self.segments[-1] if self.segments else None
        if not last or last.complete or (last.tag, last.number, len(last.parts)) != (cut.tag, cut.number, cut.index):
            return None
        return self.changed(replace(last, parts=(*last.parts, cut.part)))

    def changed(self, last: Segment) -> "Window":
        """The window with another last segment."""
        return replace(self, segments=(*self.segments[:-1], last))

    def without_last(self) -> "Window | None":
        """The window without its last segment; None if it has no other."""
        segments = self.segments[:-1]
        if not segments:
            return None
        inits = sorted(self.inits, key=lambda init: init.name == segments[-1].init)
        return replace(self, inits=tuple(inits), segments=segments)

    def opened(self, segment: Segment, init: Init) -> "Window":
        """The window with one more segment and its initialization segment, and without those that are too old."""
        count, most = LISTED, min(MAX_LISTED, len(self.segments))
        while count < most and sum([old.duration for old in self.segments[-count:]]) < TARGETS * self.target_ms:
            count += 1
        segments = (*self.segments[-count:], segment)
        used = {segment.init for segment in segments}
        inits = [old for old in self.inits if old.name in used and old != init]
        return replace(self, inits=(*inits, init), segments=segments)


class Cut(Message, tag=52, frozen=True):
    """A record in the log: the leader has added a part to the last segment."""

    tag: str
    number: int
    index: int
    part: Part


class AskWindow(Message, tag=50, frozen=True):
    """A node asks the leader of a stream to cut it into segments, and to write the whole window into the log."""

    stream: str


@lru_cache(8192)
def _file_name(tag: str, place: str) -> str:
    """The name of the segment NUMBER or the part NUMBER.INDEX. Without the tag, no name can be derived from others."""
    return f"{_digest(tag, place.encode())}-{place}.m4s"


def _digest(tag: str, data: bytes) -> str:
    return blake2b(data, digest_size=8, key=tag.encode()[: blake2b.MAX_KEY_SIZE]).hexdigest()


def written(record: Window | Cut) -> bytes:
    """The payload of a record in the log."""
    return encode(record, RECORD_BYTES)


def read(payload: bytes) -> Window | Cut:
    """Decode the payload of a record. Raises `WireError` if it is none."""
    record = decode(payload, RECORD_BYTES)
    if not isinstance(record, Window | Cut):
        raise WireError(f"{type(record).__name__} in a log, expected Window or Cut")
    return record
