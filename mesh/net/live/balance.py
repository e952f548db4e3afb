"""Balance: chooses the nodes for clients, by their zones and the clients that this node has just redirected."""

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import chain
from random import Random
from time import monotonic

from mesh.balance.headroom import HeadroomCache
from mesh.balance.locality import zone_of
from mesh.balance.placement import Placement, Redirect, Refuse, place, stays
from mesh.balance.request import Action, Request
from mesh.balance.scorer import weights
from mesh.config import Settings
from mesh.config.section import BalanceConfig
from mesh.errors import NoRoom, NotAllowed, StreamError, StreamNotFound, StreamTaken, TokenNeeded, TooMany
from mesh.gossip.member import Status
from mesh.net.addresses import canonical
from mesh.net.live.geoip import Places
from mesh.net.peers.gossip import Gossip

REFUSALS: dict[int, type[StreamError]] = {404: StreamNotFound, 409: StreamTaken, 503: NoRoom}
LEAVING = "is draining"
"""The reason, in the metrics, of redirects of players that this node has served."""
CAUSES = {
    StreamNotFound: "not found",
    StreamTaken: "taken",
    NoRoom: "no room",
    NotAllowed: "not allowed",
    TokenNeeded: "not allowed",
    TooMany: "too many",
}


class Balance:
    """Places the clients that ask this node, and counts redirects and refusals."""

    def __init__(self, settings: Settings, gossip: Gossip, places: Places) -> None:
        """`places` returns the city, country and continent of an address, if they are known."""
        self.redirects: Counter[tuple[str, str]] = Counter()
        """Redirected clients, by protocol and reason."""
        self.refusals: Counter[tuple[str, str]] = Counter()
        """Refused clients, by protocol and reason."""
        self._places = places
        self._gossip = gossip
        self._settings = settings
        self._cached = HeadroomCache(self._config.limits)
        self._random = Random()
        self._ended: dict[str, float] = {}
        """Streams that have ended, and until when the replicas of other nodes are ignored."""

    @property
    def _config(self) -> BalanceConfig:
        return self._settings.config.balance

    @property
    def _headroom(self) -> HeadroomCache:
        if self._cached.limits is not self._config.limits:
            self._cached = HeadroomCache(self._config.limits)
        return self._cached

    def zone_of(self, ip: str) -> str:
        """The zone of a client's address; "" if it is unknown."""
        address = canonical(ip)
        return zone_of(address, self._config.zones, self._places(address))

    def knows(self, zone: str) -> bool:
        """Whether a node or a setting names this zone. Clients can name any."""
        config = self._config
        return zone in self._gossip.tables.zones or zone in chain(config.zones.values(), *config.cost)

    def available(self, stream: str) -> bool:
        """Whether a stream can be played, here or elsewhere.

        After a stream has ended, the replicas that other nodes keep a moment longer do not count. Otherwise players
        that reconnect at once would keep the stream alive.
        """
        tables = self._gossip.tables
        if tables.leader(stream):
            return True
        return self._ended.get(stream, 0.0) < monotonic() and tables.held(stream)

    def require(self, stream: str) -> None:
        """Raise `StreamNotFound` unless a stream is `available`."""
        if not self.available(stream):
            raise StreamNotFound(f"no node has {stream}")

    def ended(self, stream: str, seconds: float) -> None:
        """Note that this node drops a stream without a publisher, and that other nodes drop it within `seconds`."""
        now = monotonic()
        self._ended = {key: until for key, until in self._ended.items() if until > now}
        self._ended[stream] = now + seconds

    def place(self, request: Request) -> Placement:
        """The node that would serve a client, and the reasons."""
        if request.action == Action.PLAY and not self.available(request.stream):
            return Refuse(404, (f"no node has {request.stream}",))
        return place(request, self._gossip.tables, self._config, self._headroom, self._random, monotonic())

    def weights(self, request: Request) -> dict[str, float]:
        """The weight of each term for this request."""
        return weights(self._config, request)

    def elsewhere(self, request: Request) -> Redirect | None:
        """The other node that serves a client; None if this one does. Raises `StreamError` if no node can."""
        if stays(request, self._gossip.tables, self._config, self._headroom, monotonic()):
            return None
        placement = self.place(request)
        if isinstance(placement, Refuse):
            raise REFUSALS[placement.status]("; ".join(placement.reasons))
        return placement if isinstance(placement, Redirect) else None

    def book(self, request: Request, redirect: Redirect | None) -> None:
        """Count a client that follows the decision of `elsewhere`, in the metrics and in its node's load."""
        if redirect:
            # The part after the colon has figures, which would make a new metric label each time.
            cause = redirect.candidates[0].rejection.partition(":")[0]
            self.redirects[request.proto, cause] += 1
        self._count_in_flight(request, redirect.node if redirect else self._gossip.id)

    @property
    def leaving(self) -> bool:
        """Whether this node drains, and sends its clients on."""
        return self._gossip.tables.members[self._gossip.id].status is Status.DRAINING

    def onward(self, request: Request) -> Redirect | None:
        """The node to which a player moves while this node drains, already counted there; else None."""
        # Its protocol may have no redirect, but it has another way to tell the player the new URL.
        placement = self.place(replace(request, proto="", via="")) if self.leaving else None
        if not isinstance(placement, Redirect):
            return None
        self.redirects[request.proto, LEAVING] += 1
        self._count_in_flight(request, placement.node)
        return placement

    def successor(self, stream: str, zone: str) -> str:
        """The node to which a publisher of this node should move, the best one for the stream; "" if there is none."""
        placement = self.place(Request(stream, zone=zone))
        leads = self._gossip.tables.leads(stream)
        free = isinstance(placement, Redirect) and placement.node not in {lead.node for lead in leads}
        return placement.node if isinstance(placement, Redirect) and free else ""

    @contextmanager
    def refusing(self, proto: str) -> Iterator[None]:
        """Count a client in the metrics if it is refused within this context."""
        try:
            yield
        except StreamError as error:
            self.refusals[proto, CAUSES.get(type(error), "bad request")] += 1
            raise

    def _count_in_flight(self, request: Request, node: str) -> None:
        """Add a client to the load of its new node, until that node reports it."""
        tables, inflight = self._gossip.tables, self._headroom.inflight
        if request.action == Action.PUBLISH:
            # The bandwidth of a new publisher is unknown, so assume the average of this node's streams.
            load = tables.members[tables.me].load
            inflight.add_publisher(tables.members[node], load.rx_bps // max(1, load.streams), monotonic())
        else:
            lead = tables.leader(request.stream)
            inflight.add_player(tables.members[node], lead.kbps * 1000 if lead else 0, monotonic())
