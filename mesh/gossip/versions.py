"""Versions: how a node gets entries of other nodes that it lacks.

Each node serves its own entries. A node that hears of a newer version than its own asks the entries' owner for them at
once. If two heartbeats of a peer in a row have another digest than this node's, the two compare the versions of all
their copies, and then fetch what each lacks. A node takes entries from a third node only if it cannot reach their owner
and has asked that third node.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from mesh.config import Address
from mesh.errors import WireError
from mesh.gossip.arrivals import PERIOD
from mesh.gossip.detector import addresses
from mesh.gossip.dialer import Dialer
from mesh.gossip.member import Status
from mesh.gossip.memberlist import MAX_PEERS, MemberList, Peer
from mesh.gossip.message import AskChanges, CompareVersions, Delta, NewerVersions, Row, SnapshotPart
from mesh.gossip.state import snapshot

PULL_S = 0.4
"""Seconds until an unanswered `AskChanges` is repeated."""
SYNC_S = 5.0
"""Seconds between two synchronizations with the same peer."""
SYNC_ANY_S = 0.2
"""Seconds between two synchronizations with any peers."""
SETTLE_S = 0.3
"""Seconds for a new peer's entries to arrive before its digest counts; more if heartbeats are slower."""
MISMATCHES = 2
"""Successive heartbeats with another digest after which two nodes synchronize."""
ROWS = 128
"""Rows in one `NewerVersions`."""


class Synchronizer:
    """Fetches missing entries, and serves those that other nodes lack."""

    def __init__(self, members: MemberList, dialer: Dialer) -> None:
        self.due = float("inf")
        self._members = members
        self._dialer = dialer
        self._planned: dict[str, float] = {}
        self._next = float("-inf")
        self._third: dict[str, str] = {}
        self._awaited: set[str] | None = None

    @property
    def complete(self) -> bool:
        """Whether a peer has listed all other nodes, and each of them has sent its entries."""
        return self._awaited is not None and all(self._has_told(id) for id in self._awaited)

    @property
    def begun(self) -> bool:
        """Whether a peer has listed all other nodes."""
        return self._awaited is not None

    def heartbeat(self, peer: Peer, version: int, digest: int, now: float) -> None:
        """Handle the version and digest in a peer's heartbeat."""
        if version > peer.copy.version:
            self.pull(peer, now)
        peer.digest = digest
        peer.mismatches = 0 if digest == self._members.digest() else peer.mismatches + 1
        if peer.mismatches >= MISMATCHES:
            self._plan(peer, now)

    def contact(self, peer: Peer, joining: bool, now: float) -> None:
        """Plan a synchronization with a peer that is new or has returned."""
        self._plan(peer, now if joining else now + SETTLE_S)

    def pull(self, peer: Peer, now: float) -> None:
        """Ask a peer for its changes."""
        if peer.route and now >= peer.pull_at:
            peer.pull_at = now + PULL_S
            self._members.send(peer, AskChanges(peer.id, peer.copy.instance, peer.copy.version))

    def serve(self, peer: Peer, wanted: AskChanges, now: float) -> None:
        """Send a peer the entries of this node, or of a third one that the peer cannot reach."""
        me, own, third = self._members.metadata, self._members.own_state, self._members.peers.get(wanted.origin)
        answer: Sequence[Delta | SnapshotPart] = ()
        if (wanted.origin, wanted.instance) == (me.id, me.instance):
            answer = own.deltas(wanted.since) or snapshot(me.id, me.instance, own.version, own.entries)
        elif third and third.copy.instance == wanted.instance:
            answer = snapshot(third.id, third.copy.instance, third.copy.version, third.copy.entries)
        for message in answer:
            self._members.send(peer, message)

    def delta(self, peer: Peer, delta: Delta, now: float) -> None:
        """Apply the changes of a peer. Raises `WireError`."""
        changes = peer.copy.apply(delta)
        if changes is None:
            self.pull(peer, now)
            return
        peer.pull_at = now
        self._members.apply_entries(peer.id, changes)

    def snapshot_part(self, peer: Peer, part: SnapshotPart, now: float) -> None:
        """Apply a snapshot, or a part of it. Raises `WireError`."""
        origin = self._members.peers.get(part.origin)
        if origin is None or part.instance != origin.copy.instance:
            return
        if origin is not peer and self._third.get(part.origin) != peer.id:
            raise WireError(f"entries of {part.origin} came unasked from {peer.id}")
        changes = origin.copy.assemble(part)
        if changes is not None:
            origin.pull_at = now
            self._third.pop(part.origin, None)
            self._members.apply_entries(part.origin, changes)

    def compare(self, peer: Peer, sync: CompareVersions, now: float) -> None:
        """Compare the versions of a peer's copies: list those that are newer here, and ask for those that are older."""
        theirs = {row[0]: row for row in sync.rows}
        ahead = [row for row in self._rows() if row[0] != peer.id and _newer(row, theirs.get(row[0]))]
        for start in range(0, len(ahead) or 1, ROWS):  # an empty list is an answer too
            chunk = ahead[start : start + ROWS]
            hosts = tuple([self._addresses(id) for id, *_ in chunk])
            self._members.send(peer, NewerVersions(tuple(chunk), hosts))
        if not sync.last and any(self._lacks(row) for row in sync.rows):
            self._members.send(peer, CompareVersions(tuple(self._rows()), last=True))

    def newer_versions(self, peer: Peer, known: NewerVersions, now: float) -> None:
        """Fetch the entries that a peer has listed and this node lacks."""
        if self._awaited is None:
            self._awaited = set()
        for row, hosts in zip(known.rows, known.addresses, strict=False):
            if self._lacks(row):
                if len(self._awaited) < MAX_PEERS:
                    self._awaited.add(row[0])
                self._fetch(row, hosts, peer, now)

    def tick(self, now: float) -> None:
        """Synchronize with a peer that has a different digest."""
        if now < self.due:
            return
        # With slower heartbeats, the known digests are older.
        slower = self._members.period() - PERIOD if self.begun else 0.0
        for id, due in [*self._planned.items()]:
            if now < due + slower or now < self._next:
                continue
            del self._planned[id]
            peer = self._members.peers.get(id)
            if peer and peer.living and (self._awaited is None or peer.digest != self._members.digest()):
                peer.sync_at, self._next = now + SYNC_S, now + SYNC_ANY_S
                self._members.send(peer, CompareVersions(tuple(self._rows()), last=False))
        soonest = min(self._planned.values(), default=float("inf"))
        self.due = max(soonest + slower, self._next)

    def _plan(self, peer: Peer, due: float) -> None:
        self._planned.setdefault(peer.id, max(due, peer.sync_at))
        self.due = min(self.due, max(self._planned[peer.id], self._next))

    def _rows(self) -> Iterator[Row]:
        metadata = self._members.metadata
        yield metadata.id, metadata.instance, metadata.incarnation, self._members.own_state.version
        for peer in self._members.living():
            yield peer.id, peer.copy.instance, peer.member.metadata.incarnation, peer.copy.version

    def _addresses(self, id: str) -> tuple[str, ...]:
        me = self._members.metadata
        if id == me.id:
            return tuple(str(Address(host, me.control)) for host in me.addresses)
        return tuple(map(str, addresses(self._members.peers[id])))

    def _lacks(self, row: Row) -> bool:
        """Whether this row tells of another node with a version that this node lacks."""
        id, instance = row[0], row[1]
        peer = self._members.peers.get(id)
        left = peer and peer.member.status is Status.LEFT and instance == peer.copy.instance
        if left or id == self._members.metadata.id:
            return False
        if peer is None or not peer.living:
            return True
        return _newer(row, (id, peer.copy.instance, peer.member.metadata.incarnation, peer.copy.version))

    def _fetch(self, row: Row, hosts: tuple[str, ...], teller: Peer, now: float) -> None:
        id, instance = row[0], row[1]
        peer = self._members.peers.get(id)
        if peer is None or not peer.living or instance != peer.copy.instance:
            self._dialer.add(parse(hosts), now, id)
        elif peer.member.status is Status.UNREACHABLE:
            self._third[id] = teller.id
            self._members.send(teller, AskChanges(id, instance, peer.copy.version))
        else:
            self.pull(peer, now)

    def _has_told(self, id: str) -> bool:
        peer = self._members.peers.get(id)
        return peer is not None and peer.copy.version > 0


def _newer(row: Row, than: Row | None) -> bool:
    if than is None:
        return True
    _, instance, incarnation, version = row
    if instance == than[1]:
        return version > than[3]
    return (incarnation, instance) > (than[2], than[1])


def parse(hosts: tuple[str, ...]) -> list[Address]:
    """The valid addresses in a list that another node has sent."""
    found = []
    for text in hosts[:16]:
        with suppress(ValueError):
            found.append(Address.parse(text))
    return [address for address in found if address.host and address.port]
