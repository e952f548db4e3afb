import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.balance.request import Action
from mesh.balance.scorer import roles, weights
from mesh.balance.term import LOAD_TERMS
from mesh.config.section import BalanceConfig
from mesh.config.weight import POLICIES, WEIGHTS
from mesh.gossip.member import Link, Load, Status
from mesh.gossip.tables import Tables
from tests.balance.fleet import CONFIG, LOADS, PLAY, lead, node, replica, scorer
from tools.testbed.replace import replace

A, B = node(1), node(2)


def test_every_node_that_holds_the_stream_has_a_role():
    tables = Tables(A.id, [A, B], [lead(A), replica(A, B), replica(B, A)])
    assert roles("live/x", tables) == {A.id: "leader", B.id: "replica"}
    assert roles("live/y", tables) == {}


@pytest.mark.parametrize("policy", POLICIES)
def test_a_policy_is_a_set_of_weights(policy):
    weighted = weights(BalanceConfig(policy=policy), PLAY)
    assert weighted == (POLICIES[policy] or {name: weight for name, weight in WEIGHTS.items() if weight})


def test_configured_weights_replace_the_defaults():
    weighted = weights(BalanceConfig(weights={"zone": 3.0, "rtt": 0.0}), PLAY)
    assert weighted["zone"] == 3
    assert "rtt" not in weighted
    assert weighted["cost"] == WEIGHTS["cost"]


def test_for_a_publisher_the_asked_node_counts_instead_of_the_stream():
    weighted = weights(CONFIG, replace(PLAY, action=Action.PUBLISH))
    assert "stream" not in weighted
    assert weighted["asked"] == WEIGHTS["stream"]


def test_for_a_publisher_streams_count_instead_of_players():
    weighted = weights(CONFIG, replace(PLAY, action=Action.PUBLISH))
    assert "players" not in weighted and weighted["streams"] == WEIGHTS["players"]


def test_a_session_ignores_the_terms_that_change_with_every_heartbeat():
    weighted = weights(CONFIG, replace(PLAY, sid="s"))
    assert weighted == {name: weight for name, weight in weights(CONFIG, PLAY).items() if name not in LOAD_TERMS}


def bandwidth_term(now, born):
    """The term `bandwidth` of a node that sends 90 of 900 b/s, scored by a node that started at time 0."""
    new = replace(B, born=born, load=Load(tx_bps=90, capacity_bps=1000))
    return scorer(PLAY, Tables(A.id, [A, new], [lead(A)]), BalanceConfig(ramp_s=60), now)(new).terms["bandwidth"]


def test_a_new_node_may_use_a_growing_share_of_its_capacity():
    shares = [bandwidth_term(now, born=100.0) for now in (100.0, 106.0, 130.0, 160.0, 900.0)]
    assert shares == [1.0, 1.0, pytest.approx(0.2), pytest.approx(0.1), pytest.approx(0.1)]


def test_a_mesh_that_has_just_started_needs_no_slow_start():
    assert bandwidth_term(now=3.0, born=0.0) == bandwidth_term(now=3.0, born=-1.0) == pytest.approx(0.1)
    assert bandwidth_term(now=3.0, born=1.5) == pytest.approx(0.2)


def test_a_rejected_node_gets_a_score_only_for_an_explanation():
    draining = replace(B, status=Status.DRAINING)
    score_node = scorer(PLAY, Tables(A.id, [A, draining], [lead(A)]))
    plain = score_node(draining)
    assert (plain.rejection, plain.terms) == ("is draining", {})
    explained = score_node.explained(plain)
    assert (explained.rejection, explained.terms["stream"]) == ("is draining", 1)
    able = score_node(A)
    assert score_node.explained(able) is able


@given(LOADS, st.sampled_from("xyz"), st.sampled_from("xyz"), st.floats(0, 500), st.booleans())
def test_no_node_has_a_better_score_than_the_bound_of_its_zone(load, zone, there, rtt_ms, holds):
    far = node(2, there, load=load)
    near = node(1, zone, links={far.id: Link(rtt_ms, 0)})
    score_node = scorer(PLAY, Tables(near.id, [near, far], [lead(far if holds else near)]))
    assert score_node.explained(score_node(far)).score >= score_node.bound(there)
