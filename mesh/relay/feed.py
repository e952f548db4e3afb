"""Feed: sends one stream to several followers, and reads its log once for all that are at the same offset."""

import sys
from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Protocol

from msgspec import Struct

from mesh.media.frame import EPOCH_SHIFT, AccessPoint, Frame, Kind, Position, Readable
from mesh.relay.message import Leaders, Run

MAX_FRAMES = 1024
"""The most frames in one message."""
SOUND_BYTES = 64 << 10
"""The most audio that a follower gets although it skips the video with it, in bytes."""
SAMPLE_S = 0.1
"""How often the feed records the log's head, from which it knows how long a frame has waited."""


class SourceEpoch(Protocol):
    """One leader's run of a stream."""

    @property
    def number(self) -> int:
        """Its number, which is greater than those of earlier epochs."""

    @property
    def leader(self) -> str:
        """Id of the node that numbers its frames."""


class Source(Readable, Protocol):
    """The interface of a log for a feed."""

    @property
    def position(self) -> Position | None:
        """The log end; None before the first epoch."""

    @property
    def epochs(self) -> Sequence[SourceEpoch]:
        """The epochs in the log, the oldest first."""

    def holds(self, position: Position) -> bool:
        """Whether a reader that was at this position, on any node, can continue with this log without a gap."""


class Pack(Struct, frozen=True, gc=False):
    """A run that can be sent on any link, with its measures."""

    run: Run
    frames: int
    """The number of frames, without the headers before them."""
    size: int
    """The bytes of payload."""
    short: int
    """The bytes of payload without the last frame."""


@dataclass(slots=True, eq=False)
class FollowerLink:
    """One follower's connection to the feed of a stream."""

    peer: str
    stream: str
    id: int
    position: Position | None
    """The position from which the follower has asked for frames; None for the newest access point."""
    next: int
    """The offset to read next. Before the first frame it is the requested offset, or 0."""
    credit: int
    """The bytes of payload that the follower allows in total."""
    since: float
    """When the link was opened, or last skipped. The lag counts from there, in seconds."""
    heard: float
    """When the last message of the follower arrived."""
    priority: int = 0
    """The priority of the stream; a greater number goes first."""
    bundles: bool = False
    """Whether the follower reads a `Bundle`."""
    started: bool = False
    """Whether any frames have been sent."""
    pictures_at: int = 0
    """The offset of a keyframe before which the follower gets no video, because it has skipped to there."""
    jump: AccessPoint | None = None
    """The place to which the link skips, until the frames there are sent."""
    due: bool = False
    """Whether the link waits for its turn."""
    spent: int = 0
    """The bytes of payload that were sent in total."""
    long: Pack | None = None
    """The pack that is being sent in pieces."""
    cut_at: int = 0
    """The bytes of that pack that have been sent."""
    bytes: int = 0
    frames: int = 0
    skips: int = 0

    def advance(self, pack: Pack, now: float) -> None:
        """Move the link to the end of this pack, which has been sent."""
        skips = pack.run.start > self.next > 0
        self.skips += skips
        if skips or self.next < self.pictures_at <= pack.run.end:
            self.since = now
        self.started, self.jump, self.long, self.cut_at = True, None, None, 0
        self.next = pack.run.end
        self.bytes += pack.size
        self.frames += pack.frames


class Feed:
    """The log of one stream, with the links of its followers."""

    def __init__(self, log: Source, lag_s: float, now: float) -> None:
        """Links that are more than `lag_s` behind skip to the newest keyframe."""
        self.log = log
        self.links: dict[str, FollowerLink] = {}
        """The links, by the follower's node id."""
        self._lag_s = lag_s
        self._heads: deque[tuple[float, int]] = deque([(now, log.head)])
        self._last: tuple[object, Pack] | None = None
        """The newest pack, after what it was read for."""

    def note(self, now: float) -> None:
        """Record the log's head, from which `lag_s` knows when a frame arrived."""
        if now - self._heads[-1][0] >= SAMPLE_S:
            self._heads.append((now, self.log.head))
            while self._heads[1][0] < now - self._lag_s:
                self._heads.popleft()

    def lag_s(self, link: FollowerLink, now: float) -> float:
        """How long the next frame of a link has waited, in seconds, with an error of up to `SAMPLE_S`."""
        since = now
        for time, head in reversed(self._heads):
            if head <= link.next:
                break
            since = time
        return now - max(since, link.since)

    def place(self, link: FollowerLink, lag_s: float) -> AccessPoint | None:
        """The place from which a link reads next, which lags by `lag_s`; None while there are no frames for it.

        A link that lags too much skips to the newest keyframe. Its video has a gap then, but its audio continues.
        """
        log = self.log
        if link.jump and link.jump.offset >= log.tail:
            return link.jump
        place = AccessPoint(link.next, ()) if link.started else resume(log, link.position)
        if place is None or place.offset >= log.head:
            return None
        lost = link.started and place.offset < log.tail
        late = place.offset > link.pictures_at and lag_s > self._lag_s
        if (lost or late) and log.access_point and log.access_point.offset > place.offset:
            link.pictures_at = log.access_point.offset
            link.jump = self._jump(place.offset, log.access_point)
            return link.jump
        return place

    def read(self, place: AccessPoint, limit: int, pictures_at: int = 0) -> Pack | None:
        """The frames from `place` on, up to `limit` bytes of payload, but at least one; None if there is no frame.

        The pack has no video before the offset `pictures_at`. The feed keeps the last pack for the next link, which
        mostly needs the same one.
        """
        offset, headers = place
        if offset < pictures_at:
            if sound := self._sound(offset, pictures_at):
                frames = within(sound, limit)
                return self._pack(offset, headers, frames, 0 if len(frames) < len(sound) else pictures_at)
            offset = pictures_at
        key = self.log.head, offset, headers
        if self._last and self._last[0] == key and self._last[1].short < limit:
            return self._last[1]
        span = self.log.read(offset, max(limit - _size(headers), 1) if headers else limit)
        if not span.frames:
            return None
        pack = self._pack(span.start, headers or span.headers, span.frames[:MAX_FRAMES])
        self._last = key, pack
        return pack

    def _jump(self, offset: int, point: AccessPoint) -> AccessPoint:
        """The place where a link at `offset` continues that skips to `point`: at the newest audio before that.

        It is always after `offset`, so that the follower notices the skip.
        """
        kept: list[Frame] = []
        room = SOUND_BYTES
        for frame in reversed(self._sound(max(offset, self.log.tail), point.offset)):
            room -= len(frame.payload)
            if room < 0:
                break
            kept.append(frame)
        start = max(kept[-1].offset if kept else point.offset, offset + 1)
        before = {frame for frame in (*point.headers, *kept) if frame.offset < start}
        return AccessPoint(start, tuple(sorted(before)))

    def _sound(self, start: int, end: int) -> list[Frame]:
        """The audio frames and the headers from `start` up to `end`, which are sent even if the video is skipped."""
        frames = self.log.read(start, sys.maxsize).frames
        return [f for f in frames if f.offset < end and (f.kind == Kind.AUDIO or f.config)]

    def _pack(self, start: int, headers: Sequence[Frame], frames: Sequence[Frame], end: int = 0) -> Pack:
        every = [*headers, *frames]
        last = frames[-1]
        run = Run(start, end or last.offset + 1, self._leaders(every), len(headers), every)
        size = _size(every)
        return Pack(run, len(frames), size, size - len(last.payload))

    def _leaders(self, frames: Sequence[Frame]) -> Leaders:
        """The leaders of the epochs of these frames, which are in order."""
        epochs = self.log.epochs
        if frames[0].offset >> EPOCH_SHIFT == (newest := epochs[-1]).number:
            return ((newest.number, newest.leader),)
        numbers = {frame.offset >> EPOCH_SHIFT for frame in frames}
        return tuple((epoch.number, epoch.leader) for epoch in epochs if epoch.number in numbers)


def _size(frames: Iterable[Frame]) -> int:
    size = 0
    for frame in frames:
        size += len(frame.payload)
    return size


def within(frames: Sequence[Frame], limit: int) -> Sequence[Frame]:
    """The first of these frames, up to `limit` bytes of payload, but at least one."""
    for count, frame in enumerate(frames[:MAX_FRAMES], 1):
        limit -= len(frame.payload)
        if limit <= 0:
            return frames[:count]
    return frames[:MAX_FRAMES]


def resume(log: Source, position: Position | None) -> AccessPoint | None:
    """The place where a follower at `position` continues; None if it has to wait for one.

    If the log does not have the position, because it has dropped the frames or got that epoch from another leader, the
    follower continues at the newest access point, unless that is before the end of the follower's own log.
    """
    if position and log.holds(position):
        return AccessPoint(position.offset, ())
    point = log.access_point
    if point is None or position is None:
        return point
    shared = any((epoch.number, epoch.leader) == position[:2] for epoch in log.epochs)
    newer = point.offset > position.offset if shared else point.offset >> EPOCH_SHIFT > position.epoch
    return point if newer else None
