"""One real membership, with peers that the test simulates."""

from random import Random
from typing import Any, TypeVar

from mesh.config import Address
from mesh.gossip.entry import encode_entry
from mesh.gossip.event import Event
from mesh.gossip.member import Lead, LeadState, Member, NodeMetadata, Status
from mesh.gossip.membership import Membership
from mesh.gossip.message import AskChanges, Delta, GossipMessage
from tools.testbed.sim.sample import MESH, address, heartbeat, metadata, sender, welcome

T = TypeVar("T")


def lead(number: int, stream: str = "live/x", epoch: int = 1, state: LeadState = LeadState.LIVE) -> Lead:
    return Lead(metadata(number).id, stream, epoch, state)


class Company:
    """Node 0, the node under test. Its peers are identified by numbers."""

    def __init__(self, *peers: int, **options: Any) -> None:
        """Connect node 0 to these peers, which send regular heartbeats and have no entries but their metadata."""
        self.now = 1000.0
        self.membership = Membership(metadata(0), MESH, Random(7), self.now, **options)
        self._seq = 1
        for peer in peers:
            self.meet(peer)
        self.wait(12, *peers)
        self.sent()
        self.events()

    @property
    def tables(self) -> Any:
        return self.membership.tables

    def member(self, number: int) -> Member:
        return self.membership.tables.members[metadata(number).id]

    def status(self, number: int) -> Status:
        return self.member(number).status

    def meet(self, number: int, **changes: Any) -> None:
        """Let a peer answer the hello of node 0, and send its metadata."""
        self.membership.dial([address(number)], self.now)
        self.membership.handle_timer(self.now)
        self.say(number, welcome(number, **changes), **changes)
        self.say(number, Delta(0, 1, ((*_first(metadata(number, **changes)),),)), **changes)

    def say(self, number: int, message: GossipMessage, **changes: Any) -> None:
        """Deliver a message from a peer to node 0."""
        self.membership.receive(message, sender(number, **changes), self.now)

    def say_from(self, host: str, number: int, message: GossipMessage, **changes: Any) -> None:
        """Like `say`, but from another host than the peer's usual one."""
        self.membership.receive(message, sender(number, **changes)._replace(host=host), self.now)

    def heartbeats(self, *numbers: int) -> None:
        """Let these peers send a heartbeat."""
        self._seq += 1
        for number in numbers:
            self.say(number, heartbeat(self._seq, digest=self.membership.digest(), uptime_ms=round(1000 * self.now)))

    def wait(self, seconds: float, *beating: int) -> None:
        """Let time pass, while these peers keep sending heartbeats."""
        end = self.now + seconds
        while self.now < end:
            self.now = min(self.now + 0.05, end)
            if round(20 * self.now) % 10 == 0:
                self.heartbeats(*beating)
            if self.membership.get_timer() <= self.now:
                self.membership.handle_timer(self.now)

    def sent(self, kind: type[T] = object) -> list[tuple[Address | None, T]]:  # type: ignore[assignment]
        """The messages of this kind that node 0 has sent since the last call. Broadcasts have no address."""
        return [
            (to, message) for to, message in self.membership.messages_to_send(self.now) if isinstance(message, kind)
        ]

    def events(self, kind: type[T] = object) -> list[T]:  # type: ignore[assignment]
        """The events since the last call."""
        events: list[Event] = []
        while event := self.membership.next_event():
            events.append(event)
        return [event for event in events if isinstance(event, kind)]


class Lone(Company):
    """Node 0, which has only just started."""

    def __init__(self, **options: Any) -> None:
        self._started = False
        super().__init__(**options)
        self._started = True

    def wait(self, seconds: float, *beating: int) -> None:
        if self._started:
            super().wait(seconds, *beating)


def _first(content: NodeMetadata) -> tuple[str, int, bytes]:
    key, value = encode_entry(content)
    return key, 1, value


def pull(number: int, since: int) -> AskChanges:
    return AskChanges(metadata(number).id, metadata(number).instance, since)
