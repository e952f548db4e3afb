"""End: what a leader must know about the end of a stream's log to continue the stream in a new epoch."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

MAX_CTS_MS = 1000
"""The greatest believable difference between the decoding and the presentation of a picture. A publisher that sends
more is mistaken, and must not cause a gap."""


@dataclass(frozen=True, slots=True)
class End:
    """The end of one node's log of a stream, or the combined end of several logs."""

    epoch: int
    last: Mapping[int, int]
    """The newest dts of audio and of video, in ms."""
    cts: int
    """The greatest delay between the decoding and the presentation of a picture, in ms."""
    age_ms: int
    """The time since the last frame arrived. It is a duration, because the hosts' clocks may differ."""

    @property
    def floor(self) -> int | None:
        """The dts at which the next epoch begins, in ms: after all frames are decoded and shown, and after the time
        that really passed. None for a log without frames."""
        if not self.last:
            return None
        return max(self.last.values()) + max(1, self.age_ms, min(self.cts, MAX_CTS_MS) + 1)

    @property
    def reach(self) -> tuple[int, int]:
        """A value to compare ends by: a log that has more frames of an epoch than another has the greater one."""
        return self.epoch, sum(self.last.values())

    def shift(self, after: "End") -> int:
        """The ms to add to the times of frames that follow this end, so that they also follow the end `after`."""
        behind = [dts - self.last.get(kind, dts) for kind, dts in after.last.items()]
        return max(0, (after.floor or 0) - (self.floor or 0), *behind)


NOWHERE = End(0, {}, 0, 0)
"""The end of a log without frames."""


def farthest(ends: Iterable[End]) -> End:
    """The end of a stream with these logs, which may differ by frames that were still on their way to some nodes."""
    ends = list(ends)
    kinds = {kind for end in ends for kind in end.last}
    return End(
        epoch=max((end.epoch for end in ends), default=0),
        last={kind: max(end.last.get(kind, 0) for end in ends) for kind in kinds},
        cts=max((end.cts for end in ends), default=0),
        age_ms=min((end.age_ms for end in ends if end.last), default=0),
    )
