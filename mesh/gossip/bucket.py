"""TokenBucket: limits how much another host may ask of this node."""


class TokenBucket:
    """A token bucket that fills over time."""

    __slots__ = ("_burst", "_left", "_rate", "_since")

    def __init__(self, rate: float, burst: float, now: float) -> None:
        """Allow `rate` units per second, and up to `burst` at once. `now` is in seconds."""
        self._rate = rate
        self._burst = self._left = burst
        self._since = now

    def take(self, now: float, amount: float = 1.0) -> bool:
        """Take `amount` units; return False, and take none, if there are fewer."""
        self._fill(now)
        if self._left < amount:
            return False
        self._left -= amount
        return True

    def give(self, amount: float) -> None:
        """Add `amount` units, as far as there is room."""
        self._left = min(self._left + amount, self._burst)

    def full(self, now: float) -> bool:
        """Whether the bucket is full."""
        self._fill(now)
        return self._left == self._burst

    def _fill(self, now: float) -> None:
        self._left = min(self._left + self._rate * (now - self._since), self._burst)
        self._since = now


class TokenBuckets:
    """One token bucket per host, for at most `most` hosts. Full buckets are forgotten first, then the oldest."""

    def __init__(self, rate: float, burst: float, most: int) -> None:
        self._terms = rate, burst
        self._most = most
        self._hosts: dict[str, TokenBucket] = {}

    def take(self, host: str, now: float, amount: float = 1.0) -> bool:
        """Take `amount` units for a host; return False if it has fewer."""
        if host not in self._hosts:
            if len(self._hosts) >= self._most:
                self._make_room(now)
            self._hosts[host] = TokenBucket(*self._terms, now)
        return self._hosts[host].take(now, amount)

    def give(self, host: str, amount: float) -> None:
        """Give back units that a host has just taken."""
        self._hosts[host].give(amount)

    def _make_room(self, now: float) -> None:
        self._hosts = {host: it for host, it in self._hosts.items() if not it.full(now)}
        while len(self._hosts) >= self._most:
            del self._hosts[next(iter(self._hosts))]
