"""StreamLog: the recent frames of one stream, by offset.

A reader has no state but an offset, and asks for the frames from there on. If the log no longer has that offset, or if
the reader is new (`START`), it continues at the newest access point, with the headers in force there. Listeners can
`watch` the log, which calls them after each `append`.

The log drops whole GOPs, and has three limits:
- time: it drops a GOP when all its frames are older than `seconds`, but never the newest GOP;
- bytes: it never exceeds `max_bytes`. From a single GOP that is longer it drops the beginning, including the access
  point. Its readers continue, and new players wait for the next keyframe;
- `Budget`, the bytes of all logs of a node together: if they exceed it, the largest log drops frames.
"""

import sys
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import islice, takewhile
from typing import NamedTuple, Protocol

from mesh.errors import MediaError
from mesh.limits import HEADERS, HEADERS_BYTES
from mesh.media import codec
from mesh.media.frame import AUDIO, EPOCH_SHIFT, GONE_MS, VIDEO, AccessPoint, Frame, Position, Span
from mesh.stream.end import End

START = 0
"""The offset of a reader that has read nothing. It is smaller than all offsets in logs."""
OVERHEAD = 256
"""The memory for a frame besides its payload, in bytes (measured: 220)."""
SETTLE_MS, JOINED_MS = 2000, 500
"""How long players wait for audio or video at the beginning of an epoch, before the stream counts as having none. The
second value is for a node that joined after the beginning."""
REPEAT_MS = 15_000
"""How much of an epoch the next one may repeat: all that a leader sends before it learns of another leader."""
LARGE_HEADERS = 64 << 10
"""The bytes of headers that each stream may have, whatever the other streams have."""
HEADERS_SHARE = 4
"""Larger headers are refused if the headers of all streams would then exceed 1/4 of the budget."""
PICTURE_FRAMES = 256
"""How many of the newest frames may belong to the newest picture, because each slice may be a frame."""
NO_FRAMES: tuple[Frame, ...] = ()
SLACK = 8
"""A log that exceeds a limit drops 1/8 more than it has to, so that the next frame does not exceed it again."""


class Epoch(NamedTuple):
    """One leader's run of a stream."""

    number: int
    leader: str
    """Id of the node that numbers its frames."""
    after: Position | None
    """The log end at which this epoch began; None for the first epoch that this log knows."""


class Holder(Protocol):
    """A part of the node that holds media and counts towards the budget, like a log."""

    @property
    def size(self) -> int:
        """The bytes that it holds."""

    def evict(self) -> bool:
        """Free some memory. Returns False if there is none to free."""


class Budget:
    """The limit on the media that a node holds of all streams together, in bytes."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.used = 0
        self.taken = 0
        """The bytes of payload that all logs have ever received."""
        self.headers = 0
        """The bytes of headers in force, which logs keep when they drop frames."""
        self._holders: set[Holder] = set()

    def join(self, holder: Holder) -> None:
        """Count the bytes of this holder."""
        self._holders.add(holder)

    def leave(self, holder: Holder) -> None:
        """Stop counting the bytes of this holder."""
        self._holders.discard(holder)
        self.used -= holder.size

    def keep(self, more: int) -> None:
        """Count `more` bytes of headers in force. Raises `MediaError` if they would leave too little for frames."""
        most = self.limit // HEADERS_SHARE
        if more > LARGE_HEADERS and self.headers + more > most:
            raise MediaError(f"{more} more bytes of headers, expected at most {most} in all streams together")
        self.headers += more
        self.used += more

    def reclaim(self) -> None:
        """Let the largest holder that can free memory do so, until the limit is kept."""
        while self.used > self.limit:
            if not any(holder.evict() for holder in sorted(self._holders, key=lambda it: it.size, reverse=True)):
                return


class StreamLog:
    """The log of one stream: append-only, limited in size, and read by offset."""

    def __init__(self, key: str, seconds: float, max_bytes: int, budget: Budget) -> None:
        """`seconds` and `max_bytes` limit this log, and `budget` limits all logs of the node together."""
        self.key = key
        self.epochs: list[Epoch] = []
        self.size = 0
        self.head = START
        self.tail = START
        self.last_dts: dict[int, int] = {}
        """The newest dts of each kind, in ms."""
        self.cts = 0
        """The largest cts of all frames so far, in ms."""
        self._past: dict[int, dict[int, list[int]]] = {}
        """The hashes of the previous epoch's last payloads, by kind and dts, while the newest one may repeat them."""
        self.kinds: set[int] = set()
        """The kinds of frames in the newest epoch."""
        self._expected = frozenset(GONE_MS)
        """The kinds that players wait for at the beginning of an epoch."""
        self._began_at = 0
        """The dts of the epoch's first frame."""
        self._settled_at: int | None = None
        """The dts at which players stop waiting for missing kinds; None before the epoch's first frame."""
        self._listeners: tuple[Callable[[], None], ...] = ()
        self._window_ms = int(seconds * 1000)
        self._max_bytes = max_bytes
        self._overhead = OVERHEAD
        self._reserved: set[object] = set()
        self._budget = budget
        self._offsets: list[int] = []
        self._frames: list[Frame] = []
        self._holes: deque[tuple[int, int]] = deque()
        """Ranges of offsets that a relay skipped, each as its first offset and the one after its last."""
        self.access_points: deque[AccessPoint] = deque()
        """All places in the log where a decoder can start, the oldest first."""
        self._keyframe_dts = -1
        self._in_force: dict[tuple[int, int, int], Frame] = {}
        self.headers: tuple[Frame, ...] = ()
        """The metadata and sequence headers that apply to the next frame."""
        budget.join(self)

    @property
    def access_point(self) -> AccessPoint | None:
        """The place where a new player starts: the newest keyframe or, without video, the newest audio frame.

        Streams with intra refresh have a single keyframe. Once the log has dropped it, players start at the oldest
        frame.
        """
        if self.access_points:
            return self.access_points[-1]
        front_is_gone = self.tail % (1 << EPOCH_SHIFT) or self._holes
        if front_is_gone and self._frames and VIDEO in self.kinds:
            return AccessPoint(self._offsets[0], self.headers)
        return None

    @property
    def filled(self) -> int:
        """The offset after the newest frame. The head is beyond it while a new epoch has no frame of its own."""
        return self._offsets[-1] + 1 if self._offsets else self.head

    def settle(self) -> None:
        """Let players start without waiting for further kinds of frames in this epoch."""
        self._settled_at = 0

    @property
    def tracks(self) -> frozenset[int]:
        """The kinds of frames that the stream has now; empty as long as that is not known."""
        return self.tracks_after(SETTLE_MS)

    def tracks_after(self, wait_ms: int) -> frozenset[int]:
        """Like `tracks`, for a reader that waits at most `wait_ms` for a missing kind at the beginning of an epoch."""
        last = {kind: self.last_dts[kind] for kind in GONE_MS if kind in self.kinds}
        newest = max(last.values(), default=0)
        flowing = frozenset(kind for kind, dts in last.items() if newest - dts <= GONE_MS[kind])
        if self._settled_at is None:
            return frozenset()
        settled = self._expected <= flowing or newest >= min(self._settled_at, self._began_at + wait_ms)
        return flowing if settled else frozenset()

    def backwards(self) -> Iterator[Frame]:
        """All frames, the newest first."""
        return reversed(self._frames)

    def access_point_before(self, offset: int) -> AccessPoint | None:
        """The newest access point that is not after this offset, if there is one."""
        return next((point for point in reversed(self.access_points) if point.offset <= offset), None)

    @property
    def position(self) -> Position | None:
        """The log end, as a follower that resumes names it to its upstream; None before the first epoch."""
        if not self.epochs:
            return None
        return Position(self.epochs[-1].number, self.epochs[-1].leader, self.head)

    @property
    def repeats(self) -> bool:
        """Whether the newest epoch may still repeat frames of the previous one, which the log leaves out."""
        return not self._past.keys().isdisjoint({AUDIO, VIDEO})

    def end(self, age_ms: int) -> End:
        """The end of this log. `age_ms` is the time since its last frame arrived."""
        last = {kind: dts for kind, dts in self.last_dts.items() if kind in (AUDIO, VIDEO)}
        return End(self.epochs[-1].number if self.epochs else 0, last, self.cts, age_ms)

    def whole(self, start: int, end: int) -> bool:
        """Whether the log has all frames from offset `start` up to, but not including, `end`.

        Between two epochs it assumes that no frame is missing. It cannot know whether another node has more frames of
        the older epoch.
        """
        missing = any(first < end and start < after for first, after in self._holes)
        return self.tail <= start and end <= self.head and not missing

    def holds(self, position: Position) -> bool:
        """Whether a reader that was at this position, on any node, can continue with this log without a gap."""
        offset = position.offset
        known = any((epoch.number, epoch.leader) == position[:2] for epoch in self.epochs)
        if not known or not self.tail <= offset <= self.head:
            return False
        at = bisect_left(self._offsets, offset)
        if at == len(self._offsets) or self._offsets[at] == offset:
            return True
        # The next frame is a later one. It follows without a gap if it begins an epoch, and otherwise a relay skipped.
        return self._offsets[at] % (1 << EPOCH_SHIFT) == 0

    def begin(self, number: int, leader: str) -> None:
        """Begin an epoch without headers. Its number must be greater than those of earlier epochs."""
        last = self.epochs[-1].number if self.epochs else 0
        if number <= last:
            raise ValueError(f"epoch {number} after epoch {last}")
        epoch = Epoch(number, leader, self.position)
        self.head = number << EPOCH_SHIFT
        if not self._frames:
            self.tail = self.head
        self._past = self._newest_payloads()
        self._expected, self._settled_at = self.tracks or self._expected, None
        self.epochs = [*(held for held in self.epochs if held.number >= self.tail >> EPOCH_SHIFT), epoch]
        self.kinds.clear()
        self._budget.keep(-_size(self.headers))
        self._in_force, self.headers = {}, ()

    def append(self, *frames: Frame) -> None:
        """Add frames at or beyond the head, and call the listeners. Raises `MediaError` for an invalid header.

        If a standby took over that had not seen the last frames of the previous epoch, the new epoch begins with those
        frames. The log leaves them out.
        """
        grown = False
        try:
            for frame in frames:
                grown |= self._add(frame)
        finally:
            if grown:
                for listener in self._listeners:
                    listener()

    def _add(self, frame: Frame) -> bool:
        """Store one frame. Returns False if it is a repetition."""
        offset, kind, dts, config = frame.offset, frame.kind, frame.dts, frame.config
        if offset < self.head:
            raise ValueError(f"offset {offset} below the head {self.head}")
        if config:
            self._enforce(frame)
        if offset > self.head:
            self._holes.append((self.head, offset))
        if self._past and not config and self._repeats(frame):
            self.head = offset + 1
            return False
        self._offsets.append(offset)
        self._frames.append(frame)
        self.head = offset + 1
        size, budget = len(frame.payload) + self._overhead, self._budget
        self.size += size
        budget.used += size
        budget.taken += size - self._overhead
        if not config:
            if (frame.keyframe or kind == AUDIO) and (start := self._start(frame)):
                self.access_points.append(AccessPoint(start, self.headers))
                self._forget_old(dts)
            self.last_dts[kind] = dts
            self.kinds.add(kind)
            if frame.cts > self.cts:
                self.cts = frame.cts
            if self._settled_at is None and kind in GONE_MS:
                self._began_at, self._settled_at = dts, dts + (JOINED_MS if self._holes else SETTLE_MS)
        if self.size > self._max_bytes:
            self._shrink(self._max_bytes - self._max_bytes // SLACK)
        if budget.used > budget.limit:
            budget.reclaim()
        return True

    def watch(self, listener: Callable[[], None]) -> Callable[[], None]:
        """Call `listener` whenever frames were added. Returns a function that ends this."""
        self._listeners = *self._listeners, listener

        def stop() -> None:
            self._listeners = tuple(other for other in self._listeners if other is not listener)

        return stop

    def read(self, offset: int, limit: int = sys.maxsize) -> Span:
        """The frames from `offset` on, up to `limit` bytes of payload, but at least one frame if there is any.

        If the log no longer has `offset`, it reads from the newest access point. While there is none, it returns no
        frames, and the reader keeps its offset.
        """
        start, headers = offset, NO_FRAMES
        if offset < self.tail:
            point = self.access_point
            if point is None:
                return Span(offset, NO_FRAMES, NO_FRAMES, offset)
            start, headers = point
        first = last = bisect_left(self._offsets, start)
        frames = self._frames
        while last < len(frames) and limit > 0:
            limit -= len(frames[last].payload)
            last += 1
        read = frames[first:last]
        return Span(start, headers, read, read[-1].offset + 1 if read else max(start, self.head))

    def reserve(self, user: object, size: int) -> None:
        """Count `size` more bytes for each frame, which a `user` keeps as long as the log does; once for each user."""
        if user not in self._reserved:
            self._reserved.add(user)
            self._overhead += size
            self.size += size * len(self._frames)
            self._budget.used += size * len(self._frames)

    def evict(self) -> bool:
        """Drop at least an eighth of the frames' bytes. Returns False if the log is empty."""
        before = self.size
        self._shrink(max(0, before - before // SLACK - 1))
        return self.size < before

    def close(self) -> None:
        """Stop counting towards the budget. The frames can still be read."""
        self._budget.leave(self)
        self._budget.keep(-_size(self.headers))
        self._budget = Budget(sys.maxsize)

    def clear(self) -> None:
        """Close the log, free all frames and headers, and stop calling listeners."""
        self.close()
        self._listeners = ()
        if self._frames:
            self._drop(len(self._frames))
        self.access_points.clear()
        self._past, self._in_force, self.headers = {}, {}, ()

    def _newest_payloads(self) -> dict[int, dict[int, list[int]]]:
        """The hashes of the last `REPEAT_MS`, by kind and dts, the newest first. A picture may have several."""
        payloads: dict[int, dict[int, list[int]]] = {}
        since = max(self.last_dts.values(), default=0) - REPEAT_MS
        for frame in takewhile(lambda frame: frame.dts >= since, self.backwards()):
            if not frame.config:
                payloads.setdefault(frame.kind, {}).setdefault(frame.dts, []).append(hash(frame.payload))
        return payloads

    def _repeats(self, frame: Frame) -> bool:
        """Whether the previous epoch had this frame already, or had later frames only.

        The first new frame of a kind ends the repetition for that kind.
        """
        for kind, payloads in list(self._past.items()):
            if frame.dts > next(iter(payloads)) + (0 if kind == frame.kind else REPEAT_MS):
                del self._past[kind]
        past = self._past.get(frame.kind)
        return past is not None and (hash(frame.payload) in past.get(frame.dts, ()) or frame.dts < next(reversed(past)))

    def _enforce(self, header: Frame) -> None:
        """Let this header apply to the frames after it, instead of the one before it in the same slot."""
        slot = codec.parse_header(header.kind, header.payload).slot(header.kind)
        in_force = {known: old for known, old in self._in_force.items() if known != slot} | {slot: header}
        size = _size(in_force.values())
        if size > HEADERS_BYTES or len(in_force) > HEADERS:
            raise MediaError(f"{len(in_force)} headers of {size} bytes, expected at most {HEADERS} of {HEADERS_BYTES}")
        self._budget.keep(size - _size(self.headers))
        self._in_force, self.headers = in_force, tuple(in_force.values())

    def _start(self, frame: Frame) -> int | None:
        """The offset of the access point that the newest frame makes; None if it makes none.

        That is the first message of a picture of which any is a keyframe, or audio in a stream without video.
        """
        kind, dts = frame.kind, frame.dts
        if kind == AUDIO:
            # In a new epoch, the video may continue in the middle of a GOP, or the new publisher may have none.
            gone_ms = GONE_MS[VIDEO] if VIDEO in self.kinds else SETTLE_MS
            return frame.offset if VIDEO not in self.last_dts or dts - self.last_dts[VIDEO] > gone_ms else None
        if self._keyframe_dts == dts:
            return None
        self._keyframe_dts, start = dts, frame.offset
        if self.last_dts.get(kind) == dts:
            # An encoder may send its SEI or parameter sets first, in messages that are not flagged.
            least = max(frame.epoch << EPOCH_SHIFT, self.access_points[-1].offset + 1 if self.access_points else 0)
            for earlier in islice(self.backwards(), PICTURE_FRAMES):
                if earlier.config or earlier.offset < least or (earlier.kind == kind and earlier.dts != dts):
                    break
                start = earlier.offset if earlier.kind == kind else start
        return start

    def _forget_old(self, now: int) -> None:
        """Drop the GOPs that ended before the time window, which ends at the dts `now`."""
        points, offsets, frames = self.access_points, self._offsets, self._frames
        oldest = now - self._window_ms
        while len(points) > 1 and frames[bisect_left(offsets, points[1].offset)].dts < oldest:
            points.popleft()
        count = bisect_left(offsets, points[0].offset)
        if count and frames[count - 1].dts < oldest:
            self._drop(count)

    def _shrink(self, target: int) -> None:
        """Drop whole GOPs, and then the beginning of the last one, until at most `target` bytes are left."""
        while self.size > target and len(self.access_points) > 1:
            self.access_points.popleft()
            self._drop(bisect_left(self._offsets, self.access_points[0].offset))
        if self.size <= target:
            return
        count, size = 0, self.size
        while size > target:
            size -= len(self._frames[count].payload) + self._overhead
            count += 1
        self._drop(count)
        while self.access_points and self.access_points[0].offset < self.tail:
            self.access_points.popleft()

    def _drop(self, count: int) -> None:
        """Drop the oldest frames."""
        size = _size(self._frames[:count]) + count * self._overhead
        self.tail = self._offsets[count - 1] + 1
        while self._holes and self._holes[0][1] <= self.tail:
            self._holes.popleft()
        del self._frames[:count], self._offsets[:count]
        self.size -= size
        self._budget.used -= size


def _size(frames: Iterable[Frame]) -> int:
    return sum([len(frame.payload) for frame in frames])
