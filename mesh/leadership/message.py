"""Messages with which a node learns where other logs of a stream end, before it begins the next epoch."""

from dataclasses import dataclass

from mesh.gossip.entry import MAX_EPOCH
from mesh.media.frame import Kind
from mesh.relay.message import MAX_MS
from mesh.stream.end import End
from mesh.wire import message


@message(62)
@dataclass(frozen=True, slots=True)
class AskEnd:
    """Asks where the receiver's log of a stream ends."""

    stream: str
    rival: str = ""
    """The id of the node from which the sender takes the stream back, and which must stop writing; "" for none."""


@message(63)
@dataclass(frozen=True, slots=True)
class EndAnswer:
    """The answer to `AskEnd`."""

    epoch: int
    last: tuple[tuple[int, int], ...]
    """The newest dts of each kind of frame, in ms, without metadata."""
    cts: int
    """The largest composition time offset so far, in ms."""
    age_ms: int
    """How long ago the newest frame arrived, in ms."""

    @classmethod
    def of(cls, end: End) -> "EndAnswer":
        """The answer that reports this log end."""
        return cls(end.epoch, tuple(end.last.items()), end.cts, end.age_ms)

    @property
    def end(self) -> End | None:
        """The end in this answer; None if its numbers are invalid, or leave no room for another epoch."""
        times = (self.age_ms, *(dts for _, dts in self.last))
        if not 0 <= self.epoch < MAX_EPOCH or not all(0 <= ms < MAX_MS >> 2 for ms in times):
            return None
        last = {kind: dts for kind, dts in self.last if kind in (Kind.AUDIO, Kind.VIDEO)}
        return End(self.epoch, last, self.cts, self.age_ms)
