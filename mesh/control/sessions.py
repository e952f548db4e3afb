"""Messages by which nodes ask each other for their clients, and the clients as the API shows them."""

from dataclasses import dataclass
from typing import Annotated, Literal
from urllib.parse import parse_qs, urlencode

from mesh.control.reply import DEPRECATED, Reply, Time
from mesh.errors import StreamError
from mesh.wire import Message


@dataclass(frozen=True, slots=True)
class Selection:
    """A filter for clients. An empty field matches all of them."""

    id: str = ""
    stream: str = ""
    address: str = ""
    ban_s: int = 0
    """For how many seconds clients that match `stream` and `address` are refused after they were disconnected."""

    def text(self) -> str:
        """The selection in the form of a URL query."""
        return urlencode({"id": self.id, "stream": self.stream, "address": self.address, "ban_s": self.ban_s})

    @classmethod
    def parse(cls, text: str) -> "Selection":
        """Read what `text` has returned. Raises `StreamError`."""
        said = {name: values[0] for name, values in parse_qs(text).items()}
        ban = said.get("ban_s", "0")
        if not (ban.isascii() and ban.isdigit() and len(ban) < 10):
            raise StreamError(f"ban_s={ban[:20]}, expected seconds")
        return cls(said.get("id", ""), said.get("stream", ""), said.get("address", ""), int(ban))


class AskSessions(Message, tag=82, frozen=True):
    """Ask a node for the clients that it serves. The answer is a list of `SessionRow`."""

    id: str
    stream: str
    address: str
    """Empty fields fit all."""


class SessionRow(Reply, frozen=True):
    """One client of a node."""

    id: str
    stream: str
    action: Literal["play", "publish"]
    protocol: str
    address: str
    node: str
    """The name of the node that serves the client. The node that answers the API fills it in."""
    started_at: Time
    """By the clock of its node."""
    since: Annotated[int, DEPRECATED]
    bytes: int
    """Bytes of media received from a publisher or sent to a player."""
    user: str
    """The user in the client's token; empty without one."""


class SessionList(Reply, frozen=True):
    """Clients of the mesh, the oldest first."""

    sessions: tuple[SessionRow, ...]
    partial: tuple[str, ...] = ()
    """Nodes that did not answer, so their clients are missing or still connected."""
    next: str = ""
