import random
from itertools import product

import pytest

from mesh.balance import placement
from mesh.balance.headroom import HeadroomCache
from mesh.balance.placement import Redirect, Refuse, Serve
from mesh.balance.request import Action, Request
from mesh.config.section import BalanceConfig
from mesh.gossip.member import Lead, LeadState, Link, Load, Member, NodeMetadata, Replica, Status
from mesh.gossip.tables import Tables
from tools.testbed.replace import replace

FULL = Load(mem=0.99)
BUSY = Load(cpu=0.7)
UNHEALTHY, UNUSABLE = Load(ill="disk is full"), Load(ill="out of file descriptors", usable=False)
WS, RTMP = {"proto": "ws"}, {"proto": "rtmp"}


def member(name, zone="", status=Status.ALIVE, load=None, links=None):
    metadata = NodeMetadata(name, name, zone, "instance", 1, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1)
    return Member(metadata, status, load or Load(), links or {})


def lead(node, state=LeadState.LIVE, epoch=1):
    return Lead(node, "live/x", epoch, state)


def replica(node):
    return Replica(node, "live/x", 1, "a", ("a",))


def tables(*members, entries=(), me="a"):
    return Tables(me, members, entries)


CONFIG = BalanceConfig(ramp_s=0)


def place(request, tables, config=CONFIG):
    return placement.place(request, tables, config, HeadroomCache(), random.Random(1), 0.0)


def ask(tables, **request):
    return place(Request("live/x", **request), tables)


def beside(member):
    """A worker of the same host as the others that this returns."""
    return replace(member, metadata=replace(member.metadata, host="0" * 16))


A, B, C = member("a"), member("b"), member("c")

# The nodes, what they hold, the request to "a", the node that serves it (or the status of the refusal), and why each
# other node was rejected.
PLAY = {
    "the leader serves its own players": ([A, B], [lead("a")], {}, "a", {"b": "does not have the stream"}),
    "a replica serves its own players": (
        [A, B],
        [lead("b"), replica("a")],
        {},
        "a",
        {"b": "is not the node that was asked"},
    ),
    "a node with the stream is better than the asked one": (
        [A, B, C],
        [lead("b")],
        {},
        "b",
        {"a": "does not have the stream"},
    ),
    "a worker keeps a player that another one of its host could serve too": (
        [beside(A), beside(B)],
        [lead("b")],
        {},
        "a",
        {"b": "is another worker of the same host"},
    ),
    "with worker ports, a player goes to the worker that has the stream": (
        [beside(A), beside(B)],
        [lead("b")],
        {"worker_ports": True},
        "b",
        {"a": "does not have the stream"},
    ),
    "a draining worker sends its players to another host": (
        [beside(replace(A, status=Status.DRAINING)), beside(B), C],
        [lead("b")],
        {"worker_ports": True},
        "c",
        {"a": "is draining", "b": "is another worker of the same host"},
    ),
    "a replica is as good as the leader": (
        [A, member("b", load=BUSY), C],
        [lead("b"), replica("c")],
        {},
        "c",
        {"b": "has a busier CPU"},
    ),
    "a zone with room keeps its players": (
        [member("a", "fra"), member("b", "ams")],
        [lead("b")],
        {},
        "a",
        {"b": "is in another zone"},
    ),
    "a replica in the zone is better than a leader in another": (
        [member("a", "fra"), member("b", "ams"), member("c", "fra")],
        [lead("b"), replica("c")],
        {},
        "c",
        {"a": "does not have the stream", "b": "is in another zone"},
    ),
    "a known zone replaces the zone of the asked node": (
        [member("a", "fra"), member("b", "ams"), member("c", "ams")],
        [lead("a"), replica("c")],
        {"zone": "ams"},
        "c",
        {"a": "is in another zone", "b": "does not have the stream"},
    ),
    "a zone without any node has no effect": (
        [member("a", "fra", links={"b": Link(35, 0)}), member("b", "ams")],
        [lead("b")],
        {"zone": "mars"},
        "b",
        {"a": "does not have the stream"},
    ),
    "another node fetches the stream if no holder has room": (
        [A, member("b", load=FULL), C],
        [lead("b")],
        {},
        "a",
        {"b": "is full: memory at 99%", "c": "is not the node that was asked"},
    ),
    "a full zone sends its players to the nearest other": (
        [member("a", "fra", load=FULL, links={"c": Link(35, 0)}), member("b", "ams"), member("c", "lon")],
        [lead("a")],
        {},
        "c",
        {"a": "is full: memory at 99%", "b": "is farther away"},
    ),
    "a draining node redirects its players": (
        [member("a", status=Status.DRAINING), B],
        [lead("a")],
        {},
        "b",
        {"a": "is draining"},
    ),
    "a draining leader still serves other nodes": ([A, member("b", status=Status.DRAINING)], [lead("b")], {}, "a", {}),
    "a replica serves players without a leader": ([A, B], [replica("b")], {}, "b", {"a": "does not have the stream"}),
    "a stalled stream can be played": ([A], [lead("a", LeadState.STALLED)], {}, "a", {}),
    "an unknown stream is not found": ([A, B], [], {}, 404, {}),
    "a claim is not a stream yet": ([A, B], [lead("b", LeadState.CLAIM)], {}, 404, {}),
    "a dead node's stream is not found": ([A, member("b", status=Status.DEAD)], [lead("b")], {}, 404, {}),
    "a stream that cannot be fetched is refused": (
        [A, member("b", status=Status.UNREACHABLE)],
        [lead("b")],
        {},
        503,
        {"a": "cannot get the stream", "b": "is unreachable"},
    ),
    "a suspect leader serves neither players nor nodes": (
        [A, member("b", status=Status.SUSPECT)],
        [lead("b")],
        {},
        503,
        {"a": "cannot get the stream", "b": "is suspect"},
    ),
    "a replica serves other nodes while the leader is suspect": (
        [A, member("b", status=Status.SUSPECT), C],
        [lead("b"), replica("c")],
        RTMP,
        "a",
        {"b": "is not the node that was asked: rtmp clients follow no redirect"},
    ),
    "a player is refused if all nodes are full": (
        [member("a", load=FULL), member("b", load=FULL)],
        [lead("b")],
        {},
        503,
        {"a": "is full: memory at 99%", "b": "is full: memory at 99%"},
    ),
    "RTMP players are not redirected": (
        [A, B],
        [lead("b")],
        RTMP,
        "a",
        {"b": "is not the node that was asked: rtmp clients follow no redirect"},
    ),
    "WebSocket players are not redirected": (
        [A, B],
        [lead("b")],
        WS,
        "a",
        {"b": "is not the node that was asked: ws clients follow no redirect"},
    ),
    "a client is redirected only once": (
        [A, B],
        [lead("b")],
        {"via": "c"},
        "a",
        {"b": "is not the node that was asked: it was redirected here"},
    ),
    "a client that asks for no redirect gets none": (
        [A, B],
        [lead("b")],
        {"redirect": False},
        "a",
        {"b": "is not the node that was asked: it asked for no redirect"},
    ),
    "a full node refuses an RTMP player": ([member("a", load=FULL), B], [lead("b")], RTMP, 503, {}),
    "a draining node refuses a redirected player": (
        [member("a", status=Status.DRAINING), B],
        [lead("b")],
        {"via": "b"},
        503,
        {},
    ),
}

PUBLISH = {
    "a publisher stays at the asked node": ([A, B], [], {}, "a", {"b": "is not the node that was asked"}),
    "a publisher is redirected to its own zone": (
        [member("a", "fra"), member("b", "ams")],
        [],
        {"zone": "ams"},
        "b",
        {"a": "is in another zone"},
    ),
    "an RTMP publisher stays at the asked node, whatever its zone": (
        [member("a", "fra"), member("b", "ams", load=BUSY)],
        [],
        {"zone": "ams", **RTMP},
        "a",
        {"b": "is not the node that was asked: rtmp clients follow no redirect"},
    ),
    "a full node redirects an HTTP publisher": (
        [member("a", load=FULL), member("b", load=BUSY), C],
        [],
        {},
        "c",
        {"a": "is full: memory at 99%", "b": "has a busier CPU"},
    ),
    "a full node redirects an HTTP publisher within the zone": (
        [member("a", "fra", load=FULL), member("b", "ams"), member("c", "fra", load=BUSY)],
        [],
        {},
        "c",
        {"b": "is in another zone"},
    ),
    "a draining node redirects an HTTP publisher": ([member("a", status=Status.DRAINING), B], [], {}, "b", {}),
    "a full node refuses an RTMP publisher": ([member("a", load=FULL), B], [], RTMP, 503, {}),
    "a draining node refuses an RTMP publisher": ([member("a", status=Status.DRAINING), B], [], RTMP, 503, {}),
    "a live stream is taken": ([A, B], [lead("b")], {}, 409, {}),
    "a live stream of this node is taken": ([A, B], [lead("a")], RTMP, 409, {}),
    "a live stream of a draining node is taken": ([A, member("b", status=Status.DRAINING)], [lead("b")], {}, 409, {}),
    "a claim does not refuse a publisher": ([A, B], [lead("b", LeadState.CLAIM)], {}, "a", {}),
    "a stalled publisher can be replaced": ([A, B], [lead("b", LeadState.STALLED)], {}, "a", {}),
    "replicas without a leader do not refuse a publisher": ([A, B], [replica("b")], {}, "a", {}),
    **{
        f"the stream of a node that is {status} is free again": (
            [A, member("b", status=status)],
            [lead("b")],
            {},
            "a",
            {},
        )
        for status in (Status.SUSPECT, Status.UNREACHABLE, Status.DEAD, Status.LEFT)
    },
}
CASES = [(name, Action.PLAY, *case) for name, case in PLAY.items()]
CASES += [(name, Action.PUBLISH, *case) for name, case in PUBLISH.items()]


@pytest.mark.parametrize(
    ("action", "members", "entries", "request_", "outcome", "rejections"),
    [c[1:] for c in CASES],
    ids=[c[0] for c in CASES],
)
def test_placement(action, members, entries, request_, outcome, rejections):
    table = tables(*members, entries=entries)
    placement = ask(table, action=action, explain=True, **request_)
    assert placement.reasons == ask(table, action=action, **request_).reasons
    match placement:
        case Serve():
            assert outcome == "a"
        case Redirect(node=node):
            assert outcome == node != "a"
        case Refuse(status=status):
            assert outcome == status
    assert placement.reasons
    assert all(placement.reasons)
    reasons = {candidate.node: candidate.rejection for candidate in placement.candidates}
    assert {node: reasons[node] for node in rejections} == rejections
    assert [node for node, reason in reasons.items() if not reason] == ([outcome] if isinstance(outcome, str) else [])


@pytest.mark.parametrize("status", [status for status in Status if status != Status.ALIVE])
def test_clients_are_redirected_to_alive_nodes_only(status):
    placement = ask(tables(A, member("b", status=status), C, entries=[lead("b"), replica("c")]))
    assert isinstance(placement, Redirect)
    assert placement.node == "c"


def test_the_reasons_name_the_chosen_node_and_what_speaks_against_the_asked_one():
    table = tables(A, B, entries=[lead("b")])
    assert ask(table).reasons == ("b leads the stream", "a does not have the stream")
    assert ask(table, proto="rtmp").reasons == ("a can fetch the stream", "rtmp clients follow no redirect")
    assert ask(tables(A, B)).reasons == ("no node has live/x",)
    assert ask(table, action=Action.PUBLISH).reasons == ("live/x is live on b",)
    assert ask(tables(member("a", load=FULL)), action=Action.PUBLISH).reasons == (
        "no node can take it: a is full: memory at 99%",
    )


@pytest.mark.parametrize("pinned", [{"proto": "rtmp"}, {"redirect": False}, {"via": "c"}])
def test_a_refused_client_that_cannot_be_redirected_learns_which_node_has_room(pinned):
    placement = ask(tables(member("a", load=FULL), B), action=Action.PUBLISH, **pinned)
    assert placement.reasons == ("a is full: memory at 99%", "b can take it")


def test_a_refused_client_learns_which_node_has_room_also_where_redirects_are_off():
    placement = place(
        Request("live/x", Action.PUBLISH), tables(member("a", load=FULL), B), replace(CONFIG, redirect=False)
    )
    assert placement.reasons == ("a is full: memory at 99%", "b can take it")


# Slightly different loads: that of "a", the asked node, and that of "b", the better one.
NEAR = {
    "cpuload": (Load(cpu=0.13), Load(cpu=0.1)),
    "bandwidth": (Load(tx_bps=13, capacity_bps=100), Load(tx_bps=10, capacity_bps=100)),
    "players": (Load(players=3), Load()),
    "streams": (Load(streams=3), Load()),
}


@pytest.mark.parametrize("name", NEAR)
def test_a_policy_distinguishes_slightly_different_nodes(name):
    worse, better = NEAR[name]
    table = tables(member("a", load=worse), member("b", load=better), entries=[replica("a"), lead("b")])
    assert getattr(place(Request("live/x"), table, replace(CONFIG, policy=name)), "node", "a") == "b"


def test_the_policy_rtt_distinguishes_steps_of_10_ms():
    links = {name: Link(rtt_ms, 0) for name, rtt_ms in (("b", 25), ("c", 12), ("d", 31))}
    members = [member("a", load=FULL, links=links), B, C, member("d")]
    placement = place(Request("live/x"), tables(*members, entries=[lead("b")]), replace(CONFIG, policy="rtt"))
    assert getattr(placement, "node", "") == "c"


def test_the_policy_random_gives_all_nodes_equal_shares():
    config, chance = replace(CONFIG, policy="random"), random.Random(1)
    table = tables(*map(member, "abcd"), entries=[lead("b")])
    placed = [placement.place(Request("live/x"), table, config, HeadroomCache(), chance, 0.0) for _ in range(800)]
    nodes = [getattr(placement, "node", "a") for placement in placed]
    assert all(150 < nodes.count(node) < 250 for node in "abcd")


# The loads of "a" and "b", the request to "a", and the node that serves it or the status of the refusal.
UNHEALTHY_CASES = {
    "a healthy node is better than an unhealthy one": (UNHEALTHY, Load(), {}, "b"),
    "an unhealthy node serves its own clients if all are unhealthy": (UNHEALTHY, UNHEALTHY, {}, "a"),
    "an unhealthy node gets clients of full nodes": (FULL, UNHEALTHY, {}, "b"),
    "an unhealthy node serves pinned clients if all others are full": (UNHEALTHY, FULL, RTMP, "a"),
    "an unhealthy node refuses pinned clients while another is healthy": (UNHEALTHY, Load(), RTMP, 503),
    "an unusable node serves no clients": (UNUSABLE, UNUSABLE, {}, 503),
    "an unhealthy node that is full serves no clients": (replace(FULL, ill="disk is full"), FULL, {}, 503),
}


@pytest.mark.parametrize("action", Action)
@pytest.mark.parametrize(("a", "b", "request_", "outcome"), UNHEALTHY_CASES.values(), ids=UNHEALTHY_CASES)
def test_an_unhealthy_node_is_the_last_choice_and_the_reasons_say_so(a, b, request_, outcome, action):
    entries = [replica("a"), replica("b")]
    placement = ask(tables(member("a", load=a), member("b", load=b), entries=entries), action=action, **request_)
    assert (placement.status if isinstance(placement, Refuse) else getattr(placement, "node", "a")) == outcome
    fallback = f"no other node can take it, although {outcome} is unhealthy: disk is full"
    assert (fallback in placement.reasons) == ({"a": a, "b": b}.get(outcome) == UNHEALTHY)


HOLDERS = [Replica(name, "live/x", 1, "x", ("x",)) for name in "bcdefghij"]
MESH = tables(*map(member, "abcdefghij"), entries=HOLDERS)


def test_equal_nodes_get_equal_shares():
    chance = random.Random(1)
    nodes = [placement.place(Request("live/x"), MESH, CONFIG, HeadroomCache(), chance, 0.0).node for _ in range(900)]
    assert all(60 < nodes.count(holder.node) < 140 for holder in HOLDERS)


def test_two_nodes_do_not_break_ties_alike():
    drawn = [
        [placement.place(Request("live/x"), MESH, CONFIG, HeadroomCache(), chance, 0.0).node for _ in range(50)]
        for chance in (random.Random(1), random.Random(2))
    ]
    assert sum(one == other for one, other in zip(*drawn, strict=True)) < 20


def test_a_client_that_stays_without_scores_would_also_stay_with_them():
    loads, queries = (
        (Load(), BUSY, FULL, UNHEALTHY, UNUSABLE),
        ({}, WS, {"via": "b"}, RTMP | {"action": Action.PUBLISH}),
    )
    stayed = []
    for load, query, own, other, entry in product(loads, queries, Status, Status, (lead("a"), lead("b"), replica("b"))):
        mesh = tables(member("a", status=own, load=load), member("b", status=other), entries=[entry])
        if placement.stays(Request("live/x", **query), mesh, CONFIG, HeadroomCache(), 0.0):
            stayed.append(ask(mesh, **query))
    assert {*map(type, stayed)} == {Serve}
