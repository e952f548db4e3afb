"""Zones: the networks and places that belong to each, and the cost of traffic between them."""

import ipaddress
import re
from collections.abc import Mapping
from typing import Annotated, Any

from mesh.config.rule import WORD, Rule, between, matches

Prefix = tuple[int, int, int]
"""A network: the IP version, the prefix length, and that many leading bits of the address."""

PLACE = r"city:[^\0\n]+|country:[A-Z]{2}|continent:[A-Z]{2}"
"""Places as `mesh.net.live.geoip` names them; a city has its English name."""
MAX_COST = 1e6


def prefix(ip: ipaddress.IPv4Address | ipaddress.IPv6Address, length: int) -> Prefix:
    """The network with this prefix length that contains an address."""
    return ip.version, length, int(ip) >> (ip.max_prefixlen - length)


def _zone(entry: tuple[str, Any]) -> tuple[Prefix | str, str]:
    place, zone = entry
    zone = matches(WORD)(zone)
    if re.fullmatch(PLACE, place):
        return place, zone
    network = ipaddress.ip_network(place)
    return prefix(network.network_address, network.prefixlen), zone


def _cost(entry: tuple[str, Any]) -> tuple[tuple[str, str], float]:
    way, cost = entry
    ends = re.fullmatch(f"({WORD})>({WORD})", way)
    if not ends:
        raise ValueError
    return (ends[1], ends[2]), between(0, MAX_COST)(cost)


Zones = Annotated[
    Mapping[Prefix | str, str],
    Rule(
        dict, 'a zone for a network like "10.1.0.0/16" or a place: "city:Berlin", "country:DE", "continent:EU"', _zone
    ),
]
Costs = Annotated[
    Mapping[tuple[str, str], float], Rule(dict, 'a number from 0 to 1000000 for two zones like "fra>ams"', _cost)
]
