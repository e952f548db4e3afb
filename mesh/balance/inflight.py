"""InFlight: clients that this node has just placed, and that the load reports of their nodes do not include yet.

A report is up to one second old. Without this correction, a node would send all clients of that second to the one
node that looked idle in its last report. The first report that counts a client contains only a part of its bandwidth,
which is an average over some time before the report, so the client's bandwidth is added until the next report.
"""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from mesh.gossip.member import Load, Member

EXPIRES_S = 3.0
"""Seconds after which a placed client no longer counts: it went elsewhere, or other clients left meanwhile."""


class PlacedClient(NamedTuple):
    """One client on its way to a node."""

    at: float
    """When it was placed, in seconds of the event loop's clock."""
    bps: int


@dataclass(slots=True)
class Flight:
    """The clients that are on their way to one node."""

    report: Load
    """The newest load report of that node that was taken into account."""
    count: Callable[[Load], int]
    """Takes the number of such clients from a report."""
    clients: deque[PlacedClient] = field(default_factory=deque)
    bps: int = 0
    """The bandwidth of all these clients together, in bits per second."""
    arrived: int = 0
    """How many of the oldest clients the report already includes in its count, but not yet in its bandwidth."""

    def add(self, client: PlacedClient) -> None:
        """Count one more client."""
        self.clients.append(client)
        self.bps += client.bps

    def update(self, report: Load, now: float) -> None:
        """Mark one client as arrived for each that the report has gained, and remove expired clients."""
        if report is not self.report:
            while self.arrived:
                self._remove()
            self.arrived = max(0, min(self.count(report) - self.count(self.report), len(self.clients)))
            self.report = report
        while self.clients and self.clients[0].at <= now - EXPIRES_S:
            self._remove()

    def _remove(self) -> None:
        self.bps -= self.clients.popleft().bps
        self.arrived = max(0, self.arrived - 1)


class InFlight:
    """The clients that this node has placed, by the node that serves them."""

    def __init__(self) -> None:
        self._players: dict[str, Flight] = {}
        self._publishers: dict[str, Flight] = {}

    def add_player(self, member: Member, bps: int, now: float) -> None:
        """Count a player that was sent to this node, for a stream of `bps` bits per second."""
        self._players.setdefault(member.id, Flight(member.load, attrgetter("players"))).add(PlacedClient(now, bps))

    def add_publisher(self, member: Member, bps: int, now: float) -> None:
        """Count a publisher that was sent to this node, with a stream of `bps` bits per second."""
        self._publishers.setdefault(member.id, Flight(member.load, attrgetter("streams"))).add(PlacedClient(now, bps))

    def load(self, member: Member, now: float) -> Load:
        """The load that the node has reported, plus the clients that are on their way to it."""
        load = member.load
        if flight := _current(self._players, member, now):
            load = replace(
                load, players=load.players + len(flight.clients) - flight.arrived, tx_bps=load.tx_bps + flight.bps
            )
        if flight := _current(self._publishers, member, now):
            load = replace(
                load, streams=load.streams + len(flight.clients) - flight.arrived, rx_bps=load.rx_bps + flight.bps
            )
        return load


def _current(flights: dict[str, Flight], member: Member, now: float) -> Flight | None:
    """The flight to this node, up to date; None if no client is on its way."""
    flight = flights.get(member.id)
    if flight is None:
        return None
    flight.update(member.load, now)
    if not flight.clients:
        del flights[member.id]
        return None
    return flight
