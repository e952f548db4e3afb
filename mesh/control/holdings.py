"""Messages by which a node asks the others for their streams, so that it can answer the API for the whole mesh."""

from dataclasses import dataclass

from mesh.wire import Finite, Message


class AskHoldings(Message, tag=81, frozen=True):
    """Ask a node for the streams that it holds. The answer is a list of `Holding`."""

    stream: str
    """The key of one stream, or "" for all streams."""


@dataclass(frozen=True, slots=True)
class Holding:
    """One stream that a node holds."""

    stream: str
    head: int
    """The offset where its log ends."""
    players: int
    """Players that the node serves."""
    lag_ms: int = 0
    """Delay with which the upstream has sent the newest frames."""
    skips: int = 0
    """How often the node was too far behind and skipped to a keyframe."""
    losses: int = 0
    """How often frames were lost on the link and fetched again."""
    late_ms: int = 0
    """How late the newest frames are, compared with the most punctual ones of the last minute."""
    fps: Finite = 0.0
    """Pictures per second; like all following fields, 0 if unknown, and in an answer about all streams."""
    keyframe_ms: int = 0
    """The time from one keyframe to the next."""
    gap_ms: int = 0
    """The longest step of the clock between the newest pictures."""
    jitter_ms: Finite = 0.0
    """The average difference between two successive steps."""
    dts: int = 0
    """The time of the newest frame, in ms."""
    published_at: int = 0
    """When its publisher has connected, in seconds since 1970; 0 unless the node leads it. All answers have this."""
