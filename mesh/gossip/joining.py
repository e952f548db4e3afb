"""Joining: how two nodes meet, and which of two processes with the same id must end.

A node sends a `Hello` to an address. The `Welcome` that comes back proves that a node is there, and then both have the
other's metadata. Each side sends its own hello, so each knows an address that works for it.

Each process is an instance with an id of its own. Instances of one node are ordered by (incarnation, instance id), and
other nodes accept the latest one. A node that has lost its disk, or runs with a copied state directory, may seem to be
an earlier instance. Other nodes tell it so with `IdentityConflict`. It then raises its incarnation above that of the
other instance, and tries to reach that one. If both run, the one that other nodes have known for longer stays, and the
other ends. The one with the greater instance id decides which one that is, so exactly one ends.
"""

from collections.abc import Callable
from dataclasses import replace

from msgspec import structs

from mesh.config import Address
from mesh.errors import WireError
from mesh.gossip.bucket import TokenBucket, TokenBuckets
from mesh.gossip.detector import FailureDetector, addresses
from mesh.gossip.dialer import Dialer
from mesh.gossip.entry import encode_entry
from mesh.gossip.event import Raised, Refused, Superseded
from mesh.gossip.member import NodeMetadata, Status
from mesh.gossip.memberlist import MAX_PEERS, MAX_PER_HOST, MemberList, Peer
from mesh.gossip.message import (
    Heartbeat,
    Hello,
    IdentityConflict,
    Ping,
    Rejection,
    Sender,
    Vitals,
    Welcome,
    check_heartbeat,
    check_metadata,
)
from mesh.gossip.versions import parse

RAISES = 1.0, 3.0
"""The rate per second and the burst at which a process may raise its incarnation; two copies would never stop."""
CONFLICT_S = 1.0
"""Seconds between two attempts to reach another process that uses a peer's id."""
STILL_RUNS_S = 0.2
"""Seconds in which a known process must answer, before another one with its id is accepted."""
MAX_INCARNATION = 1 << 52
"""The highest incarnation to which messages can raise it. There is room above for as many starts."""
NEWCOMERS = 1.0, float(MAX_PER_HOST)
"""New processes accepted from one host per second, and at once: they are easily invented, and hard to disprove."""


class Joining:
    """Sends and answers hellos."""

    def __init__(
        self,
        members: MemberList,
        dialer: Dialer,
        detector: FailureDetector,
        mesh: str,
        oldest: int,
        heartbeat: Callable[[float], Heartbeat],
        answered: Callable[[Peer, float], None],
    ) -> None:
        """`heartbeat` makes the heartbeat for a hello; `answered` is called for each peer that is met, or met again."""
        self._members = members
        self._dialer = dialer
        self._detector = detector
        self._mesh = mesh
        self._oldest = oldest
        self._heartbeat = heartbeat
        self._answered = answered
        self._raises = TokenBucket(*RAISES, 0.0)
        self._known_since = float("inf")
        """Since when this node has always been able to reach another one."""
        self._stays: dict[str, bool] = {}
        """For each other instance with this node's id, whether this process stays; decided only once."""
        self._newcomers = TokenBuckets(*NEWCOMERS, MAX_PEERS)

    def tick(self, now: float) -> None:
        """Send the hellos that are due."""
        met = any(peer.member.status.reachable for peer in self._members.living())
        self._known_since = min(self._known_since, now) if met else float("inf")
        for address in self._dialer.tick(now, self.in_touch):
            self.say_hello(address, now)

    def say_hello(self, address: Address, now: float, yields: bool = False) -> None:
        """Send a hello to this address."""
        metadata, heartbeat, known_ms = self._members.metadata, self._heartbeat(now), self._known_ms(now)
        self._members.outbox.send(
            address, Hello(self._mesh, self._oldest, metadata, heartbeat.vitals, str(address), known_ms, yields)
        )

    def move(self, hosts: tuple[str, ...], now: float) -> None:
        """Publish new addresses of this node, tell all peers, and try to reach those that it has lost."""
        self._write(structs.replace(self._members.metadata, addresses=hosts))
        for peer in self._members.peers.values():
            if peer.living and peer.route:
                self.say_hello(peer.route, now)
            else:
                self._dialer.add(addresses(peer), now, peer.id)

    def seek(self, peer: Peer, host: str, now: float) -> None:
        """Try to reach a peer that sends messages from this host."""
        back = [Address(host, peer.member.metadata.control)] if host else []
        self._dialer.add(list(dict.fromkeys([*back, *addresses(peer)])), now, peer.id)

    def hello(self, hello: Hello, sender: Sender, now: float) -> None:
        """Answer a hello. Raises `WireError`."""
        check_metadata(hello.metadata, sender)
        check_heartbeat(hello.heartbeat)
        back = Address(sender.host, hello.metadata.control)
        outbox = self._members.outbox
        if reason := self._reason_to_refuse(hello):
            outbox.send(back, Rejection(reason, hello.reached))
            outbox.tell(Refused(str(back), reason))
        elif sender.id == self._members.metadata.id:
            self._meet_own_id(hello, back, now)
        elif earlier := self._earlier(hello.metadata):
            outbox.send(back, self._conflict(earlier, hello.reached))
        elif peer := self._admit(hello.metadata, hello.heartbeat, sender.host, now):
            peer.back = back
            for way in dict.fromkeys([peer.route or back, back]):  # the known route may be out of date
                outbox.send(way, Welcome(self._members.metadata, self._heartbeat(now).vitals, hello.reached))
            if peer.route is None:
                self.seek(peer, sender.host, now)

    def welcome(self, welcome: Welcome, sender: Sender, now: float) -> None:
        """Handle the answer to a hello, which proves the address. Raises `WireError`."""
        check_metadata(welcome.metadata, sender)
        check_heartbeat(welcome.heartbeat)
        address = _address(welcome.reached)
        if sender.id == self._members.metadata.id:
            return
        if earlier := self._earlier(welcome.metadata):
            self._members.outbox.send(address, self._conflict(earlier, ""))
            return
        known = self._members.peers.get(sender.id)
        if not self._dialer.answered(address, sender.id) and not (known and known.route == address):
            raise WireError(f"welcome at {address}, to which this node sent no hello")
        in_touch = known and known.copy.instance == sender.instance and self.in_touch(sender.id)
        peer = self._admit(welcome.metadata, welcome.heartbeat, address.host, now)
        if peer and not in_touch:
            self._members.set_route(peer, address)
            peer.arrivals.heartbeat_at = peer.reconnected_at = now
            self._answered(peer, now)

    def refuse(self, refuse: Rejection, sender: Sender, now: float) -> None:
        """Handle the refusal of a node that is not part of this mesh."""
        if self._dialer.answered(_address(refuse.reached), sender.id):
            self._members.outbox.tell(Refused(refuse.reached, refuse.reason[:200]))

    def conflict(self, conflict: IdentityConflict, sender: Sender, now: float) -> None:
        """Handle the news that another process has this node's id, perhaps from that process: one of them must end."""
        metadata = self._members.metadata
        if conflict.instance == metadata.instance:
            return
        asked = bool(conflict.reached) and self._dialer.answered(_address(conflict.reached), sender.id)
        if asked and (sender.id, sender.instance) == (metadata.id, conflict.instance):
            self._members.outbox.tell(Superseded(conflict.instance, conflict.reached))
            return
        self._dialer.add(parse(conflict.addresses), now)
        is_later = (conflict.incarnation, conflict.instance) > (metadata.incarnation, metadata.instance)
        if is_later and not self._raise_incarnation(conflict.incarnation, now):
            return
        teller = self._members.peers.get(sender.id)
        if asked:
            self.say_hello(_address(conflict.reached), now)
        elif teller and teller.route:
            self.say_hello(teller.route, now)

    def in_touch(self, id: str) -> bool:
        """Whether this node has a working connection to this peer."""
        peer = self._members.peers.get(id)
        return peer is not None and peer.living and peer.route is not None and not self._detector.is_checked(id)

    def unknown_instance(self, sender: Sender, now: float) -> None:
        """Try to meet an unknown process with a known peer's id: the peer has restarted, or there is a copy of it."""
        peer = self._members.peers.get(sender.id)
        if peer and sender.host and now >= peer.conflict_at:
            peer.conflict_at = now + CONFLICT_S
            for port in {peer.member.metadata.control, peer.former_port} - {0}:
                address = Address(sender.host, port)
                self._dialer.drop(address)  # an address that counts as the peer's would not be tried
                self._dialer.add([address], now)

    def _reason_to_refuse(self, hello: Hello) -> str:
        metadata = self._members.metadata
        if hello.mesh != self._mesh:
            return f"this is mesh {self._mesh}, not {hello.mesh[:63]}"
        if hello.oldest > metadata.proto or hello.metadata.proto < self._oldest:
            ours, theirs = f"{self._oldest} to {metadata.proto}", f"{hello.oldest} to {hello.metadata.proto}"
            return f"this node speaks protocol {ours}, not {theirs}"
        return ""

    def _earlier(self, metadata: NodeMetadata) -> Peer | None:
        """The known peer, if this metadata belongs to an earlier process with the same id."""
        peer = self._members.peers.get(metadata.id)
        if peer and peer.copy.instance != metadata.instance:
            return peer if (metadata.incarnation, metadata.instance) < peer.generation else None
        return None

    def _admit(self, metadata: NodeMetadata, heartbeat: Vitals, host: str, now: float) -> Peer | None:
        """Accept the metadata and heartbeat of a peer, new or known; return None if it has left or is one too many."""
        peer = self._members.peers.get(metadata.id)
        if peer is None or peer.copy.instance != metadata.instance:
            if peer and self._still_runs(peer, Address(host, metadata.control), now):
                return None
            if not self._newcomers.take(host, now) or (peer is None and not self._members.has_room(host)):
                return None  # a real node will say hello again
            before = peer
            self._detector.forget(metadata.id)
            peer = self._members.meet(metadata, host, now - heartbeat.uptime_ms / 1000, now)
            if before and before.living:
                self._members.send(before, self._conflict(peer, ""))
        elif peer.member.status is Status.LEFT:
            return None
        elif metadata.incarnation > peer.member.metadata.incarnation or heartbeat.version > peer.copy.version:
            self._members.set_metadata(peer, metadata)
        self._members.heartbeat(peer, heartbeat, now)
        self._detector.heard(peer, now)
        return peer

    def _still_runs(self, peer: Peer, other: Address, now: float) -> bool:
        """Whether a known process may still run although another one has said hello with its id.

        If so, the other one is told the address of the known one, and can try again later. The known process does not
        run any more if the other one has its address, or if it has not answered a ping.
        """
        silent = peer.arrivals.heard <= peer.asked_at <= now - STILL_RUNS_S
        if not peer.living or peer.refuses or silent or other in addresses(peer):
            return False
        if now >= peer.asked_at + CONFLICT_S:
            peer.asked_at = now
            self._members.send(peer, Ping(0))
            self._dialer.drop(other)  # an address that counts as the known one's would not be tried
            self._dialer.add([other], now, wait=STILL_RUNS_S)
            self._members.outbox.send(other, self._conflict(peer, ""))
        return True

    def _conflict(self, peer: Peer, reached: str) -> IdentityConflict:
        incarnation, instance = peer.generation
        return IdentityConflict(incarnation, instance, reached, tuple(map(str, addresses(peer))))

    def _meet_own_id(self, hello: Hello, back: Address, now: float) -> None:
        """Handle a hello with this node's id: from this process itself, or from another one, and then one must end."""
        mine, other = self._members.metadata, hello.metadata
        decides = mine.instance > other.instance
        if other.instance == mine.instance:
            self._dialer.drop(_address(hello.reached))
        elif hello.yields or (decides and self._is_older(hello, now)):
            if (other.incarnation, other.instance) > (mine.incarnation, mine.instance):
                self._raise_incarnation(other.incarnation, now)
            self._members.outbox.send(
                back, IdentityConflict(self._members.metadata.incarnation, mine.instance, hello.reached)
            )
        else:  # a process never ends due to a hello, only due to an answer
            self._dialer.add([back], now, wait=CONFLICT_S if decides else 0.0)
            if decides:
                self.say_hello(back, now, yields=True)

    def _is_older(self, hello: Hello, now: float) -> bool:
        """Whether other nodes have known this process longer than the sender; if equal, whether it runs longer."""
        if len(self._stays) >= MAX_PEERS:
            self._stays.clear()
        ours = self._known_ms(now), self._heartbeat(now).uptime_ms
        theirs = hello.known_ms, hello.heartbeat.uptime_ms
        return self._stays.setdefault(hello.metadata.instance, ours >= theirs)

    def _known_ms(self, now: float) -> int:
        return int(1000 * max(now - self._known_since, 0.0))

    def _raise_incarnation(self, incarnation: int, now: float) -> bool:
        """Raise this node's incarnation above this one; return False if that is not allowed now."""
        if incarnation > MAX_INCARNATION or not self._raises.take(now):
            return False
        self._write(structs.replace(self._members.metadata, incarnation=incarnation + 1))
        self._members.outbox.tell(Raised(incarnation + 1))
        return True

    def _write(self, metadata: NodeMetadata) -> None:
        """Publish new metadata of this node."""
        self._members.set_me(replace(self._members.me, metadata=metadata))
        self._members.own_state.put(*encode_entry(metadata))


def _address(text: str) -> Address:
    try:
        return Address.parse(text)
    except ValueError as error:
        raise WireError(f"{error}") from None
