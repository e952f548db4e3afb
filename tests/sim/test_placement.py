"""Properties of placement that hold for any tables, and for many nodes that decide at the same time."""

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.balance import placement
from mesh.balance.headroom import HeadroomCache
from mesh.balance.load import shortage
from mesh.balance.placement import Redirect, Refuse
from mesh.balance.request import Action, Request
from mesh.balance.scorer import weights
from mesh.config.section import BalanceConfig
from mesh.config.weight import ALGORITHMS, POLICIES
from mesh.gossip.member import Load, Status
from mesh.gossip.tables import Tables
from tests.balance.fleet import CONFIG, LOADS, PLAY, chosen_node, fleet, lead, node, place, replica, seen_by
from tools.testbed.replace import replace

FULL = Load(mem=0.99)


@st.composite
def meshes(draw):
    """Any tables of 1 to 6 nodes, as the first node sees them."""
    zones, status = st.sampled_from(["", "x", "y"]), st.sampled_from([Status.ALIVE] * 5 + [*Status])
    members = [node(number, draw(zones), draw(status), draw(LOADS)) for number in range(draw(st.integers(1, 6)))]
    entries = [lead(draw(st.sampled_from(members)))] if draw(st.integers(0, 5)) else []
    entries += [replica(member, members[0]) for member in members if draw(st.booleans())]
    return Tables(members[0].id, members, entries)


REQUESTS = st.builds(
    Request,
    stream=st.just("live/x"),
    action=st.sampled_from(Action),
    proto=st.sampled_from(["flv", "rtmp"]),
    zone=st.sampled_from(["", "x", "y", "mars"]),
    redirect=st.booleans(),
    sid=st.sampled_from(["", "s"]),
    explain=st.booleans(),
)
CONFIGS = st.builds(
    BalanceConfig,
    policy=st.sampled_from([*POLICIES]),
    algorithm=st.sampled_from(ALGORITHMS),
    margin=st.sampled_from([0.0, 0.2, 50.0]),
    ramp_s=st.just(0.0),
)


@given(meshes(), REQUESTS, CONFIGS)
def test_a_chosen_node_always_has_room(tables, request, config):
    taken = chosen_node(place(request, tables, config), tables)
    if taken:
        assert tables.members[taken].status == Status.ALIVE
        assert not shortage(tables.members[taken].load)
        assert taken == tables.me or not request.pinned


@given(meshes(), REQUESTS, CONFIGS)
def test_a_client_is_refused_only_if_no_node_has_room(tables, request, config):
    placement = place(request, tables, config)
    if isinstance(placement, Refuse) and placement.status == 503:
        asked = [tables.members[tables.me]] if request.pinned else tables.members.values()
        holding = {it.node for it in [*tables.leads("live/x"), *tables.replicas("live/x")]}
        able = [member for member in asked if member.status == Status.ALIVE and not shortage(member.load)]
        assert all(request.action == Action.PLAY and member.id not in holding for member in able)


@given(meshes(), meshes(), REQUESTS, CONFIGS)
def test_no_client_is_redirected_twice_even_if_tables_disagree(here, there, request, config):
    first = place(request, here, config)
    if isinstance(first, Redirect):
        second = place(replace(request, via=here.me), there, config)
        assert not isinstance(second, Redirect)


@given(meshes(), REQUESTS, CONFIGS, st.integers(0, 5), st.sampled_from(["cpu", "mem", "tx_bps", "players"]))
def test_more_load_does_not_make_a_node_the_chosen_one(tables, request, config, which, name):
    request = replace(request, sid="s")
    before = chosen_node(place(request, tables, replace(config, algorithm="lowest")), tables)
    members = [*tables.members.values()]
    loaded = members[which % len(members)]
    if loaded.id != before:
        more = getattr(loaded.load, name) + (0.5 if name in ("cpu", "mem") else 500)
        tables.set_member(replace(loaded, load=replace(loaded.load, **{name: more})))
        assert chosen_node(place(request, tables, replace(config, algorithm="lowest")), tables) != loaded.id


@given(meshes(), REQUESTS, CONFIGS)
def test_an_explained_decision_has_all_terms_and_the_rejection_of_every_node(tables, request, config):
    placement = place(replace(request, explain=True), tables, config)
    if isinstance(placement, Refuse) and placement.status != 503:
        return
    weighted = weights(config, request)
    assert {candidate.node for candidate in placement.candidates} == tables.members.keys()
    assert all(candidate.terms.keys() == weighted.keys() for candidate in placement.candidates)
    chosen = [candidate.node for candidate in placement.candidates if not candidate.rejection]
    assert chosen == ([] if isinstance(placement, Refuse) else [chosen_node(placement, tables)])


SESSIONS = [replace(PLAY, sid=str(number)) for number in range(500)]


def chosen(tables, asked):
    seen = seen_by(tables, node(asked), [*map(replica, map(node, range(1, 100)), [node(0)] * 99)])
    return [chosen_node(place(request, seen), seen) for request in SESSIONS]


def test_a_session_gets_the_same_node_from_every_node():
    tables = fleet(100)
    first, second = chosen(tables, 5), chosen(tables, 50)
    assert sum(one == other for one, other in zip(first, second, strict=True)) >= 0.97 * len(SESSIONS)
    assert max(map(first.count, first)) < 4 * len(SESSIONS) / 100


def test_few_sessions_move_when_a_node_leaves():
    tables = fleet(100)
    before = chosen(tables, 5)
    tables.forget_member(node(50).id)
    after = chosen(tables, 5)
    moved = sum(one != other for one, other in zip(before, after, strict=True))
    assert before.count(node(50).id) <= moved <= 3 * len(SESSIONS) / 100


def test_nodes_with_the_same_stale_tables_do_not_all_choose_the_same_node():
    holders = [node(number, load=Load(tx_bps=500, capacity_bps=1000)) for number in range(1, 11)]
    members = [node(0, load=FULL), *holders, *(node(number, load=FULL) for number in range(11, 40))]
    tables = Tables(members[0].id, members, [lead(holders[0]), *(replica(it, holders[0]) for it in holders[1:])])
    taken = [chosen_node(place(PLAY, tables, seed=seed), tables) for seed in range(400)]
    assert all(10 < taken.count(holder.id) < 80 for holder in holders)


def test_a_node_counts_its_own_redirected_clients_before_the_reports_do():
    idle, busy = (node(number, load=Load(tx_bps=sends, capacity_bps=1000)) for number, sends in ((1, 0), (2, 400)))
    tables = Tables(node(0).id, [node(0, load=FULL), idle, busy], [lead(idle), replica(busy, idle)])
    headroom, taken = HeadroomCache(), []
    for _ in range(60):
        placed = placement.place(PLAY, tables, CONFIG, headroom, random.Random(1), 0.0)
        headroom.inflight.add_player(tables.members[placed.node], 10, 0.0)
        taken.append(placed.node)
    assert set(taken[:10]) == {idle.id}
    assert set(taken) == {idle.id, busy.id}


def test_a_new_node_is_filled_slowly():
    config, capacity = BalanceConfig(ramp_s=60), 1000
    old = [node(number, load=Load(tx_bps=500, capacity_bps=capacity), born=-1000.0) for number in range(1, 5)]
    new = node(9, load=Load(capacity_bps=capacity), born=0.0)
    members = [node(0, load=FULL, born=-1000.0), *old, new]
    tables, seen = (
        Tables(members[0].id, members, [lead(old[0]), *(replica(it, old[0]) for it in [*old[1:], new])]),
        [],
    )
    for now in range(60):
        for seed in range(10):
            id = place(PLAY, tables, config, seed=100 * now + seed, now=float(now)).node
            member = tables.members[id]
            tables.set_member(replace(member, load=replace(member.load, tx_bps=member.load.tx_bps + 3)))
        seen.append(tables.members[new.id].load.tx_bps)
    assert all(load <= 100 + capacity * (now + 1) / 60 for now, load in enumerate(seen))
    assert seen[-1] > 300


def test_a_new_node_of_unknown_capacity_is_filled_slowly():
    config, busy = BalanceConfig(ramp_s=60), Load(cpu=0.5, players=50)
    old, new = [node(number, load=busy, born=-1000.0) for number in range(1, 5)], node(9, born=0.0)
    members = [node(0, load=FULL, born=-1000.0), *old, new]
    tables = Tables(members[0].id, members, [lead(old[0]), *(replica(it, old[0]) for it in [*old[1:], new])])

    def share(now):
        """The share of players that the new node gets at this age, in seconds."""
        placed = [place(PLAY, tables, config, seed=seed, now=now).node for seed in range(200)]
        return placed.count(new.id) / len(placed)

    assert share(3.0) < 0.15
    assert 0.35 < share(30.0) < 0.65
    assert share(61.0) == 1


@given(st.integers(0, 1 << 32))
def test_a_session_gets_the_same_node_whatever_the_loads_are(seed):
    dice = random.Random(seed)
    names = ["cpu", "mem", "loop_lag_ms"]

    def reported(number):
        return node(number, load=Load(**{name: dice.random() * 0.9 for name in names}, players=dice.randrange(200)))

    taken = []
    for _ in range(2):
        members = [reported(number) for number in range(8)]
        tables = Tables(members[0].id, members, [lead(members[0]), *(replica(it, members[0]) for it in members[1:])])
        taken.append([chosen_node(place(request, tables), tables) for request in SESSIONS[:20]])
    assert taken[0] == taken[1]


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_both_algorithms_prefer_idle_nodes(algorithm):
    members = [node(0, load=FULL), *(node(number, load=Load(cpu=number / 10)) for number in range(1, 10))]
    tables = Tables(members[0].id, members, [lead(members[1]), *(replica(it, members[1]) for it in members[2:])])
    config = replace(CONFIG, algorithm=algorithm)
    cpus = [tables.members[place(PLAY, tables, config, seed).node].load.cpu for seed in range(300)]
    assert max(cpus) == (0.3 if algorithm == "lowest" else 0.9)
    assert sum(cpus) / len(cpus) < 0.4


@pytest.mark.parametrize(
    ("name", "load"),
    [("cpuload", Load(cpu=0.5)), ("players", Load(players=500)), ("streams", Load(streams=500)),
     ("bandwidth", Load(tx_bps=500, capacity_bps=1000))],
)  # fmt: skip
def test_a_policy_considers_only_what_it_is_named_after(name, load):
    config = replace(CONFIG, policy=name)
    full_here = node(0, "fra", load=FULL)
    tables = Tables(full_here.id, [full_here, node(1, "fra", load=load), node(2, "ams")], [lead(node(1))])
    assert place(PLAY, tables, config).node == node(2).id
    assert place(PLAY, tables).node == node(1).id
