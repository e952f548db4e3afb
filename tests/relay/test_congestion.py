from collections.abc import Callable
from math import inf

import pytest

from mesh.relay.congestion import CALM_S, DOUBT_S, FORGET_S, LATE_S, CongestionDetector

STEP_S = 0.025


def slow(delay_s: Callable[[float], float], seconds: float, clock_s: float = 0.0) -> list[float]:
    """The arrivals after which a connection does not count as fast, if a bundle sent at t takes `delay_s(t)`."""
    detector, times = CongestionDetector(), []
    for sent in [step * STEP_S for step in range(int(seconds / STEP_S))]:
        now = sent + delay_s(sent)
        if now >= detector.get_timer():
            detector.handle_timer(now)
        detector.heard("a", sent + clock_s, now)
        times += [now] * ("a" not in detector.fast)
    return times


@pytest.mark.parametrize("clock_s", [0, -1e6, 1e6])
@pytest.mark.parametrize(
    "delay_s",
    [lambda t: 0.4, lambda t: 0.25 - t % 0.25, lambda t: t * 0.0004],
    ids=["far away", "a node that waits for the CPU", "a clock that drifts"],
)
def test_a_connection_is_fast_if_no_queue_stays(delay_s: Callable[[float], float], clock_s: float) -> None:
    assert not slow(delay_s, 400, clock_s)


def test_a_doubt_ends_with_the_first_bundle_that_is_in_time() -> None:
    times = slow(lambda t: 1.5 - t if 1 < t < 1.5 else 0, 3)
    assert times and times == pytest.approx([1.5] * len(times))


def test_a_connection_is_slow_soon_after_a_queue_has_formed_and_until_some_time_after_its_end() -> None:
    times = slow(lambda t: max(0, min(t - 1, 0.3, 20 - t)), 40)
    assert times[0] == pytest.approx(1 + 2 * LATE_S + DOUBT_S, abs=3 * STEP_S)
    assert times[-1] == pytest.approx(20 + CALM_S, abs=3 * STEP_S)


def test_a_single_late_bundle_keeps_a_connection_congested() -> None:
    assert slow(lambda t: 0.2 if 1 < t < 3 else 0.2 - t % 2 if t % 2 < 0.2 < t else 0, 30)[-1] > 29


def test_a_queue_at_the_receiver_is_no_congestion() -> None:
    detector = CongestionDetector()
    for step in range(100):
        detector.heard("a", step / 10, step / 5, waited_here=True)
        detector.handle_timer(step / 5)
        assert detector.fast == {"a"}


def test_a_silent_upstream_is_in_doubt_and_is_then_forgotten_with_its_clock() -> None:
    detector = CongestionDetector()
    detector.heard("a", 1000, 0)
    for due in DOUBT_S, FORGET_S:
        assert detector.get_timer() == due
        detector.handle_timer(due)
        assert not detector.fast
    assert detector.get_timer() == inf
    detector.heard("a", 0, 20)
    assert detector.fast == {"a"}
