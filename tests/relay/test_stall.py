from math import inf

import pytest

from mesh.relay.stall import MAX_ASK_S, StallDetector


def waits(stall: StallDetector, rtt_s: float, count: int) -> list[float]:
    """How long each question waits for an answer that does not come."""
    now, pauses = 0.0, []
    for _ in range(count):
        stall.asked(rtt_s, now)
        pauses.append(stall.ask_at - now)
        now = stall.ask_at
    return pauses


def test_there_is_no_question_before_a_silence() -> None:
    assert StallDetector().ask_at == inf


def test_a_question_is_repeated_less_and_less_often() -> None:
    assert waits(StallDetector(), 0.001, 7) == pytest.approx([0.1, 0.2, 0.4, 0.5, 0.5, 0.5, 0.5])


def test_a_question_is_repeated_after_two_round_trips_at_the_earliest() -> None:
    assert waits(StallDetector(), 0.2, 4) == pytest.approx([0.4, 0.4, 0.4, 0.5])


def test_an_upstream_can_be_asked_without_an_answer_for_a_month() -> None:
    stall = StallDetector()
    for now in range(100_000):
        stall.asked(0.001, now * 2.0)
    assert stall.ask_at == pytest.approx(2 * 99_999 + MAX_ASK_S)


@pytest.mark.parametrize(("rtt_s", "lost_at"), [(0.001, 0.7), (0.1, 1.3), (0.5, 3.0)])
def test_without_an_answer_an_upstream_is_lost(rtt_s: float, lost_at: float) -> None:
    stall, now = StallDetector(), 0.0
    while not stall.asked(rtt_s, now):
        now = stall.ask_at
    assert now == pytest.approx(lost_at)


def test_an_upstream_that_answers_is_not_lost() -> None:
    stall = StallDetector()
    assert not stall.asked(0, 0)
    stall.answered(0.02, 0.5)
    assert not stall.asked(0, 10)
    assert stall.asked(0, 11)


@pytest.mark.parametrize(("interval_s", "pause"), [(0.01, 0.2), (0.04, 0.2), (0.1, 0.5), (1, 2)])
def test_the_follower_asks_after_five_intervals_but_not_before_200_ms(interval_s: float, pause: float) -> None:
    stall = StallDetector()
    stall.answered(interval_s, 7)
    assert stall.ask_at == 7 + pause


def test_an_upstream_with_nothing_new_is_asked_half_as_often_each_time() -> None:
    stall, pauses = StallDetector(), []
    for _ in range(5):
        stall.idle()
        stall.answered(0.02, 0)
        pauses.append(stall.ask_at)
    assert pauses == [0.4, 0.8, 1.6, 2, 2]
    stall.delivered()
    stall.answered(0.02, 0)
    assert stall.ask_at == 0.2


def test_an_upstream_can_be_replaced_when_the_first_question_is_repeated() -> None:
    stall = StallDetector()
    assert not stall.may_fail_over(0)
    stall.asked(0.001, 0)
    assert not stall.may_fail_over(0.09) and stall.may_fail_over(0.1)
    stall.answered(0.02, 0.2)
    assert not stall.may_fail_over(0.3)


def test_an_upstream_can_be_replaced_when_it_twice_had_no_new_frames() -> None:
    stall, chances = StallDetector(), []
    for _ in range(2):
        stall.asked(0.001, 0)
        stall.idle()
        stall.answered(0.02, 0)
        chances.append(stall.may_fail_over(0))
    assert chances == [False, True]
    stall.delivered()
    assert not stall.may_fail_over(0)
