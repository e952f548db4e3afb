"""The messages between an upstream and its followers.

A follower that wants a stream sends `Open` with a new random link id, and repeats it until the upstream answers with
`Opened`. After any failure it does the same again, from its next position. `Credit`, `Opened` and `Head` carry totals
and not differences, so a message that is lost, late or repeated does no harm.

Media travels on sockets of its own (PUSH and PULL). A message has the parts `Media`, `Run`, and the payloads of the
frames; long messages are cut into pieces (`mesh.relay.pieces`). A `Run` is the same for all links. If the follower
skips, the run also carries the headers in force, because `Opened` travels on another socket and may arrive later.
"""

from collections.abc import Iterable, Sequence
from enum import StrEnum
from struct import Struct

from mesh.errors import WireError
from mesh.media.frame import CUT, EPOCH_SHIFT, Frame, Kind
from mesh.wire import Message, decode

Place = tuple[int, str, int]
"""The fields of a `Position`."""
MAX_PATH = 16
"""The most nodes on a path from a leader to a replica. A longer path probably is a loop."""
FRAME = Struct("!QBqiB")
"""A frame without its payload: offset, kind, dts, cts, flags. It is not msgpack, because nodes read thousands per
second."""
KEYFRAME, CONFIG = 1, 2
"""The flags in `FRAME`."""
KINDS = frozenset((*Kind, CUT))
MAX_MS = 1 << 53
"""The greatest valid time, in ms."""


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


class Media(LinkMessage, tag=40, frozen=True):
    """The first part of a media message, with the fields that differ between links."""

    after: int
    """The `end` of the previous message; in the first message the requested offset, or 0 for an access point."""
    lag_ms: int
    """How long the first frame has waited at the upstream, in ms."""
    sent: int = 0
    """In a piece of a long message: how many of its bytes were sent before this piece."""
    left: int = 0
    """In a piece of a long message: how many of its bytes follow after this piece."""


class Run(Message, tag=41, frozen=True):
    """The second part of a media message: frames from the log, from `start` up to, but not including, `end`."""

    start: int
    """The first offset. It is greater than `Media.after` if the upstream has skipped frames."""
    end: int
    leaders: tuple[tuple[int, str], ...]
    """The number and the leader's id of each epoch in `frames`."""
    headers: int
    """How many of `frames` are headers from before `start`, which a follower needs after a skip."""
    frames: bytes
    """A `FRAME` for each of the payloads that follow."""


def describe(frames: Iterable[Frame]) -> bytes:
    """The frames without their payloads, as `Run.frames`."""
    return b"".join(
        [FRAME.pack(it.offset, it.kind, it.dts, it.cts, it.keyframe * KEYFRAME | it.config * CONFIG) for it in frames]
    )


def unpack(parts: Sequence[bytes]) -> tuple[Run, list[Frame]]:
    """Decode the parts after `Media`. Raises `WireError` if they are invalid."""
    run = decode(parts[0]) if parts else None
    if not isinstance(run, Run):
        raise WireError(f"{len(parts)} parts after Media, expected Run and payloads")
    payloads = parts[1:]
    if len(run.frames) != FRAME.size * len(payloads) or not 0 <= run.headers < len(payloads):
        raise WireError(f"{len(run.frames)} bytes and {run.headers} headers for {len(payloads)} frames")
    frames = [
        Frame(offset, kind, dts, cts, flags & KEYFRAME > 0, flags & CONFIG > 0, payload)
        for (offset, kind, dts, cts, flags), payload in zip(FRAME.iter_unpack(run.frames), payloads, strict=True)
    ]
    _check(run, frames)
    return run, frames


def _check(run: Run, frames: list[Frame]) -> None:
    """Raises `WireError` unless the offsets increase within their limits, each epoch has a leader, and all fields are
    valid."""
    epochs = {epoch for epoch, _ in run.leaders}
    lowest, highest = 0, run.start if run.headers else run.end
    for place, frame in enumerate(frames):
        offset, kind, dts = frame.offset, frame.kind, frame.dts
        if place == run.headers:
            lowest, highest = max(lowest, run.start), run.end
        if not lowest <= offset < highest or offset >> EPOCH_SHIFT not in epochs:
            raise WireError(f"frame at offset {offset}, expected one from {lowest} up to {highest}, and its leader")
        if kind not in KINDS or not 0 <= dts < MAX_MS:
            raise WireError(f"frame of kind {kind} at {dts} ms")
        lowest = offset + 1
