"""TERMS: the parts of a node's score. Each term is a number from 0, the best, to 1, the worst.

A term is 0 if its value is unknown: the bandwidth of a node without a known capacity, for example.
"""

from collections.abc import Callable, Iterable, Mapping
from math import ceil
from typing import NamedTuple

from mesh.gossip.member import Load

MAX_RTT_MS = 400.0
"""The round trip at which the term `rtt` reaches 1."""
STEP_MS = 10.0
"""Round trips and jitter count in steps of this size: users notice no smaller difference, and without steps the node
that is nearest by a fraction of a millisecond would get all clients."""
MAX_JITTER_MS = 100.0
"""The jitter at which the term `jitter` reaches 1."""
HALF_COUNT = 100
"""Players or streams at which their term is 0.5, where they have no limit."""
MAX_DEPTH = 8
"""Hops from the leader at which the term `depth` reaches 1."""
HALF_CHILDREN = 16
"""Followers of one node at which the term `children` is 0.5."""
CROWDED = 0.75
"""The share of a node's limits from which on the term `room` counts."""
ROOM_STEPS = 4
"""Steps of the term `room` between `CROWDED` and a full node."""
DIGITS = 1 << 20
"""Multiplying a tie-break by this leaves a fraction that is independent of its leading digits."""


class NodeFeatures(NamedTuple):
    """What the terms know about a node, in relation to one client or follower."""

    load: Load
    """The reported load, plus the clients that are on their way to the node."""
    limits: Mapping[str, float]
    slow_start: float = 1.0
    """The share of its capacity that the node may use now: it grows from nearly 0 to 1 after the node has started."""
    away: bool = False
    """Whether the node is in another zone than the client."""
    cost: float = 0.0
    """The cost of traffic between the node and the client; 1 is the highest between any two zones."""
    rtt_ms: float = 0.0
    loss: float = 0.0
    """The share of messages to the node that are lost."""
    jitter_ms: float = 0.0
    here: bool = False
    """Whether this is the node that the client has asked."""
    role: str = ""
    """The node's role for the stream: "leader", "replica", or "" if it does not hold the stream."""
    depth: int = 0
    """Hops between the leader and this node."""
    children: int = 0
    """How many nodes fetch the stream from this one."""
    tie_break: float = 0.0
    """A number from 0 to 1 that decides between equal nodes."""


class Term(NamedTuple):
    """One part of a score."""

    reason: str
    """Why a node was not chosen, if this term made the difference."""
    value: Callable[[NodeFeatures], float]


def _bandwidth(node: NodeFeatures) -> float:
    limit = node.load.capacity_bps * node.limits["bandwidth"] * node.slow_start
    return max(node.load.tx_bps, node.load.rx_bps) / limit if limit else 0.0


def _players(node: NodeFeatures) -> float:
    players, limit = node.load.players / node.slow_start, node.limits["players"]
    return players / limit if limit else players / (players + HALF_COUNT)


def _room(node: NodeFeatures) -> float:
    """0 up to `CROWDED`, then rising in steps to 1 for a full node.

    Without steps one node would always be slightly better than all others, and would get all clients.
    """
    used = max(_bandwidth(node), _players(node) if node.limits["players"] else 0.0)
    return ceil(ROOM_STEPS * (used - CROWDED) / (1 - CROWDED)) / ROOM_STEPS


def _slow_start(node: NodeFeatures) -> bool:
    """Whether a node that has just started is passed over this time.

    A node of unknown capacity cannot be limited to a share of it. It is skipped at random instead, less and less often.
    """
    limited = node.load.capacity_bps or node.limits["players"]
    return not limited and node.tie_break * DIGITS % 1 >= node.slow_start


TERMS: Mapping[str, Term] = {
    "zone": Term("is in another zone", lambda node: node.away),
    "cost": Term("costs more to reach", lambda node: node.cost),
    "rtt": Term("is farther away", lambda node: min(node.rtt_ms, MAX_RTT_MS) // STEP_MS * STEP_MS / MAX_RTT_MS),
    "room": Term("has less room left", _room),
    "young": Term("has only just started", _slow_start),
    "stream": Term("does not have the stream", lambda node: not node.role),
    "asked": Term("is not the node that was asked", lambda node: not node.here),
    "bandwidth": Term("has less bandwidth left", _bandwidth),
    "cpu": Term("has a busier CPU", lambda node: node.load.cpu),
    "lag": Term("has a later event loop", lambda node: node.load.loop_lag_ms / node.limits["lag_ms"]),
    "players": Term("has more players", _players),
    "memory": Term("has less memory left", lambda node: node.load.mem),
    "streams": Term("has more streams", lambda node: node.load.streams / (node.load.streams + HALF_COUNT)),
    "loss": Term("has a link that loses more", lambda node: node.loss),
    "jitter": Term("has a link with more jitter", lambda node: node.jitter_ms // STEP_MS * STEP_MS / MAX_JITTER_MS),
    "depth": Term("is more hops away from the leader", lambda node: node.depth / MAX_DEPTH),
    "children": Term("serves more nodes", lambda node: node.children / (node.children + HALF_CHILDREN)),
    "draw": Term("loses the tie-break", lambda node: node.tie_break),
}
"""Every term by the name that it has in `balance.weights` and `balance.supply`."""
ZONE_TERMS = frozenset({"zone", "cost", "rtt"})
"""The terms that are nearly the same for all nodes of a zone."""
LOAD_TERMS = frozenset({"bandwidth", "cpu", "lag", "players", "memory", "streams", "loss", "jitter"})
"""The terms that change with every heartbeat."""


def values(node: NodeFeatures, names: Iterable[str]) -> dict[str, float]:
    """The terms with these names, each limited to the range from 0 to 1."""
    found = {}
    for name in names:
        value = TERMS[name].value(node)
        found[name] = 0.0 if value <= 0 else 1.0 if value >= 1 else float(value)
    return found


def score(terms: Mapping[str, float], weights: Mapping[str, float]) -> float:
    """The weighted sum of these terms. The lowest score is the best."""
    return sum([weights[name] * value for name, value in terms.items()])
