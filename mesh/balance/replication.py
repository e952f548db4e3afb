"""Replica placement: which nodes hold a stream although they have no players for it.

The leader calls these pure functions of the tables once a second. Nodes that hold the stream already are preferred, so
a failed node is replaced and all others stay.
"""

from collections.abc import Collection, Iterable

from mesh.balance.load import Limits, shortage
from mesh.balance.ring import rank
from mesh.config.pattern import EVERYWHERE, StreamPolicy
from mesh.config.weight import LIMITS
from mesh.gossip.member import Member, Status
from mesh.gossip.tables import Tables


def replica_nodes(
    stream: str, tables: Tables, policy: StreamPolicy, limits: Limits = LIMITS, failed: Collection[str] = ()
) -> tuple[str, ...]:
    """The nodes that should hold replicas: one in each zone of `policy.preload`, and `policy.replicas` in total.

    This node, the leader, does not count. The `failed` nodes were asked before and got no replica.
    """
    if not policy.preload and not policy.replicas:
        return ()
    me = tables.members[tables.me]
    members = [member for member in tables.members.values() if member.id not in failed]
    chosen: list[Member] = []
    for zone in sorted(zone for zone in tables.zones if zone in policy.preload or EVERYWHERE in policy.preload):
        inside = [tables.members[id] for id in tables.zones[zone] if id not in failed]
        if zone != me.zone and (best := best_replica(stream, tables, inside, limits)):
            chosen.append(best)
    while len(chosen) < policy.replicas:
        covered = {me.zone, *(member.zone for member in chosen)}
        held = [me, *chosen]  # a replica on another worker of the same host would be lost with the host
        rest = [member for member in members if not any(member is it or member.is_beside(it) for it in held)]
        elsewhere = [member for member in rest if member.zone not in covered]
        best = best_replica(stream, tables, elsewhere, limits) or best_replica(stream, tables, rest, limits)
        if best is None:
            break
        chosen.append(best)
    return tuple(member.id for member in chosen)


def best_replica(stream: str, tables: Tables, members: Iterable[Member], limits: Limits = LIMITS) -> Member | None:
    """The best of these nodes to hold a replica of the stream; None if none of them has room."""
    held = tables.holders(stream)
    able = [m for m in members if m.id != tables.me and m.status == Status.ALIVE and not shortage(m.load, limits)]
    return min(able, key=lambda member: (member.id not in held, rank(stream, member.id)), default=None)
