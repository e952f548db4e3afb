"""MuxedStream: one stream in one format, muxed once for all its players.

A player asks for the chunk at its offset, and all players at that offset get the same bytes. The stream keeps chunks
until the next frame arrives or it is told to `forget` them, but at most `MAX_CHUNKS`.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import accumulate

from msgspec import Struct

from mesh.formats.format import ENDED, Format, Muxer, State, Tracks, Unit
from mesh.media.frame import AUDIO, VIDEO, AccessPoint, Frame
from mesh.stream.log import SETTLE_MS, START, StreamLog
from mesh.stream.tracks import Track, flowing, inspect, without

NEVER = 1 << 64
"""An offset greater than all others."""
TURN = 128 << 10
"""The bytes of payload in one chunk, after which it is the next player's turn."""
MAX_MADE = 2 * TURN
"""The same for the bytes that a format makes, which may be far more: silence, or parameter sets for tiny frames."""
STATE_BYTES = 1700
"""The memory for the state at one frame, of a format with a list of codecs (measured: up to 1.6 kB)."""
BRIEF_MS = 300
"""How long the players of a format that can add a track later wait for it at the beginning of a stream."""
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


def offered(log: StreamLog, form: Format) -> dict[int, Track]:
    """The tracks from which a new player of a format with a list of codecs gets its own; empty while it has to wait."""
    adds_tracks = isinstance(form, Muxer) and not form.fixed_tracks
    return inspect(log, log.tracks_after(BRIEF_MS if adds_tracks else SETTLE_MS))


class MuxedStream:
    """One log in one format."""

    def __init__(self, log: StreamLog, form: Muxer) -> None:
        self.log = log
        self.format = form
        self._tracks: Tracks = {}
        """The tracks with which its first player began, if the format has a list of codecs."""
        self._chunks: dict[int, Chunk | None] = {}
        self._head = START
        self._last = NEVER
        self._final = START
        """The log end at which the format should not wait for further frames."""
        self._states: dict[int, State] = {}
        """The states of a format that has any, like its counters, at the offsets in the log."""
        if form.codecs is not None:
            log.reserve(form, STATE_BYTES)

    @property
    def head(self) -> int:
        """The offset of a player that has received everything."""
        return min(self.log.head, self._last)

    @property
    def ended(self) -> bool:
        """Whether it was told to `end`, or has come to a frame that its players cannot get."""
        return self._last != NEVER

    @property
    def fits(self) -> bool:
        """Whether the players have begun with the tracks that the stream has now, so that new ones can join them."""
        return not self.ended and (not self._tracks or _keys(self._present()) in (_keys(self._tracks), {}))

    def end(self, offset: int) -> None:
        """End the muxed stream before this offset, unless it ends earlier."""
        self._last = min(offset, self._last)
        self._chunks.clear()

    def flush(self) -> bool:
        """Let players have the frames that wait for later ones. Returns False if that changes nothing."""
        before, self._final = self._final, self.log.filled
        self._chunks.clear()
        return before != self._final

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
        state, tracks = self._state(place.offset), self._present()
        if state is None and self.format.fixed_tracks and not self.fits:
            self.end(place.offset)  # the player has skipped over a change of the tracks
        if self.format.codecs is not None:
            self._tracks = self._tracks or tracks
        if state is ENDED or place.offset >= self._last:
            return b""
        kinds = {*tracks} or {*self.log.kinds} & {AUDIO, VIDEO}
        headers = [without({AUDIO, VIDEO} - kinds, header) for header in place.headers]
        following = self.log.read(place.offset, 1).frames
        time_ms = following[0].dts if following else max(self.log.last_dts.values(), default=0)
        parts, state = self.format.opening(headers, tracks or dict.fromkeys(kinds), time_ms, state, again)
        self._remember(place.offset, state)
        return b"".join(parts)

    def forget(self) -> None:
        """Drop all chunks, because no player is about to ask for them."""
        self._chunks.clear()

    def _present(self) -> Tracks:
        """The tracks that a new player would get; empty while it has to wait."""
        codecs = self.format.codecs
        if codecs is None:
            return dict.fromkeys(self.log.tracks)
        tracks = offered(self.log, self.format)
        return {kind: track.coding for kind, track in tracks.items() if track.coding and track.codec in codecs}

    def _make(self, offset: int) -> Chunk | None:
        opening, start = b"", offset
        if offset < self.log.tail:
            point, tracks = self.log.access_point, self._present()
            if point is None or (offset == START and not tracks):
                return None  # the opening must name the right tracks, which are not known yet
            opening, start = self.opening(flowing(point, tracks, self.log.headers), offset != START), point.offset
        units, last = self._encode(start)
        if not units:
            return None
        parts = [opening]
        for unit, end, state in units:
            parts += unit
            if state is not None:
                self._remember(end, state)
        _, end, _ = units[-1]
        return Chunk(b"".join(parts), end, units, start != offset != START, last)

    def _encode(self, start: int) -> tuple[Sequence[Unit], bool]:
        """The units from this offset on, and whether the format has seen all frames for them."""
        limit = TURN
        while True:
            span = self.log.read(start, limit)
            frames = span.frames if span.end <= self._last else _before(self._last, span.frames)
            final = span.end >= self._last or span.end == self._final
            last = span.end >= min(self.log.filled, self._last)
            units = self.format.encode(frames, self._states.get(start), final) if frames else ()
            if not isinstance(units, Sequence):
                units, whole = _first(units)
                last &= whole
            if units or last:
                return units, last
            limit *= 2  # a large frame waits for the next one

    def _state(self, offset: int) -> State:
        """The format's state at this offset, from the newest one before it, so that all players get the same bytes."""
        known = max((at for at in self._states if self.log.tail <= at <= offset), default=None)
        if known is None:
            return None
        state = self._states[known]
        if known < offset and state is not ENDED:
            for _, end, after in self.format.encode(_before(offset, self.log.read(known).frames), state, True):
                self._remember(end, state := after)
        return state

    def _remember(self, offset: int, state: State) -> None:
        """Keep the format's state at this offset, for as long as the log has it."""
        if state is ENDED:
            self._last = min(offset, self._last)
        if state is not None:
            self._states.setdefault(offset, state)
            while next(iter(self._states), self.log.tail) < self.log.tail:
                del self._states[next(iter(self._states))]


def _first(units: Iterable[Unit]) -> tuple[list[Unit], bool]:
    """The units up to `MAX_MADE` bytes, and whether there can be no others."""
    taken, size = list[Unit](), 0
    for unit in units:
        if size > MAX_MADE:
            return taken, False
        taken.append(unit)
        size += sum(map(len, unit[0]))
    return taken, True


def _before(offset: int, frames: Sequence[Frame]) -> list[Frame]:
    return [frame for frame in frames if frame.offset < offset]


def _keys(tracks: Tracks) -> dict[int, object]:
    return {kind: coding and coding.key for kind, coding in tracks.items()}
