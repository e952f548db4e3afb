"""Window: the segments in the playlist, and the records with which the leader describes them in the log.

Only the leader decides where segments and parts end. Every node muxes the frames between two cuts itself, and knows by
the checksum whether it had all of them.
"""

from dataclasses import dataclass, replace
from hashlib import blake2b
from itertools import pairwise

from mesh.errors import WireError
from mesh.wire import decode, encode, message

LISTED = 6
"""The finished segments in a playlist. All players can start with so many, and VLC starts later with more."""

Times = tuple[tuple[int, int], ...]
"""Pairs of a kind and a dts in ms. The first one is the kind whose keyframes begin segments."""


@dataclass(frozen=True, slots=True)
class Init:
    """An initialization segment, with the codecs and the picture size for the playlist."""

    data: bytes
    codecs: str
    """The codecs by RFC 6381, like "avc1.64001f, mp4a.40.2"."""
    width: int
    """The width of the picture in pixels; 0 without video."""
    height: int

    @property
    def name(self) -> str:
        """The file name, which is a digest of the bytes."""
        return f"{blake2b(self.data, digest_size=8).hexdigest()}.mp4"


@dataclass(frozen=True, slots=True)
class Part:
    """A part of a segment, which is one MP4 fragment."""

    ends: Times
    """For each kind, the dts of the first frame after this part."""
    independent: bool
    """Whether a decoder can start with this part."""
    size: int
    """The size in bytes."""
    checksum: int
    """The CRC-32 of the bytes."""


@dataclass(frozen=True, slots=True)
class Segment:
    """A finished segment, or the one that still gets parts."""

    tag: str
    """The random tag of the epoch in which the segment began. It makes the names of all segments unique."""
    number: int
    """The media sequence number."""
    seam: int
    """The discontinuity sequence number."""
    init: str
    """The name of the initialization segment."""
    start: Times
    """The dts of the first frame of each kind."""
    shift: int
    """The ms that are subtracted from the log's times, because HLS leaves out the time without a publisher."""
    wall_ms: int
    """The time at which the segment began, by the leader's clock, in ms since 1970."""
    parts: tuple[Part, ...] = ()
    whole: bool = False
    """Whether the segment is finished."""

    @property
    def name(self) -> str:
        """The file name."""
        return f"{self.tag}-{self.number}.m4s"

    def part_name(self, index: int) -> str:
        """The file name of a part."""
        return f"{self.tag}-{self.number}.{index}.m4s"

    @property
    def end(self) -> Times:
        """The start of the next part."""
        return self.parts[-1].ends if self.parts else self.start

    @property
    def durations(self) -> list[int]:
        """The duration of each part, in ms."""
        ends = [self.start[0][1], *(part.ends[0][1] for part in self.parts)]
        return [until - since for since, until in pairwise(ends)]


@message(48)
@dataclass(frozen=True, slots=True)
class Window:
    """The content of a playlist. The leader writes it into the log whenever a segment begins, so that nodes that have
    missed a cut know all of them again.
    """

    target_ms: int
    """The greatest duration of a segment."""
    part_ms: int
    """The greatest duration of a part, unless a single frame is longer."""
    inits: tuple[Init, ...]
    """The initialization segments of `segments`."""
    segments: tuple[Segment, ...]
    """The segments, the oldest first."""

    def renamed(self, name: str) -> str:
        """The current name of a part. The name changes if a new leader continues the segment with another tag."""
        place = name.partition("-")[2]
        tags = [segment.tag for segment in self.segments if segment.number == int(place.partition(".")[0])]
        return f"{tags[0]}-{place}" if tags else name

    def extended(self, cut: "Cut") -> "Window | None":
        """The window with one more part; None if a cut before this one is missing."""
        last = self.segments[-1] if self.segments else None
        if last is None or last.whole or (last.tag, last.number, len(last.parts)) != (cut.tag, cut.number, cut.index):
            return None
        return self.changed(replace(last, parts=(*last.parts, cut.part)))

    def changed(self, last: Segment) -> "Window":
        """The window with another last segment."""
        return replace(self, segments=(*self.segments[:-1], last))

    def opened(self, segment: Segment, init: Init) -> "Window":
        """The window with one more segment and its initialization segment, and without those that are too old."""
        segments = (*self.segments[-LISTED:], segment)
        used = {segment.init for segment in segments}
        inits = [old for old in self.inits if old.name in used and old != init]
        return replace(self, inits=(*inits, init), segments=segments)


@message(49)
@dataclass(frozen=True, slots=True)
class Cut:
    """A record in the log: the leader has added a part to the last segment."""

    tag: str
    number: int
    index: int
    part: Part


@message(50)
@dataclass(frozen=True, slots=True)
class AskWindow:
    """A node asks the leader of a stream to cut it into segments, and to write the whole window into the log."""

    stream: str


def written(record: Window | Cut) -> bytes:
    """The payload of a record in the log."""
    return encode(record)


def read(payload: bytes) -> Window | Cut:
    """Decode the payload of a record. Raises `WireError` if it is none."""
    record = decode(payload)
    if not isinstance(record, Window | Cut):
        raise WireError(f"{type(record).__name__} in a log, expected Window or Cut")
    return record
