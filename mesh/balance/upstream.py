"""upstreams(): the nodes from which this node can fetch a stream, the best first.

This is a pure function of the tables, which scores nodes by the same terms as place(). The relay trees that result
branch before a node has too many followers. Where traffic between zones costs anything, a stream enters each zone only
once: of several nodes in a zone that fetch it from outside, the one with the lowest hash continues, and the others
fetch from inside the zone. All nodes compute the same hashes, so two nodes never choose each other.
"""

from collections import Counter
from collections.abc import Container, Mapping
from itertools import chain, islice
from operator import attrgetter

from mesh.balance.load import shortage
from mesh.balance.locality import cost, highest_cost, link
from mesh.balance.ring import rank, rotated
from mesh.balance.term import NodeFeatures, score, values
from mesh.config.section import BalanceConfig
from mesh.gossip.member import Member, Replica, Status
from mesh.gossip.tables import Tables

MAX_CANDIDATES = 12
"""How many nodes are scored: the leader first, then nodes of this node's zone."""
HYSTERESIS = 1.0
"""How much better than the current upstream another node must score to replace it: about the weight of one hop."""
DEFAULTS = BalanceConfig()


def upstreams(
    stream: str, tables: Tables, excluded: Container[str] = (), config: BalanceConfig = DEFAULTS
) -> tuple[str, ...]:
    """The possible upstreams of this node, the best first: not itself, its own followers, or the `excluded` nodes."""
    holders, lead, me = tables.holders(stream), tables.leader(stream), tables.members[tables.me]
    own, leader = holders.get(me.id), lead.node if lead else ""
    current = own.upstream if own else ""
    children = Counter(map(attrgetter("upstream"), holders.values()))
    children[current] -= 1
    max_cost = highest_cost(config.cost)
    entrance = _entrance(stream, holders, tables) if current in tables.members else ""

    def able(member: Member) -> bool:
        replica = holders.get(member.id)
        path = (*replica.path, replica.upstream) if replica and member.id != leader else ()
        allowed = member.zone != me.zone or not entrance or (entrance in (member.id, *path) and entrance != me.id)
        return member.status.reachable and me.id not in (member.id, *path) and member.id not in excluded and allowed

    def order(member: Member) -> tuple[bool, int, str]:
        replica, way = holders.get(member.id), link(me, member)
        features = NodeFeatures(
            load=member.load,
            limits=config.limits,
            cost=cost(member.zone, me.zone, config.cost) / max_cost,
            rtt_ms=way.rtt_ms,
            loss=way.loss,
            jitter_ms=way.jitter_ms,
            depth=len(replica.path) - member.is_beside(me) if replica and member.id != leader else 0,
            children=children[member.id],
        )
        total = score(values(features, config.supply), config.supply) - HYSTERESIS * (member.id == current)
        last = member.status is not Status.ALIVE or bool(shortage(member.load, config.limits))
        return last, round(total / (config.margin or 1e-6)), rank(me.id, member.id)

    near = (node for node in rotated(tables.zones[me.zone], me.id) if node in holders and node != leader)
    far = (
        node for node in holders if node != leader and node in tables.members and tables.members[node].zone != me.zone
    )
    members = (tables.members[node] for node in chain([leader] if lead else [], near, far))
    candidates = [*islice(filter(able, members), MAX_CANDIDATES)]
    if len(candidates) > 1:
        candidates.sort(key=order)
    return tuple(member.id for member in candidates)


def alternates(stream: str, tables: Tables, config: BalanceConfig = DEFAULTS) -> tuple[str, ...]:
    """All living nodes that may have newer frames: `upstreams` first, then unreachable ones and others."""
    leaders = (lead.node for lead in tables.leads(stream))
    nodes = dict.fromkeys((*upstreams(stream, tables, (), config), *leaders, *tables.holders(stream)))
    return tuple(node for node in nodes if node != tables.me and tables.members[node].status.living)


def _entrance(stream: str, holders: Mapping[str, Replica], tables: Tables) -> str:
    """The node through which the stream should enter this node's zone; "" if this node does not fetch from outside."""
    zone = tables.members[tables.me].zone

    def fetches_from_outside(node: str) -> bool:
        replica = holders.get(node)
        upstream = tables.members.get(replica.upstream) if replica else None
        return upstream is not None and upstream.zone != zone and tables.members[node].status.reachable

    if not fetches_from_outside(tables.me):
        return ""
    return min(filter(fetches_from_outside, tables.zones[zone]), key=lambda node: rank(stream, node))
