from random import Random

import pytest

from mesh.gossip.arrivals import REPEATED_S, Arrivals, heartbeat_period


def heartbeats(arrivals: Arrivals, count: int, interval: float = 0.5, skip: int = 0) -> float:
    now = arrivals.heard
    for _ in range(count):
        now += interval
        assert arrivals.heartbeat(arrivals.seq + 1 + skip, 0.5, now)
    return now


def test_a_silence_of_three_periods_is_normal():
    arrivals = Arrivals(100.0)
    heartbeats(arrivals, 50)
    assert arrivals.timeout == 1.5


@pytest.mark.parametrize("period", [0.2, 0.5, 1.5625])
def test_patience_follows_the_period_that_is_announced(period):
    arrivals = Arrivals(0.0)
    arrivals.heartbeat(1, period, 0.3)
    assert 3 * period <= arrivals.timeout <= 3.6 * period


def test_irregular_heartbeats_stretch_patience_but_never_beyond_its_end():
    random, arrivals, now = Random(1), Arrivals(0.0), 0.0
    for seq in range(100):
        now += random.choice([0.1, 0.9])
        arrivals.heartbeat(seq, 0.5, now)
    assert arrivals.timeout == 1.8


def test_an_old_heartbeat_is_none():
    arrivals = Arrivals(0.0)
    assert arrivals.heartbeat(5, 0.5, 1.0)
    assert not arrivals.heartbeat(5, 0.5, 1.1)
    assert not arrivals.heartbeat(4, 0.5, 1.2)


def test_loss_is_the_share_of_heartbeats_that_came_late_or_not_at_all():
    regular, late, lost = Arrivals(0.0), Arrivals(0.0), Arrivals(0.0)
    heartbeats(regular, 200)
    heartbeats(late, 200, interval=0.75)
    heartbeats(lost, 200, interval=0.5, skip=1)
    assert regular.loss == 0.0
    assert late.loss == pytest.approx(1.0, abs=0.01)
    assert lost.loss == pytest.approx(0.5, abs=0.05)


def test_a_gap_of_any_length_counts_for_a_limited_time():
    arrivals = Arrivals(0.0)
    arrivals.heartbeat(1, 0.5, 0.5)
    arrivals.heartbeat(1 << 60, 0.5, 1.0)
    assert 0.5 < arrivals.loss < 0.7


def test_a_heartbeat_that_was_repeated_on_the_way_is_dated_by_its_senders_clock():
    arrivals = Arrivals(100.0)
    for uptime, now, sent in ((7.0, 100.0, 100.0), (7.5, 100.5, 100.5), (8.0, 102.4, 101.0), (8.5, 102.4, 101.5)):
        arrivals.date(uptime, now)
        assert arrivals.sent == pytest.approx(sent, abs=0.01)


def test_a_clock_that_is_slow_or_was_stopped_does_not_make_every_heartbeat_late():
    slow, stopped = Arrivals(0.0), Arrivals(0.0)
    for second in range(100_000):
        slow.date(second * 0.9995, float(second))
    assert slow.sent == second
    stopped.date(5.0, 3600.0)
    assert stopped.sent == 3600.0 - REPEATED_S


def test_heartbeats_that_waited_for_us_do_not_make_their_sender_irregular():
    stopped, arrivals = Arrivals(0.0), Arrivals(0.0)
    for each in (stopped, arrivals):
        heartbeats(each, 20)
    for seq in range(21, 27):  # all that gathered in three seconds
        assert stopped.heartbeat(seq, 0.5, 13.0)
        assert arrivals.heartbeat(seq, 0.5, 13.0, excused=True)
    assert (stopped.timeout, arrivals.timeout) == (1.8, 1.5)
    assert not arrivals.heartbeat(26, 0.5, 13.1, excused=True)
    assert arrivals.heartbeat_at == 13.0


def test_heartbeats_are_slower_beyond_64_members():
    assert [*map(heartbeat_period, (1, 64, 100, 128, 200))] == [0.5, 0.5, 0.78125, 1.0, 1.5625]
