"""Writer: appends the frames that a follower receives to its node's log."""

from collections.abc import Iterable, Sequence
from math import inf
from typing import Protocol

from mesh.errors import ProtocolError
from mesh.media.frame import EPOCH_SHIFT, VIDEO, Frame, Position
from mesh.relay.feed import SourceEpoch
from mesh.relay.message import Leaders

REFRESH_MS = 10_000
"""For how many ms of the stream video is left out after a skip, at most. Encoders with intra refresh send no keyframes,
and renew the picture bit by bit.
"""


class FetchedLog(Protocol):
    """The interface of a log for a follower."""

    @property
    def head(self) -> int:
        """The log end."""

    @property
    def position(self) -> Position | None:
        """The log end with its epoch and leader; None before the first epoch."""

    @property
    def epochs(self) -> Sequence[SourceEpoch]:
        """The epochs in the log, the oldest first."""

    @property
    def repeats(self) -> bool:
        """Whether the epoch may still repeat frames of the previous one, some of which an upstream may leave out."""

    def begin(self, number: int, leader: str) -> None:
        """Begin a new epoch."""

    def append(self, *frames: Frame) -> None:
        """Add frames at or beyond the head. Raises `ProtocolError` for an invalid header."""


def contradicts(log: FetchedLog, leaders: Leaders) -> bool:
    """Whether these leaders include another leader of the log's epoch, so that the offsets do not match."""
    if log.epochs:
        newest = log.epochs[-1]
        for number, leader in leaders:
            if number == newest.number and leader != newest.leader:
                return True
    return False


def write(log: FetchedLog, frames: Iterable[Frame], leaders: Leaders) -> tuple[int, int]:
    """Append the frames that the log lacks, and begin their epochs, whose `leaders` must be given.

    Returns how many frames were new, and how many of those were headers that the log refused.
    """
    batch: list[Frame] = []
    taken, malformed, head = 0, 0, log.head
    epoch = log.epochs[-1].number if log.epochs else -1
    for frame in frames:
        if frame.offset < head:
            continue
        taken += 1
        begins = frame.offset >> EPOCH_SHIFT > epoch
        if begins or frame.config:
            log.append(*batch)
            batch.clear()
        if begins:
            log.begin(epoch := frame.epoch, dict(leaders)[epoch])
        if not frame.config:
            batch.append(frame)
            continue
        try:
            log.append(frame)  # alone, because the log may refuse a header
        except ProtocolError:
            malformed += 1
    log.append(*batch)
    return taken, malformed


class GapFilter:
    """Leaves out the video frames after a skip until the next keyframe, because they could not be decoded."""

    def __init__(self, log: FetchedLog) -> None:
        self._log = log
        self._lost_at: float | None = None
        """The dts of the first frame after the skip; `inf` until it is there, None if no video is left out."""

    def filter(self, frames: Sequence[Frame], skipped: bool) -> Sequence[Frame]:
        """The frames that the log lacks, without undecodable video. `skipped` says that the upstream has skipped.

        A gap between two offsets of an epoch is a skip, too, which happened at an earlier node on the path.
        """
        after = self._log.head
        if frames and frames[0].offset < after:
            frames = [frame for frame in frames if frame.offset >= after]
        if skipped and self._lost_at is None:
            self._lost_at = inf
        if not frames or (self._lost_at is None and frames[-1].offset - after == len(frames) - 1):
            return frames
        whole = -1 if self._log.repeats else after >> EPOCH_SHIFT
        seen = []
        for frame in frames:
            picture = frame.kind == VIDEO and not frame.config
            if frame.offset > after and frame.offset >> EPOCH_SHIFT == whole and self._lost_at is None:
                self._lost_at = frame.dts
            if self._lost_at is not None:
                self._lost_at = min(self._lost_at, frame.dts)
                if picture and (frame.keyframe or frame.dts > self._lost_at + REFRESH_MS):
                    self._lost_at = None
            if not picture or self._lost_at is None:
                seen.append(frame)
            after = frame.offset + 1
        return seen
