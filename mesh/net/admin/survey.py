"""Survey: asks every node which streams it holds, so that any of them can answer for all."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from mesh.control.message import AskHeld, Held, HeldRows, held_rows
from mesh.net.peers.questions import Questions


class Holdings(NamedTuple):
    """The streams of all nodes that have answered."""

    held: dict[str, dict[str, Held]]
    """By node id and stream."""
    missing: set[str]
    """The ids of nodes whose answer is missing or incomplete."""


class Survey:
    """Asks all nodes for their streams, and answers for this one."""

    def __init__(self, questions: Questions, held: Callable[[str], Sequence[Held]]) -> None:
        """`held` returns this node's streams: the one with this key, or all for ""."""
        self._questions = questions
        self._held = held
        questions.answer(AskHeld, self._answer)

    async def players(self) -> Counter[str]:
        """The number of players of each stream, at all nodes that answer."""
        players = Counter[str]()
        for streams in (await self.held()).held.values():
            players.update({key: row.players for key, row in streams.items()})
        return players

    async def held(self, stream: str = "") -> Holdings:
        """Ask all nodes for one stream, or for all."""
        answers = await self._questions.ask(AskHeld(stream), HeldRows)
        given = answers.given.items()
        return Holdings({node: {row.stream: row for part in parts for row in part.rows} for node, parts in given},
                        answers.missing)  # fmt: skip

    async def _answer(self, node: str, asked: AskHeld) -> Iterable[HeldRows]:
        return held_rows(self._held(asked.stream))
