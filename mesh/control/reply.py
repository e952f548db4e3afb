"""The replies of the API: one struct for each JSON object, with the same field names.

A name means the same in all replies. Times are `datetime`s, and the name of a duration or a rate ends in its unit.
"""

from datetime import UTC, datetime
from typing import Annotated, Literal

from msgspec import Meta, Struct, json

from mesh.gossip.member import Load, Status

DEPRECATED = Meta(extra_json_schema={"deprecated": True})
"""Marks a field of release 0.2 that the release after the next one will no longer have."""
Time = Annotated[datetime, Meta(tz=True)]
Code = Literal[
    "invalid_request", "no_secret", "token_needed", "not_allowed", "not_found", "unknown_call", "unknown_node",
    "unknown_session", "request_timeout", "stream_taken", "length_required", "too_large", "unsupported_type",
    "invalid_range", "too_many", "no_room", "no_answer",
]  # fmt: skip
"""The kinds of errors, for programs. docs/api.md explains them."""


class Reply(Struct, frozen=True, omit_defaults=True):
    """A JSON object in a reply. It omits the fields that have their default value."""


class Problem(Reply, frozen=True):
    """The body of every error response."""

    error: str
    """What is wrong, for people. The words may change."""
    code: Code


class Urls(Reply, frozen=True):
    """The URLs of one node."""

    rtmp: str
    http: str


class LoadView(Load, frozen=True, array_like=False):
    """The load of a node, as old as its last heartbeat."""


class LinkView(Reply, frozen=True):
    """The connection from one node to another, as the first one has measured it."""

    rtt_ms: float
    loss: float
    jitter_ms: float
    bps: int
    offset_ms: float
    """How far the other clock seems to be ahead."""


class NodeView(Reply, frozen=True):
    """One node, as the answering node sees it."""

    id: str
    name: str
    zone: str
    status: Status
    incarnation: int
    version: str
    urls: Urls
    load: LoadView
    links: dict[str, LinkView]
    """The links that this node has measured, by the name of the peer."""
    workers: tuple[str, ...] = ()
    """The names of the host's workers, which other replies contain; omitted if it has only one."""
    reachable: bool = True
    """Whether this client can probably connect to the node's URL for HTTP; omitted if so."""


class NodeList(Reply, frozen=True):
    """The nodes of the mesh, by name."""

    nodes: tuple[NodeView, ...]
    next: str = ""


class ReplicaView(Reply, frozen=True):
    """A node that holds a stream without leading it."""

    node: str
    supplier: str | None
    """The node that it fetches from; None while there is none."""
    depth: int
    """Hops from the leader."""
    head: int | None
    """The end of its log; None if the node did not answer."""


class Branch(ReplicaView, frozen=True):
    """A replica in a relay tree."""

    players: int | None
    """Players that this node serves; None if it did not answer."""
    replicas: tuple["Branch", ...]
    """The replicas that fetch from this one."""
    lag_ms: int | None = None
    """Delay with which it was sent the newest frames; like the next two, omitted if the node did not answer."""
    skips: int | None = None
    losses: int | None = None
    late_ms: int | None = None
    """How late the newest frames are, compared with the most punctual ones of the last minute."""
    behind_ms: int | None = None
    """How much older its newest frame is than that of the leader."""
    fps: float | None = None
    gap_ms: int | None = None
    frame_jitter_ms: float | None = None
    jitter_ms: Annotated[float | None, DEPRECATED] = None
    degraded: bool = False
    """Whether frames are late here that were in time at the upstream."""


class StreamView(Reply, frozen=True):
    """One stream: its leader, and its replicas."""

    stream: str
    leader: str | None
    """None while the stream has no publisher."""
    epoch: int
    head: int | None
    standby: tuple[str, ...]
    replicas: tuple[ReplicaView, ...]
    players: int
    """Players in the whole mesh."""
    bps: int
    kbps: Annotated[int, DEPRECATED]
    video: str
    audio: str
    state: Literal["live", "stalled"]
    started_at: Time | None
    """When the present publisher has connected; None without one, or if its node did not answer."""
    urls: dict[str, str]
    """Where it plays at the answering node: the `watch` page, `hls`, `flv`, `mp4`, `ts` and `rtmp`."""
    degraded: bool = False
    """Whether the frames of the publisher are late."""
    warnings: tuple[str, ...] = ()
    """Which players do not get a track or cannot join, and what helps, in whole sentences."""


class StreamDetails(StreamView, frozen=True):
    """One stream with its quality, and its replicas as a tree."""

    replicas: tuple[Branch, ...]
    late_ms: int | None = None
    """How late the newest frames of the publisher are."""
    fps: float | None = None
    keyframe_ms: int | None = None
    gap_ms: int | None = None
    frame_jitter_ms: float | None = None
    jitter_ms: Annotated[float | None, DEPRECATED] = None
    partial: tuple[str, ...] = ()
    """Nodes that did not answer."""


class StreamList(Reply, frozen=True):
    """The streams of the mesh, by name."""

    streams: tuple[StreamView, ...]
    partial: tuple[str, ...] = ()
    """Nodes that did not answer, so their log ends and players are missing."""
    next: str = ""


class WatchView(Reply, frozen=True):
    """A stream and the nodes, as far as a viewer may know them."""

    state: Literal["live", "stalled", "offline"]
    bps: int
    kbps: Annotated[int, DEPRECATED]
    node: str
    """The node that answers."""
    best: str
    """The node that should serve this viewer."""
    others: dict[str, str]
    """The URLs of the other nodes that the viewer can probably reach, by name."""
    players: int | None = None
    publisher: bool = False
    """Whether a publisher is connected, even if it sends nothing."""
    warnings: tuple[str, ...] = ()
    """Why the page lacks a track or cannot join the stream, in whole sentences."""
    url: str = ""
    """The URL of this node for other viewers; "" if this one has come through a proxy, whose URL is better."""


class HopView(Reply, frozen=True):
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


class Quality(Reply, frozen=True):
    """The hops of all streams, by stream and node."""

    hops: tuple[HopView, ...]
    partial: tuple[str, ...] = ()
    """Nodes that did not answer, so their lags, skips and losses are missing."""
    next: str = ""


class CandidateView(Reply, frozen=True):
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


class Route(Reply, frozen=True):
    """The node that would serve a client, and why."""

    decision: Literal["serve", "redirect", "refuse"]
    action: Annotated[str, DEPRECATED]
    reasons: tuple[str, ...]
    node: str = ""
    url: str = ""
    code: Code | None = None
    """The error that a refused client would get."""
    status: Annotated[int, DEPRECATED] = 0
    weights: dict[str, float] | None = None
    """The weight of each term; only with `candidates`."""
    candidates: tuple[CandidateView, ...] = ()
    unconsidered: int = 0
    """How many other nodes were not considered, which happens in meshes of more than 16 nodes."""
    others: Annotated[int, DEPRECATED] = 0


class Accepted(Reply, frozen=True):
    """The reply to a call that changes something: the change is done or has begun."""

    node: str
    order: str
    """drain, undrain, switch or preload."""
    stream: str = ""
    warnings: tuple[str, ...] = ()
    """The clients that a drain cannot move."""


class Token(Reply, frozen=True):
    """A signed token."""

    token: str
    expires_at: Time
    expires: Annotated[int, DEPRECATED]
    urls: dict[str, str]
    """Addresses that contain the token: named like the `urls` of a stream, or by the program that uses them."""


class Access(Reply, frozen=True):
    """What the caller needs for a stream."""

    token_needed: tuple[str, ...]
    """The actions, of publish and play, that the node refuses without a token or stream key."""


def body(reply: Struct) -> bytes:
    """A reply as JSON."""
    return json.encode(reply) + b"\n"


def time_of(seconds: float) -> datetime:
    """A time in seconds since 1970, to the second, and within the years that RFC 3339 can write."""
    return datetime.fromtimestamp(int(min(max(0, seconds), 253_402_300_799)), UTC)
