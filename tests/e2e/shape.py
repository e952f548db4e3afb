"""Star and chain: relay trees of a given shape, with a player at each replica."""

from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

from tools.testbed.cluster import Cluster, Node, eventually
from tools.testbed.network import Network
from tools.testbed.player import Player
from tools.testbed.tasks import running

KEY = "live/x"
SHAPES = {"star": {"b": "a", "c": "a", "d": "a"}, "chain": {"b": "a", "c": "b", "d": "c"}}
"""The upstream of each replica, for each shape."""
SETTINGS: dict[str, dict[str, str]] = {
    "star": {"balance__supply": "{rtt = 0, jitter = 0, loss = 0}"},
    "chain": {"balance__supply": "{depth = 0, children = 0, rtt = 0, jitter = 0, loss = 0}"},
}
"""A star forms with the default settings. In a chain, nodes must not look for a shorter path to the leader."""


def fed(node: Node) -> dict[str, str]:
    """The upstream of each replica, as a node reports it."""
    row = node.stream(KEY) or {"replicas": []}
    return {replica["node"]: replica["supplier"] for replica in row["replicas"]}


def url(node: Node) -> str:
    """Where to play from exactly this node."""
    return f"{node.http}/{KEY}.flv?wait=60&redirect=0"


async def aligned(node: Node) -> None:
    """Wait until the standby at this node has the frames of the stream, and so can take over at any of them."""
    await eventually(lambda: "the standby can take over without losing a frame" in node.log, f"{node.name} is aligned")


@asynccontextmanager
async def playing_in(
    shape: dict[str, str],
    network: Network,
    cluster: Cluster,
    make: Callable[[Node], Any] = lambda node: Player(url(node)),
) -> AsyncIterator[dict[str, Any]]:
    """A player of the leader, and of the replicas, each of which reaches only its upstream as it joins.

    The stream is published already. When the block begins, all links are whole and all nodes see each other.
    """
    nodes = cluster.nodes
    (root,) = set(shape.values()) - set(shape)
    players = {name: make(nodes[name]) for name in (root, *shape)}
    async with AsyncExitStack() as stack:
        await eventually(lambda: (nodes[root].stream(KEY) or {"leader": ""})["leader"] == root, f"{root} leads")
        for name, player in players.items():
            if name in shape:
                network.cut(name, [other for other in nodes if other not in (name, shape[name])])
            await stack.enter_async_context(running(player.run()))
            await eventually(lambda player=player: player.arrivals, f"{name} plays")
            network.heal()
        await eventually(lambda: shape.items() <= fed(nodes[root]).items(), f"{root} sees {shape}")
        await eventually(lambda: all(node.sees(*nodes) for node in nodes.values()), "all see all")
        yield players
