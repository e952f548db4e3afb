"""Events of a membership: what has changed in the mesh, and what the driver must do on the network."""

from collections import deque

from msgspec import Struct

from mesh.config import Address
from mesh.gossip.member import Member
from mesh.gossip.message import GossipMessage


class Event(Struct, frozen=True):
    """A change in the mesh, or a task for the driver."""


class MemberChanged(Event, frozen=True):
    """A member's metadata, status or address has changed. Its load changes with each heartbeat, without an event."""

    id: str
    old: Member | None
    """The member before; None if it was unknown."""
    new: Member | None
    """The member now; None if it is forgotten."""


class LeadChanged(Event, frozen=True):
    """An entry of a leader or standby of this stream has appeared, changed or gone."""

    stream: str


class ReplicaChanged(Event, frozen=True):
    """An entry of a replica of this stream has appeared, changed or gone."""

    stream: str


class Joined(Event, frozen=True):
    """This node has joined: its tables are complete, or no other node has answered."""


class Subscribe(Event, frozen=True):
    """Subscribe to the node that publishes at this address."""

    address: Address


class Unsubscribe(Event, frozen=True):
    """Unsubscribe from the node that publishes at this address."""

    address: Address


class ProbePort(Event, frozen=True):
    """Test whether this member's address refuses connections, and if so call `Membership.refused`."""

    id: str
    address: Address


class Reconnect(Event, frozen=True):
    """The driver must open new connections to a peer.

    The peer is heard again after a silence, or has no known route when a message must be sent to it. The network may
    have failed. TCP retries lost data after longer and longer pauses, and new messages on an old connection wait behind
    that, for up to 3 s.
    """

    id: str
    addresses: tuple[Address, ...]
    """Possible addresses of its control socket."""


class Raised(Event, frozen=True):
    """This node's incarnation has grown. The node must store it for its next start."""

    incarnation: int


class Refused(Event, frozen=True):
    """This node and the one at this address cannot be in one mesh."""

    address: str
    reason: str


class Superseded(Event, frozen=True):
    """Another process runs with this node's id, and other nodes have known it for longer, so this process must end."""

    instance: str
    address: str
    """The address at which the other process has answered."""


class Outbox:
    """The messages and events of a membership, in order."""

    def __init__(self) -> None:
        self.messages: list[tuple[Address | None, GossipMessage]] = []
        self.events: deque[Event] = deque()

    def publish(self, message: GossipMessage) -> None:
        """Send a message to all subscribers."""
        self.messages.append((None, message))

    def send(self, address: Address, message: GossipMessage) -> None:
        """Send a message to the control socket at an address."""
        self.messages.append((address, message))

    def tell(self, event: Event) -> None:
        """Give an event to the driver."""
        self.events.append(event)
