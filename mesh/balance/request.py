"""Request: a client that asks this node to play or publish a stream."""

from dataclasses import dataclass
from enum import StrEnum

from mesh.formats import FORMATS


class Action(StrEnum):
    """What the client wants to do with the stream."""

    PLAY = "play"
    PUBLISH = "publish"


@dataclass(frozen=True, slots=True)
class Request:
    """A client that asks this node for a stream."""

    stream: str
    action: Action = Action.PLAY
    proto: str = ""
    """The name of the client's format, a key of `FORMATS`; empty where the format does not matter."""
    zone: str = ""
    """The client's zone; empty if it is unknown."""
    via: str = ""
    """The node that redirected the client to this one. The client is not redirected again."""
    redirect: bool = True
    """Whether the client accepts a redirect."""
    reaches: frozenset[str] | None = None
    """The ids of the nodes on other hosts to which the client can probably connect; None if it can to all."""
    worker_ports: bool = False
    """Whether the client can be sent to the own port of another worker of this host."""
    sid: str = ""
    """The client's session: all requests of one session go to the same node, as long as that node can serve them."""
    supersedes: str = ""
    """The node whose publisher of this stream is replaced by this client."""
    explain: bool = False
    """Whether the answer also lists the nodes that were not chosen, with their scores."""

    @property
    def pinned(self) -> str:
        """Why the client has to stay at this node; empty if it can be redirected."""
        if self.proto in FORMATS and not FORMATS[self.proto].follows_redirects:
            return f"{self.proto} clients follow no redirect"
        if self.via:
            return "it was redirected here"
        if self.reaches is not None and not self.reaches:
            return "it may not reach the others"
        return "" if self.redirect else "it asked for no redirect"
