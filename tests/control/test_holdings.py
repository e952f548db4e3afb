import pytest

from mesh import wire
from mesh.control.holdings import ROWS, AskHoldings, Holding, HoldingRows, holding_rows


def rows(count):
    return [Holding(f"live/{number:0194}", (1 << 63) - 1, 100_000) for number in range(count)]


@pytest.mark.parametrize(
    "message", [AskHoldings(""), AskHoldings("live/x"), HoldingRows((Holding("live/x", 3 << 32, 2),))]
)
def test_a_message_is_read_as_it_was_written(message):
    assert wire.decode(wire.encode(message)) == message


@pytest.mark.parametrize("count", [0, 1, ROWS, ROWS + 1, 1000])
def test_an_answer_comes_in_messages_that_may_travel(count):
    answers = list(holding_rows(rows(count)))
    assert [row for answer in answers for row in answer.rows] == rows(count)
    assert all(wire.decode(wire.encode(answer)) == answer for answer in answers)
