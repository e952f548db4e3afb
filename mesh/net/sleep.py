"""Sleep: notices that this process did not run, because its machine was suspended or the process was stopped.

Other nodes give up their connections meanwhile, which must not be taken for a fault of theirs.
"""

import logging
import time
from math import inf

logger = logging.getLogger("mesh.node")

ASLEEP_S = 5.0
"""Seconds between two calls of `check` from which the process counts as having slept."""
WAKING_S = 5.0
"""Seconds after a sleep in which the process still finds what has happened during it."""


class Sleep:
    """The sleep of one process."""

    def __init__(self) -> None:
        self._checked = inf
        self._woke = -inf

    def check(self) -> None:
        """Log a sleep that has just ended. Must be called about once a second."""
        now = _now()
        if now > self._checked + ASLEEP_S:
            logger.warning("this node was asleep or stopped for %.0f s", now - self._checked)
            self._woke = now
        self._checked = now

    @property
    def recent(self) -> bool:
        """Whether the process has just woken up, even if `check` has not been called since."""
        return not self._woke + WAKING_S < _now() <= self._checked + ASLEEP_S


def _now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)  # unlike `monotonic`, it goes on while the machine is suspended


sleep = Sleep()
"""That of this process."""
