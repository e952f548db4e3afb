"""Forecast: the clients that a drain cannot move to another node, of which `meshctl drain` and `doctor` warn."""

from collections.abc import Iterable, Iterator, Sequence

from mesh.control.url import ClientPath, reaches
from mesh.gossip.member import Member, Status
from mesh.gossip.tables import Tables
from mesh.wire import Message

STRANDED = (
    "cannot move players that come through a proxy, a mapped port or NAT, because they can reach no other node: "
    "set node.public_url on each node to its own URL"
)
"""The end of a sentence that begins with the name of a node."""
TIED = (
    "has HLS players like ffmpeg or GStreamer that have come without a proxy: they go on asking it for each playlist, "
    "so they end when it stops, even after a drain"
)
"""The same for players that follow a redirect only for one request."""
TIED_AGENTS = "Lavf/", "GStreamer"
"""How the User-Agent of these players begins."""


class AskForecast(Message, tag=77, frozen=True):
    """Ask a node what a drain would do to its clients."""


class Forecast(Message, tag=78, frozen=True):
    """The answer to `AskForecast`."""

    alone: bool
    """Whether no other node accepts clients."""
    stranded: bool
    """Whether it has had players that can reach none of the nodes that do."""
    players: int
    """Its players whose format cannot name another node."""
    publishers: int
    tied: bool = False
    """Whether it has HLS players that end when it stops, because no proxy could send them elsewhere then."""


def successors(tables: Tables) -> list[Member]:
    """The nodes that could take the clients of this one."""
    me = tables.members[tables.me]
    return [it for it in tables.members.values() if it.status is Status.ALIVE and it is not me and not it.is_beside(me)]


def strands(tables: Tables, ways: Iterable[ClientPath]) -> bool:
    """Whether other nodes accept clients, but one that has come by any of these ways can reach none of them."""
    others = successors(tables)
    return bool(others) and not all(any(reaches(other, tables, way) for other in others) for way in ways)


def warnings(node: str, forecasts: Sequence[Forecast]) -> Iterator[str]:
    """What an operator should know about the drain of a node, from the forecasts of its workers."""
    if any(it.alone for it in forecasts):
        yield f"no other node can take the clients of {node}, so they are disconnected"
        return
    if any(it.stranded for it in forecasts):
        yield f"{node} {STRANDED}"
    if any(it.tied for it in forecasts):
        yield f"{node} {TIED}"
    if players := sum(it.players for it in forecasts):
        yield f"players whose format cannot name another node, like RTMP, are disconnected: {node} has {players}"
    if publishers := sum(it.publishers for it in forecasts):
        yield f"publishers are disconnected, and must reconnect to another node: {node} has {publishers}"
