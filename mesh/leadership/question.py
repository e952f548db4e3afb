"""Question: where do the logs of a stream end on other nodes?"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Annotated

from msgspec import Meta

from mesh.gossip.entry import MAX_EPOCH
from mesh.media.frame import Kind
from mesh.relay.message import MAX_MS
from mesh.stream.end import End
from mesh.wire import Message


class EndsQuestion:
    """A question to the nodes that have a stream, with their answers."""

    def __init__(self, nodes: Collection[str], expected: Collection[str], until: float, rival: str = "") -> None:
        """Ask `nodes`. Wait for answers until the time `until`, and only for those `expected`: others seem to be lost.

        `rival` is the node from which this one takes the stream back. It stops writing, so its end does not change.
        """
        self.nodes = nodes
        self.until = until
        self.rival = rival
        self.missing = {*expected}
        """The expected nodes that have not answered yet."""
        self._answers: dict[str, tuple[End, float]] = {}

    def answer(self, node: str, end: End, now: float) -> None:
        """Store the answer of a node."""
        self._answers[node] = end, now
        self.missing.discard(node)

    def ends(self, now: float) -> Mapping[str, End]:
        """Where the logs of the nodes that have answered end, with their present ages."""
        return {
            node: replace(end, age_ms=end.age_ms + round(1000 * (now - then)))
            for node, (end, then) in self._answers.items()
        }


class AskEnd(Message, tag=62, frozen=True):
    """Asks where the receiver's log of a stream ends."""

    stream: str
    rival: str = ""
    """The id of the node from which the sender takes the stream back, and which must stop writing; "" for none."""


class EndAnswer(Message, tag=63, frozen=True):
    """The answer to `AskEnd`."""

    epoch: int
    last: Annotated[tuple[tuple[int, int], ...], Meta(max_length=256)]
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
