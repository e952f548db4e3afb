import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.balance.replication import replica_nodes
from mesh.config.pattern import StreamPolicy
from mesh.config.weight import LIMITS
from mesh.gossip.member import Load, Member, NodeMetadata, Replica, Status
from mesh.gossip.tables import Tables
from tools.testbed.replace import replace

FULL = Load(mem=1.0)


def member(name, zone="", status=Status.ALIVE, load=None):
    return Member(
        NodeMetadata(name, name, zone, "instance", 1, ("10.0.0.1",), 1, 2, 3, 4, 5, 1), status, load or Load()
    )


def tables(*members, held=()):
    entries = [Replica(node, "live/x", 1, "me", ("me",)) for node in held]
    return Tables("me", [member("me", "fra"), *members], entries)


# The nodes, those that hold the stream already, the policy, and the nodes chosen for replicas.
CASES = {
    "the policy asks for no replica": ([member("a")], (), StreamPolicy(), []),
    "another zone is preferred": ([member("a", "fra"), member("b", "ams")], (), StreamPolicy(1), ["b"]),
    "the leader's own zone comes second": ([member("a", "fra"), member("b", "ams")], (), StreamPolicy(2), ["b", "a"]),
    "more replicas than nodes": ([member("a", "fra")], (), StreamPolicy(3), ["a"]),
    "a node that holds the stream is preferred": ([member(n, "ams") for n in "abcdef"], ("e",), StreamPolicy(1), ["e"]),
    "another zone counts for more than holding the stream": (
        [member("a", "fra"), member("b", "ams")],
        ("a",),
        StreamPolicy(1),
        ["b"],
    ),
    "one replica in each zone": ([member("a", "ams"), member("b", "ber")], (), StreamPolicy(0, ("*",)), ["a", "b"]),
    "one replica in each named zone that exists": (
        [member("a", "ams"), member("b", "ber")],
        (),
        StreamPolicy(0, ("ber", "no")),
        ["b"],
    ),
    "the leader's zone needs no replica": ([member("a", "fra"), member("b", "ams")], (), StreamPolicy(0, ("fra",)), []),
    "preloaded replicas count towards the total": (
        [member("a", "ams"), member("b", "ber")],
        (),
        StreamPolicy(1, ("ber",)),
        ["b"],
    ),
    "a suspect node is passed over": (
        [member("a", "ams", Status.SUSPECT), member("b", "fra")],
        ("a",),
        StreamPolicy(1),
        ["b"],
    ),
    "a full node is passed over": (
        [member("a", "ams", load=FULL), member("b", "fra")],
        (),
        StreamPolicy(1, ("ams",)),
        ["b"],
    ),
}


@pytest.mark.parametrize(("members", "held", "policy", "chosen"), CASES.values(), ids=CASES)
def test_replica_nodes(members, held, policy, chosen):
    assert list(replica_nodes("live/x", tables(*members, held=held), policy)) == chosen


def test_a_node_that_is_full_by_the_configured_limits_is_passed_over():
    members = [member("a", "ams", load=Load(players=500)), member("b", "ber")]
    for limits, chosen in ((LIMITS, "a"), ({**LIMITS, "players": 100}, "b")):
        assert replica_nodes("live/x", tables(*members, held=("a",)), StreamPolicy(1), limits) == (chosen,)


def test_a_node_that_failed_to_get_a_replica_is_passed_over():
    members = [member("a", "ams"), member("b", "ams"), member("c", "fra")]
    failed = []
    while left := replica_nodes("live/x", tables(*members), StreamPolicy(1, ("ams",)), failed=failed):
        failed += left
    assert sorted(failed[:2]) == ["a", "b"] and failed[2:] == ["c"]


@given(
    st.dictionaries(st.text("abcdefgh", min_size=1, max_size=4), st.sampled_from(["fra", "ams", "ber"])),
    st.integers(0, 9),
)
def test_replicas_spread_over_zones_and_stay_where_they_are_when_other_nodes_leave(nodes, count):
    members = [member(name, zone) for name, zone in nodes.items()]
    kept = replica_nodes("live/x", tables(*members), StreamPolicy(count))
    assert len(kept) == len(set(kept)) == min(count, len(nodes))
    beyond = {nodes[name] for name in kept} - {"fra"}
    assert len(beyond) == min(count, len(set(nodes.values()) - {"fra"}))
    assert replica_nodes("live/x", tables(*members, held=kept), StreamPolicy(count)) == kept
    gone = [m for m in members if m.id not in kept[:1]]
    assert set(kept[1:]) <= set(replica_nodes("live/x", tables(*gone, held=kept), StreamPolicy(count)))


def test_workers_of_one_host_hold_no_replicas_for_each_other():
    """They would be lost together."""
    me, a, b, c = [
        replace(it, metadata=replace(it.metadata, host=host * 16))
        for it, host in zip([member("me", "fra"), *map(member, "abc")], "0011", strict=True)
    ]
    chosen = replica_nodes("live/x", Tables("me", [me, a, b, c]), StreamPolicy(3))
    assert len(chosen) == 1 and chosen[0] in "bc"
