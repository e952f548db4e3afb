"""Quotas: applies the limits of `[limits]`, for each client address and for all clients together."""

from collections import Counter
from collections.abc import Iterator, Sequence
from ipaddress import ip_network
from time import monotonic

from mesh.config.section import LimitsConfig
from mesh.control.url import is_loopback
from mesh.errors import TooMany
from mesh.gossip.bucket import TokenBuckets
from mesh.net.addresses import subscriber, within
from mesh.net.metrics import Metric, counter, gauge
from mesh.net.service import Service
from mesh.net.sessions.memory import Memory

BURST_S = 10
"""Seconds of an address's `limits.joins` that it may use at once: a school class opens a page at the same moment."""
MAX_ADDRESSES = 10_000
"""Most addresses whose joins are counted."""


class Quotas(Service):
    """Counts what each client address uses; all addresses in one /64 of IPv6 count as one, as a client may have them
    all.

    Loopback has no limits, because local tools and proxies connect from there. Neither has the address "", which stands
    for all clients of a proxy that does not name them.
    """

    def __init__(self, config: LimitsConfig, proxies: Sequence[str] = ()) -> None:
        """`proxies` are networks without a connection limit, because each proxy connects for many clients."""
        self._proxies = [ip_network(proxy) for proxy in proxies]
        self.config = config
        self.hits: Counter[str] = Counter()
        """Number of clients that were refused or disconnected because of each limit, by its key."""
        self.memory = Memory(config.memory, self.hits)
        self._taken: Counter[tuple[str, str]] = Counter()
        """The present numbers, by address and key of the limit."""
        self._joins = TokenBuckets(config.joins, config.joins * BURST_S, MAX_ADDRESSES)

    def metrics(self) -> Iterator[Metric]:
        yield gauge("mesh_client_bytes", "Memory that clients take besides the streams' logs.", self.memory.used)
        yield counter("mesh_limits_met", "Clients refused or closed by a limit.", self.hits, "limit")

    async def run(self) -> None:
        await self.memory.sweep()

    def take(self, key: str, address: str) -> None:
        """Count one more connection, publisher or player (`key`) of an address. Raises `TooMany` above the limit."""
        most: int = getattr(self.config, key)
        source = subscriber(address)
        if most and self._taken[source, key] >= most and _is_limited(address) and not self._is_shared(key, address):
            self.hits[key] += 1
            raise TooMany(f"{source} has {most} {key} at this node already, and limits.{key} allows no more")
        self._taken[source, key] += 1

    def _is_shared(self, key: str, address: str) -> bool:
        return key == "connections" and self.is_proxy(address)

    def is_proxy(self, address: str) -> bool:
        """Whether an address is in `http.proxies`."""
        return within(address, self._proxies)

    def owner(self, address: str) -> str:
        """The owner of the memory that a client with this address uses; "" for a proxy."""
        return "" if self.is_proxy(address) else subscriber(address)

    def give_back(self, key: str, address: str) -> None:
        """Count one connection, publisher or player less."""
        source = subscriber(address)
        self._taken[source, key] -= 1
        if not self._taken[source, key]:
            del self._taken[source, key]

    def join(self, address: str) -> None:
        """Count a request to publish or play. Raises `TooMany` if the address sends too many per second."""
        rate = self.config.joins
        if rate and _is_limited(address) and not self._joins.take(subscriber(address), monotonic()):
            self.hits["joins"] += 1
            raise TooMany(f"{address} asks for streams more than {rate} times a second, which limits.joins forbids")


def _is_limited(address: str) -> bool:
    return bool(address) and not is_loopback(address)
