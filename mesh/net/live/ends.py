"""LogEndQuery: asks other nodes where their logs of a stream end, and answers them."""

from collections.abc import Callable
from time import monotonic

from mesh.leadership.question import AskEnd, EndAnswer, EndsQuestion
from mesh.net.peers.gossip import Gossip
from mesh.stream.end import End


class LogEndQuery:
    """Finds out where the logs of streams end, here and on other nodes."""

    def __init__(self, gossip: Gossip, find: Callable[[str, bool], End | None]) -> None:
        """`find` returns where this node's log of a stream ends, or None if it has none.

        If the second argument of `find` is true, this node also writes nothing more to the log for a moment.
        """
        self._gossip = gossip
        self._find = find
        gossip.questions.answer(AskEnd, self._answer)

    def ask(self, stream: str, question: EndsQuestion, answered: Callable[[str, End], None]) -> None:
        """Ask the nodes of a question; `answered` gets the id and the end of each node that answers in time."""

        def heard(node: str, answer: EndAnswer) -> None:
            if end := answer.end:
                answered(node, end)

        within_s = question.until - monotonic()
        self._gossip.questions.put(AskEnd(stream, question.rival), EndAnswer, question.nodes, within_s, heard)

    async def _answer(self, node: str, asked: AskEnd) -> EndAnswer | None:
        end = self._find(asked.stream, asked.rival == self._gossip.id)
        return EndAnswer.of(end) if end else None
