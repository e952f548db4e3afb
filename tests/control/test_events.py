from mesh.control.events import EventLog, EventName, happened

NOW, YEAR = 1_766_030_400_123, 365 * 86_400_000


def logged(*times: int) -> EventLog:
    """A log with an event at each of these times. Its clock then stays at the last one."""
    log = EventLog(lambda: now)
    for now in times:
        log.add(happened(EventName.JOINED, "a", detail=str(now)))
    return log


def test_ids_increase_even_if_the_clock_is_set_back_and_times_are_those_of_the_clock() -> None:
    (_, first), (_, second) = logged(NOW, NOW - 5000).after((0, 0))
    assert (first.id, second.id) == (f"{NOW}-0", f"{NOW}-1")
    assert (first.time, second.time) == ("2025-12-18T04:00:00.123Z", "2025-12-18T03:59:55.123Z")


def test_a_clock_that_was_ahead_leaves_no_trace_and_its_readers_go_on() -> None:
    log = logged(NOW, NOW + YEAR, NOW + YEAR, NOW + 9)
    assert log.after((0, 0)) == logged(NOW, NOW + 9).after((0, 0))
    assert log.after((NOW + YEAR, 1)) == log.after((NOW, 0)) != []


def test_events_from_the_future_are_not_restored() -> None:
    log = logged(NOW + 9)
    log.restore(logged(NOW, NOW + YEAR).dump())
    assert log.dump() == logged(NOW, NOW + 9).dump()
