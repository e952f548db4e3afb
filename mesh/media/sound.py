"""Sound clock: gives sound its exact time, by counting samples.

A publisher's timestamps are whole ms, and may be uneven. Browsers ignore them: they play one frame after the other, and
cut whatever overlaps, which is heard as a click. So each frame begins exactly where the one before it ends. The
timestamps only keep the sound with the picture: a gap is filled with silence, and a frame that overlaps is left out.
"""

from typing import NamedTuple

from mesh.media.coding import Audio
from mesh.media.sample import Sound
from mesh.wire import Record

MIN_ERROR_MS, ROUNDING_MS = 10, 2
"""An error is corrected if it exceeds half a silent frame and `MIN_ERROR_MS` by more than the rounding of times."""
FIRST_JITTER_MS, MAX_JITTER_MS = 10, 40
"""The jitter of timestamps that is assumed at first, and the most that is believed."""
SMOOTHING = 16
"""Over how many frames errors are averaged, as for the jitter of RFC 3550, 6.4.1."""
JITTERS = 4
"""An error of so many times the jitter is no gap or overlap, but an uneven timestamp."""
MAX_SILENCE_S = 60
"""A longer gap is not filled: the times of the sound jump over it."""


class Placed(NamedTuple):
    """A frame at its exact time, or several equal ones that follow each other."""

    start: int
    """In samples since the time 0."""
    samples: int
    """The duration of each frame."""
    data: bytes
    repeats: int = 1


class SoundClock(Record, frozen=True):
    """The position of one audio track. All values are in samples of its coding."""

    end: int
    """The end of the last frame."""
    stamped: int | None = None
    """The end of the last frame by its timestamp; None at the beginning and after a pause."""
    jitter: int = 0
    """`SMOOTHING` times the average error of a step from one timestamp to the next."""
    drift: int = 0
    """`SMOOTHING` times the average time by which timestamps are later than the frames."""

    @classmethod
    def before(cls, sound: Sound, time_ms: int) -> "SoundClock":
        """A clock that begins at `time_ms` or just after it, so that silence leads exactly to this first sound."""
        rate, silence = sound.coding.rate, sound.coding.silence
        start = sound.dts * rate // 1000
        return cls(start - max(0, start - time_ms * rate // 1000) // silence[1] * silence[1] if silence else start)

    def place(self, sound: Sound, fill: bool = True) -> tuple[list[Placed], "SoundClock"]:
        """The frames of this sound at their times, after silence if there was a gap, and the clock after them.

        There are no frames if the sound overlaps earlier sound. Without `fill`, the times jump over a gap.
        """
        coding = sound.coding
        start = sound.dts * coding.rate // 1000
        error = start - self.end
        drift = self.drift + error - self.drift // SMOOTHING
        if abs(error) <= self._tolerance(coding, JITTERS):
            # A single timestamp may be uneven, but their average shows a small error too.
            error = drift // SMOOTHING if abs(drift) > SMOOTHING * self._tolerance(coding, 1) else 0
        placed, end = list[Placed](), self.end
        if error > 0:
            placed, end = self._silence(coding, end + error) if fill else ([], end + error)
        if error >= 0:
            for data, samples in sound.frames:
                placed.append(Placed(end, samples, data))
                end += samples
        # Until the first frame is placed, no jitter is assumed, or the rest of an overlap would be heard later.
        jitter = self._jitter(coding, start) if placed or self.jitter else 0
        return placed, SoundClock(end, start + sound.samples, jitter, 0 if error else drift)

    def pause(self, coding: Audio, until_ms: int) -> tuple[list[Placed], "SoundClock"]:
        """The silence up to a time before which the stream has no more sound, and the clock after it."""
        until = until_ms * coding.rate // 1000
        if until - self.end <= self._tolerance(coding, JITTERS):
            return [], self
        placed, end = self._silence(coding, until)
        return placed, SoundClock(end)

    def _jitter(self, coding: Audio, start: int) -> int:
        """The jitter after a frame with this timestamp."""
        if self.stamped is None or not self.jitter:
            return SMOOTHING * FIRST_JITTER_MS * coding.rate // 1000
        # Only steps that are too short count, twice, because a step that is too long may be a real gap.
        # A real overlap must not count in full either, so each step can only raise the jitter by a part of itself.
        error = 2 * min(max(0, self.stamped - start), 2 * self.jitter // SMOOTHING + ROUNDING_MS * coding.rate // 1000)
        return min(SMOOTHING * MAX_JITTER_MS * coding.rate // 1000, self.jitter + error - self.jitter // SMOOTHING)

    def _tolerance(self, coding: Audio, jitters: int) -> int:
        least = max(coding.silence[1] // 2 if coding.silence else 0, MIN_ERROR_MS * coding.rate // 1000)
        return least + ROUNDING_MS * coding.rate // 1000 + jitters * self.jitter // SMOOTHING

    def _silence(self, coding: Audio, until: int) -> tuple[list[Placed], int]:
        """The silent frames that end closest to `until`, and their end."""
        if coding.silence is None or until - self.end > MAX_SILENCE_S * coding.rate:
            return [], until
        data, samples = coding.silence
        repeats = (until - self.end + samples // 2) // samples
        return [Placed(self.end, samples, data, repeats)], self.end + repeats * samples
