"""Arrivals: how regularly the heartbeats of another node arrive, and how long a silence is normal."""

PERIOD = 0.5
"""Seconds between heartbeats in a small mesh."""
SLOWER_BEYOND = 64
"""Nodes up to which this period applies. In larger meshes it grows in proportion, which limits the traffic."""
LATE = 0.15
"""Seconds by which a heartbeat must be late to count as lost: TCP retries a lost packet no sooner."""
DRIFT = 1.001
"""The largest ratio between the speeds of two clocks."""
REPEATED_S = 8.0
"""Seconds for which TCP may have retried a late heartbeat. If one seems later, its sender's clock had stopped."""
NORMAL_PERIODS = 3.0
MAX_PERIODS = 3.6
"""A silence is never normal for more periods than this, however irregular the heartbeats were."""


def heartbeat_period(members: int) -> float:
    """Seconds between two heartbeats in a mesh of this size."""
    return PERIOD * max(1, members / SLOWER_BEYOND)


class Arrivals:
    """The heartbeats of one node, as they arrive at this one."""

    def __init__(self, now: float) -> None:
        self.heard = now
        """When the node last sent any message."""
        self.period = PERIOD
        """Seconds between its heartbeats, as it announces them."""
        self.seq = -1
        self.loss = 0.0
        """Share of its heartbeats that were late or lost, averaged over about 32 of them."""
        self.heartbeat_at = now
        """When its last heartbeat arrived, or this node subscribed to it."""
        self.sent = now
        """The latest time at which its newest heartbeat can have been sent, by this node's clock."""
        self._uptime = 0.0
        self._mean = PERIOD
        self._deviation = 0.0

    @property
    def timeout(self) -> float:
        """Seconds of silence after which this node must probe the peer."""
        wanted = self._mean + 6 * self._deviation
        return max(NORMAL_PERIODS * self.period, min(wanted, MAX_PERIODS * self.period))

    def heartbeat(self, seq: int, period: float, now: float, excused: bool = False) -> bool:
        """Note a heartbeat; return False if it is older than the last one.

        An `excused` heartbeat says nothing about the sender's regularity, because this node itself was late.
        """
        if seq <= self.seq:
            return False
        if not excused:
            missed = seq - self.seq - 1 if self.seq >= 0 else 0
            interval = now - self.heartbeat_at
            late = interval > 1.1 * period + LATE
            for lost in [True] * min(missed, 32) + [late]:
                self.loss += (lost - self.loss) / 32
            self._deviation += (abs(interval - self._mean) - self._deviation) / 4
            self._mean += (interval - self._mean) / 8
        self.seq, self.period, self.heartbeat_at = seq, period, now
        return True

    def date(self, uptime: float, now: float) -> None:
        """Estimate when a heartbeat that arrives now was sent, from its sender's `uptime` in seconds."""
        expected = self.sent + DRIFT * (uptime - self._uptime)
        self.sent = min(max(expected, now - REPEATED_S), now)
        self._uptime = uptime
