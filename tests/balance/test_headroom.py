import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from mesh.balance.headroom import CACHE_SIZE, RESERVE, HeadroomCache
from mesh.balance.load import shortage
from mesh.config.weight import LIMITS
from mesh.gossip.member import Load
from mesh.gossip.tables import Tables
from tests.balance.fleet import LOADS, node

ROOMY, CROWDED, FULL = (Load(tx_bps=sends, capacity_bps=1000) for sends in (100, 880, 900))
UNHEALTHY = Load(ill="disk is full")


def first_tiers(headroom, *loads):
    members = {member.id: member for member in (node(number, load=load) for number, load in enumerate(loads))}
    found = {member.id: tier for member, tier in headroom.first_tiers(members, members)}
    return [found[id] for id in members]


@pytest.mark.parametrize(
    "load, tier",
    [
        (ROOMY, 0),
        (CROWDED, 1),
        (UNHEALTHY, 2),
        (replace(CROWDED, ill="disk is full"), 2),
        (FULL, 3),
        (replace(FULL, ill="disk is full"), 3),
        (replace(UNHEALTHY, usable=False), 3),
        (Load(players=97), 1),
        (Load(players=100), 3),
    ],
)
def test_the_first_tier_of_a_node_follows_from_its_load(load, tier):
    assert first_tiers(HeadroomCache({**LIMITS, "players": 100}), load) == [tier]


def test_a_new_report_replaces_the_remembered_tier():
    headroom = HeadroomCache()
    assert [first_tiers(headroom, *loads) for loads in ((ROOMY, FULL), (ROOMY, FULL), (FULL, CROWDED))] == [
        [0, 3],
        [0, 3],
        [3, 1],
    ]


def test_a_zone_is_full_until_one_of_its_nodes_has_room_or_leaves_it():
    headroom, tables = (
        HeadroomCache(),
        Tables("", [node(1, "fra", load=FULL), node(2, "fra", load=FULL), node(3, "lon", load=UNHEALTHY)]),
    )
    assert [headroom.full(zone, tables) for zone in ("fra", "lon", "ams")] == [True, False, True]
    tables.set_member(node(2, "fra", load=CROWDED))
    assert not headroom.full("fra", tables)
    tables.set_member(node(2, "fra", load=FULL))
    assert headroom.full("fra", tables)
    tables.set_member(node(4, "fra", load=ROOMY))
    assert not headroom.full("fra", tables)
    tables.forget_member(node(4).id)
    assert headroom.full("fra", tables)
    tables.set_member(node(3, "fra", load=UNHEALTHY))
    assert [headroom.full(zone, tables) for zone in ("fra", "lon")] == [False, True]
    for number in (1, 2, 3):
        tables.forget_member(node(number).id)
    assert tables.written == {}


def test_the_cache_does_not_grow_with_nodes_that_have_left():
    headroom = HeadroomCache()
    for _ in range(2):
        first_tiers(headroom, *[ROOMY] * (CACHE_SIZE + 10))
    assert len(headroom._tiers) <= CACHE_SIZE


@given(st.lists(LOADS, max_size=20))
def test_the_first_tier_is_the_first_one_without_a_shortage(loads):
    for load, tier in zip(loads, first_tiers(HeadroomCache(), *loads), strict=True):
        reserved = {**LIMITS, "bandwidth": LIMITS["bandwidth"] * (1 - RESERVE)}
        able = [
            not shortage(load, reserved, False),
            not shortage(load, LIMITS, False),
            not shortage(load, LIMITS, True),
        ]
        assert tier == (able.index(True) if True in able else 3)
