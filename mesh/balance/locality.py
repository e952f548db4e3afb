"""Distances between clients and nodes: zones, the cost of traffic between them, and round trips between nodes.

A zone is a name that the operator gives to nodes and clients. The empty name "" is a zone like any other.
"""

import ipaddress
from collections.abc import Iterable

from mesh.config.zone import Costs, Zones, prefix
from mesh.gossip.member import Link, Member
from mesh.gossip.tables import Tables

UNMEASURED_NEAR, UNMEASURED_FAR = Link(0.0, 0.0), Link(200.0, 0.0)
"""The assumed link between two nodes that have not measured it: within one zone, and between two zones."""


def zone_of(ip: str, zones: Zones, places: Iterable[str] = ()) -> str:
    """The zone of an address; "" if it is unknown.

    The longest matching network in `zones` decides, or else the first of `places` (city, country, continent) in it.
    """
    if not zones:
        return ""
    try:
        address = ipaddress.ip_address(ip.partition("%")[0])
    except ValueError:
        return ""
    if isinstance(address, ipaddress.IPv6Address):
        address = address.ipv4_mapped or address
    networks = (prefix(address, length) for length in range(address.max_prefixlen, -1, -1))
    return next((zones[key] for keys in (networks, places) for key in keys if key in zones), "")


def cost(source: str, target: str, costs: Costs) -> float:
    """The cost of traffic from one zone to another, in the operator's units.

    If only the opposite direction has one, that is used. If neither has, it is 0 within a zone and 1 between zones.
    """
    directions = (source, target), (target, source)
    return next((costs[direction] for direction in directions if direction in costs), float(source != target))


def highest_cost(costs: Costs) -> float:
    """The cost of the most expensive traffic between any two zones."""
    return max([1.0, *costs.values()])


def client_zone(zone: str, tables: Tables) -> str:
    """The zone of a client: `zone` if it is known, or else the zone of this node, which the client has asked."""
    return zone or tables.members[tables.me].zone


def observer(zone: str, tables: Tables) -> Member:
    """The node that represents a zone when distances are measured: one of that zone, or else this node."""
    me = tables.members[tables.me]
    inside = (tables.members[node] for node in tables.zones.get(zone, ()))
    return me if me.zone == zone else next((member for member in inside if member.status.living), me)


def link(near: Member, far: Member) -> Link:
    """The link between two nodes as either of them has measured it, or else an assumed one."""
    measured = near.links.get(far.id) or far.links.get(near.id)
    return measured or (UNMEASURED_NEAR if near.zone == far.zone else UNMEASURED_FAR)
