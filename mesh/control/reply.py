"""The replies of the API: one dataclass for each JSON object, with the same field names."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field, fields, is_dataclass
from typing import Any

from msgspec import Struct, structs, to_builtins

from mesh.gossip.member import Link, Load


def optional(default: Any) -> Any:
    """A field that the JSON omits if it has this default value."""
    return field(default=default, metadata={"optional": True})


@dataclass(frozen=True, slots=True)
class Problem:
    """The body of every error response."""

    error: str


@dataclass(frozen=True, slots=True)
class Urls:
    """The URLs of one node."""

    rtmp: str
    http: str


@dataclass(frozen=True, slots=True)
class NodeView:
    """One node, as the answering node sees it."""

    id: str
    name: str
    zone: str
    status: str
    incarnation: int
    version: str
    urls: Urls
    load: Load
    links: dict[str, Link]
    """The links that this node has measured, by the name of the peer."""
    workers: tuple[str, ...] = optional(())
    """The names of the host's workers, which other replies contain; omitted if it has only one."""
    reachable: bool = optional(True)
    """Whether this client can probably connect to the node's URL for HTTP; omitted if so."""


@dataclass(frozen=True, slots=True)
class NodeList:
    """`/api/v1/nodes`"""

    nodes: tuple[NodeView, ...]


@dataclass(frozen=True, slots=True)
class ReplicaView:
    """A node that holds a stream without leading it."""

    node: str
    supplier: str | None
    """The node that it fetches from; None while there is none."""
    depth: int
    """Hops from the leader."""
    head: int | None
    """The end of its log; None if the node did not answer."""


@dataclass(frozen=True, slots=True)
class Branch(ReplicaView):
    """A replica in a relay tree."""

    players: int | None
    """Players that this node serves; None if it did not answer."""
    replicas: tuple["Branch", ...]
    """The replicas that fetch from this one."""
    lag_ms: int | None = optional(None)
    """Delay with which it was sent the newest frames; like the next two, omitted if the node did not answer."""
    skips: int | None = optional(None)
    losses: int | None = optional(None)
    late_ms: int | None = optional(None)
    """How late the newest frames are, compared with the most punctual ones of the last minute."""
    behind_ms: int | None = optional(None)
    """How much older its newest frame is than that of the leader."""
    fps: float | None = optional(None)
    gap_ms: int | None = optional(None)
    jitter_ms: float | None = optional(None)
    degraded: bool = optional(False)
    """Whether frames are late here that were in time at the upstream."""


@dataclass(frozen=True, slots=True)
class StreamView:
    """One stream: its leader, and its replicas as a list or as a tree."""

    stream: str
    leader: str | None
    """None while the stream has no publisher."""
    epoch: int
    head: int | None
    standby: tuple[str, ...]
    replicas: tuple[ReplicaView, ...]
    """All replicas in a reply about all streams; in a reply about one stream, a tree of `Branch`es."""
    players: int
    """Players in the whole mesh."""
    kbps: int
    video: str
    audio: str
    state: str
    degraded: bool = optional(False)
    """Whether the frames of the publisher are late."""
    warnings: tuple[str, ...] = optional(())
    """Which players do not get a track or cannot join, and what helps, in whole sentences."""
    late_ms: int | None = optional(None)
    """How late the newest frames of the publisher are; like the next four, only in a reply about one stream."""
    fps: float | None = optional(None)
    keyframe_ms: int | None = optional(None)
    gap_ms: int | None = optional(None)
    jitter_ms: float | None = optional(None)
    partial: tuple[str, ...] = optional(())
    """Nodes that did not answer; only in a reply about one stream."""


@dataclass(frozen=True, slots=True)
class StreamList:
    """`/api/v1/streams`"""

    streams: tuple[StreamView, ...]
    partial: tuple[str, ...] = optional(())
    """Nodes that did not answer, so their log ends and players are missing."""


@dataclass(frozen=True, slots=True)
class WatchView:
    """`/api/v1/watch/APP/NAME`"""

    state: str
    """live, stalled or offline."""
    kbps: int
    node: str
    """The node that answers."""
    best: str
    """The node that should serve this viewer."""
    others: dict[str, str]
    """The URLs of the other nodes that the viewer can probably reach, by name."""
    players: int | None = optional(None)
    publisher: bool = optional(False)
    """Whether a publisher is connected, even if it sends nothing."""
    warnings: tuple[str, ...] = optional(())
    """Why the page lacks a track or cannot join the stream, in whole sentences."""
    url: str = optional("")
    """The URL of this node for other viewers; "" if this one has come through a proxy, whose URL is better."""


@dataclass(frozen=True, slots=True)
class HopView:
    """One stream on its way from one node to the next."""

    stream: str
    node: str
    supplier: str
    lag_ms: int | None
    """Delay with which the newest frames were sent; like the next two, None if the node did not answer."""
    skips: int | None
    """How often the node was too far behind and skipped to a keyframe."""
    losses: int | None
    """How often frames were lost on the link and fetched again."""
    rtt_ms: float | None
    """Round trip between the two nodes; like the next two, None if the node has not measured it."""
    jitter_ms: float | None
    loss: float | None


@dataclass(frozen=True, slots=True)
class Quality:
    """`/api/v1/quality`"""

    hops: tuple[HopView, ...]
    partial: tuple[str, ...] = optional(())
    """Nodes that did not answer, so their lags, skips and losses are missing."""


@dataclass(frozen=True, slots=True)
class CandidateView:
    """A node that was considered for a client."""

    node: str
    zone: str
    role: str
    """The node's role for the stream: "leader", "replica", or "" if it does not hold the stream."""
    terms: dict[str, float]
    """The parts of the score, each from 0 to 1."""
    score: float
    """The weighted sum of the terms. The lowest is the best."""
    lost: str
    """Why the node was not chosen; empty for the chosen one."""


@dataclass(frozen=True, slots=True)
class Route:
    """`/api/v1/route`"""

    action: str
    """serve, redirect or refuse."""
    reasons: tuple[str, ...]
    node: str = optional("")
    url: str = optional("")
    status: int = optional(0)
    """The HTTP status of a refusal: 404, 409 or 503."""
    weights: Mapping[str, float] | None = optional(None)
    """The weight of each term; only with `candidates`."""
    candidates: tuple[CandidateView, ...] = optional(())
    others: int = optional(0)
    """How many other nodes were not considered, which happens in meshes of more than 16 nodes."""


@dataclass(frozen=True, slots=True)
class Accepted:
    """The reply to a call that changes something: the change is done or has begun."""

    node: str
    order: str
    """drain, undrain, switch or preload."""
    stream: str = optional("")
    warnings: tuple[str, ...] = optional(())
    """The clients that a drain cannot move."""


@dataclass(frozen=True, slots=True)
class Token:
    """`POST /api/v1/tokens`"""

    token: str
    expires: int
    """In seconds since 1970."""
    urls: dict[str, str]
    """Addresses that contain the token, by the program that uses them."""


def body(reply: Any) -> str:
    """A reply as JSON."""
    return json.dumps(plain(reply), ensure_ascii=False, separators=(",", ":")) + "\n"


def plain(value: Any) -> Any:
    """A reply, or a part of one, as values that JSON supports."""
    if value is None or isinstance(value, (str, int, float)):  # most values, and the checks below are slow
        return value
    if is_dataclass(value):
        items = [(field, getattr(value, field.name)) for field in fields(value)]
        return {
            field.name: plain(item)
            for field, item in items
            if "optional" not in field.metadata or item != field.default
        }
    if isinstance(value, Struct):
        return plain(to_builtins(value) if value.__struct_config__.omit_defaults else structs.asdict(value))
    if hasattr(value, "_asdict"):
        return plain(value._asdict())
    if isinstance(value, tuple):
        return [plain(item) for item in value]
    if isinstance(value, dict):
        return {key: plain(item) for key, item in value.items()}
    return value
