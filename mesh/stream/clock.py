"""Clock: converts a publisher's timestamps to the times of the log.

A publisher's timestamps have 32 bits and wrap around. They jump back when it restarts or loops a file, and forward when
its clock is set. The times of the log have 64 bits, grow within each kind of frames, and have no gap longer than the
time that really passed. Audio and video are shifted by the same amount, so they stay in sync, even if the last audio
frame before a jump arrives after the first video frame behind it.
"""

from collections.abc import Mapping

from mesh.media.frame import AUDIO, VIDEO

WRAP = 1 << 32
JUMP_MS = 1000
"""A larger step between two timestamps may be a restart. A smaller step back is jitter: the frame then gets a time
right after the frame before it."""
FIRST_MS = 1000
"""The greatest time of a stream's first frame, because some players fail with large ones.

It is not 0, so that the first frame of the other kind may be a little older.
"""
APART_MS = 5000
"""The greatest distance between audio and video that is not taken for a jump."""


class Clock:
    """The conversion of one publisher's timestamps."""

    def __init__(self, last: Mapping[int, int], floor: int | None) -> None:
        """Continue a stream. `last` has its newest dts of each kind, in ms.

        The first frame gets the time `floor`. In a new stream, where `floor` is None, it keeps its own time if that is
        at most `FIRST_MS`.
        """
        self.last = dict(last)
        self._floor = floor
        self._clocks: dict[int, tuple[int, int]] = {}
        """For each kind, the newest timestamp without wraparound, and the ms that are added to it."""
        self._newest: tuple[int, int] | None = None
        """The same for the newest frame of any kind."""
        self._heard_at = 0.0

    def time(self, kind: int, timestamp: int, now: float) -> int:
        """The dts in ms of a frame that arrives `now` (in seconds) with this timestamp (in ms)."""
        known, before = self._clocks.get(kind), self.last.get(kind)
        if known and before is not None:
            # Fast path: nearly every frame follows the one before. The general case takes three times as long.
            clock, shift = known
            step = (timestamp - clock) % WRAP
            dts = before + step
            other = self.last.get(VIDEO if kind == AUDIO else AUDIO, dts)
            if clock + shift == before and 0 < step <= JUMP_MS and other - dts <= APART_MS:
                self._heard_at = now
                self._newest = self._clocks[kind] = clock + step, shift
                return dts
        clock, shift = known or self._newest or (timestamp, 0)
        step = (timestamp - clock + WRAP // 2) % WRAP - WRAP // 2
        clock += step
        if self._newest is None or not self.last:
            floor = min(clock, FIRST_MS) if self._floor is None else self._floor
            shift, self._floor = floor - clock, None
            self._clocks.clear()  # no frame of this publisher is in the log yet
        else:
            newest = max(self.last.values())
            if (known and abs(step) > JUMP_MS) or abs(clock + shift - newest) > APART_MS:
                shift = self._restarted(clock, shift, newest, step, round(1000 * (now - self._heard_at)))
        self._heard_at = now
        self._newest = self._clocks[kind] = clock, shift
        return max(clock + shift, self.last.get(kind, -1) + 1)

    def header_time(self, kind: int) -> int:
        """The dts of metadata or a sequence header: that of the frame before it, because its own is often 0."""
        return self.last.get(kind, max(self.last.values(), default=0))

    def shift(self, by: int) -> None:
        """Add `by` ms to the times of all following frames."""
        self.last = {kind: dts + by for kind, dts in self.last.items()}
        if by and self._newest is None:
            self._floor = (self._floor or 0) + by
        self._clocks = {kind: (clock, shift + by) for kind, (clock, shift) in self._clocks.items()}
        if self._newest:
            clock, shift = self._newest
            self._newest = clock, shift + by

    def _restarted(self, clock: int, shift: int, newest: int, step: int, passed_ms: int) -> int:
        """The ms to add to timestamps after a jump: the same for audio and video, so that they stay in sync."""
        for _, other in self._clocks.values():
            if other != shift and abs(clock + other - newest) <= APART_MS:
                return other
        # A publisher that jumped ahead by at most the time that really passed has only paused, and keeps its times. So
        # does a kind that jumped ahead and is still behind the other one, like video that takes longer to encode than
        # audio. After any other jump the new times continue at the present.
        least = newest - APART_MS if step > 0 else newest
        paused = least <= clock + shift <= newest + passed_ms + JUMP_MS
        return shift if paused else newest + max(1, passed_ms) - clock
