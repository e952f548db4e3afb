"""RateEstimator: estimates the rate and the interval at which media arrives."""

from collections.abc import Sequence

from mesh.media.frame import Frame
from mesh.relay.stall import SILENCE_S

RATE = 256 << 10
"""The assumed rate before the first measurement, in bytes per second."""
MIN_RATE = 16 << 10
MEASURE_S = 1.0
SPAN_MS = 250
"""The duration of media from whose timestamps the rate is estimated, because the first GOP arrives all at once."""
THINNER = 4
"""If a connection becomes slower by up to this factor, its messages do not count as lost."""
DECAY = 0.9
"""The factor by which the peak decreases per second while the rate is lower."""


class RateEstimator:
    """The rate of one stream, as it arrives."""

    def __init__(self) -> None:
        self.heard_at: float | None = None
        """When the newest message arrived, in seconds."""
        self.interval_s = 0.0
        """The average time between two messages, over about the last eight."""
        self.rate = float(RATE)
        """The rate in the last second, in bytes per second."""
        self.peak = 0.0
        """The highest recent rate, which decreases slowly. The rate itself may be low because the credit was."""
        self._by_time = 0.0
        """The rate by the timestamps of the first frames, in bytes per second; 0 before it is known."""
        self._first: int | None = None
        self._total = 0
        self._since = 0.0
        self._counted = 0

    @property
    def expected(self) -> float:
        """The rate for which the follower grants credit, in bytes per second."""
        return self.peak or self._by_time or self.rate

    def overdue(self, size: int, since: float, now: float) -> bool:
        """Whether `size` missing bytes must be lost, because they would have arrived even over a slower connection.

        `since` is the time when the link was opened.
        """
        waited = now - max(since, self.heard_at or 0)
        return size > 0 and waited > SILENCE_S + size / max(self.rate / THINNER, MIN_RATE)

    def heard(self, size: int, frames: Sequence[Frame], now: float) -> None:
        """Measure a message of `size` bytes that arrived `now`, with these frames."""
        if not self.peak:
            self._measure_by_timestamps(frames, size)
        if self.heard_at is None:
            self._since = now
        else:
            self.interval_s += (now - self.heard_at - self.interval_s) / 8
            self._counted += size
        self.heard_at = now
        if now - self._since >= MEASURE_S:
            self.rate = max(self._counted / (now - self._since), MIN_RATE)
            self.peak = max(self.rate, self.peak * DECAY ** (now - self._since))
            self._since, self._counted = now, 0

    def _measure_by_timestamps(self, frames: Sequence[Frame], size: int) -> None:
        times = [frame.dts for frame in frames if not frame.config]
        self._total += size
        if times:
            self._first = times[0] if self._first is None else self._first
            span = max(times) - self._first
            self._by_time = max(1000 * self._total / span, MIN_RATE) if span >= SPAN_MS else self._by_time
