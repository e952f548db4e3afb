"""Durable entries: what a node publishes about itself and its streams, as a key and a value in bytes.

The value contains neither the node nor the stream. The node is the origin that the value came from, and the stream is
part of the key. So no node can publish in the name of another.
"""

from dataclasses import replace

from mesh.errors import WireError
from mesh.gossip.member import Lead, LeadState, NodeMetadata, Replica
from mesh.gossip.message import Sender, check_metadata
from mesh.wire import Message, decode, encode

METADATA = "card"
LEAD = "s/"
REPLICA = "r/"
MAX_EPOCH = (1 << 31) - 1
"""The highest epoch: an offset of 64 bits consists of the epoch and a number of 32 bits."""


class MetadataValue(Message, tag=24, frozen=True):
    metadata: NodeMetadata


class LeadValue(Message, tag=25, frozen=True):
    epoch: int
    state: str
    video: str
    audio: str
    kbps: int
    supersedes: str = ""
    degraded: bool = False
    problems: tuple[str, ...] = ()


class ReplicaValue(Message, tag=26, frozen=True):
    epoch: int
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
            value = LeadValue(entry.epoch, str(entry.state), *tracks, entry.kbps, entry.supersedes, *health)
            return LEAD + entry.stream, encode(value)
        case Replica():
            return REPLICA + entry.stream, encode(ReplicaValue(entry.epoch, entry.upstream, entry.path, entry.degraded))


def decode_entry(origin: str, key: str, value: bytes) -> NodeMetadata | Lead | Replica | None:
    """The entry that an origin has published under this key; None if it is invalid, or of a newer version."""
    try:
        content = decode(value)
        if isinstance(content, MetadataValue) and key == METADATA:
            check_metadata(content.metadata, Sender(origin, content.metadata.instance))
            return content.metadata
        stream, streams = key[2:], isinstance(content, LeadValue | ReplicaValue)
        if not streams or not stream.isprintable() or not 0 <= content.epoch <= MAX_EPOCH:
            return None
        if isinstance(content, LeadValue) and key == LEAD + stream:
            state, tracks = LeadState(content.state), (content.video, content.audio)
            lead = Lead(origin, stream, content.epoch, state, *tracks, content.kbps, content.supersedes)
            return replace(lead, degraded=content.degraded, problems=content.problems)
        if isinstance(content, ReplicaValue) and key == REPLICA + stream:
            return Replica(origin, stream, content.epoch, content.upstream, content.path, content.degraded)
    except (WireError, ValueError):
        pass
    return None
