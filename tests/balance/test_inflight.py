from hypothesis import given
from hypothesis import strategies as st

from mesh.balance.inflight import EXPIRES_S, InFlight
from mesh.gossip.member import Load, Member, NodeMetadata
from tools.testbed.replace import replace

CARD = NodeMetadata("b", "b", "", "instance", 1, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1)
B = Member(CARD, load=Load(players=10, tx_bps=1000))


def reporting(players):
    return replace(B, load=replace(B.load, players=players))


def redirected(*times):
    inflight = InFlight()
    for now in times:
        inflight.add_player(B, 500, now)
    return inflight


def test_redirected_players_count_before_a_report_includes_them():
    load = redirected(0.0, 0.1).load(B, 0.2)
    assert (load.players, load.tx_bps) == (12, 2000)


def test_publishers_count_as_streams_and_as_received_bandwidth():
    inflight = redirected(0.0)
    for _ in range(2):
        inflight.add_publisher(B, 700, 0.0)
    load = inflight.load(B, 0.1)
    assert (load.players, load.tx_bps, load.streams, load.rx_bps) == (11, 1500, 2, 1400)
    load = inflight.load(replace(B, load=replace(B.load, streams=1)), 0.2)
    assert (load.players, load.streams, load.rx_bps) == (11, 2, 1400)
    assert inflight.load(B, EXPIRES_S) is B.load


def test_a_node_without_redirected_clients_keeps_its_reported_load():
    assert InFlight().load(B, 0.0) is B.load


def test_a_client_that_a_report_includes_is_no_longer_in_flight():
    inflight = redirected(0.0, 0.1, 0.2)
    assert inflight.load(reporting(12), 0.5).players == 13
    assert inflight.load(reporting(12), 0.6).players == 13
    assert inflight.load(reporting(13), 0.7).players == 13


def test_the_bandwidth_of_a_client_counts_until_a_report_covers_it():
    """The average in the first report with the client begins before the client came."""
    inflight = redirected(0.0, 0.1)
    first, second = reporting(12), reporting(12)
    assert [inflight.load(it, 0.5).tx_bps for it in (B, first, first, second)] == [2000, 2000, 2000, 1000]


def test_a_report_from_before_the_arrival_removes_no_client():
    assert redirected(0.0).load(reporting(10), 0.5).players == 11


def test_players_that_leave_do_not_hide_those_in_flight():
    assert redirected(0.0).load(reporting(4), 0.5).players == 5


def test_a_client_that_never_arrives_expires():
    inflight = redirected(0.0, 1.0)
    assert inflight.load(B, EXPIRES_S).players == 11
    assert inflight.load(B, EXPIRES_S + 1.0) is B.load


@given(st.lists(st.tuples(st.booleans(), st.integers(0, 30), st.floats(0, 2)), max_size=30))
def test_the_number_in_flight_is_never_negative_or_above_the_number_redirected(steps):
    inflight, now, count = InFlight(), 0.0, 0
    for is_redirected, players, pause in steps:
        now += pause
        if is_redirected:
            inflight.add_player(B, 500, now)
            count += 1
        else:
            assert players <= inflight.load(reporting(players), now).players <= players + count
