import pytest
from msgspec.structs import replace

from mesh.balance.load import exceeds_capacity, shortage
from mesh.config.weight import LIMITS
from mesh.gossip.member import Load

CASES = [
    (Load(), ""),
    (Load(cpu=0.5, mem=0.9), ""),
    (Load(mem=0.95), "memory at 95%"),
    (Load(loop_lag_ms=499), ""),
    (Load(loop_lag_ms=500), "event loop 500 ms late"),
    (Load(cpu=1.0, loop_lag_ms=249), ""),
    (Load(cpu=1.0, loop_lag_ms=250), "cpu at 100%"),
    (Load(cpu=0.94, loop_lag_ms=250), ""),
    (Load(tx_bps=899, capacity_bps=1000), ""),
    (Load(tx_bps=900, capacity_bps=1000), "sends 900 of 1,000 b/s"),
    (Load(tx_bps=10**12), ""),
    (Load(rx_bps=900, capacity_bps=1000), "receives 900 of 1,000 b/s"),
    (Load(ill="out of file descriptors", mem=0.99), "out of file descriptors"),
    (Load(tx_bps=2000, capacity_bps=1000, mem=0.99), "memory at 99%"),
    (Load(players=10**6), ""),
]


@pytest.mark.parametrize(("load", "resource"), CASES, ids=str)
def test_a_shortage_names_the_resource_that_is_used_up(load, resource):
    assert shortage(load).format(load=load) == resource


def test_the_configured_limits_apply():
    limits = {**LIMITS, "bandwidth": 0.5, "players": 100}
    assert not shortage(Load(tx_bps=499, capacity_bps=1000, players=99), limits)
    assert shortage(Load(tx_bps=500, capacity_bps=1000), limits).startswith("sends")
    assert shortage(Load(players=100), limits).endswith("players")


def test_an_unhealthy_node_has_room_only_if_it_is_accepted_and_usable():
    load = Load(ill="disk is full")
    assert shortage(load) == "{load.ill}"
    assert not shortage(load, accept_unhealthy=True)
    assert shortage(replace(load, usable=False), accept_unhealthy=True) == "{load.ill}"
    assert shortage(replace(load, mem=0.99), accept_unhealthy=True).startswith("memory")


@pytest.mark.parametrize(("capacity_bps", "exceeded"), [(0, False), (1000, False), (999, True)])
def test_one_more_stream_exceeds_a_known_capacity_only(capacity_bps, exceeded):
    assert exceeds_capacity(Load(tx_bps=900, capacity_bps=capacity_bps), 100) is exceeded
