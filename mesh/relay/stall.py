"""StallDetector: decides when a follower asks its silent upstream, and when it gives that upstream up.

The follower asks after 5 times the usual interval between messages, but not before 200 ms. It repeats the question
after 100 ms, 200 ms, and so on up to 500 ms. If the first question is still unanswered when it is due again, the
follower may replace the upstream with a node that has more frames.

An upstream that answers but has no new frames has lost its own upstream, or the publisher pauses. It gets twice the
time to find another one. So only the node next to a failure reacts, and not all nodes behind it.
"""

from math import inf

ASK_S = 0.1
"""How long after the first question it is repeated, but at least two round trips."""
SILENCE_S = 0.2
"""The shortest silence after which the follower asks."""
INTERVALS = 5
"""The follower asks after so many times the usual interval between messages."""
MAX_PAUSE_S = 2.0
"""The longest silence after which the follower asks."""
MAX_ASK_S = 0.5
"""The longest time between two questions, but at least two round trips. Other nodes may get new frames meanwhile."""
LOST_S = 0.6
"""An upstream that has not answered for this time plus four round trips counts as lost, even if no other node has more
frames."""
MAX_IDLE_ANSWERS = 2
"""After so many answers without new frames the follower may replace its upstream."""
MAX_DOUBLINGS = 8


class StallDetector:
    """Tracks how long one upstream has been silent, and when to ask it again."""

    def __init__(self) -> None:
        self.ask_at = inf
        """When to ask the next question, in seconds."""
        self._asked_at: float | None = None
        """When the first unanswered question was asked; None if there is none."""
        self._tries = 0
        self._idle_answers = 0

    def may_fail_over(self, now: float) -> bool:
        """Whether the follower may replace its upstream, which has not answered in time or repeatedly had no frames."""
        unanswered = self._tries > 1 or (self._tries == 1 and now >= self.ask_at)
        return unanswered or self._idle_answers >= MAX_IDLE_ANSWERS

    def begin(self) -> None:
        """Forget the unanswered question."""
        self._asked_at = None
        self._tries = 0

    def asked(self, rtt_s: float, now: float) -> bool:
        """Note that a question was sent. Returns whether the upstream counts as lost, because it has not answered."""
        if self._asked_at is None:
            self._asked_at = now
        self.ask_at = now + max(min(ASK_S * 2**self._tries, MAX_ASK_S), 2 * rtt_s)
        self._tries = min(self._tries + 1, MAX_DOUBLINGS)
        return now - self._asked_at >= LOST_S + 4 * rtt_s

    def answered(self, interval_s: float, now: float) -> None:
        """Note any message from the upstream. `interval_s` is the usual time between its media messages."""
        self.begin()
        pause = max(SILENCE_S, INTERVALS * interval_s) * 2**self._idle_answers
        self.ask_at = now + min(pause, MAX_PAUSE_S)

    def delivered(self) -> None:
        """Note that the upstream has sent media."""
        self._idle_answers = 0

    def idle(self) -> None:
        """Note that the upstream has no new frames."""
        self._idle_answers = min(self._idle_answers + 1, MAX_DOUBLINGS)
