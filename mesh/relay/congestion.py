"""CongestionDetector: tells a follower which of its upstreams have connections that are too slow for their streams.

Bundles are late if the connection is too slow, but also if either node had to wait for the CPU. Only in the first case
does the queue stay, as CoDel observes (RFC 8289). So a connection counts as fast while bundles keep arriving in time.
Without them it is in doubt, until the next one that is in time. If late ones arrive instead, it is congested.
"""

from dataclasses import dataclass
from math import inf

LATE_S = 0.1
"""A bundle is late if it has taken so much longer than the fastest one."""
DOUBT_S = 0.3
"""A connection is in doubt if no bundle has been in time for so long."""
STANDING_S = 0.6
"""It is congested if a late one arrives after none has been in time for so long."""
CALM_S = 5.0
"""It stays congested until no bundle has been late for so long."""
FORGET_S = 10.0
"""An upstream that has sent nothing for so long is forgotten; it may return with another clock."""
DRIFT = 0.0005
"""By how many seconds per second the clocks of two nodes may drift apart."""


@dataclass(slots=True)
class Connection:
    """What is known about the connection from one upstream."""

    heard_at: float
    fastest_s: float = inf
    """The shortest time that a bundle has taken, which includes the difference between the clocks."""
    in_time_at: float = -inf
    congested_until: float = -inf


class CongestionDetector:
    """Watches the connections from all upstreams that send bundles."""

    def __init__(self) -> None:
        self.fast: set[str] = set()
        """The ids of the upstreams whose connections are fast."""
        self._connections: dict[str, Connection] = {}

    def heard(self, upstream: str, sent_s: float, now: float, waited_here: bool = False) -> None:
        """Note a bundle that was sent at `sent_s` by the upstream's clock.

        If it has `waited_here`, in a queue of this node, then the connection is faster than the node.
        """
        it, took_s = self._connections.setdefault(upstream, Connection(now)), now - sent_s
        it.fastest_s = min(took_s, it.fastest_s + DRIFT * (now - it.heard_at))
        it.heard_at = now
        if waited_here or took_s <= it.fastest_s + LATE_S:
            it.in_time_at = now
            if now >= it.congested_until:
                self.fast.add(upstream)
        elif now < it.congested_until or now > it.in_time_at + STANDING_S:
            it.congested_until = now + CALM_S

    def get_timer(self) -> float:
        """The time at which the caller must call `handle_timer`."""
        return min((self._due(upstream) for upstream in self._connections), default=inf)

    def handle_timer(self, now: float) -> None:
        """Doubt the connections on which nothing arrives in time, and forget those that are silent."""
        for upstream in [upstream for upstream in self._connections if now >= self._due(upstream)]:
            if upstream in self.fast:
                self.fast.remove(upstream)
            else:
                del self._connections[upstream]

    def _due(self, upstream: str) -> float:
        it = self._connections[upstream]
        return it.in_time_at + DOUBT_S if upstream in self.fast else it.heard_at + FORGET_S
