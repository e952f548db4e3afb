"""Cost: the traffic of gossip stays within its limits as the mesh grows."""

from mesh.gossip.arrivals import PERIOD, SLOWER_BEYOND
from mesh.gossip.member import Status
from tools.testbed.sim.process import Process
from tools.testbed.sim.properties.agreement import scribble
from tools.testbed.sim.property import holds
from tools.testbed.sim.world import World, everyone_holds

BYTES = {8: 4_000, 32: 14_000, 100: 40_000, 200: 40_000}
"""Most bytes that a node may send per second, by the size of the mesh, without TCP and encryption."""
COUNTED_S = 4


def most_sent(world: World, nodes: list[Process]) -> float:
    """The most bytes per second that any of these nodes sends, while entries change."""
    world.network.counting = True
    for _ in range(COUNTED_S):
        scribble(world, world.random.choice(nodes))
        world.run(1)
    return max(node.bytes for node in nodes) / COUNTED_S


def gossip_is_cheap(world: World, size: int) -> None:
    spent = most_sent(world, world.mesh(size))
    assert spent <= BYTES[size], f"{spent:.0f} bytes a second, expected no more than {BYTES[size]}"


@holds(every=4)
def gossip_of_eight_is_cheap(world: World) -> None:
    """P17: 8 nodes send at most 4 kB/s each."""
    gossip_is_cheap(world, 8)


@holds(every=20)
def gossip_of_32_is_cheap(world: World) -> None:
    """P17: 32 nodes send at most 14 kB/s each."""
    gossip_is_cheap(world, 32)


@holds(every=1000)
def gossip_of_a_hundred_is_cheap(world: World) -> None:
    """P17: a hundred nodes send at most 40 kB/s each."""
    gossip_is_cheap(world, 100)


@holds(every=5000)
def two_hundred_heartbeat_slower_and_say_so(world: World) -> None:
    """200 nodes form a mesh, send heartbeats less often than in a small one, and still notice when a host dies."""
    size = 200
    nodes = world.mesh(size)
    period = PERIOD * size / SLOWER_BEYOND
    assert most_sent(world, nodes) <= BYTES[size]
    told = {peer.arrivals.period for node in nodes for peer in node.membership._members.peers.values()}
    assert told == {round(period, 3)}, f"told of heartbeats each {told} s"
    world.crash(nodes[-1], fin=False)
    within = 7 * period
    assert world.run(within, lambda: everyone_holds(nodes[:-1], nodes[-1], Status.DEAD)), f"not known after {within} s"
