"""A fake of gossip for tests of questions: nodes in this process exchange messages asynchronously and in order."""

import asyncio
from collections.abc import Callable
from typing import Any

from mesh.gossip.member import Member, NodeMetadata, Status
from mesh.gossip.tables import Tables
from mesh.net import loop
from mesh.net.peers.questions import Questions


class Desk:
    """One node."""

    def __init__(self, office: "Office", id: str) -> None:
        self.id = id
        self.tables = Tables(id, office.members)
        self._office = office
        self.questions = Questions(self.tables, self.send, loop.Tasks().spawn)
        self._callbacks = {**self.questions.handlers}

    def on(self, message_type: type, callback: Callable[[str, Any], None]) -> None:
        self._callbacks[message_type] = callback

    def send(self, peer: str, message: Any) -> bool:
        self._office.letters.append((self.id, peer, message))
        if desk := self._office.desks.get(peer):
            asyncio.get_running_loop().call_soon(desk.receive, self.id, message)
        return True

    def receive(self, sender: str, message: Any) -> None:
        self._callbacks[type(message)](sender, message)


class Office:
    """Nodes a, b, c and so on, with these statuses; those without a desk are silent."""

    def __init__(self, *statuses: Status) -> None:
        cards = [NodeMetadata(id, id, "", "0" * 16, 1, (), 0, 0, 0, 0, 0, 1) for id in "abcdefgh"[: len(statuses)]]
        self.members = [Member(metadata, status) for metadata, status in zip(cards, statuses, strict=True)]
        self.desks: dict[str, Desk] = {}
        self.letters: list[tuple[str, str, Any]] = []
        """All messages: sender, receiver, message."""

    def open(self, *ids: str) -> list[Desk]:
        """Let these nodes answer."""
        self.desks |= {id: Desk(self, id) for id in ids}
        return [self.desks[id] for id in ids]
