"""Durable entries: what a node publishes about itself and its streams, as a key and a value in bytes.

The value contains neither the node nor the stream. The node is the origin that the value came from, and the stream is
part of the key. So no node can publish in the name of another.
"""

from contextlib import suppress
from typing import Annotated

from msgspec import Meta
from msgspec.structs import astuple

from mesh.errors import WireError
from mesh.gossip.member import Lead, LeadState, NodeMetadata, Replica
from mesh.gossip.message import Sender, check_metadata
from mesh.wire import Message, decode, encode

METADATA = "card"
LEAD = "s/"
REPLICA = "r/"
MAX_EPOCH = (1 << 31) - 1
"""The highest epoch: an offset of 64 bits consists of the epoch and a number of 32 bits."""
Epoch = Annotated[int, Meta(ge=0, le=MAX_EPOCH)]


class MetadataValue(Message, tag=24, frozen=True):
    metadata: NodeMetadata


class LeadValue(Message, tag=25, frozen=True):
    """The fields of a `Lead` after its node and stream, in the same order."""

    epoch: Epoch
    state: LeadState
    video: str
    audio: str
    kbps: int
    supersedes: str = ""
    degraded: bool = False
    problems: tuple[str, ...] = ()


class ReplicaValue(Message, tag=26, frozen=True):
    """The same for a `Replica`."""

    epoch: Epoch
    upstream: str
    path: tuple[str, ...]
    degraded: bool = False


def encode_entry(entry: NodeMetadata | Lead | Replica) -> tuple[str, bytes]:
    """The key and the value with which a node publishes this entry."""
    match entry:
        case NodeMetadata():
            return METADATA, encode(MetadataValue(entry))
        case Lead():
            tracks, health = (entry.video, entry.audio), (entry.degraded, entry.problems)
            value = LeadValue(entry.epoch, entry.state, *tracks, entry.kbps, entry.supersedes, *health)
            return LEAD + entry.stream, encode(value)
        case Replica():
            return REPLICA + entry.stream, encode(ReplicaValue(entry.epoch, entry.upstream, entry.path, entry.degraded))


def decode_entry(origin: str, key: str, value: bytes) -> NodeMetadata | Lead | Replica | None:
    """The entry that an origin has published under this key; None if it is invalid, or of a newer version."""
    stream = key[2:]
    with suppress(WireError):
        match decode(value):
            case MetadataValue(metadata) if key == METADATA:
                check_metadata(metadata, Sender(origin, metadata.instance))
                return metadata
            case LeadValue() as lead if key == LEAD + stream and stream.isprintable():
                return Lead(origin, stream, *astuple(lead))
            case ReplicaValue() as replica if key == REPLICA + stream and stream.isprintable():
                return Replica(origin, stream, *astuple(replica))
    return None
