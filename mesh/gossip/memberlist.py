"""MemberList: this node, the peers that it has met, and the tables of the mesh.

All parts of a membership (joining, failure detection, synchronization) share the member list. They look up peers in it,
and change what they learn. The member list updates the tables, subscriptions and digest accordingly, and emits events.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from hashlib import blake2b
from itertools import chain, repeat
from random import Random

from mesh.config import Address
from mesh.gossip.arrivals import Arrivals, heartbeat_period
from mesh.gossip.bucket import TokenBucket
from mesh.gossip.entry import decode_entry
from mesh.gossip.event import LeadChanged, MemberChanged, Outbox, ReplicaChanged, Subscribe, Unsubscribe
from mesh.gossip.member import Lead, Link, Member, NodeMetadata, Replica, Status
from mesh.gossip.message import STATES, Change, GossipMessage, Vitals
from mesh.gossip.state import ReplicatedState, VersionedState
from mesh.gossip.tables import Tables

MAX_PEERS = 1024
MAX_PER_HOST = 64
"""Most peers of one host: a host can invent any number of ids."""
QUESTIONS = 50.0, 200.0
"""Questions that one peer may ask per second, and at once. After a network failure it may ask about all nodes."""
UNSUBSCRIBE_S = 60.0
"""Seconds for which the subscription to a dead peer is kept, in case it was only cut off."""
FORGET_S = {Status.DEAD: 3600.0, Status.LEFT: 300.0}
"""Seconds for which nodes are listed after they have died or left."""


@dataclass(slots=True)
class Peer:
    """Another node that this one has met, and what this one knows about it."""

    member: Member
    copy: ReplicatedState
    arrivals: Arrivals
    bucket: TokenBucket
    links: dict[str, Link] = field(default_factory=dict)
    """The links that the peer has measured, by the id of the other node."""
    announced_status: Status = Status.JOINING
    """The state that the peer announces, which is its status as long as it is not suspected."""
    heartbeat_seq: int = -1
    """The sequence number of the newest heartbeat, on whichever connection it came."""
    route: Address | None = None
    """The address at which its control socket has answered."""
    back: Address | None = None
    """The address from which its hello came, for answers until `route` is known."""
    subscribed: Address | None = None
    refuses: bool = False
    """Whether its address refuses connections, and no message has come from it since."""
    probe_at: float = float("-inf")
    """The earliest time for another test whether its address refuses connections."""
    asked_at: float = float("-inf")
    """When it was last asked whether it still runs, because another process had said hello with its id."""
    reconnected_at: float = float("-inf")
    """When this node last made new connections to the peer."""
    conflict_at: float = float("-inf")
    """The earliest time for another attempt to reach a process that uses its id."""
    former_port: int = 0
    """The control port of the process that it has replaced, which may still run; 0 if there was none."""
    impersonated: bool = False
    """Whether a goodbye in its name was forged. Then no further one is believed, only that its connections close."""
    gone: float = 0.0
    """When it died or left."""
    digest: int = 0
    """The digest of its tables, from its last heartbeat."""
    mismatches: int = 0
    """Number of successive heartbeats with a digest other than this node's."""
    sync_at: float = float("-inf")
    """The earliest time for another synchronization with it."""
    pull_at: float = float("-inf")
    """The earliest time for another `AskChanges` to it."""

    @property
    def id(self) -> str:
        return self.member.metadata.id

    @property
    def living(self) -> bool:
        return self.member.status.living

    @property
    def generation(self) -> tuple[int, str]:
        """The incarnation and instance id, which order the processes of one node."""
        return self.member.metadata.incarnation, self.member.metadata.instance


class MemberList:
    """This node, its peers, and the tables that their entries fill."""

    def __init__(self, metadata: NodeMetadata, random: Random, now: float) -> None:
        self.metadata = metadata
        self.random = random
        self.outbox = Outbox()
        self.own_state = VersionedState()
        self.peers: dict[str, Peer] = {}
        self.links: dict[str, Link] = {}
        self.tables = Tables(metadata.id, [Member(metadata, Status.JOINING, links=self.links, born=now)])
        self._entries: dict[str, dict[str, Lead | Replica]] = {metadata.id: {}}
        self._digest = 0
        self._marks: dict[str, int] = {}
        """The part of each living member in the digest."""
        self._unmarked = {metadata.id}
        """Members whose part may have changed."""
        self._living: list[Peer] | None = None

    @property
    def me(self) -> Member:
        """This node."""
        return self.tables.members[self.metadata.id]

    def living(self) -> Sequence[Peer]:
        """The peers that are neither dead nor left."""
        if self._living is None:
            self._living = [peer for peer in self.peers.values() if peer.living]
        return self._living

    def period(self) -> float:
        """Seconds between this node's heartbeats."""
        return heartbeat_period(len(self.living()) + 1)

    def send(self, peer: Peer, message: GossipMessage) -> None:
        """Send a message to a peer, if its address is known."""
        if address := peer.route or peer.back:
            self.outbox.send(address, message)

    def has_room(self, host: str) -> bool:
        """Whether this node can meet another one on this host. If necessary, forget a peer that is dead or has left."""
        here = [peer for peer in self.peers.values() if peer.member.address == host]
        for peers, most in ((here, MAX_PER_HOST), ([*self.peers.values()], MAX_PEERS)):
            if len(peers) >= most:
                oldest = min(peers, key=lambda peer: (peer.living, peer.gone))
                if oldest.living:
                    return False
                self._forget(oldest)
        return True

    def meet(self, metadata: NodeMetadata, host: str, born: float, now: float) -> Peer:
        """Add a node that has introduced itself from `host`: a new one, or a new process of a known one."""
        old = self.peers.get(metadata.id)
        member = Member(metadata, Status.JOINING, address=host, born=born)
        peer = Peer(member, ReplicatedState(metadata.instance), Arrivals(now), TokenBucket(*QUESTIONS, now))
        if old:
            self.apply_entries(metadata.id, [(key, 0, None) for key in old.copy.entries])
            peer.subscribed, peer.former_port = old.subscribed, old.member.metadata.control
        self.peers[metadata.id] = peer
        self._living = None
        self._entries[metadata.id] = {}
        self._set(peer.member)
        return peer

    def set_status(self, peer: Peer, status: Status, now: float) -> None:
        """Change the status of a peer."""
        if status is peer.member.status:
            return
        was_living = peer.living
        peer.member = replace(peer.member, status=status)
        self._set(peer.member)
        if was_living != peer.living:
            peer.gone = now
            self._living = None
            for entry in self._entries[peer.id].values():
                self._tell_entry(entry)
            for other in self.living():
                self._connect(other)

    def set_metadata(self, peer: Peer, metadata: NodeMetadata) -> None:
        """Store newer metadata of the same process; forget the route if the peer no longer has that address."""
        old = peer.member.metadata
        if metadata != old:
            if peer.route and peer.route.host in {*old.addresses} - {*metadata.addresses}:
                peer.route = None
            peer.member = replace(peer.member, metadata=metadata)
            self._set(peer.member)
            self._connect(peer)

    def set_route(self, peer: Peer, route: Address) -> None:
        """Store the address that has answered, and subscribe there."""
        peer.route = route
        if peer.member.address != route.host:
            peer.member = replace(peer.member, address=route.host)
            self._set(peer.member)
        self._connect(peer)

    def set_me(self, member: Member) -> None:
        """Change this node's own member entry."""
        self.metadata = member.metadata
        self._set(member)

    def heartbeat(self, peer: Peer, heartbeat: Vitals, now: float) -> None:
        """Store the values of a heartbeat, without an event; ignore it if a later one has arrived before."""
        if heartbeat.seq < peer.heartbeat_seq:
            return
        old, peer.heartbeat_seq = peer.member, heartbeat.seq
        peer.arrivals.date(heartbeat.uptime_ms / 1000, now)
        peer.announced_status = STATES[heartbeat.state]
        ways = chain(heartbeat.ways, repeat((0, 0)))
        for (raw, rtt, loss), (jitter, kbps) in zip(heartbeat.links, ways, strict=False):
            if (id := raw.hex()) in self.tables.members:
                peer.links[id] = Link(rtt / 100, loss / 1000, jitter / 100, 1000 * kbps)
        peer.member = Member(old.metadata, old.status, heartbeat.load, peer.links, old.address, old.born)
        self.tables.set_member(peer.member)

    def apply_entries(self, origin: str, changes: list[Change]) -> None:
        """Apply the changed entries of a node (`origin`) to the tables."""
        self._unmarked.add(origin)
        for key, _, value in changes:
            new = None if value is None else decode_entry(origin, key, value)
            if isinstance(new, NodeMetadata):
                peer = self.peers.get(origin)
                if peer and (new.id, new.instance) == (origin, peer.copy.instance):
                    self.set_metadata(peer, new)
                continue
            old = self._entries[origin].pop(key, None)
            if old:
                self.tables.drop_entry(old)
            if new:
                self._entries[origin][key] = new
                self.tables.set_entry(new)
            for entry in {type(entry): entry for entry in (old, new) if entry}.values():
                self._tell_entry(entry)

    def digest(self) -> int:
        """A digest of the tables; equal on two nodes with the same entries of all living members."""
        while self._unmarked:
            id = self._unmarked.pop()
            self._digest ^= self._marks.pop(id, 0)
            if id == self.metadata.id:
                self._marks[id] = _mark(id, self.metadata.instance, self.own_state.version)
            elif (peer := self.peers.get(id)) and peer.living:
                self._marks[id] = _mark(id, peer.copy.instance, peer.copy.version)
            self._digest ^= self._marks.get(id, 0)
        return self._digest

    def tick(self, now: float) -> None:
        """Unsubscribe from peers that are gone, and later forget them."""
        for peer in [peer for peer in self.peers.values() if not peer.living]:
            if now > peer.gone + FORGET_S[peer.member.status]:
                self._forget(peer)
            elif peer.member.status is Status.LEFT or now > peer.gone + UNSUBSCRIBE_S:
                self._subscribe(peer, None)

    def _connect(self, peer: Peer) -> None:
        """Subscribe to a living peer at its known address."""
        if peer.route and peer.living:
            self._subscribe(peer, Address(peer.route.host, peer.member.metadata.gossip))

    def _subscribe(self, peer: Peer, address: Address | None) -> None:
        if address == peer.subscribed:
            return
        old, peer.subscribed = peer.subscribed, address
        if old and not any(other.subscribed == old for other in self.peers.values()):
            self.outbox.tell(Unsubscribe(old))
        if address:
            self.outbox.tell(Subscribe(address))

    def _set(self, member: Member) -> None:
        self._unmarked.add(member.id)
        old = self.tables.members.get(member.id)
        self.tables.set_member(member)
        self.outbox.tell(MemberChanged(member.id, old, member))

    def _forget(self, peer: Peer) -> None:
        self._subscribe(peer, None)
        self.apply_entries(peer.id, [(key, 0, None) for key in peer.copy.entries])
        del self.peers[peer.id], self._entries[peer.id]
        self._living = None
        for links in (self.links, *(other.links for other in self.peers.values())):
            links.pop(peer.id, None)
        self.tables.forget_member(peer.id)
        self.outbox.tell(MemberChanged(peer.id, peer.member, None))

    def _tell_entry(self, entry: Lead | Replica) -> None:
        changed = LeadChanged if isinstance(entry, Lead) else ReplicaChanged
        self.outbox.tell(changed(entry.stream))


@lru_cache(4096)
def _mark(id: str, instance: str, version: int) -> int:
    return int.from_bytes(blake2b(f"{id} {instance} {version}".encode(), digest_size=8).digest())
