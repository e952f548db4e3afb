"""Stranger: an attacker on the network, which sends any messages with any id."""

from typing import Any

from mesh.config import Address
from mesh.gossip.member import NodeMetadata
from mesh.gossip.message import PROTO, GossipMessage, Sender
from tools.testbed.sim.network import CONTROL, Network, host_name


class Stranger:
    """An attacker without a membership. It only counts the messages that it receives."""

    def __init__(self, network: Network, host: int, id: str, instance: str = "f" * 16) -> None:
        self.host = host
        self.alive = True
        self.bytes = 0
        self.subscriptions: set[Address] = set()
        self.sender = Sender(id, instance, host_name(host))
        self.heard = 0
        self._network = network

    @property
    def metadata(self) -> NodeMetadata:
        """Valid metadata with its id and address, like that of a node."""
        id, instance, host = self.sender
        return NodeMetadata(id, "x", "", instance, 1, (host,), CONTROL, 7401, 7402, 1935, 8080, PROTO)

    def say(self, host: int, *messages: GossipMessage) -> None:
        """Send messages to the control socket of the node on this host."""
        for message in messages:
            self._network.send(self, Address(host_name(host), CONTROL), message)

    def receive(self, message: GossipMessage, sender: Sender) -> None:
        self.heard += 1

    def disconnected(self, address: Any) -> None:
        """Do nothing: it has no subscriptions."""

    def refused(self, peer: str) -> None:
        """Do nothing: it tests no addresses."""
