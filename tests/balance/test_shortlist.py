import random

from mesh.balance.shortlist import MAX_CANDIDATES, PER_ZONE, SMALL_MESH, shortlist
from mesh.gossip.member import Link, Load
from mesh.gossip.tables import Tables
from tests.balance.fleet import PLAY, fleet, lead, node, place, replica, scorer, seen_by
from tools.testbed.replace import replace

FULL = Load(tx_bps=1000, capacity_bps=1000)
ZONES = ("fra", "ams", "lon", "nyc")


def listed(request, tables, seed=1):
    return shortlist(request, tables, scorer(request, tables), random.Random(seed))


def filled(tables, full):
    """The same tables, in which these members are full."""
    members = [replace(member, load=FULL) if full(member) else member for member in tables.members.values()]
    entries = [tables.leader("live/x"), *tables.replicas("live/x")]
    return Tables(tables.me, members, [entry for entry in entries if entry])


def test_all_nodes_of_a_small_mesh_are_candidates():
    tables = fleet(SMALL_MESH, ZONES, [lead(node(5))])
    assert len(listed(PLAY, tables)) == SMALL_MESH


def test_an_explained_decision_adds_some_full_nodes_to_the_same_candidates():
    tables = filled(fleet(400, ZONES, [lead(node(4))]), lambda member: member.zone in ("fra", "ams"))
    request = replace(PLAY, sid="s")
    found, explained = listed(request, tables), listed(replace(request, explain=True), tables)
    assert len(found) <= MAX_CANDIDATES
    assert explained[: len(found)] == found
    assert len(explained) == len(found) + MAX_CANDIDATES
    assert {candidate.rejection for candidate in explained[len(found) :]} == {"is full: sends 1,000 of 1,000 b/s"}


def test_the_asked_node_comes_first_and_is_the_only_one_for_a_pinned_client():
    tables = fleet(400, ZONES, [lead(node(4))])
    assert listed(PLAY, tables)[0].here
    assert [candidate.here for candidate in listed(replace(PLAY, via="b"), tables)] == [True]


def test_no_node_is_listed_twice():
    tables = fleet(400, ZONES, [lead(node(4)), *(replica(node(number), node(4)) for number in range(0, 400, 3))])
    nodes = [candidate.node for candidate in listed(PLAY, tables)]
    assert len(nodes) == len({*nodes})


def test_no_other_zone_is_searched_while_the_clients_own_has_room():
    tables = fleet(400, ZONES, [lead(node(4)), *(replica(node(number), node(4)) for number in range(8, 200, 4))])
    found = listed(PLAY, tables)
    assert {candidate.zone for candidate in found} == {"fra"}
    assert sum(candidate.role != "" for candidate in found[1:]) == PER_ZONE


def test_the_only_node_with_room_is_found():
    tables = filled(fleet(400, ZONES, [lead(node(4))]), lambda member: member.zone == "fra" and member.name != "n200")
    assert [candidate.node for candidate in listed(PLAY, tables) if not candidate.rejection] == [node(200).id]


def test_the_nearest_zone_with_room_is_searched_next():
    tables = filled(fleet(400, ZONES, [lead(node(4))]), lambda member: member.zone in ("fra", "ams"))
    far = {member.id: Link({"lon": 20, "nyc": 90}.get(member.zone, 1), 0) for member in tables.members.values()}
    tables.set_member(replace(tables.members[tables.me], links=far))
    assert tables.members[place(PLAY, tables).node].zone == "lon"


def test_a_session_gets_the_same_candidates_from_every_node():
    entries = [lead(node(4)), *(replica(node(number), node(4)) for number in range(8, 200, 2))]
    tables = fleet(400, ("fra",), entries)
    for sid in map(str, range(20)):
        first, second = (
            {candidate.node for candidate in listed(replace(PLAY, sid=sid), seen_by(tables, node(asked), entries))[1:]}
            for asked in (1, 3)
        )
        assert len(first & second) >= len(first) - 2
