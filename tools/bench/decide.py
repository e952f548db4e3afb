"""Measures the CPU time of placement decisions, with any number of nodes and streams in the tables."""

import time
from collections.abc import Callable
from itertools import accumulate
from random import Random
from statistics import median, quantiles
from unittest import mock

import click

from mesh.balance.headroom import HeadroomCache
from mesh.balance.placement import place
from mesh.balance.request import Action, Request
from mesh.balance.ring import rank
from mesh.balance.upstream import upstreams
from mesh.config.section import BalanceConfig
from mesh.gossip.member import Lead, LeadState, Link, Load, Member, NodeMetadata, Replica, Status
from mesh.gossip.tables import Tables
from tools.bench.table import tell
from tools.testbed.replace import replace

CAPACITY_BPS = 1_000_000_000
CONFIG = BalanceConfig(ramp_s=0)
REPORTS = 2
"""Nodes that report a new load between two decisions, as when 1,000 nodes report each second and 500 players arrive."""
REQUESTS: dict[str, Callable[[str], Request]] = {
    "a player": Request,
    "a player of another zone": lambda stream: Request(stream, zone="z1"),
    "a player with a session": lambda stream: Request(stream, sid="s"),
    "an RTMP player": lambda stream: Request(stream, proto="rtmp"),
    "a publisher": lambda stream: Request(f"{stream}/new", Action.PUBLISH),
    "a player, with an explanation": lambda stream: Request(stream, explain=True),
}


@click.command()
@click.option("-n", "--nodes", default=1000, show_default=True, help="Nodes in the tables.")
@click.option("--zones", default=20, show_default=True, help="Zones of these nodes.")
@click.option("--streams", default=10_000, show_default=True, help="Streams; their popularity has a Zipf distribution.")
@click.option("--runs", default=2000, show_default=True, help="Decisions of each kind.")
def decide(nodes: int, zones: int, streams: int, runs: int) -> None:
    """How much CPU time does a placement decision take in a large mesh?"""
    random = Random(1)
    tables, headroom = crowded(nodes, zones, streams, random), HeadroomCache()
    asked = random.choices(range(streams), cum_weights=[*accumulate(1 / (n + 1) for n in range(streams))], k=runs)
    names = [f"live/{number}" for number in asked]

    def placing(request: Callable[[str], Request]) -> Callable[[str], object]:
        return lambda stream: place(request(stream), tables, CONFIG, headroom, random, 0.0)

    def report(count: int) -> None:
        for member in random.sample([*tables.members.values()], count):
            tables.set_member(replace(member, load=replace(member.load)))

    rows = [(name, *timed(placing(request), names, lambda: report(REPORTS))) for name, request in REQUESTS.items()]
    with mock.patch("mesh.balance.shortlist.SMALL_MESH", nodes):
        rows.append(("a player, without a shortlist", *timed(placing(Request), names[:100], lambda: report(REPORTS))))
    fetch = timed(lambda stream: upstreams(stream, tables, (), CONFIG), names, lambda: report(REPORTS))
    for member in [*tables.members.values()]:
        tables.set_member(replace(member, load=replace(member.load, tx_bps=CAPACITY_BPS)))
    full = timed(placing(Request), names, lambda: report(REPORTS))
    rows += [("a node that needs an upstream", *fetch), ("a player, while all nodes are full", *full)]
    tell(f"ms of CPU, {nodes:,} nodes in {zones} zones, {streams:,} streams", ("request", ">median", ">p99"), rows)


def crowded(nodes: int, zones: int, streams: int, random: Random) -> Tables:
    """Tables in which the nodes have different loads, and many nodes hold the popular streams."""
    ids = [rank("node", str(number)) for number in range(nodes)]
    links = {id: Link(random.uniform(1, 100), 0.0) for id in ids}

    def member(number: int, id: str) -> Member:
        metadata = NodeMetadata(
            id, id[:6], f"z{number % zones}", "0" * 16, 1, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1
        )
        load = Load(cpu=0.7 * random.random(), tx_bps=int(0.7 * random.random() * CAPACITY_BPS))
        return Member(metadata, Status.ALIVE, replace(load, capacity_bps=CAPACITY_BPS), links, born=-1e6)

    tables = Tables(ids[0], [member(*row) for row in enumerate(ids)])
    for number in range(streams):
        leader, *holders = random.sample(ids, min(1 + 2 * nodes // (number + 1), nodes))
        tables.set_entry(Lead(leader, f"live/{number}", 1, LeadState.LIVE))
        for holder in holders:
            tables.set_entry(Replica(holder, f"live/{number}", 1, leader, (leader,)))
    return tables


def timed(decide: Callable[[str], object], streams: list[str], before_each: Callable[[], None]) -> list[str]:
    """The median and the 99th percentile of the CPU time of these decisions, in ms."""
    times = []
    for stream in streams:
        before_each()
        began = time.thread_time()
        decide(stream)
        times.append(1000 * (time.thread_time() - began))
    return [f"{figure:.2f}" for figure in (median(times), quantiles(times, n=100)[-1])]
