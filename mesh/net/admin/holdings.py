"""HoldingsQuery: asks every node which streams it holds, so that any of them can answer for all."""

from collections import Counter
from collections.abc import Callable, Sequence

from mesh.control.holdings import AskHoldings, Holding
from mesh.net.peers.questions import Answers, Questions


class HoldingsQuery:
    """Asks all nodes for their streams, and answers for this one."""

    def __init__(self, questions: Questions, held: Callable[[str], Sequence[Holding]]) -> None:
        """`held` returns this node's streams: the one with this key, or all for ""."""
        self._questions = questions
        self._held = held
        questions.answer(AskHoldings, self._answer)

    async def players(self) -> Counter[str]:
        """The number of players of each stream, at all nodes that answer."""
        players = Counter[str]()
        for streams in (await self.ask()).given.values():
            players.update({key: row.players for key, row in streams.items()})
        return players

    async def ask(self, stream: str = "") -> Answers[dict[str, Holding]]:
        """Ask all nodes for one stream, or for all. Each answer has the holdings by stream."""
        answers = await self._questions.ask(AskHoldings(stream), list[Holding])
        held = {node: {row.stream: row for row in rows} for node, rows in answers.given.items()}
        return Answers(answers.missing, held)

    async def _answer(self, node: str, asked: AskHoldings) -> Sequence[Holding]:
        return self._held(asked.stream)
