"""The members of the mesh, and what each of them publishes about itself.

`NodeMetadata`, `Lead` and `Replica` are durable entries: only their own node writes them, and all others copy
them. `Load` and `Link` are parts of heartbeats. A `Member` combines all of this with what the observing node has found
out itself: the `status`, and the `address` at which it reaches the member. All of these objects are immutable.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Annotated, NamedTuple

from msgspec import Meta

from mesh.config.rule import NODE_URL
from mesh.wire import Finite, Record

Port = Annotated[int, Meta(ge=0, le=65535)]
Host = Annotated[str, Meta(pattern=r"\A[0-9A-Za-z._:%-]{1,255}\Z")]
Url = Annotated[str, Meta(pattern=rf"\A({NODE_URL})?\Z")]


class Status(StrEnum):
    """The state of a member, as this node sees it. Only the member's own messages can make it alive."""

    JOINING = "joining"
    ALIVE = "alive"
    SUSPECT = "suspect"
    UNREACHABLE = "unreachable"
    """This node cannot reach it, but others can, so it is not dead."""
    DRAINING = "draining"
    LEFT = "left"
    DEAD = "dead"

    def __init__(self, name: str) -> None:
        self.living = name not in ("dead", "left")
        """Whether the node may still be running."""
        self.reachable = name in ("joining", "alive", "draining")
        """Whether this node hears it. An unreachable node may have lost the publisher that it reports, and that
        publisher must then not be refused elsewhere."""


class Load(Record, frozen=True):
    """The load of a node, as it reports it in each heartbeat."""

    cpu: Finite = 0.0
    """Share of the machine that is in use, or of the one core that the node uses if that is more; 0 to 1."""
    mem: Finite = 0.0
    """Share of the machine's memory, 0 to 1."""
    rx_bps: int = 0
    tx_bps: int = 0
    capacity_bps: int = 0
    """Highest rate at which it can send, and also receive; 0 if unknown."""
    players: int = 0
    streams: int = 0
    loop_lag_ms: Finite = 0.0
    ill: str = ""
    """Why no clients should be sent here although the node is alive, like "disk of node.data_dir is full"."""
    relays: int = 0
    """Streams that it sends to other nodes, counted once for each of them."""
    usable: bool = True
    """Whether it still accepts clients when it is unhealthy and no other node can take them."""
    cores: Finite = 0.0
    """CPU time that the node itself uses, in cores."""


class NodeMetadata(Record, frozen=True):
    """A node's own description: its identity, and the addresses and ports at which it listens."""

    id: str
    """The hash of its public key: 32 hexadecimal digits."""
    name: str
    """The configured name; `Tables.display_name` makes it unique."""
    zone: str
    instance: str
    """A random id of the process: 16 hexadecimal digits."""
    incarnation: Annotated[int, Meta(ge=1, lt=1 << 53)]
    """A counter that grows with each start, and orders the processes of one node."""
    addresses: Annotated[tuple[Host, ...], Meta(max_length=16)]
    """Hosts at which other nodes may reach it, best first."""
    control: Port
    gossip: Port
    media: Port
    rtmp: Port
    http: Port
    proto: int
    """The newest version of the protocol between nodes that it speaks."""
    public: Url = ""
    """The URL at which clients reach its HTTP port (`node.public_url`); "" if that is its own address and port."""
    https: Url = ""
    """The URL of its HTTPS port, with the name in its certificate; "" if it has none."""
    host: Annotated[str, Meta(pattern=r"\A([0-9a-f]{16})?\Z")] = ""
    """A random id that all workers of a host have, which share `rtmp` and `http`; "" if the node is no worker."""
    own_http: Port = 0
    """The HTTP port that only this worker listens on; 0 if it is no worker."""
    version: str = ""
    """The version of Mediamesh that it runs."""
    rtmps: Port = 0
    """Its port for RTMPS, at the host in `https`; 0 if it has none."""
    worker_ports: bool = False
    """Whether `own_http` is also open to clients with public addresses (`node.worker_ports`)."""
    ports: Annotated[tuple[tuple[Annotated[str, Meta(max_length=16)], Port], ...], Meta(max_length=16)] = ()
    """Its open ports for clients, by their names in `mesh.config.port`. Earlier versions only have the fields above."""

    def port(self, name: str) -> int:
        """Its port for clients with this name; 0 if it has none."""
        return {**dict(self.ports), "rtmp": self.rtmp, "http": self.http, "rtmps": self.rtmps}.get(name, 0)


class Link(NamedTuple):
    """The connection from one node to another, as the first one measured it."""

    rtt_ms: float
    loss: float
    """Share of the other node's heartbeats that were late or lost, from 0 to 1."""
    jitter_ms: float = 0.0
    """Average difference between two successive round trips."""
    bps: int = 0
    """Present bit rate of the streams from the other node."""
    offset_ms: float = 0.0
    """How far the other clock seems to be ahead. It is only displayed: no decision uses it, and no message has it."""


@dataclass(frozen=True, slots=True)
class Member:
    """One node of the mesh, as this node sees it."""

    metadata: NodeMetadata
    status: Status = Status.ALIVE
    load: Load = field(default_factory=Load)
    links: Mapping[str, Link] = field(default_factory=dict)
    """The links that this member has measured, by the id of the other node."""
    address: str = ""
    """The host at which this node reaches it: the one of its addresses that answered first."""
    born: float = 0.0
    """When it started, by this node's clock; used only to compare ages."""

    @property
    def id(self) -> str:
        return self.metadata.id

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def zone(self) -> str:
        return self.metadata.zone

    def is_beside(self, other: "Member") -> bool:
        """Whether these are two workers of one host, so that clients cannot choose between them."""
        return self.metadata.host == other.metadata.host != "" and self.id != other.id


class LeadState(StrEnum):
    """The role of a node for a stream that is published to it."""

    CLAIM = "claim"
    """A claim to lead the stream, to which other nodes may object. Players cannot have the stream yet."""
    LIVE = "live"
    STALLED = "stalled"
    """The publisher has been silent for longer than `stream.silence_s`."""
    STANDBY = "standby"
    """A second publisher, which takes over when the leader is lost."""
    STANDBY_CLAIM = "heir"
    """The claim of a standby, which wins against that of a new publisher."""
    ENDED = "ended"
    """The publisher has ended the stream. Players stay for `stream.end_s`, in case it is published again."""


@dataclass(frozen=True, slots=True)
class Lead:
    """A node's entry about a stream that is published to it; durable entry `s/APP/NAME`."""

    node: str
    stream: str
    epoch: int
    state: LeadState
    video: str = ""
    """Like "h264 1280x720"; empty without video."""
    audio: str = ""
    """Like "aac 48000x2"; empty without audio."""
    kbps: int = 0
    supersedes: str = ""
    """The node from which it took over the stream; these two need not resolve a conflict any more."""
    degraded: bool = False
    """Whether the frames of the publisher are late."""
    problems: tuple[str, ...] = ()
    """What is wrong with the publisher's tracks, and what helps, in whole sentences."""


@dataclass(frozen=True, slots=True)
class Replica:
    """A node's entry about its copy of a stream that it does not lead; durable entry `r/APP/NAME`."""

    node: str
    stream: str
    epoch: int
    upstream: str
    path: tuple[str, ...]
    """The ids of the nodes from the leader to the upstream; their number is that of the hops from the leader."""
    degraded: bool = False
    """Whether frames are late here that were in time at the upstream."""
