"""One way to ask other nodes: whatever they do, the question ends, and those that did not answer are named."""

import asyncio

import pytest

from mesh.errors import WireError
from mesh.gossip.member import Status
from mesh.net import loop
from mesh.net.peers import questions
from mesh.net.peers.questions import MAX_ANSWERING, MAX_PARTS, PART_BYTES, AnswerPart, Question
from mesh.wire import Message, decode, encode
from tests.net.asynctest import asynctest, until, watched
from tests.net.clock import Clock, clocked
from tests.net.office import Desk, Office


class Ask(Message, tag=9001, frozen=True):
    """Asks a node to say its name so many times."""

    times: int


class Say(Message, tag=9002, frozen=True):
    """It."""

    who: str


def talkative(desk: Desk) -> None:
    """Let a node say its name as often as it is asked to."""

    async def answer(node: str, ask: Ask) -> Say | None:
        return Say(desk.id * ask.times) if ask.times else None

    desk.questions.answer(Ask, answer)


@pytest.mark.parametrize("times", [0, 1, *range(PART_BYTES - 8, PART_BYTES - 5), MAX_PARTS * PART_BYTES - 9])
@asynctest
async def test_all_nodes_answer_this_one_included_in_as_many_messages_as_it_takes(times: int) -> None:
    office = Office(Status.ALIVE, Status.DRAINING, Status.JOINING)
    for desk in office.open("a", "b", "c"):
        talkative(desk)
    answers = await office.desks["a"].questions.ask(Ask(times), Say, within_s=9)
    assert answers.given == {id: Say(id * times) for id in "abc" if times} and not answers.missing
    assert all(decode(encode(letter)) == letter for _, _, letter in office.letters)


@asynctest
async def test_only_nodes_that_can_be_reached_are_waited_for_and_all_that_do_not_answer_are_missing() -> None:
    office = Office(Status.ALIVE, Status.SUSPECT, Status.UNREACHABLE, Status.DEAD, Status.LEFT)
    (a,) = office.open("a")
    talkative(a)
    answers = await a.questions.ask(Ask(1), Say, within_s=1e9)
    assert answers.given == {"a": Say("a")} and answers.missing == {"b", "c"}
    assert {receiver for _, receiver, _ in office.letters} == {"b", "c"}


@clocked(questions)
@watched
async def test_a_node_that_is_silent_or_does_not_know_the_question_costs_no_more_than_the_time_given(
    clock: Clock,
) -> None:
    office = Office(Status.ALIVE, Status.ALIVE, Status.ALIVE, Status.ALIVE)
    a, b, _ = office.open("a", "b", "c")
    talkative(b)
    answers = await a.questions.ask(Ask(1), Say, ["b", "c", "d", "stranger"], within_s=0.05)
    assert answers.given == {"b": Say("b")} and answers.missing == {"c", "d", "stranger"}


@asynctest
async def test_an_answer_counts_only_from_a_node_that_was_asked_and_if_it_is_one() -> None:
    office = Office(Status.ALIVE, Status.ALIVE, Status.ALIVE)
    (a,) = office.open("a")
    asking = loop.Tasks().spawn(a.questions.ask(Ask(1), Say, ["b"], within_s=9))
    await until(lambda: office.letters)
    number = office.letters[0][2].number
    a.receive("c", AnswerPart(number, encode(Say("c")), True))
    a.receive("b", AnswerPart(number + 1, encode(Say("other")), True))
    for body in (encode(Ask(1)), b"no message"):
        with pytest.raises(WireError):
            a.receive("b", AnswerPart(number, body, True))
    a.receive("b", AnswerPart(number, encode(Say("first")), False))
    a.receive("b", AnswerPart(number, b"", True))
    a.receive("b", AnswerPart(number, encode(Say("too late")), True))
    assert (await asking).given == {"b": Say("first")}


@clocked(questions)
@watched
async def test_an_answer_without_end_is_refused(clock: Clock) -> None:
    office = Office(Status.ALIVE, Status.ALIVE)
    (a,) = office.open("a")
    asking = loop.Tasks().spawn(a.questions.ask(Ask(1), Say, ["b"], within_s=0.05))
    await until(lambda: office.letters)
    part = AnswerPart(office.letters[0][2].number, encode(Say("b")), False)
    for _ in range(MAX_PARTS):
        a.receive("b", part)
    with pytest.raises(WireError):
        a.receive("b", part)
    assert (await asking).missing == {"b"}


@asynctest
async def test_one_node_gets_only_so_many_answers_at_once() -> None:
    office = Office(Status.ALIVE, Status.ALIVE)
    (b,) = office.open("b")
    asked, gate = [], asyncio.Event()

    async def answer(node: str, ask: Ask) -> None:
        asked.append(node)
        await gate.wait()

    b.questions.answer(Ask, answer)
    for number in range(2 * MAX_ANSWERING):
        b.receive("a", Question(number, encode(Ask(1))))
    await until(lambda: len(asked) == MAX_ANSWERING)
    gate.set()
    await until(lambda: len(office.letters) == MAX_ANSWERING)
    b.receive("a", Question(0, encode(Ask(1))))
    await until(lambda: len(office.letters) == MAX_ANSWERING + 1)


@asynctest
async def test_a_node_that_fails_to_answer_goes_on(caplog: pytest.LogCaptureFixture) -> None:
    office = Office(Status.ALIVE, Status.ALIVE)
    a, b = office.open("a", "b")

    async def answer(node: str, ask: Ask) -> None:
        raise KeyError(node)

    b.questions.answer(Ask, answer)
    assert (await a.questions.ask(Ask(1), Say, ["b"], within_s=0.05)).missing == {"b"}
    talkative(b)
    assert (await a.questions.ask(Ask(1), Say, ["b"], within_s=9)).given == {"b": Say("b")}
    assert "KeyError" in caplog.text
    loop.failures.clear()
