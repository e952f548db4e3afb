"""Stream patterns: settings for all streams with a key that matches a pattern like "live/*"."""

import re
from collections import ChainMap
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Annotated, Any

from msgspec import convert

from mesh.config.rule import WORD, Rule, between, matches, one_of, read_rate

ACCESS = ("open", "private", "token")
"""Which clients may publish or play: all, those at private addresses, or those with a token."""

EVERYWHERE = "*"
"""Stands for every zone."""


@dataclass(frozen=True, slots=True)
class StreamPolicy:
    """How a mesh treats one stream."""

    replicas: int = 0
    """How many nodes besides the leader hold the stream even without players."""
    preload: tuple[str, ...] = ()
    """Zones in each of which one node holds the stream even without players."""
    priority: int = 0
    """Streams with a higher priority are sent first over a link that is too slow for all of them."""
    publish: str = ""
    """Which clients may publish it, one of `ACCESS`; "" means as in `auth.publish`."""
    play: str = ""
    """Which clients may play it, one of `ACCESS`; "" means as in `auth.play`."""
    players: int = 0
    """Most players of it at one node; 0 is unlimited."""
    publisher_rate: int | None = None
    """Highest rate of its publisher in bits per second, 0 for none; None means as in `limits.publisher_rate`."""


Named = Mapping[str, Any]
"""The fields of `StreamPolicy` that are set for a pattern."""


def policy_for(stream: str, patterns: Mapping[str, Named]) -> StreamPolicy:
    """The policy for a stream. Each field comes from the first matching pattern that sets it."""
    matching = [dict(named) for pattern, named in patterns.items() if fnmatchcase(stream, pattern)]
    return StreamPolicy(**ChainMap(*matching)) if matching else DEFAULT


def _zones(zones: Any) -> tuple[str, ...]:
    return tuple(map(matches(f"{re.escape(EVERYWHERE)}|{WORD}"), convert(zones, list)))


READERS: Mapping[str, Callable[[Any], Any]] = {
    "replicas": between(0, 64, int),
    "preload": _zones,
    "priority": between(-100, 100, int),
    "publish": one_of(*ACCESS).read,
    "play": one_of(*ACCESS).read,
    "players": between(0, 1_000_000, int),
    "publisher_rate": read_rate,
}
"""How the value of each field is read; all of them raise `ValueError` or `TypeError` for a wrong one."""


def _named(entry: tuple[str, Any]) -> tuple[str, Named]:
    pattern, table = entry
    if not isinstance(table, dict) or not table.keys() <= READERS.keys():
        raise ValueError
    return pattern, {name: READERS[name](value) for name, value in table.items()}


DEFAULT = StreamPolicy()
Access = Annotated[str, one_of(*ACCESS)]
Patterns = Annotated[
    Mapping[str, Named],
    Rule(
        dict,
        'a pattern of stream keys with replicas (0 to 64), preload (zones, or ["*"]), priority (-100 to 100), '
        'publish and play (open, private or token), players (at each node) and publisher_rate (like "8Mb/s")',
        _named,
    ),
]
