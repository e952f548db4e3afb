"""Quality: the frame rate of a stream's video, and whether the stream's frames arrive in time.

Each node measures both in its own log, so no clocks are compared. A frame is late if it arrives later than the most
punctual one of the last minute, by the time that it carries.
"""

from itertools import pairwise
from math import inf
from statistics import fmean
from typing import NamedTuple

from mesh.media.frame import AUDIO, VIDEO
from mesh.stream.log import StreamLog

CHECK_S = 1.0
"""How often a log is judged, in seconds; its most punctual frame since then counts."""
WINDOW_S = 30.0
"""The length of a window in seconds. Lateness is relative to the most punctual frame of the last two windows."""
BEGINS, ENDS = 2, 5
"""Successive checks after which a stream counts as degraded, and after which it has recovered."""


class Pictures(NamedTuple):
    """The frame rate and timing of a stream's video; unknown values are 0."""

    fps: float = 0.0
    keyframe_ms: int = 0
    """The time from one keyframe to the next."""
    gap_ms: int = 0
    """The longest step of the clock from one picture to the next; frames are missing if it exceeds 1000 / fps."""
    jitter_ms: float = 0.0
    """The average difference between two successive steps."""


def pictures(log: StreamLog) -> Pictures:
    """The timing of the newest pictures from keyframe to keyframe, or of those since the only keyframe."""
    points = log.access_points
    if VIDEO not in log.kinds or not points:
        return Pictures()
    frames = log.read(points[-min(2, len(points))].offset).frames
    video = [frame for frame in frames if frame.kind == VIDEO and not frame.config]
    keyframes = sorted({frame.dts for frame in video if frame.keyframe})
    if not keyframes:  # the video has ended, or has not begun with a keyframe, and players start at the sound
        return Pictures()
    end = keyframes[1] if len(keyframes) > 1 else video[-1].dts
    shown = {frame.dts for frame in video if frame.dts < end}  # a picture may have several frames
    rate = 1000 * len(shown) / (end - keyframes[0]) if end > keyframes[0] else 0.0
    steps = [later - dts for dts, later in pairwise(sorted({frame.dts for frame in video}))]
    jitter = fmean([abs(later - step) for step, later in pairwise(steps)] or [0])
    keyframe_ms = end - keyframes[0] if len(keyframes) > 1 else 0
    return Pictures(round(rate, 2), keyframe_ms, max(steps, default=0), round(jitter, 1))


class Punctuality:
    """Notices when the frames of a log begin to be late, and when they are in time again."""

    def __init__(self, log: StreamLog) -> None:
        self.late_ms = 0
        self.degraded = False
        self.since = inf
        """When the stream became degraded; infinite if it is not."""
        self._log = log
        self._head = log.head
        self._began_at = self._checked_at = -inf
        self._delay = inf
        """The shortest delay since the last check, in ms; all delays have the same unknown offset."""
        self._standard = inf, inf
        """The shortest delay of the window before, and of this one."""
        self._in_a_row = 0

    def check(self, now: float, late_s: float) -> None:
        """Look at the newest frame. Must be called at least once a second, with the time and limit in seconds."""
        log = self._log
        times = [log.last_dts[kind] for kind in (AUDIO, VIDEO) if kind in log.last_dts]
        if times and log.head != self._head:
            self._head = log.head
            self._delay = min(self._delay, 1000 * now - max(times))
        if now < self._checked_at + CHECK_S or self._delay == inf:
            return
        if now > self._began_at + WINDOW_S:
            self._began_at, self._standard = now, (self._standard[1], inf)
        before, least = self._standard
        self._standard = before, min(least, self._delay)
        self.late_ms = round(self._delay - min(self._standard))
        self._checked_at, self._delay = now, inf
        self._judge(self.late_ms >= 1000 * late_s, now)

    def _judge(self, late: bool, now: float) -> None:
        self._in_a_row = self._in_a_row + 1 if late != self.degraded else 0
        if self._in_a_row == (ENDS if self.degraded else BEGINS):
            self.degraded, self.since, self._in_a_row = late, now if late else inf, 0
