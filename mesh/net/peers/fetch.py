"""Fetch: fetches one stream from another node into a log of this node."""

from collections.abc import Callable
from time import monotonic
from typing import Any, Protocol

from mesh.gossip.event import Event
from mesh.gossip.tables import Tables
from mesh.net import loop
from mesh.net.peers.security import Options, Security
from mesh.relay.follower import Follower
from mesh.relay.link import State


class FetchPeers(Protocol):
    """The other nodes, and the functions to reach them."""

    @property
    def id(self) -> str:
        """The id of this node."""

    def send(self, peer: str, message: Any) -> bool:
        """Send one control message; return False if that is impossible."""

    def on(self, message_type: type, callback: Callable[[str, Any], None]) -> None:
        """Call `callback` with the sender's id and each message of this type."""

    def watch(self, callback: Callable[[Event], None]) -> None:
        """Call `callback` with each event of the membership."""

    @property
    def tables(self) -> Tables:
        """The mesh as this node sees it."""

    @property
    def rejected(self) -> int:
        """Number of control messages that were invalid or too many."""

    @property
    def security(self) -> Security:
        """Decides which nodes may send media."""

    def media_endpoint(self, peer: str) -> str | None:
        """The address at which a peer receives media; None if it is unknown."""

    def media_options(self, peer: str) -> Options:
        """The socket options for connections to that address."""

    def rtt_s(self, peer: str) -> float:
        """The round-trip time to a peer, in seconds."""


class Fetch:
    """Runs a follower: gives it the time, and sends its messages."""

    def __init__(self, follower: Follower, peers: FetchPeers, changed: Callable[["Fetch", State], None]) -> None:
        self.follower = follower
        self._peers = peers
        self._changed = changed
        self._alarm = loop.Alarm(follower, loop.weakly(self.settle))

    @property
    def upstream(self) -> str:
        """The id of the node from which the stream comes."""
        return self.follower.upstream

    @property
    def path(self) -> tuple[str, ...]:
        """The ids of the nodes from the leader to the upstream."""
        return self.follower.path

    @property
    def state(self) -> State:
        """The state of the follower."""
        return self.follower.state

    @property
    def reason(self) -> str:
        """Why the stream is lost or gone."""
        return self.follower.reason

    def switch(self, upstream: str) -> None:
        """Switch to another upstream, which takes over when it delivers frames."""
        self.follower.open(upstream, monotonic())
        self.settle()

    def close(self) -> None:
        """Stop fetching. May be called repeatedly."""
        self.follower.close()
        self.settle()
        self._alarm.cancel()

    def settle(self) -> None:
        """Send the messages of the follower, and report its new states."""
        for peer, message in self.follower.messages_to_send():
            self._peers.send(peer, message)
        while state := self.follower.next_event():
            self._changed(self, state)
        self._alarm.set()
