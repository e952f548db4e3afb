"""Credit: how many bytes a follower allows its upstream to send before it has received the ones before.

High-water marks alone are no flow control: with a follower at half speed they caused a median delay of 1351 ms, and
256 KiB of credit one of 19 ms. The follower grants a total since the link was opened, and soon repeats it. So a grant
that is late or lost does no harm.

On a connection that is too slow, the credit limits the media on its way to about a quarter of a second. The rest waits
at the upstream, which can then send the streams of higher priority first, and skip frames of others. Only the first
link of a stream gets more, so that it begins with a whole GOP.
"""

FIRST_WINDOW = 256 << 10
"""The credit before any media has arrived, in bytes: enough for a GOP."""
MIN_WINDOW = 8 << 10
MAX_WINDOW = 8 << 20
AHEAD_S = 0.25


class CreditWindow:
    """The credit of one link, at the follower: a quarter of a second and two round trips more than has arrived."""

    def __init__(self, width: int) -> None:
        self.received = 0
        """Bytes received since the link was opened."""
        self.total = width
        """Bytes granted since the link was opened."""
        self._width = width

    @property
    def low(self) -> bool:
        """Whether half of the window is used up, so that the follower should grant more."""
        return self.total - self.received < self._width // 2

    def grant(self, rtt_s: float, rate: float) -> int:
        """Grant a full window at a `rate` in bytes per second. Returns the new total."""
        self._width = width(rtt_s, rate)
        self.total = self.received + self._width
        return self.total


def width(rtt_s: float, rate: float) -> int:
    """The size of a full window, in bytes. `rate` is in bytes per second, and 0 before any media has arrived."""
    return min(max(MIN_WINDOW, int((AHEAD_S + 2 * rtt_s) * rate)), MAX_WINDOW) if rate else FIRST_WINDOW
