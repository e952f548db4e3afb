"""Membership: the gossip protocol of one node, without sockets and clocks.

A driver passes in messages and the time in seconds, and gets messages and events back. There is one class for each
subject, like joining or failure detection. They share the member list, and each message goes to the class for its type.
"""

from collections.abc import Callable, Iterable
from dataclasses import replace
from random import Random
from typing import Any

from mesh.config import Address
from mesh.gossip.detector import LATE_S, FailureDetector
from mesh.gossip.dialer import Dialer
from mesh.gossip.entry import encode_entry
from mesh.gossip.event import Event, Joined
from mesh.gossip.joining import Joining
from mesh.gossip.leaving import Leaving
from mesh.gossip.links import Links
from mesh.gossip.member import Lead, Load, NodeMetadata, Replica, Status
from mesh.gossip.memberlist import MemberList, Peer
from mesh.gossip.message import (
    OLDEST_PROTO,
    STATES,
    AskChanges,
    AskLastHeard,
    CompareVersions,
    Dead,
    Delta,
    GossipMessage,
    Heartbeat,
    Hello,
    IdentityConflict,
    LastHeard,
    Leave,
    NewerVersions,
    Ping,
    Pong,
    Rejection,
    Sender,
    SnapshotPart,
    Suspect,
    Welcome,
    check_heartbeat,
)
from mesh.gossip.versions import Synchronizer

JOIN_S = 1.5
"""Seconds that a new node waits for a first answer, and then for the tables of other nodes."""
RECOVERY_S = 4.0
"""Seconds after a new connection in which a peer also gets changes directly: its subscription may not work yet."""
JITTER = 0.1
"""Random variation of each period, as a share, so that the heartbeats of different nodes spread out."""
QUESTIONS = (AskChanges, CompareVersions, Ping, AskLastHeard, Suspect)
"""Messages that need an answer, and are therefore limited."""
PERIODS = (0.2, 20.0)
"""The shortest and the longest heartbeat period that another node may announce, in seconds."""


class Membership:
    """The membership of one node."""

    def __init__(
        self,
        metadata: NodeMetadata,
        mesh: str,
        random: Random,
        now: float,
        load: Callable[[], Load] = Load,
        oldest: int = OLDEST_PROTO,
    ) -> None:
        self._load = load
        self._started = now
        self._random = random
        self._members = MemberList(metadata, random, now)
        self.tables = self._members.tables
        """The mesh as this node sees it."""
        self.digest = self._members.digest
        """Returns a digest of the tables; equal on two nodes with the same entries of all living members."""
        self._dialer = Dialer(random, now)
        self.silent = self._dialer.silent
        """Whether no node has answered at any address that was tried."""
        self._detector = FailureDetector(self._members, self._dialer, now)
        self._sync = Synchronizer(self._members, self._dialer)
        self.links = Links(self._members)
        self._leaving = Leaving(self._members, self._detector, self.links)
        self._joining = Joining(
            self._members, self._dialer, self._detector, mesh, oldest, self._make_heartbeat, self._answered
        )
        self.need = self._detector.need
        """Look for a route to a peer at once if there is none, because a message must be sent to it."""
        self.filled = self._members.own_state.filled
        """Returns the share of the space for this node's durable entries that is in use."""
        self._seq = 0
        self._state = Status.JOINING
        self._draining = False
        self._published = 0
        self._heartbeat_at = now
        self._join_by = now + JOIN_S
        self._answers = 0
        self._members.own_state.put(*encode_entry(metadata))
        self._from_anyone: dict[type, Callable[[Any, Sender, float], None]] = {
            Hello: self._joining.hello,
            Welcome: self._joining.welcome,
            Rejection: self._joining.refuse,
            IdentityConflict: self._joining.conflict,
        }
        self._from_peers: dict[type, Callable[[Peer, Any, float], object]] = {
            Heartbeat: self._receive_heartbeat,
            Delta: self._sync.delta,
            Leave: self._leaving.leave,
            Suspect: self._suspected,
            Dead: self._suspected,
            AskChanges: self._sync.serve,
            SnapshotPart: self._sync.snapshot_part,
            CompareVersions: self._sync.compare,
            NewerVersions: self._sync.newer_versions,
            Ping: self.links.answer,
            Pong: self.links.pong,
            AskLastHeard: self._detector.answer_last_heard,
            LastHeard: self._detector.last_heard,
        }

    @property
    def joined(self) -> bool:
        return self._state is not Status.JOINING

    def route(self, id: str) -> Address | None:
        """The address of a living peer's control socket; None if it is unknown."""
        peer = self._members.peers.get(id)
        return peer.route if peer and peer.living else None

    def age_s(self, id: str, now: float) -> float | None:
        """Seconds since the last sign of life of a living peer; None for others."""
        peer = self._members.peers.get(id)
        return now - peer.arrivals.heard if peer and peer.living else None

    def knows(self, sender: Sender) -> bool:
        """Whether the sender is a known, living peer, and still the same process."""
        peer = self._members.peers.get(sender.id)
        return peer is not None and peer.living and peer.copy.instance == sender.instance

    def dial(self, addresses: Iterable[Address], now: float, kept: bool = False) -> None:
        """Try to meet nodes at these addresses; keep trying for ever if `kept`."""
        self._dialer.add(addresses, now, kept=kept)

    def put(self, entry: NodeMetadata | Lead | Replica) -> None:
        """Publish or change a durable entry of this node. Raises `StreamError` if there are too many."""
        self._write(*encode_entry(entry))

    def delete(self, key: str) -> None:
        """Withdraw a durable entry of this node."""
        self._write(key, None)

    def move(self, addresses: tuple[str, ...], now: float) -> None:
        """Publish new addresses of this node."""
        self._joining.move(addresses, now)

    def drain(self, on: bool, now: float) -> None:
        """Publish whether this node is draining."""
        self._draining = on
        self._say(now)

    def leave(self, now: float) -> None:
        """Tell all peers that this node leaves."""
        self._state = Status.LEFT
        self._members.set_me(replace(self._members.me, status=Status.LEFT))
        self._leaving.say()

    def receive(self, message: GossipMessage, sender: Sender, now: float) -> None:
        """Handle a message. Raises `WireError` if it is invalid."""
        if self._state is Status.LEFT:
            return
        self._look_at_myself(now)
        if meet := self._from_anyone.get(type(message)):
            meet(message, sender, now)
        elif (peer := self._members.peers.get(sender.id)) is None or peer.copy.instance != sender.instance:
            self._joining.unknown_instance(sender, now)
        elif peer.member.status is Status.LEFT:
            self._leaving.heard(peer, message, now)
        else:
            if not isinstance(message, QUESTIONS) or peer.bucket.take(now):
                self._from_peers[type(message)](peer, message, now)
            self._detector.heard(peer, now)
            if peer.route is None:
                self._joining.seek(peer, sender.host, now)
        self._look_whether_joined(now)

    def disconnected(self, address: Address, now: float) -> None:
        """Note that a subscription to this address was disconnected."""
        for peer in self._members.peers.values():
            if peer.subscribed == address:
                self._detector.disconnected(peer, now)

    def refused(self, id: str, now: float) -> None:
        """Note that the address of a `ProbePort` event refuses connections."""
        self._look_at_myself(now)
        if peer := self._members.peers.get(id):
            self._detector.refused(peer, now)

    def get_timer(self) -> float:
        """The time at which the driver must call `handle_timer`."""
        return min(self._heartbeat_at, self._detector.due, self._sync.due, self._dialer.due, self._join_by)

    def handle_timer(self, now: float) -> None:
        """Do what is due."""
        self._look_at_myself(now)
        self._detector.tick(now)
        self._joining.tick(now)
        self._sync.tick(now)
        self._look_whether_joined(now)
        if now >= self._heartbeat_at:
            self._send_heartbeat(now)

    def messages_to_send(self, now: float) -> list[tuple[Address | None, GossipMessage]]:
        """Return the messages to send now, in order. A message without an address goes to all subscribers."""
        members = self._members
        if members.own_state.version > self._published:
            for delta in members.own_state.deltas(self._published) or ():
                members.outbox.publish(delta)
                for peer in members.living():
                    if now < peer.reconnected_at + RECOVERY_S:
                        members.send(peer, delta)
            self._published = members.own_state.version
        messages, members.outbox.messages = members.outbox.messages, []
        return messages

    def next_event(self) -> Event | None:
        """Return the next event for the driver; None if there is none."""
        events = self._members.outbox.events
        return events.popleft() if events else None

    def _write(self, key: str, value: bytes | None) -> None:
        own_state = self._members.own_state
        if own_state.delete(key) if value is None else own_state.put(key, value):
            self._members.apply_entries(self._members.metadata.id, [(key, own_state.version, value)])

    def _look_at_myself(self, now: float) -> None:
        if now - self.get_timer() > LATE_S:
            self._detector.late(now)

    def _look_whether_joined(self, now: float) -> None:
        if not self.joined and (self._sync.complete or now >= self._join_by):
            self._state, self._join_by = Status.ALIVE, float("inf")
            self._members.outbox.tell(Joined())
            self._say(now)

    def _answered(self, peer: Peer, now: float) -> None:
        if not self.joined and not self._answers:
            self._join_by = now + JOIN_S
        self._answers += 1
        self._sync.contact(peer, not self.joined, now)
        self._sync.pull(peer, now)
        self.links.ping(peer, now)

    def _say(self, now: float) -> None:
        """Publish this node's state at once, and send it to peers that may not have subscribed yet."""
        if self.joined:
            self._state = Status.DRAINING if self._draining else Status.ALIVE
        self._members.set_me(replace(self._members.me, status=self._state))
        self._send_heartbeat(now)
        for peer in self._members.living():
            self._members.send(peer, self._make_heartbeat(now))

    def _send_heartbeat(self, now: float) -> None:
        self._seq += 1
        me = replace(self._members.me, load=self._load())
        self._members.tables.set_member(me)
        self._members.tick(now)
        heartbeat = self.links.tell(self._make_heartbeat(now), now)
        self._members.outbox.publish(heartbeat)
        self._heartbeat_at = now + heartbeat.period_ms / 1000 * self._random.uniform(1 - JITTER, 1 + JITTER)

    def _make_heartbeat(self, now: float) -> Heartbeat:
        members = self._members
        return Heartbeat(
            seq=self._seq,
            period_ms=round(1000 * members.period()),
            version=members.own_state.version,
            digest=members.digest(),
            state=STATES.index(self._state) if self._state in STATES else 0,
            uptime_ms=int(1000 * (now - self._started)),
            load=members.me.load,
        )

    def _receive_heartbeat(self, peer: Peer, heartbeat: Heartbeat, now: float) -> None:
        check_heartbeat(heartbeat)
        period = min(max(heartbeat.period_ms / 1000, PERIODS[0]), PERIODS[1])
        if peer.arrivals.heartbeat(heartbeat.seq, period, now, self._detector.excuses(now)):
            self._members.heartbeat(peer, heartbeat, now)
            self._sync.heartbeat(peer, heartbeat.version, heartbeat.digest, now)

    def _suspected(self, peer: Peer, claim: Suspect | Dead, now: float) -> None:
        if claim.id != self._members.metadata.id:
            self._detector.suspect(peer, claim, now)
        elif isinstance(claim, Suspect):
            self._members.send(peer, self._make_heartbeat(now))
