import pytest

from mesh.leadership.question import AskEnd, EndAnswer, EndsQuestion
from mesh.media.frame import Kind
from mesh.stream.end import End
from mesh.wire import decode, encode

END = End(3, {Kind.VIDEO: 1000}, 80, 200)


def test_an_answer_grows_older_while_others_are_awaited() -> None:
    question = EndsQuestion({"b", "c"}, {"b", "c"}, until=6.0)
    question.answer("b", END, 5.0)
    assert question.missing and question.ends(5.25) == {"b": End(3, {Kind.VIDEO: 1000}, 80, 450)}
    question.answer("c", END, 5.1)
    assert not question.missing


def test_nodes_that_seem_lost_are_asked_but_not_awaited() -> None:
    question = EndsQuestion({"b", "c"}, {"b"}, until=6.0)
    question.answer("b", END, 5.0)
    assert not question.missing
    question.answer("c", END, 5.0)
    assert set(question.ends(5.0)) == {"b", "c"}
    assert not EndsQuestion(set(), set(), until=6.0).missing


ANSWERED = End(3, {Kind.AUDIO: 1010, Kind.VIDEO: 1000}, 80, 120)
MESSAGES = [AskEnd("live/x"), AskEnd("live/x", "ab" * 16), EndAnswer.of(ANSWERED), EndAnswer(0, (), 0, 0)]


@pytest.mark.parametrize("message", MESSAGES)
def test_a_message_is_read_as_it_was_written(message: AskEnd | EndAnswer) -> None:
    assert decode(encode(message)) == message


def test_an_end_is_what_it_was_without_kinds_that_do_not_count() -> None:
    assert EndAnswer.of(ANSWERED).end == ANSWERED
    assert EndAnswer(3, ((8, 1010), (9, 1000), (18, 5000)), 80, 120).end == ANSWERED


@pytest.mark.parametrize(
    "told",
    [EndAnswer(1, ((8, -1),), 0, 0), EndAnswer(1, ((9, 1 << 60),), 0, 0), EndAnswer(1, (), 0, -1),
     EndAnswer(-1, (), 0, 0), EndAnswer((1 << 31) - 1, (), 0, 0)],
)  # fmt: skip
def test_an_end_after_which_nothing_fits_is_no_end(told: EndAnswer) -> None:
    assert told.end is None
