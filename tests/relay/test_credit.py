import pytest

from mesh.relay.credit import FAST, FIRST_WINDOW, MAX_WINDOW, SLOW, CreditWindow

MBPS = 125_000


def test_a_new_link_has_credit_for_a_gop() -> None:
    assert CreditWindow(SLOW, 0.1, 0).total == FIRST_WINDOW


def test_a_link_that_replaces_another_begins_with_a_full_window() -> None:
    window = CreditWindow(SLOW, 0.1, 20 * MBPS)
    assert window.total == 9 * MBPS and not window.low


@pytest.mark.parametrize(
    ("mbps", "rtt_s", "granted"),
    [
        (0.1, 0.001, 8 << 10),
        (4, 0, MBPS),
        (4, 0.125, 2 * MBPS),
        (20, 0.1, 9 * MBPS),
        (10_000, 1, MAX_WINDOW),
    ],
)
def test_the_window_is_a_quarter_of_a_second_and_two_round_trips(mbps: float, rtt_s: float, granted: int) -> None:
    window = CreditWindow(SLOW, 0, 0)
    window.received = 1 << 20
    assert window.grant(SLOW, rtt_s, int(mbps * MBPS)) == (1 << 20) + granted


def test_the_total_follows_the_window_down() -> None:
    window = CreditWindow(SLOW, 0, 0)
    assert window.grant(SLOW, 0.1, 100 * MBPS) > window.grant(SLOW, 0.001, MBPS)


def test_a_window_is_low_when_half_of_it_is_used_up() -> None:
    window = CreditWindow(SLOW, 0, 0)
    window.received = FIRST_WINDOW // 2
    assert not window.low
    window.received += 1
    assert window.low
    window.grant(SLOW, 0, 4 * MBPS)
    assert not window.low
    window.received += MBPS
    assert window.low


@pytest.mark.parametrize(("mbps", "granted"), [(0, 1 << 20), (2, 1 << 20), (20, 30 * MBPS)])
def test_without_congestion_the_window_is_a_second_and_a_half_and_at_least_a_mebibyte(mbps: int, granted: int) -> None:
    assert CreditWindow(FAST, 0, mbps * MBPS).total == granted
