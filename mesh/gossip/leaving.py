"""Leaving: how nodes leave the mesh, and how they detect a forged goodbye.

The other nodes believe a goodbye at once, and then ping its sender, because a node that has left does not answer. In a
mesh without a secret, any host on the network can forge a goodbye. The victim is back after one round trip, and no
further goodbye in its name is believed.
"""

from mesh.gossip.detector import FailureDetector
from mesh.gossip.links import Links
from mesh.gossip.member import Status
from mesh.gossip.memberlist import MemberList, Peer
from mesh.gossip.message import GossipMessage, Leave, Pong


class Leaving:
    """Sends this node's goodbye, and handles those of others."""

    def __init__(self, members: MemberList, detector: FailureDetector, links: Links) -> None:
        self._members = members
        self._detector = detector
        self._links = links

    def say(self) -> None:
        """Say goodbye to all peers, on both kinds of connections."""
        self._members.outbox.publish(Leave())
        for peer in self._members.living():
            self._members.send(peer, Leave())

    def leave(self, peer: Peer, leave: Leave, now: float) -> None:
        """Handle a goodbye, which may be forged."""
        if not peer.impersonated:
            self._detector.forget(peer.id)
            self._members.set_status(peer, Status.LEFT, now)
            self._links.ping(peer, now)

    def heard(self, peer: Peer, message: GossipMessage, now: float) -> None:
        """Handle a message from a peer that has left. Only the answer to a ping proves that it is still there."""
        if isinstance(message, Pong) and self._links.pong(peer, message, now):
            peer.impersonated = True
            self._members.set_status(peer, peer.announced_status, now)
            self._detector.heard(peer, now)
