"""What a node does with a replica that has no players: how long it keeps it, and whether its followers can bypass it.

Relay trees grow as players arrive. These two pure functions of the tables shrink them again when players leave.
"""

from msgspec.structs import replace

from mesh.balance.load import shortage
from mesh.balance.locality import cost, highest_cost
from mesh.balance.upstream import DEFAULTS
from mesh.config.section import BalanceConfig
from mesh.gossip.member import Member, Status
from mesh.gossip.tables import Tables

MIN_LINGER_S = 2.0
"""Seconds that even the most expensive replica is kept: the player may only be reloading its page."""


def linger_s(stream: str, tables: Tables, longest: float, config: BalanceConfig = DEFAULTS) -> float:
    """For how many seconds this node keeps fetching the stream: `longest` if the traffic is free, else less."""
    own = tables.holders(stream).get(tables.me)
    upstream = tables.members.get(own.upstream) if own else None
    if upstream is None:
        return longest
    share = cost(upstream.zone, tables.members[tables.me].zone, config.cost) / highest_cost(config.cost)
    return max(longest * (1 - share), min(longest, MIN_LINGER_S))


def bypass(stream: str, tables: Tables, config: BalanceConfig = DEFAULTS) -> str:
    """The node from which this node's followers should fetch instead: its own upstream, if that costs less; else "".

    At equal cost only a single follower moves, so that the upstream serves no more nodes than before.
    """
    replicas, members = tables.replicas(stream), tables.members
    own = next((replica for replica in replicas if replica.node == tables.me), None)
    upstream = members.get(own.upstream) if own else None
    followers = [members[replica.node] for replica in replicas if replica.upstream == tables.me]
    if not followers or upstream is None or upstream.status != Status.ALIVE:
        return ""

    def price(source: Member, target: Member) -> float:
        return cost(source.zone, target.zone, config.cost)

    here, lead = members[tables.me], tables.leader(stream)
    direct = sum(price(upstream, follower) for follower in followers)
    relayed = price(upstream, here) + sum(price(here, follower) for follower in followers)
    added_bps = (len(followers) - 1) * 1000 * lead.kbps if lead else 0
    load = replace(upstream.load, tx_bps=upstream.load.tx_bps + added_bps)
    return "" if (direct, len(followers)) > (relayed, 1) or shortage(load, config.limits) else upstream.id
