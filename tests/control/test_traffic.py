import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.control.traffic import (
    MAX_FLOWS,
    NOTHING,
    SPARE_STEPS,
    Amount,
    AskTraffic,
    Flow,
    History,
    Portion,
    traffic,
)

NOON = 1_766_059_200.0
MINUTE, HOUR, DAY = 60, 3600, 86_400
RTMP, FLV = Flow("live/x", "rtmp", "fra"), Flow("live/x", "flv", "ber")


def seen(history: History, span: str, now: float, by: str = "node", stream: str = "") -> dict[str, int]:
    """The bytes to players by name."""
    asked = AskTraffic(span, by, stream)
    return {row.name: row.sent for row in traffic(asked, history.answer(asked), now).rows}


def test_an_hour_a_day_and_the_total_remember_as_long_as_they_say() -> None:
    history = History()
    history.add(RTMP, Amount(sent=1), NOON)
    for later, known in (0, "hour day total"), (59 * MINUTE, "hour day total"), (HOUR, "day total"), (DAY, "total"):
        assert {span for span in ("hour", "day", "total") if seen(history, span, NOON + later)} == {*known.split()}
    history.add(RTMP, Amount(sent=2), NOON + 2 * DAY)
    assert seen(history, "total", NOON + 2 * DAY) == {"": 3}
    for later in range(1000):
        history.add(RTMP, Amount(sent=2), NOON + later * HOUR)
    assert [len(history.dump()[span]) for span in ("hour", "day")] == [60 + SPARE_STEPS, 96 + SPARE_STEPS]


@pytest.mark.parametrize("wrong", [365 * DAY, -365 * DAY])
def test_a_clock_that_was_wrong_for_a_moment_deletes_nothing(wrong: int) -> None:
    history = History()
    for minute in range(2000):
        history.add(RTMP, Amount(sent=1), NOON - (1999 - minute) * MINUTE)
    before = [seen(history, span, NOON) for span in ("hour", "day")]
    history.add(RTMP, Amount(sent=1), NOON + wrong)
    assert [seen(history, span, NOON) for span in ("hour", "day")] == before


def test_traffic_is_divided_by_stream_protocol_and_zone() -> None:
    history = History()
    for flow, size in (RTMP, 1), (FLV, 2), (Flow("live/y", "flv", "fra"), 4):
        history.add(flow, Amount(sent=size), NOON)
    assert seen(history, "hour", NOON, "stream") == {"live/x": 3, "live/y": 4}
    assert seen(history, "hour", NOON, "protocol") == {"rtmp": 1, "flv": 6}
    assert seen(history, "hour", NOON, "zone") == {"fra": 5, "ber": 2}
    assert seen(history, "hour", NOON, "protocol", "live/x") == {"rtmp": 1, "flv": 2}


def test_the_most_players_are_those_of_all_nodes_in_the_same_step() -> None:
    asked = AskTraffic("hour", "stream", "")
    first = int(NOON // MINUTE)
    found = [
        Portion(first - back, "live/x", Amount(watched_s=60 * players)) for back, players in ((0, 2), (0, 3), (9, 4))
    ]
    shown = traffic(asked, found, NOON, ["c", "b"])
    assert [(row.players, row.watched_s) for row in shown.rows] == [(5, 540)]
    assert [step.watched_s for step in shown.steps if step != NOTHING] == [240, 300]
    assert (shown.start, len(shown.steps), shown.partial) == (NOON - 59 * MINUTE, 60, ("b", "c"))


def test_a_player_that_stays_for_part_of_a_step_counts_as_a_fraction() -> None:
    brief = Portion(int(NOON // MINUTE), "live/x", Amount(watched_s=6))
    assert traffic(AskTraffic("hour", "stream", ""), [brief], NOON).rows[0].peak_players == 0.1


def test_of_too_many_streams_the_smallest_are_counted_together() -> None:
    history = History()
    for number in range(5 * MAX_FLOWS):
        history.add(Flow(f"live/{number}", "flv", ""), Amount(sent=1000 if number == 2 * MAX_FLOWS else 1), NOON)
    streams = seen(history, "total", NOON, "stream")
    assert len(streams) <= MAX_FLOWS and streams[f"live/{2 * MAX_FLOWS}"] == 1000
    assert seen(history, "total", NOON, "protocol") == {"flv": 5 * MAX_FLOWS + 999}


def test_new_streams_are_named_although_old_ones_have_filled_the_total() -> None:
    history = History()
    for number in range(MAX_FLOWS):
        history.add(Flow(f"old/{number}", "flv", ""), Amount(sent=1000), NOON)
    for number in [*range(10)] * 50:
        history.add(Flow(f"new/{number}", "flv", ""), Amount(sent=1), NOON)
    assert seen(history, "total", NOON, "stream").items() >= {(f"new/{number}", 50) for number in range(10)}


def test_no_field_and_no_file_makes_more_flows() -> None:
    history = History()
    history.restore({"total": [[0, "live/x", f"p{number}", f"z{number}", 0, 1, 0, 0] for number in range(500)]})
    assert len(history.dump()["total"]) <= MAX_FLOWS and seen(history, "total", NOON) == {"": 500}


def test_what_is_written_to_disk_is_read_back() -> None:
    history = History()
    history.add(FLV, Amount(1, 2, 3, 4.5), NOON)
    again = History()
    again.restore(json.loads(json.dumps(history.dump())))
    assert again.dump() == history.dump()


@given(st.recursive(st.none() | st.integers() | st.text(max_size=3), lambda inner: st.lists(inner, max_size=9)))
def test_what_is_no_history_is_a_value_error(rows: object) -> None:
    with pytest.raises(ValueError, match=r"."):
        History().restore({"hour": [rows, None], "day": [], "total": []})
