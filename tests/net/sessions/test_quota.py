import pytest

from mesh.config.section import LimitsConfig
from mesh.errors import TooMany
from mesh.net.sessions.quota import BURST_S, Quotas


def test_each_address_has_connections_of_its_own_and_proxies_any_number():
    quotas = Quotas(LimitsConfig(connections=1))
    for address in ("10.0.0.1", "10.0.0.2", "127.0.0.1", "127.0.0.1", "", ""):
        quotas.take("connections", address)
    with pytest.raises(TooMany, match=r"10\.0\.0\.1 has 1 connections at this node already"):
        quotas.take("connections", "10.0.0.1")
    quotas.give_back("connections", "10.0.0.1")
    quotas.take("connections", "10.0.0.1")
    assert quotas.hits == {"connections": 1}


def test_a_limit_of_0_is_none():
    quotas = Quotas(LimitsConfig(connections=0, joins=0))
    for _ in range(10_000):
        quotas.take("connections", "10.0.0.1")
        quotas.join("10.0.0.1")


def test_a_school_may_join_at_once_but_not_go_on_and_on():
    quotas = Quotas(LimitsConfig(joins=5))
    for _ in range(5 * BURST_S):
        quotas.join("10.0.0.1")
    with pytest.raises(TooMany, match="more than 5 times a second"):
        for _ in range(5 * BURST_S):
            quotas.join("10.0.0.1")
    quotas.join("10.0.0.2")


def test_all_addresses_of_one_ipv6_subscriber_count_together():
    quotas = Quotas(LimitsConfig(connections=2, joins=1))
    quotas.take("connections", "2001:db8:0:1::1")
    quotas.take("connections", "2001:db8:0:1:ffff::2")
    quotas.take("connections", "2001:db8:0:2::1")
    with pytest.raises(TooMany, match="2001:db8:0:1::/64 has 2 connections"):
        quotas.take("connections", "2001:db8:0:1::3")
    quotas.give_back("connections", "2001:db8:0:1:ffff::2")
    quotas.take("connections", "2001:db8:0:1::3")
    with pytest.raises(TooMany):
        for number in range(BURST_S + 2):
            quotas.join(f"2001:db8:0:1::{number}")


def test_a_trusted_proxy_has_any_number_of_connections() -> None:
    quotas = Quotas(LimitsConfig(connections=1), ["10.0.0.0/24"])
    for address in "10.0.0.1", "10.0.0.1", "10.0.1.1":
        quotas.take("connections", address)
    with pytest.raises(TooMany):
        quotas.take("connections", "10.0.1.1")
