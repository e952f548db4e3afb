"""Frame: one media message of a stream, the unit that all parts of a node exchange.

The payload of a frame is the body of an FLV tag, which is also the body of an RTMP message. So both containers carry
all frames unchanged, including the FourCC codecs of Enhanced RTMP.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple, Protocol

from msgspec import Struct

EPOCH_SHIFT = 32
"""An offset is `epoch << EPOCH_SHIFT | n`, so epochs do not overlap, and later epochs have greater offsets."""


class Kind(IntEnum):
    """The kind of a frame, with the numbers of FLV's TagType, which are also RTMP's message type ids."""

    AUDIO = 8
    VIDEO = 9
    META = 18


AUDIO, VIDEO, META = (kind.value for kind in Kind)
"""The kinds as plain numbers, which are several times faster to look up and compare than members of an enumeration."""
CUT = 0
"""The kind of records that mark the ends of HLS segments (`mesh.hls.window`). Clients never receive them."""

GONE_MS = {AUDIO: 2000, VIDEO: 10_000}
"""After how many ms without a frame a track has ended. Audio never pauses, but video may be a slow slide show."""


class Frame(Struct, frozen=True, order=True, gc=False, array_like=True):
    """One media message of a stream.

    A node holds up to millions of frames. Unlike named tuples, they cause no work for the garbage collector.
    """

    offset: int
    """Its place in the stream's log. Offsets increase, with gaps only where a relay has skipped frames."""
    kind: int
    """A `Kind`."""
    dts: int
    """Decoding time in ms, without wraparound; it increases within each kind."""
    cts: int
    """Presentation time minus `dts`, in ms."""
    keyframe: bool
    """Whether a decoder can start here."""
    config: bool
    """Whether it is a sequence header or metadata, which applies to the frames after it."""
    payload: bytes
    """The body of the FLV tag, as the publisher sent it."""

    @property
    def epoch(self) -> int:
        """The epoch in which the frame got its offset."""
        return self.offset >> EPOCH_SHIFT


class Position(NamedTuple):
    """A place in a stream, with the same meaning on every node."""

    epoch: int
    leader: str
    """Id of the node that leads this epoch."""
    offset: int


class AccessPoint(NamedTuple):
    """A place where a decoder can start."""

    offset: int
    headers: tuple[Frame, ...]
    """The metadata and sequence headers that apply there, the oldest first."""


class Span(Struct, frozen=True):
    """The result of one read from a log."""

    start: int
    """The first offset: the requested one or, if the log no longer has it, the newest access point."""
    headers: tuple[Frame, ...]
    """Headers to send before `frames` if the reader has skipped; otherwise empty."""
    frames: Sequence[Frame]
    end: int
    """The offset to read next."""


class Readable(Protocol):
    """The interface of a log for readers. A reader needs no state but an offset."""

    @property
    def head(self) -> int:
        """The log end: greater than all offsets in the log, and not greater than the next one."""

    @property
    def tail(self) -> int:
        """The smallest offset after which no frame is missing."""

    @property
    def access_point(self) -> AccessPoint | None:
        """The newest access point, or None while there is none."""

    def read(self, offset: int, limit: int) -> Span:
        """The frames from `offset` on, up to `limit` bytes of payload, but at least one frame if there is any."""
