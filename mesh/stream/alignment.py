"""Alignment: compares a standby's frames with the stream's, so that the standby can take over between any two frames.

If both publishers send the output of one encoder, their frames are the same and their times differ by a constant, the
shift. An alignment confirms the shift frame by frame over two GOPs. Several shifts may fit, because still pictures and
silence repeat their payloads; the right one is that by which the frames arrive closest together. Sequence headers are
not compared, since different encoders often send the same ones.
"""

from collections import deque
from hashlib import blake2b
from statistics import median

from msgspec.structs import replace

from mesh.media.frame import AUDIO, VIDEO, Frame, Kind
from mesh.stream.clock import APART_MS
from mesh.stream.log import PICTURE_FRAMES, StreamLog

GOPS = 2
"""How many whole GOPs must match."""
SOUND_MS = 2000
"""How much audio must match in a stream without video."""
WINDOW_MS = 20_000
"""How long an unmatched frame is kept for comparison."""
SAMPLES = 20
MIN_SAMPLES = 4
"""How many differences between the newest times are kept, and how many are enough to tell one GOP from the next."""

LATE_MS = 500
"""How long the alignment waits for the standby's copy of a frame. Earlier it could only find a similar frame."""


class Alignment:
    """The comparison of a standby's log with the log of the stream."""

    def __init__(self, own: StreamLog, log: StreamLog) -> None:
        self.own = own
        self._log = log
        self._next = {own: own.tail, log: log.head}
        """The offset to read next in each log."""
        self._first: dict[int, int] = {}
        """The dts of the standby's oldest frame that is kept, by kind."""
        self._standby: dict[tuple[int, int], list[bytes]] = {}
        """Digests of the standby's payloads, by kind and dts."""
        self._unmatched: deque[Frame] = deque()
        """Frames of the stream that have not been found among the standby's."""
        self._differences: deque[int] = deque(maxlen=SAMPLES)
        """The stream's newest dts minus the standby's, in ms, whenever both had new frames."""
        self._shift: int | None = None
        self._keyframes = 0
        self._since: int | None = None

    @property
    def shift(self) -> int | None:
        """The ms to add to the standby's times; None while that is not confirmed."""
        if self._shift is None or self._since is None:
            return None
        span = self._log.last_dts.get(Kind.AUDIO, self._since) - self._since
        enough = self._keyframes > GOPS if Kind.VIDEO in self._first else span >= SOUND_MS
        return self._shift if enough else None

    def compare(self) -> None:
        """Compare the frames that have arrived since the last call."""
        standby, stream = self._news(self.own), self._news(self._log)
        for frame in standby:
            self._standby.setdefault((frame.kind, frame.dts), []).append(frame.payload)
            self._first.setdefault(frame.kind, frame.dts)
        self._unmatched += stream
        if standby and stream:
            self._differences.append(_newest(self._log) - _newest(self.own))
        if self._shift is None and len(self._differences) >= MIN_SAMPLES:
            self._shift = self._find()
        if self._shift is not None and not self._confirm(self._shift):
            self._shift, self._keyframes, self._since = None, 0, None
            self._unmatched.clear()
        self._forget()

    def rest(self) -> list[Frame]:
        """The standby's frames that the stream lacks. The shift must be confirmed."""
        assert self._shift is not None
        last, shift = self._log.last_dts, self._shift
        held = self.own.read(self.own.tail).frames
        # If the stream has no audio or no video now, the standby's old frames of that kind are not sent late.
        least = _newest(self._log) - APART_MS
        news = [f for f in held if _counts(f) and f.dts + shift >= max(last.get(f.kind, 0), least + 1)]
        # The stream may lack some slices of its newest picture.
        recent = self._log.read(max(self._log.tail, self._log.head - PICTURE_FRAMES)).frames
        known = {(frame.kind, frame.dts, frame.payload) for frame in recent}
        return [frame for frame in news if (frame.kind, frame.dts + shift, frame.payload) not in known]

    def _news(self, log: StreamLog) -> list[Frame]:
        """The new audio and video frames of a log, each with the digest of its payload instead of the payload."""
        span = log.read(max(self._next[log], log.tail))
        self._next[log] = span.end
        return [replace(frame, payload=_digest(frame.payload)) for frame in span.frames if _counts(frame)]

    def _find(self) -> int | None:
        """The shift that contradicts no known frame; among several, the one by which frames arrive closest together."""
        near = median(self._differences)
        arrived = [frame for frame in self._unmatched if frame.dts - near < _newest(self.own) - LATE_MS]
        for anchor in reversed([frame for frame in arrived if frame.keyframe] or arrived):
            alike = [dts for (kind, dts), own in self._standby.items() if kind == anchor.kind and anchor.payload in own]
            for shift in sorted((anchor.dts - dts for dts in alike), key=lambda shift: abs(shift - near)):
                if all(self._fits(frame, shift) is not False for frame in self._unmatched):
                    return shift
            if alike:
                self._unmatched.clear()
                return None
        return None

    def _confirm(self, shift: int) -> bool:
        """Compare the stream's new frames under this shift. Returns False if one of them contradicts it."""
        while self._unmatched:
            frame = self._unmatched[0]
            fits = self._fits(frame, shift)
            if fits is None and frame.dts - shift > self.own.last_dts.get(frame.kind, -1):
                return True
            if fits is False:
                return False
            self._unmatched.popleft()
            if fits:
                self._keyframes += frame.keyframe
                self._since = frame.dts if self._since is None else self._since
        return True

    def _fits(self, frame: Frame, shift: int) -> bool | None:
        """Whether the standby sent the same frame at that time; None if it has no frames of that time."""
        kind, dts = frame.kind, frame.dts - shift
        if not self._first.get(kind, dts + 1) <= dts <= self.own.last_dts[kind]:
            return None
        return frame.payload in self._standby.get((kind, dts), ())

    def _forget(self) -> None:
        """Drop frames that are too old to compare.

        The stream's frames are dropped at half the age of the standby's, which otherwise would seem to be missing.
        """
        while self._unmatched and self._unmatched[0].dts < _newest(self._log) - WINDOW_MS // 2:
            self._unmatched.popleft()
        oldest = _newest(self.own) - WINDOW_MS
        while self._standby and next(iter(self._standby))[1] < oldest:
            kind, dts = next(iter(self._standby))
            del self._standby[kind, dts]
            self._first[kind] = dts + 1


def _digest(payload: bytes) -> bytes:
    """A digest to compare instead of the payload, so that only the logs hold payloads."""
    return blake2b(payload, digest_size=16).digest()


def _counts(frame: Frame) -> bool:
    """Whether the frame is compared: audio or video, and no sequence header."""
    return frame.kind in (AUDIO, VIDEO) and not frame.config


def _newest(log: StreamLog) -> int:
    """The newest dts of audio and video, in ms."""
    return max(log.last_dts.get(Kind.AUDIO, 0), log.last_dts.get(Kind.VIDEO, 0))
