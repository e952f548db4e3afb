"""The messages between an upstream and its followers.

A follower that wants a stream sends `Open` with a new random link id, and repeats it until the upstream answers with
`Opened`. After any failure it does the same again, from its next position. `Credit`, `Opened` and `Head` carry totals
and not differences, so a message that is lost, late or repeated does no harm.

Media travels on sockets of its own (PUSH and PULL), as one `Bundle` for all links of a follower. Each `Media` in it has
a `Run` of frames, which is the same for all links, or a piece of a long one (`mesh.relay.pieces`). If the follower
skips, the run also carries the headers in force, because `Opened` travels on another socket and may arrive later.
"""

from collections.abc import Sequence
from enum import StrEnum
from typing import Annotated

from msgspec import Meta

from mesh.errors import WireError
from mesh.media.frame import CUT, EPOCH_SHIFT, Frame, Kind
from mesh.wire import Message, Record

Place = tuple[int, str, int]
"""The fields of a `Position`."""
MAX_PATH = 16
"""The most nodes on a path from a leader to a replica. A longer path probably is a loop."""
Leaders = tuple[tuple[int, Annotated[str, Meta(max_length=32)]], ...]
"""The number and the leader's id of some epochs."""
KINDS = frozenset((*Kind, CUT))
MAX_MS = 1 << 53
"""The greatest valid time, in ms."""
MAX_CTS = 1 << 31


class Reason(StrEnum):
    """Why an upstream has closed a link."""

    NO_STREAM = "no such stream"
    NO_LINK = "no such link"
    """The follower can open another one."""
    TOO_MANY = "no room for another follower"
    LEAVING = "the node is leaving"


class LinkMessage(Message, frozen=True):
    """The fields with which every message begins."""

    stream: str
    link: int
    """The random id that the follower has given this link."""


class Open(LinkMessage, tag=32, frozen=True):
    """A follower asks for a stream."""

    position: Place | None
    """The follower's next position; None for the newest access point."""
    credit: int
    """The bytes of payload that the upstream may send before the first `Credit`."""
    bundles: bool = False
    """Whether the follower reads a `Bundle`, which 0.2.0 does not."""


class Opened(LinkMessage, tag=33, frozen=True):
    """The upstream accepts a link. It sends the message again when the path changes."""

    head: Place | None
    """The upstream's log end."""
    path: tuple[str, ...]
    """The nodes from the leader down to the upstream, both included."""

    def forms_loop(self, node: str) -> bool:
        """Whether `node` would close a loop if it fetched the stream from this upstream."""
        return node in self.path or len(self.path) > MAX_PATH


class Credit(LinkMessage, tag=34, frozen=True):
    """A follower grants credit."""

    total: int
    """The bytes of payload that the upstream may send in total since the link was opened."""


class Close(LinkMessage, tag=35, frozen=True):
    """A follower closes a link."""


class Moved(LinkMessage, tag=36, frozen=True):
    """The upstream asks a follower to fetch from another node. It serves the link until the follower closes it."""

    node: str
    """The id of that node."""


class Gone(LinkMessage, tag=37, frozen=True):
    """The upstream has closed a link."""

    reason: str
    """A `Reason`."""


class AskHead(LinkMessage, tag=38, frozen=True):
    """A follower asks a node for its log end, and for the bytes that it has sent on this link."""


class Head(LinkMessage, tag=39, frozen=True):
    """The answer to `AskHead`."""

    head: Place | None
    """The node's log end; None if it has no log of the stream."""
    spent: int | None
    """The bytes of payload that the node has sent on this link; None if it has no such link."""


class Run(Record, frozen=True, gc=False):
    """Frames from the log, from `start` up to, but not including, `end`."""

    start: int
    """The first offset. It is greater than `Media.after` if the upstream has skipped frames."""
    end: int
    leaders: Leaders
    """Those of all epochs in `frames`."""
    headers: int
    """How many of `frames` are headers from before `start`, which a follower needs after a skip."""
    frames: Sequence[Frame]

    def check(self) -> int:
        """Return the bytes of payload. Raises `WireError` unless the offsets increase within their limits, each epoch
        has a leader, and all fields are valid."""
        frames, headers, epochs, size = self.frames, self.headers, dict(self.leaders), 0
        if not 0 <= headers < len(frames):
            raise WireError(f"{headers} headers among {len(frames)} frames")
        lowest, highest = 0, self.start
        for place, frame in enumerate(frames):
            offset = frame.offset
            if place == headers:
                lowest, highest = max(lowest, self.start), self.end
            if not lowest <= offset < highest or offset >> EPOCH_SHIFT not in epochs:
                raise WireError(f"frame at offset {offset}, expected one from {lowest} up to {highest}, and its leader")
            if frame.kind not in KINDS or not 0 <= frame.dts < MAX_MS or not -MAX_CTS <= frame.cts < MAX_CTS:
                raise WireError(f"frame of kind {frame.kind} at {frame.dts} ms, shown {frame.cts} ms later")
            lowest = offset + 1
            size += len(frame.payload)
        return size


class Media(Record, frozen=True, gc=False):
    """A media message: the next frames of one link."""

    stream: str
    link: int
    after: int
    """The `end` of the previous run; in the first message the requested offset, or 0 for an access point."""
    lag_ms: int
    """How long the first frame has waited at the upstream, in ms."""
    body: Run | bytes
    """A run, or a piece of a long one."""
    sent: int = 0
    """With a piece: how many bytes of the long run were sent before it."""
    left: int = 0
    """With a piece: how many bytes of the long run follow after it."""


class Bundle(Message, tag=42, frozen=True):
    """Media messages of several links, which travel together because a ZeroMQ message costs more than its bytes."""

    sent_ms: int
    """When it was sent, by the sender's monotonic clock."""
    media: list[Media]
