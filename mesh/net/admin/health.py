"""Health: finds out why a running node should get no clients.

The checks use the real resources, and cost almost nothing: they look at the disk's free space, try to open files, and
connect to each listener from time to time. A problem counts when it is found twice in a row, and is over when it is
absent three times. Each is logged once when it begins and once when it ends.
"""

import logging
import os
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path

from mesh.gossip.message import MAX_PROBLEM_CHARS
from mesh.net import loop
from mesh.net.descriptor import shortage
from mesh.net.service import Check, Service

logger = logging.getLogger("mesh.health")

PERIOD_S = 1.0
BEGINS, ENDS = 2, 3
"""Successive checks after which a problem begins, and after which it is over."""
MIN_DISK = 1 << 20
"""A disk with fewer free bytes counts as full."""


class Health(Service):
    """Runs the checks of all services, and knows the present problems of this node. Its own are about the machine."""

    def __init__(self, checks: Callable[[], Iterable[Check]], directory: Path) -> None:
        """`checks` returns the checks of all services, and `directory` is that of the node's state."""
        self._all_checks = checks
        self._directory = directory
        self._checks: list[Check] = []
        self._problems: dict[Check, str] = {}

    @property
    def problems(self) -> str:
        """All problems as text, in the order of their checks; "" if the node is healthy."""
        return "; ".join(self._problems[check] for check in self._checks if check in self._problems)[:MAX_PROBLEM_CHARS]

    @property
    def usable(self) -> bool:
        """Whether the node can still serve clients if no other node can."""
        return not any(check.vital for check in self._problems)

    def checks(self) -> list[Check]:
        return [Check(partial(disk, self._directory)), Check(shortage, vital=True)]

    async def run(self) -> None:
        self._checks = [*self._all_checks()]
        await loop.together(*map(self._watch, self._checks))

    async def _watch(self, check: Check) -> None:
        in_a_row = 0
        while True:
            with loop.contained():
                says, known = await check.problem(), self._problems.get(check, "")
                in_a_row = in_a_row + 1 if bool(says) != bool(known) else 0
                if says and in_a_row == BEGINS:
                    logger.warning("this node is unhealthy and gets no clients: %s", says)
                    self._problems[check] = says
                elif known and in_a_row == ENDS:
                    logger.warning("this node has recovered from: %s", known)
                    del self._problems[check]
            await loop.tick(PERIOD_S)


async def disk(directory: Path) -> str:
    """Why the node cannot write to its state directory; "" if it can."""
    try:
        found = os.statvfs(directory)
    except OSError as error:
        return f"node.data_dir cannot be used: {error.strerror}"
    if found.f_flag & os.ST_RDONLY:
        return "node.data_dir is read-only"
    no_room = found.f_bavail * found.f_frsize < MIN_DISK or (found.f_files and not found.f_favail)
    return "disk of node.data_dir is full" if no_room else ""
