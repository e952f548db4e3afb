"""PeerProblems: connection problems with other nodes, which are logged once and kept for `meshctl doctor`."""

import logging
from dataclasses import dataclass
from time import monotonic

from mesh.config import Address
from mesh.control.cause import Cause

logger = logging.getLogger("mesh.security")

MAX_REMEMBERED = 1000
"""Most addresses that are kept, because an attacker may use any number of them."""
REPEAT_S = 600.0
"""Seconds without a problem after which it is logged again."""


@dataclass(slots=True)
class PeerProblem:
    """A problem with the node at one address."""

    cause: Cause
    detail: str
    """The reason that the other node gives, if any."""
    times: int
    last: float
    """When the problem last occurred, by the event loop's clock."""

    @property
    def sentence(self) -> str:
        """The problem as text."""
        return f"{self.cause} ({self.detail})" if self.detail else str(self.cause)


class PeerProblems:
    """All present problems, by address: HOST:PORT for outgoing connections, and the host for incoming ones."""

    def __init__(self) -> None:
        self.known: dict[str, PeerProblem] = {}
        self._seen: dict[tuple[str, str], float] = {}
        """When each host last had each kind of problem."""

    def note(self, where: Address | str, cause: Cause, detail: str = "") -> None:
        """Store a problem, and log it unless that was done for this host already."""
        now = monotonic()
        host, name = (where.host, str(where)) if isinstance(where, Address) else (where, where)
        known = self.known.pop(name, None)
        times = known.times + 1 if known and known.cause is cause else 1
        self.known[name] = problem = PeerProblem(cause, detail, times, now)
        if len(self.known) > MAX_REMEMBERED:
            del self.known[next(iter(self.known))]
        if self._is_news((host, cause.suspect), now):
            logger.warning("%s %s", name, problem.sentence)

    def clear(self, address: Address) -> None:
        """Forget the problem at this address."""
        self.known.pop(str(address), None)

    def _is_news(self, what: tuple[str, str], now: float) -> bool:
        if len(self._seen) >= MAX_REMEMBERED:
            self._seen = {seen: last for seen, last in self._seen.items() if now < last + REPEAT_S}
        if what not in self._seen and len(self._seen) >= MAX_REMEMBERED:
            return False
        last, self._seen[what] = self._seen.get(what, float("-inf")), now
        return now > last + REPEAT_S
