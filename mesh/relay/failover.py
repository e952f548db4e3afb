"""UpstreamFailover: finds a node with more frames than this one, when a follower's upstream delivers nothing.

With each question to its upstream, the follower also asks a few other nodes, the best ones first. In the end it asks
all, because after a leader's death any node may have the most frames. The follower can fetch from any node with more
frames without creating a loop, since no node follows one with fewer frames.
"""

from collections.abc import Callable, Sequence
from random import Random

from mesh.relay.message import AskHead, Head

ASKED = 3
"""How many other nodes are asked with each question to the upstream."""
MAX_QUESTIONS = 64
"""The most unanswered questions that are remembered."""


class UpstreamFailover:
    """The search for one stream."""

    def __init__(self, stream: str, others: Callable[[], Sequence[str]], random: Random) -> None:
        """`others` returns the nodes with the stream, the best first. `random` draws the ids of the questions."""
        self._stream = stream
        self._others = others
        self._random = random
        self._asked: dict[int, str] = {}
        self._heads: dict[str, int] = {}
        self._turn = 0

    def questions(self, besides: str) -> list[tuple[str, AskHead]]:
        """The questions to the next few nodes, but not to the upstream `besides`."""
        others = [node for node in self._others() if node != besides]
        first = self._turn % len(others) if others else 0
        few = (others[first:] + others[:first])[:ASKED]
        self._turn += ASKED
        ids = [self._random.getrandbits(64) for _ in few]
        self._asked.update(zip(ids, few, strict=True))
        for id in list(self._asked)[:-MAX_QUESTIONS]:
            del self._asked[id]
        return [(node, AskHead(self._stream, id)) for id, node in zip(ids, few, strict=True)]

    def answered(self, message: Head, sender: str) -> bool:
        """Note the answer to a question. Returns False if the message answers no open question."""
        if self._asked.get(message.link) != sender:
            return False
        del self._asked[message.link]
        self._heads[sender] = message.head[2] if message.head else 0
        return True

    def ahead_of(self, head: int) -> str | None:
        """The best node with a log end beyond `head`; None if there is none. Its answer counts only once."""
        ahead = {node for node, other in self._heads.items() if other > head}
        best = next((node for node in self._others() if node in ahead), None) if ahead else None
        if best:
            del self._heads[best]
        return best

    def end(self) -> None:
        """End the search, because media arrives again."""
        if self._asked or self._heads:
            self._asked.clear()
            self._heads.clear()
            self._turn = 0
