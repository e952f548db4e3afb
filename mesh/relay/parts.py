"""Parts: media as a list of byte strings, in which the payloads of frames need no copy.

A run has the parts `RunHeader` and one payload for each frame. A long run is cut into pieces from this form
(`mesh.relay.pieces`). Nodes of 0.2.0 also send and expect each `Media` as a ZeroMQ message of its own, with the parts
`MediaHeader`, and those of the run or of a piece.
"""

from collections.abc import Sequence
from struct import Struct

from mesh.errors import WireError
from mesh.media.frame import Frame
from mesh.relay.message import Leaders, LinkMessage, Media, Run
from mesh.wire import Message, decode, encode

FRAME = Struct("!QBqiB")
"""A frame without its payload: offset, kind, dts, cts, flags."""
KEYFRAME, CONFIG = 1, 2
"""The flags in `FRAME`."""


class MediaHeader(LinkMessage, tag=40, frozen=True):
    """A `Media` without its body."""

    after: int
    lag_ms: int
    sent: int = 0
    left: int = 0


class RunHeader(Message, tag=41, frozen=True):
    """A `Run` without the payloads of its frames."""

    start: int
    end: int
    leaders: Leaders
    headers: int
    frames: bytes
    """A `FRAME` for each of the payloads that follow."""


def run_to_parts(run: Run) -> list[bytes]:
    """The parts of a run."""
    rows = [FRAME.pack(f.offset, f.kind, f.dts, f.cts, f.keyframe * KEYFRAME | f.config * CONFIG) for f in run.frames]
    header = RunHeader(run.start, run.end, run.leaders, run.headers, b"".join(rows))
    return [encode(header), *[frame.payload for frame in run.frames]]


def run_from_parts(parts: Sequence[bytes]) -> Run:
    """The run in these parts, still unchecked. Raises `WireError` if they are none."""
    header, payloads = decode(parts[0]) if parts else None, parts[1:]
    if not isinstance(header, RunHeader) or len(header.frames) != FRAME.size * len(payloads):
        raise WireError(f"{len(parts)} parts, expected a RunHeader and a payload for each of its frames")
    frames = [
        Frame(offset, kind, dts, cts, flags & KEYFRAME > 0, flags & CONFIG > 0, payload)
        for (offset, kind, dts, cts, flags), payload in zip(FRAME.iter_unpack(header.frames), payloads, strict=True)
    ]
    return Run(header.start, header.end, header.leaders, header.headers, frames)


def media_to_parts(media: Media) -> list[bytes]:
    """The parts of the ZeroMQ message for a follower of 0.2.0."""
    header = MediaHeader(media.stream, media.link, media.after, media.lag_ms, media.sent, media.left)
    return [encode(header), *(run_to_parts(media.body) if isinstance(media.body, Run) else [media.body])]


def media_from_parts(parts: Sequence[bytes]) -> Media:
    """The media in the ZeroMQ message of an upstream of 0.2.0. Raises `WireError` if it is none."""
    header = decode(parts[0])
    if not isinstance(header, MediaHeader):
        raise WireError(f"{type(header).__name__} in {len(parts)} parts, expected MediaHeader")
    body = b"".join(parts[1:]) if header.sent or header.left else run_from_parts(parts[1:])
    return Media(header.stream, header.link, header.after, header.lag_ms, body, header.sent, header.left)
