"""Scheduler: decides which link of an upstream sends next.

Links with new frames take turns in the order in which they became due. A link has to wait if the connection to its
follower is blocked, or if that connection is too slow and a stream of higher priority lags on it.
"""

from collections import deque
from math import inf

from mesh.relay.feed import FollowerLink

RETRY_S = 0.001
"""How soon a blocked connection is first tried again. It is short because new connections are blocked for a moment."""
BLOCKED_S = 2.0
"""A connection that is blocked for so long is lost, with all its links."""
URGENT_S = 0.2
"""A link that lags by more than this goes before links of lower priority."""
YIELD_S = 0.05
"""How long links of lower priority wait before they are tried again."""


class Scheduler:
    """The order of all links of an upstream."""

    def __init__(self) -> None:
        self.retry_at = inf
        """When to call `retry`, in seconds."""
        self._due: deque[FollowerLink] = deque()
        self._waiting: dict[FollowerLink, None] = {}
        """The links that become due at `retry`."""
        self._blocked: dict[str, float] = {}
        """The followers whose connections are blocked, and since when."""
        self._resting: set[str] = set()
        """The followers whose connections are not tried before `retry`."""
        self._urgent: dict[str, dict[str, int]] = {}
        """The priorities of the links that lag, by follower and stream."""

    def add(self, link: FollowerLink) -> None:
        """Let a link that may have new frames wait for its turn."""
        if not link.due:
            link.due = True
            self._due.append(link)

    def next(self, now: float) -> FollowerLink | None:
        """Take the next link; None if no link may send now."""
        while self._due:
            link = self._due.popleft()
            link.due = False
            if link.peer in self._resting:
                self._waiting[link] = None
            elif link.peer in self._urgent and max(self._urgent[link.peer].values()) > link.priority:
                self._waiting[link] = None
                self.retry_at = min(self.retry_at, now + YIELD_S)
            else:
                return link
        return None

    def lags(self, link: FollowerLink, lag_s: float) -> None:
        """Note how long the next frame of a link has waited."""
        if lag_s > URGENT_S:
            self._urgent.setdefault(link.peer, {})[link.stream] = link.priority
        elif link.peer in self._urgent:
            self._calm(link)

    def sent(self, link: FollowerLink, caught_up: bool = False) -> None:
        """Note that a link has sent a message, and let it wait for its next turn unless it has caught up."""
        self._blocked.pop(link.peer, None)
        if not caught_up:
            self.add(link)
        elif self._urgent:
            self._calm(link)

    def blocked(self, link: FollowerLink, now: float) -> bool:
        """Note that the connection to a link's follower is blocked. Returns whether it counts as lost."""
        blocked_s = now - self._blocked.setdefault(link.peer, now)
        if blocked_s >= BLOCKED_S:
            return True
        self._resting.add(link.peer)
        self._waiting[link] = None
        self.retry_at = min(self.retry_at, now + max(RETRY_S, blocked_s / 10))
        return False

    def retry(self) -> None:
        """Let all waiting links become due."""
        self.retry_at = inf
        self._resting.clear()
        waiting, self._waiting = self._waiting, {}
        for link in waiting:
            self.add(link)

    def drop(self, link: FollowerLink, last: bool) -> None:
        """Forget a link. `last` says whether its follower has no other links."""
        self._calm(link)
        if last:
            self._blocked.pop(link.peer, None)
            self._resting.discard(link.peer)

    def _calm(self, link: FollowerLink) -> None:
        urgent = self._urgent.get(link.peer, {})
        urgent.pop(link.stream, None)
        if not urgent:
            self._urgent.pop(link.peer, None)
