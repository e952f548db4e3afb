"""The messages of the gossip protocol.

`Heartbeat`, `Delta`, `Leave`, `Suspect` and `Dead` go to all nodes, and the others to one. An answer is a message of
its own, over the answering node's connection. The transport adds the ids of the sender and its instance to each
message. No message relies on the sender's clock: times are ages, in ms.
"""

from operator import attrgetter
from typing import Annotated, NamedTuple

from msgspec import Meta
from msgspec.structs import astuple

from mesh.errors import WireError
from mesh.gossip.member import Load, NodeMetadata, Status
from mesh.wire import Message, Record

PROTO = 1
"""The newest protocol version that this software supports."""
OLDEST_PROTO = 1
"""The oldest protocol version that this software supports."""

Unsigned = Annotated[int, Meta(ge=0)]
RawId = Annotated[bytes, Meta(min_length=16, max_length=16)]
Change = tuple[str, int, bytes | None]
"""A change of a durable entry: its key, the version that wrote it, and its value, or None if it was deleted."""
Row = tuple[str, str, int, int]
"""The state of a copy: the id, instance and incarnation of its node, and its version."""

STATES = (Status.JOINING, Status.ALIVE, Status.DRAINING)
"""The states that a node can announce; a heartbeat contains the index."""
LOADS = attrgetter(*[name for name in Load.__struct_fields__ if name != "ill"])
"""Returns the numbers in a load."""
MAX_PROBLEM_CHARS = 120
"""Longest reason for which a node can report that it is unhealthy, in characters."""


class Sender(NamedTuple):
    """The sender of a message. If the mesh has a secret, the transport has verified the `id`."""

    id: str
    instance: str
    host: str = ""
    """The host from which the message came, if known."""


class Vitals(Record, frozen=True):
    """The fields of a heartbeat."""

    seq: Unsigned
    period_ms: int
    version: Unsigned
    """The version of the sender's own durable entries."""
    digest: int
    """The digest of the sender's tables; equal on two nodes with the same entries of all living members."""
    state: Annotated[int, Meta(ge=0, lt=len(STATES))]
    """Index into `STATES`."""
    uptime_ms: Unsigned
    load: Load
    links: Annotated[tuple[tuple[RawId, Unsigned, Unsigned], ...], Meta(max_length=16)] = ()
    """Some of the links that the sender has measured, in turn: peer, RTT in 0.01 ms, loss in 1/1000."""
    ways: tuple[tuple[Unsigned, Unsigned], ...] = ()
    """More about each of these links: jitter in 0.01 ms, throughput in kb/s."""


class Heartbeat(Vitals, Message, tag=1, frozen=True):
    """A heartbeat, which each node sends to all others twice a second."""

    @property
    def vitals(self) -> Vitals:
        """The heartbeat as a part of another message, where it travels without its kind."""
        return Vitals(*astuple(self))


class Delta(Message, tag=2, frozen=True):
    """The sender's changes between two versions, sent to all nodes or as the answer to `AskChanges`."""

    base: int
    version: int
    changes: tuple[Change, ...]


class Leave(Message, tag=3, frozen=True):
    """The sender leaves the mesh."""


class Suspect(Message, tag=4, frozen=True):
    """The sender suspects that a member is dead. The member itself gets this too, so that it can answer."""

    id: str


class Dead(Message, tag=5, frozen=True):
    """The sender takes a member for dead. The other nodes then check it themselves."""

    id: str


class Hello(Message, tag=6, frozen=True):
    """Introduces the sender to a node that may be at this address."""

    mesh: str
    oldest: int
    """The oldest protocol version that the sender supports; the newest is in its metadata."""
    metadata: NodeMetadata
    heartbeat: Vitals
    reached: str
    """The address to which this is sent; the answer repeats it."""
    known_ms: int = 0
    """Milliseconds for which other nodes have known the sender without a break."""
    yields: bool = False
    """Whether the sender ends if another process with its id answers."""


class Welcome(Message, tag=7, frozen=True):
    """The answer to `Hello`, which proves that its address is right."""

    metadata: NodeMetadata
    heartbeat: Vitals
    reached: str


class Rejection(Message, tag=8, frozen=True):
    """The answer to a `Hello` from another mesh, or with an incompatible protocol version."""

    reason: str
    reached: str


class IdentityConflict(Message, tag=9, frozen=True):
    """Tells the receiver that the sender knows a later process with the receiver's id."""

    incarnation: int
    instance: str
    reached: str
    """The address of the `Hello` that this answers; "" if it answers none."""
    addresses: tuple[str, ...] = ()
    """Possible addresses of the later process, as "host:port"."""


class AskChanges(Message, tag=10, frozen=True):
    """Asks for the changes of a node (`origin`) since a version."""

    origin: str
    instance: str
    since: int


class SnapshotPart(Message, tag=11, frozen=True):
    """One part of all entries of a node. The complete snapshot replaces the receiver's copy."""

    origin: str
    instance: str
    version: int
    part: int
    parts: int
    changes: tuple[Change, ...]


class CompareVersions(Message, tag=12, frozen=True):
    """Lists the versions of all copies that the sender has, and asks for newer ones."""

    rows: tuple[Row, ...]
    last: bool
    """Whether this is an answer itself, so that no other `CompareVersions` must follow."""


class NewerVersions(Message, tag=13, frozen=True):
    """The answer to `CompareVersions`: the nodes of which the sender has a newer version, and their control
    addresses."""

    rows: tuple[Row, ...]
    addresses: tuple[tuple[str, ...], ...]
    """The addresses of each row's node, as "host:port"."""


class Ping(Message, tag=14, frozen=True):
    nonce: int


class Pong(Message, tag=15, frozen=True):
    nonce: int
    clock_ms: int = 0
    """The sender's wall clock, in ms since 1970; only for measuring the offset."""


class AskLastHeard(Message, tag=16, frozen=True):
    """Asks when the receiver last heard a member."""

    id: str
    refused: bool
    """Whether the member has closed its connection to the sender, and refuses new ones."""


class LastHeard(Message, tag=17, frozen=True):
    """The answer to `AskLastHeard`."""

    id: str
    age_ms: int | None
    """Milliseconds since the sender last heard the member; None if the sender's own event loop was late."""
    refused: bool


GossipMessage = (
    Heartbeat | Delta | Leave | Suspect | Dead | Hello | Welcome | Rejection | IdentityConflict
    | AskChanges | SnapshotPart | CompareVersions | NewerVersions | Ping | Pong | AskLastHeard | LastHeard
)  # fmt: skip


def check_metadata(metadata: NodeMetadata, sender: Sender) -> None:
    """Raise `WireError` unless the metadata belongs to its sender, and its labels can be printed."""
    if (metadata.id, metadata.instance) != (sender.id, sender.instance):
        raise WireError(f"metadata of {metadata.id} {metadata.instance} came from {sender.id} {sender.instance}")
    for label in (metadata.name, metadata.zone):
        _check_text("metadata has the label", label, 63)


def check_heartbeat(heartbeat: Vitals) -> None:
    """Raise `WireError` for the invalid values that the types of its fields do not rule out."""
    if min(LOADS(heartbeat.load)) < 0:
        raise WireError("heartbeat has a negative load")
    _check_text("load has ill", heartbeat.load.ill, MAX_PROBLEM_CHARS)
    if len(heartbeat.ways) > len(heartbeat.links):
        raise WireError("heartbeat has more ways than links")


def _check_text(what: str, text: str, longest: int) -> None:
    if len(text) > longest or not text.isprintable():
        raise WireError(f"{what} {text[:80]!r}, expected no more than {longest} printable characters")
