"""Writer: appends the frames that a follower receives to its node's log."""

from collections.abc import Iterable, Mapping, Sequence
from itertools import groupby
from math import inf
from typing import NamedTuple, Protocol

from mesh.errors import ProtocolError
from mesh.media.frame import EPOCH_SHIFT, VIDEO, Frame, Position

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
    def repeats(self) -> bool:
        """Whether the epoch may still repeat frames of the previous one, some of which an upstream may leave out."""

    def begin(self, number: int, leader: str) -> None:
        """Begin a new epoch."""

    def append(self, *frames: Frame) -> None:
        """Add frames at or beyond the head. Raises `ProtocolError` for an invalid header."""


class Written(NamedTuple):
    """The result of `write`."""

    taken: int
    """How many frames were new."""
    malformed: int
    """How many of those were headers that the log refused."""


def contradicts(log: FetchedLog, leaders: Mapping[int, str]) -> bool:
    """Whether these leaders, by epoch, include another leader of the log's epoch, so that the offsets do not match."""
    position = log.position
    return position is not None and leaders.get(position.epoch, position.leader) != position.leader


def write(log: FetchedLog, frames: Iterable[Frame], leaders: Mapping[int, str]) -> Written:
    """Append the frames that the log lacks, and begin their epochs. `leaders` has the leader of each epoch."""
    taken = malformed = 0
    position = log.position
    current = position.epoch if position else -1
    for (epoch, _), batch in groupby(frames, _batch):
        if lacking := [frame for frame in batch if frame.offset >= log.head]:
            if epoch > current:
                log.begin(epoch, leaders[epoch])
                current = epoch
            taken += len(lacking)
            try:
                log.append(*lacking)
            except ProtocolError:
                malformed += 1
    return Written(taken, malformed)


def _batch(frame: Frame) -> tuple[int, int | None]:
    """Frames of one epoch are appended together. A header is appended alone, because the log may refuse it."""
    return frame.offset >> EPOCH_SHIFT, frame.offset if frame.config else None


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
