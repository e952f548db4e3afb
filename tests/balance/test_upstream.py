import random

import pytest

from mesh.balance.ring import rank
from mesh.balance.upstream import DEFAULTS, alternates, upstreams
from mesh.config import load
from mesh.gossip.member import Lead, LeadState, Link, Load, Member, NodeMetadata, Replica, Status
from mesh.gossip.tables import Tables
from tools.testbed.replace import replace

FULL = Load(tx_bps=1000, capacity_bps=1000)
BUSY = Load(tx_bps=890, capacity_bps=1000)


def member(name, zone="", **more):
    return Member(NodeMetadata(name, name, zone, "instance", 1, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1), **more)


def lead(node, state=LeadState.LIVE):
    return Lead(node, "live/x", 1, state)


def replica(node, *path):
    return Replica(node, "live/x", 1, path[-1] if path else "", path)


def found(members, entries, excluded=(), config=DEFAULTS, me="a"):
    return upstreams("live/x", Tables(me, members, entries), excluded, config)


HERE, THERE = [member(name, "fra") for name in "abc"], [member(name, "ams") for name in "de"]
CHILDREN = [replica(f"r{number}", "b") for number in range(9)]

# The nodes, what they hold, and the upstreams of "a", the best first.
CASES = {
    "no node has the stream": (HERE, [], ""),
    "the leader is better than its replica": (HERE, [replica("b", "c"), lead("c")], "cb"),
    "a replica serves without a leader": (HERE, [replica("b", "x")], "b"),
    "a claim is not a stream yet": (HERE, [lead("b", LeadState.CLAIM)], ""),
    "a node does not serve itself": (HERE, [lead("a"), replica("a", "b")], ""),
    "a follower of this node cannot serve it": (HERE, [replica("b", "c", "a"), lead("c")], "c"),
    "nor can a follower of its followers": (HERE, [replica("b", "a", "c"), replica("c", "a")], ""),
    "a replica in the same zone is better than a leader in another": (
        HERE + THERE,
        [lead("d"), replica("b", "d"), replica("e", "d")],
        "bde",
    ),
    "a node with many followers is worse than one of these followers": (
        [*HERE, member("r0", "fra")],
        [lead("b"), *CHILDREN],
        ["r0", "b"],
    ),
    "a replica is better than a busy leader": (
        [member("a"), member("b", load=BUSY), member("c")],
        [lead("b"), replica("c", "b")],
        "cb",
    ),
    "a full node comes last": (
        [member("a"), member("b", load=FULL), member("c")],
        [lead("b"), replica("c", "x", "y", "z", "b")],
        "cb",
    ),
    "a draining node comes last": (
        [member("a"), member("b", status=Status.DRAINING), member("c", load=BUSY)],
        [lead("b"), replica("c", "b")],
        "cb",
    ),
    "a near node is better than a distant one": (
        [member("a", links={"b": Link(80, 0), "c": Link(1, 0)}), member("b"), member("c")],
        [lead("b"), replica("c", "b")],
        "cb",
    ),
    "a link without loss is better than one with loss": (
        [member("a", links={"b": Link(1, 0.2), "c": Link(1, 0)}), member("b"), member("c")],
        [lead("b"), replica("c", "b")],
        "cb",
    ),
    "the current upstream stays unless another is better by a hop": (
        HERE,
        [lead("b"), replica("c", "b"), replica("a", "b", "c")],
        "cb",
    ),
}


@pytest.mark.parametrize(("members", "entries", "order"), CASES.values(), ids=CASES)
def test_upstreams(members, entries, order):
    assert found(members, entries) == tuple(order)


def test_an_excluded_node_is_left_out():
    assert found(HERE, [replica("b", "c"), lead("c")], {"c"}) == ("b",)


@pytest.mark.parametrize("status", Status)
def test_only_a_reachable_node_is_an_upstream(status):
    reachable = status in (Status.ALIVE, Status.JOINING, Status.DRAINING)
    assert found([member("a"), member("b", status=status)], [lead("b")]) == (("b",) if reachable else ())


def test_cheap_traffic_is_better_than_expensive_traffic():
    config = load(None, ['balance.cost={"ams>fra" = 0.1, "nyc>fra" = 2}'], {})[0].balance
    members = [member("a", "fra"), member("b", "nyc"), member("c", "ams")]
    assert found(members, [lead("b"), replica("c", "b")], config=config) == ("c", "b")


def test_only_one_node_of_a_zone_goes_on_fetching_from_another_zone():
    entries = [lead("d"), *(replica(node, "d") for node in "abc")]
    best = {node: found(HERE + THERE, entries, me=node)[0] for node in "abc"}
    http_sessions = min("abc", key=lambda node: rank("live/x", node))
    assert best == {node: "d" if node == http_sessions else http_sessions for node in "abc"}


def test_a_tree_of_200_nodes_stays_shallow_and_balanced():
    names = [f"n{number}" for number in range(200)]
    random.Random(1).shuffle(names)
    tables = Tables("n0", [member(name) for name in names], [lead(names[0])])
    for name in names[1:]:
        tables.me = name
        best = upstreams("live/x", tables)[0]
        above = next((it.path for it in tables.replicas("live/x") if it.node == best), ())
        tables.set_entry(replica(name, *above, best))
    replicas = tables.replicas("live/x")
    assert max(len(it.path) for it in replicas) <= 4
    assert max([it.upstream for it in replicas].count(name) for name in names) <= 24


def test_a_worker_fetches_from_another_one_of_its_host_rather_than_over_the_network():
    a, b = [replace(it, metadata=replace(it.metadata, host="0" * 16)) for it in (member("a"), member("b"))]
    links = {"b": Link(0.1, 0), "c": Link(5.0, 0)}
    assert found([replace(a, links=links), b, member("c")], [lead("c"), replica("b", "c")]) == ("b", "c")


def test_an_unreachable_leader_is_the_last_alternate_and_a_dead_replica_is_none():
    members = [member("a"), member("b", status=Status.UNREACHABLE), member("c", status=Status.DEAD), member("d")]
    entries = [lead("b"), replica("a", "b", "c"), replica("c", "b"), replica("d", "b")]
    assert alternates("live/x", Tables("a", members, entries)) == ("d", "b")
