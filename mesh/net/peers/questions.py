"""Questions: sends a question to other nodes, and collects their answers.

A question is any message of `mesh.wire`. The node sends it to all others at once, with a random number. Each of them
answers with a value of any type that msgspec knows, whose bytes travel in as many messages as they need. The node waits
for the nodes that it can reach, for a limited time. Nodes without a complete answer by then are listed as missing.
"""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from secrets import randbits
from time import monotonic
from typing import Annotated, Any, Generic, TypeVar

from msgspec import Meta, msgpack

from mesh.errors import WireError
from mesh.gossip.tables import Tables
from mesh.net import loop
from mesh.wire import Message, decode, decode_as, encode

ANSWER_S = 0.5
"""Seconds for an answer that a node only has to look up."""
MAX_PARTS = 256
"""Most messages in one answer."""
PART_BYTES = 32 << 10
"""Most bytes of an answer in one message."""
MAX_ANSWERING = 64
"""Most simultaneous questions from one node; further ones are ignored."""

T = TypeVar("T")
Answer = Callable[[str, Any], Awaitable[object]]
"""Answers a question; gets the id of the node that asks, and the question. Returns None if it has nothing to say."""
Heard = Callable[[str, Any], None]
"""Gets the id of a node, and its message or answer."""


class Question(Message, tag=64, frozen=True):
    """A question from one node to another."""

    number: int
    body: bytes
    """An encoded message."""


class AnswerPart(Message, tag=65, frozen=True):
    """A part of the answer to the question with this number."""

    number: int
    body: Annotated[bytes, Meta(max_length=PART_BYTES)]
    """The next bytes of the answer, which is msgpack; empty if there is nothing to say."""
    last: bool


@dataclass(slots=True)
class Answers(Generic[T]):
    """The answers of all nodes to one question."""

    missing: set[str]
    """The ids of nodes whose answer is missing or incomplete."""
    given: dict[str, T] = field(default_factory=dict)
    """The answer of each node that had something to say, by its id."""


class Inquiry:
    """A question that waits for answers."""

    def __init__(self, answers: Answers[Any], expected: type, heard: Heard | None) -> None:
        self.answers = answers
        self.awaited: set[str] = set()
        """The reachable nodes whose answer is incomplete."""
        self.parts: defaultdict[str, list[bytes]] = defaultdict(list)
        """The bytes of incomplete answers, by node."""
        self.over = asyncio.Event()
        self._expected = expected
        self._heard = heard

    def take(self, node: str, part: AnswerPart) -> None:
        """Add a part of a node's answer. Raises `WireError` if it is invalid."""
        if node not in self.answers.missing:
            return
        if len(self.parts[node]) >= MAX_PARTS:
            raise WireError(f"answer of more than {MAX_PARTS} messages")
        self.parts[node].append(part.body)
        if part.last:
            data = b"".join(self.parts.pop(node))
            self.end(node, decode_as(self._expected, data, "answer") if data else None)

    def end(self, node: str, answer: object) -> None:
        """Take the complete answer of a node; None if it has nothing to say."""
        self.answers.missing.discard(node)
        self.awaited.discard(node)
        if answer is not None:
            self.answers.given[node] = answer
            if self._heard:
                self._heard(node, answer)
        if not self.awaited:
            self.over.set()


class Questions:
    """Sends this node's questions, and answers those of others."""

    def __init__(self, tables: Tables, send: Callable[[str, Any], bool], spawn: loop.Spawn) -> None:
        """`send` sends a message to the node with an id, and returns False if no route to it is known."""
        self.handlers: dict[type, Heard] = {Question: self._asked, AnswerPart: self._answered}
        """The functions that must get the messages of these types from other nodes."""
        self._tables = tables
        self._send = send
        self._spawn = spawn
        self._answers: dict[type, Answer] = {}
        self._open: dict[int, Inquiry] = {}
        self._answering: Counter[str] = Counter()

    def answer(self, question: type, answer: Answer) -> None:
        """Answer questions of this type with `answer`, including those of this node itself."""
        self._answers[question] = answer

    def put(self, question: Message, expected: type[T], nodes: Iterable[str], within_s: float, heard: Heard) -> None:
        """Ask without waiting; `heard` gets each answer that is complete in time."""
        self._spawn(self.ask(question, expected, nodes, within_s, heard))

    async def ask(
        self,
        question: Message,
        expected: type[T],
        nodes: Iterable[str] | None = None,
        within_s: float = ANSWER_S,
        heard: Heard | None = None,
    ) -> Answers[T]:
        """Ask these nodes (by default all that may be running), and wait for answers of the `expected` type.

        The nodes may include this one. Takes at most `within_s` seconds, unless this node's own answer takes longer.
        """
        members, me = self._tables.members, self._tables.me
        asked = {id for id, member in members.items() if member.status.living} if nodes is None else {*nodes}
        number, body = randbits(63), encode(question)
        inquiry = self._open[number] = Inquiry(Answers(set(asked)), expected, heard)
        until = monotonic() + within_s
        try:
            for node in asked - {me}:
                member = members.get(node)
                if self._send(node, Question(number, body)) and member and member.status.reachable:
                    inquiry.awaited.add(node)
            if me in asked:
                inquiry.end(me, await self._answers[type(question)](me, question))
            if inquiry.awaited:
                with suppress(TimeoutError):
                    async with asyncio.timeout(until - monotonic()):
                        await inquiry.over.wait()
        finally:
            del self._open[number]
        return inquiry.answers

    def awaits(self, node: str, message: object) -> bool:
        """Whether this message from a node is part of an answer for which this one waits."""
        inquiry = self._open.get(message.number) if isinstance(message, AnswerPart) else None
        return inquiry is not None and node in inquiry.awaited and len(inquiry.parts[node]) < MAX_PARTS

    def _asked(self, node: str, question: Question) -> None:
        asked = decode(question.body)
        if (answer := self._answers.get(type(asked))) and self._answering[node] < MAX_ANSWERING:
            self._answering[node] += 1
            self._spawn(self._reply(node, question.number, answer, asked))

    async def _reply(self, node: str, number: int, answer: Answer, asked: Message) -> None:
        try:
            given = await answer(node, asked)
        finally:
            self._answering[node] -= 1
            if not self._answering[node]:
                del self._answering[node]
        data = b"" if given is None else msgpack.encode(given)
        for start in range(0, len(data) or 1, PART_BYTES):
            end = start + PART_BYTES
            self._send(node, AnswerPart(number, data[start:end], last=end >= len(data)))

    def _answered(self, node: str, part: AnswerPart) -> None:
        if inquiry := self._open.get(part.number):
            inquiry.take(node, part)
