"""Relaying: nodes that fetch a stream from each other never form a ring for long.

There are no media connections here: a follower learns the path of its upstream from the entries of that node. The rules
for choosing upstreams and for rejecting paths are those of real nodes.
"""

from mesh.balance.upstream import upstreams
from mesh.gossip.member import Lead, LeadState, Replica
from mesh.relay.message import Opened
from tools.testbed.sim.network import Weather
from tools.testbed.sim.process import Process
from tools.testbed.sim.property import holds, others, publish
from tools.testbed.sim.world import World, agree

STREAM = "live/x"
LOOK_S = 0.1
"""Average time between two checks of a follower, in seconds."""
QUIET_S = 8.0
"""Seconds after the last failure in which the relays must be correct again."""


def path_of(node: Process, upstream: str) -> tuple[str, ...] | None:
    """The nodes from the leader to an upstream, as `node` knows them; None if the upstream has dropped the stream."""
    tables = node.membership.tables
    lead = tables.leader(STREAM)
    if lead and lead.node == upstream:
        return (upstream,)
    return next(((*held.path, upstream) for held in tables.replicas(STREAM) if held.node == upstream), None)


def follow(world: World, node: Process, upstream: str = "") -> None:
    """Keep an upstream while its path is valid, or choose one of the best two others; repeat this regularly."""
    tables = node.membership.tables
    lead = tables.leader(STREAM)
    if not node.alive:
        return
    found = () if lead and lead.node == node.id else upstreams(STREAM, tables)
    if not good(node, found, upstream):
        best = [other for other in found if good(node, found, other)][:2]
        upstream = world.random.choice(best) if best else ""
    if upstream:
        publish(node, Replica(node.id, STREAM, 1, upstream, path_of(node, upstream) or ()))
    else:
        node.do(lambda membership, now: membership.delete(f"r/{STREAM}"))
    world.after(LOOK_S * world.random.uniform(0.5, 1.5), follow, world, node, upstream)


def good(node: Process, found: tuple[str, ...], upstream: str) -> bool:
    """Whether a node can fetch from this upstream. The upstream's path must not contain the node itself."""
    path = path_of(node, upstream)
    return upstream in found and path is not None and not Opened(STREAM, 1, None, path).forms_loop(node.id)


def begin(node: Process, epoch: int) -> None:
    publish(node, Lead(node.id, STREAM, epoch, LeadState.LIVE))


@holds(Weather(latency=(0.0002, 0.02), loss=0.02, drop=0.05), every=2)
def relays_end_at_the_leader(world: World) -> None:
    """P16: after new leaders, deaths and failed links, all nodes get the stream from the leader, without a ring."""
    nodes = world.mesh(7)
    leader = nodes[0]
    begin(leader, 1)
    for node in nodes:
        follow(world, node)
    for epoch in range(2, 6):
        world.run(world.random.uniform(0.1, 2))
        match world.random.randrange(3):
            case 0:
                leader = world.random.choice(nodes)
                begin(leader, epoch)
            case 1 if len(nodes) > 4:
                victim = world.random.choice(others(nodes, leader))
                nodes.remove(victim)
                world.crash(victim, fin=world.random.random() < 0.5)
            case _:
                world.cut(*[[node] for node in world.random.sample(nodes, 2)])
    world.heal()
    world.run(QUIET_S)
    assert agree(nodes), "not equal"
    upstream_of = {held.node: held.upstream for held in leader.membership.tables.replicas(STREAM)}
    for node in others(nodes, leader):
        seen, at = [node.id], upstream_of.get(node.id)
        while at is not None and at not in seen:
            seen, at = [*seen, at], upstream_of.get(at)
        assert seen[-1] == leader.id and at is None, f"n{node.key} is fed by {[id[:6] for id in seen[1:]]}, then {at}"
