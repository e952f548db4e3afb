"""MuxedStream: one stream in one format, muxed once for all its players.

A player asks for the chunk at its offset, and all players at that offset get the same bytes. The stream keeps chunks
until the next frame arrives or it is told to `forget` them, but at most `MAX_CHUNKS`.
"""

from bisect import bisect_left
from collections.abc import Sequence
from itertools import accumulate

from msgspec import Struct

from mesh.formats.format import Muxer, State, Unit
from mesh.media.frame import AUDIO, VIDEO, AccessPoint
from mesh.stream.log import START, StreamLog
from mesh.stream.tracks import flowing, without

NEVER = 1 << 64
"""An offset greater than all others."""
TURN = 128 << 10
"""The bytes of payload in one chunk, after which it is the next player's turn."""
MAX_CHUNKS = 64
"""How many chunks are kept. Without this limit, players at many offsets of a stalled stream would fill the memory."""


class Chunk(Struct, frozen=True):
    """Consecutive frames in the bytes of a format."""

    data: bytes
    end: int
    """The offset of the next chunk."""
    units: Sequence[Unit]
    """The format's units in `data`, which may follow an opening. Sending may stop only at the end of one."""
    skipped: bool
    """Whether the log had dropped the frames that the player asked for, so that this chunk starts later."""
    last: bool
    """Whether no frames follow it yet."""

    def cut(self, sent: int) -> tuple[memoryview, int]:
        """The rest of the unit that is incomplete after `sent` bytes, and the offset after that unit."""
        sizes = [sum(map(len, parts)) for parts, _, _ in self.units]
        _, *ends = accumulate(sizes, initial=len(self.data) - sum(sizes))
        unit = bisect_left(ends, sent)
        _, offset, _ = self.units[unit]
        return memoryview(self.data)[sent : ends[unit]], offset


class MuxedStream:
    """One log in one format."""

    def __init__(self, log: StreamLog, form: Muxer) -> None:
        self.log = log
        self.format = form
        self.tracks: frozenset[int] = frozenset()
        """The kinds of frames that the players get, if the format cannot change them later; else, or before that is
        known, empty."""
        self._chunks: dict[int, Chunk | None] = {}
        self._head = START
        self._last = NEVER
        self._states: dict[int, State] = {}
        """The states of a format that has any, like its counters, at the offsets in the log."""

    @property
    def head(self) -> int:
        """The offset of a player that has received everything."""
        return min(self.log.head, self._last)

    @property
    def fits(self) -> bool:
        """Whether the players get exactly the tracks that the stream has now, so that new players can join them."""
        return not self.tracks or self.log.tracks in (self.tracks, frozenset())

    def end(self, offset: int) -> None:
        """End the muxed stream before this offset."""
        self._last = offset
        self._chunks.clear()

    def chunk(self, offset: int) -> Chunk | None:
        """The chunk at `offset`; None while there are no frames for it."""
        if self._head != self.log.head or len(self._chunks) == MAX_CHUNKS:
            self._head = self.log.head
            self._chunks.clear()
        if offset not in self._chunks:
            self._chunks[offset] = self._make(offset)
        return self._chunks[offset]

    def opening(self, place: AccessPoint, again: bool = False) -> bytes:
        """The bytes that a player gets before the frames at `place`. `again` means that it has skipped to there."""
        kinds = self.tracks or self.log.tracks or {*self.log.kinds} & {AUDIO, VIDEO}
        if self.format.fixed_tracks and not self.tracks:
            self.tracks = self.log.tracks
        headers = [without({AUDIO, VIDEO} - kinds, header) for header in place.headers]
        following = self.log.read(place.offset, 1).frames
        time_ms = following[0].dts if following else max(self.log.last_dts.values(), default=0)
        parts, state = self.format.opening(headers, kinds, time_ms, self._states.get(place.offset), again)
        self._remember(place.offset, state)
        return b"".join(parts)

    def forget(self) -> None:
        """Drop all chunks, because no player is about to ask for them."""
        self._chunks.clear()

    def _make(self, offset: int) -> Chunk | None:
        if offset == START and not self.log.tracks:
            return None  # the opening must name the right tracks, which are not known yet
        span = self.log.read(offset, TURN)
        frames = span.frames if span.end <= self._last else [f for f in span.frames if f.offset < self._last]
        if not frames:
            return None
        opening = b""
        if span.start != offset:
            kinds = self.tracks or self.log.tracks
            place = flowing(AccessPoint(span.start, span.headers), kinds, self.log.headers)
            opening = self.opening(place, again=offset != START)
        units = self.format.encode(frames, self._states.get(span.start))
        if not units:
            return None
        parts = [opening]
        for unit, end, state in units:
            parts += unit
            if state is not None:
                self._remember(end, state)
        skipped = span.start != offset and offset != START
        _, end, _ = units[-1]
        return Chunk(b"".join(parts), end, units, skipped, last=span.end >= self.head)

    def _remember(self, offset: int, state: State) -> None:
        """Keep the format's state at this offset. The first one stays, so that all players get the same bytes."""
        if state is not None:
            self._states.setdefault(offset, state)
            while next(iter(self._states), self.log.tail) < self.log.tail:
                del self._states[next(iter(self._states))]
