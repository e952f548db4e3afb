"""Settings of placement: the weights of the terms in a node's score, and the limits at which a node is full."""

from collections.abc import Collection, Mapping
from typing import Annotated, Any

from mesh.config.rule import Rule, between, matches, one_of

WEIGHTS: Mapping[str, float] = {
    "zone": 100.0,
    "cost": 30.0,
    "rtt": 30.0,
    "stream": 10.0,
    "room": 10.0,
    "young": 5.0,
    "loss": 5.0,
    "jitter": 2.0,
    "bandwidth": 1.0,
    "cpu": 1.0,
    "lag": 1.0,
    "players": 0.5,
    "memory": 0.2,
    "streams": 0.0,
    "depth": 0.0,
    "draw": 0.0,
}
"""The weight of each term in a node's score, for clients.

Terms are from 0 to 1, so one that weighs more than all lighter ones together has priority over them.
"""
SUPPLY: Mapping[str, float] = {
    "cost": 100.0,
    "room": 20.0,
    "rtt": 20.0,
    "loss": 20.0,
    "depth": 8.0,
    "children": 4.0,
    "jitter": 2.0,
    "bandwidth": 1.0,
}
"""The weight of each term for a node that needs an upstream."""

POLICIES: Mapping[str, Mapping[str, float]] = {
    "weighted": {},
    "cpuload": {"cpu": 10},
    "bandwidth": {"bandwidth": 10},
    "players": {"players": 10},
    "streams": {"streams": 10},
    "region": {"zone": 10},
    "rtt": {"rtt": 10},
    "cost": {"cost": 10},
    "random": {"draw": 10},
}
"""The weights that each policy uses instead of `balance.weights`; `weighted` uses those."""
ALIASES = {
    "any": "random",
    "sysload": "cpuload",
    "clients": "players",
    "bytespersec": "bandwidth",
    "regionaware": "region",
}
"""Names of the same policies in other servers."""
ALGORITHMS = ("lowest", "twochoice")

LIMITS: Mapping[str, float] = {"cpu": 0.95, "memory": 0.95, "bandwidth": 0.9, "lag_ms": 500.0, "players": 0.0}
RANGES = {"cpu": (0.1, 1.0), "memory": (0.1, 1.0), "bandwidth": (0.1, 1.0), "lag_ms": (10, 10_000), "players": (0, 1e5)}


Range = tuple[float, float]
WEIGHT: Range = (0, 1000)


def _numbers(expected: str, ranges: Mapping[str, Range]) -> Rule:
    """A rule for a table of numbers, each in the range that `ranges` has for its name."""

    def read(entry: tuple[str, Any]) -> tuple[str, float]:
        name, number = entry
        if name not in ranges:
            raise ValueError
        return name, between(*ranges[name])(number)

    return Rule(dict, expected, read)


def _weights(terms: Collection[str]) -> Rule:
    return _numbers(f"a number from 0 to 1000 for {', '.join(terms)}", dict.fromkeys(terms, WEIGHT))


def _policy(name: str) -> str:
    return matches("|".join(POLICIES))(ALIASES.get(name, name))


Policy = Annotated[str, Rule(str, f"one of {', '.join(POLICIES)}", _policy)]
Algorithm = Annotated[str, one_of(*ALGORITHMS)]
Margin = Annotated[float, Rule(float, "a number from 0 to 1000", between(*WEIGHT))]
Weights = Annotated[Mapping[str, float], _weights(WEIGHTS)]
Supply = Annotated[Mapping[str, float], _weights(SUPPLY)]
Limits = Annotated[
    Mapping[str, float],
    _numbers(", ".join(f"{least:g} to {most:g} for {name}" for name, (least, most) in RANGES.items()), RANGES),
]
