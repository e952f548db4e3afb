"""Credit: how many bytes a follower allows its upstream to send before it has received the ones before.

High-water marks alone are no flow control: with a follower at half speed they caused a median delay of 1351 ms, and
256 KiB of credit one of 19 ms. The follower grants a total since the link was opened, and soon repeats it. So a grant
that is late or lost does no harm.

On a connection that is too slow, the credit limits the media on its way to about a quarter of a second. The rest waits
at the upstream, which can then send the streams of higher priority first, and skip frames of others. Only the first
link of a stream gets more, so that it begins with a whole GOP.

On any other connection a small window would only do harm: grants cost CPU time at both ends, and a node that has had to
wait for the CPU could not catch up. There, a large window lets the upstream send all new frames at once.
"""

from typing import NamedTuple

FIRST_WINDOW = 256 << 10
"""The credit before any media has arrived, in bytes: enough for a GOP."""
MAX_WINDOW = 8 << 20


class CreditPolicy(NamedTuple):
    """How a follower grants credit."""

    ahead_s: float
    """The seconds of media that a window holds, besides those of two round trips."""
    min_window: int
    """The smallest window, in bytes."""
    repeat_s: float
    """The longest time between two grants. They also tell the upstream that the follower still exists."""


SLOW, FAST = CreditPolicy(0.25, 8 << 10, 0.25), CreditPolicy(1.5, 1 << 20, 1.0)
"""For connections that are or may be congested (`mesh.relay.congestion`), and for the others."""


class CreditWindow:
    """The credit of one link, at the follower: a window more than has arrived."""

    def __init__(self, policy: CreditPolicy, rtt_s: float, rate: float) -> None:
        """Begin with a full window. `rate` is in bytes per second, and 0 before any media has arrived."""
        self.received = 0
        """Bytes received since the link was opened."""
        self.total: int
        """Bytes granted since the link was opened."""
        self.grant(policy, rtt_s, rate)

    @property
    def low(self) -> bool:
        """Whether half of the window is used up, so that the follower should grant more."""
        return self.total - self.received < self._width // 2

    def grant(self, policy: CreditPolicy, rtt_s: float, rate: float) -> int:
        """Grant a full window at a `rate` in bytes per second. Returns the new total."""
        width = int((policy.ahead_s + 2 * rtt_s) * rate) if rate else FIRST_WINDOW
        self._width = min(max(policy.min_window, width), MAX_WINDOW)
        self.total = self.received + self._width
        return self.total
