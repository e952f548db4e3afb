"""Replicator: holds replicas on nodes without players, if `stream.patterns` or an operator requires that."""

import time

from mesh.balance.replication import best_replica, replica_nodes
from mesh.config import Settings
from mesh.config.pattern import policy_for
from mesh.control.command import Pin
from mesh.errors import NoRoom
from mesh.net import loop
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service

PLACE_INTERVAL_S = 1.0
"""Seconds between two decisions of a leader about the replicas of its streams."""
PIN_S = 5.0
"""Seconds for which a node is asked to hold a replica; the leader repeats this while it wants the replica."""
FAILED_S = 10.0
"""Seconds after which a node that still holds nothing has failed: perhaps it cannot receive media."""
COOLDOWN_S = 60.0
"""Seconds after which a failed node is asked again."""


class Replicator(Service):
    """Holds the replicas that other nodes ask for, and places those of this node's streams."""

    def __init__(self, settings: Settings, gossip: Gossip, streams: Streams) -> None:
        self._settings = settings
        self._gossip = gossip
        self._tables = gossip.tables
        self._streams = streams
        self._asked: dict[str, dict[str, float]] = {}
        """For each stream, the nodes that were asked for a replica and hold none yet, and since when."""
        self.pinned: dict[str, float] = {}
        """Streams that operators want this node to hold, and when that ends, by `time.monotonic`."""
        gossip.on(Pin, lambda sender, pin: streams.keep(pin.stream, pin.seconds))

    async def run(self) -> None:
        """Place replicas until cancelled."""
        await loop.every(PLACE_INTERVAL_S, self._place_all)

    def choose(self, stream: str, node: str, zone: str) -> str:
        """The id of the node that can hold a stream: the one with this name, or the best of a zone.

        Raises `StreamError`.
        """
        tables = self._tables
        self._streams.balance.require(stream)
        members = tables.by_name(node) if node else [tables.members[id] for id in tables.zones.get(zone, ())]
        me = tables.members[tables.me]
        chosen = me if me in members else best_replica(stream, tables, members, self._settings.config.balance.limits)
        if chosen is None:
            raise NoRoom(f"{node} has no room" if node else f"no node of zone {zone!r} has room")
        return chosen.id

    def pin(self, stream: str, seconds: float) -> None:
        """Hold a stream for some seconds, also if it starts only later."""
        self.pinned[stream] = max(self.pinned.get(stream, 0.0), time.monotonic() + seconds)
        self._streams.keep(stream, seconds)

    def _place_all(self) -> None:
        self.pinned = {stream: until for stream, until in self.pinned.items() if until > time.monotonic()}
        for key, until in self.pinned.items():
            self._streams.keep(key, until - time.monotonic())
        asked = {}
        for stream in self._streams:
            if self._settings.config.stream.patterns and stream.publication:
                with loop.contained():
                    asked[stream.key] = self._place_replicas(stream, time.monotonic())
        self._asked = asked

    def _place_replicas(self, stream: Stream, now: float) -> dict[str, float]:
        """Ask nodes to hold a replica. Returns the nodes that hold none yet, and when each was first asked.

        A request only counts once the stream has frames.
        """
        key, config = stream.key, self._settings.config
        holding = {replica.node for replica in self._tables.replicas(key) if replica.epoch and replica.upstream}
        asked = {node: at for node, at in self._asked.get(key, {}).items() if now < at + COOLDOWN_S}
        failed = {node for node, at in asked.items() if now > at + FAILED_S and node not in holding}
        policy = policy_for(key, config.stream.patterns)
        for node in replica_nodes(key, self._tables, policy, config.balance.limits, failed):
            self._gossip.send(node, Pin(key, PIN_S))
            if stream.log.access_point:
                asked.setdefault(node, now)
        return {node: at for node, at in asked.items() if node not in holding}
