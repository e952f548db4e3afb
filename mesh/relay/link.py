"""Link: one connection of a follower to the feed of a stream, at the follower's end."""

from enum import StrEnum

from mesh.errors import WireError
from mesh.media.frame import Position
from mesh.relay.credit import CreditPolicy, CreditWindow
from mesh.relay.message import AskHead, Close, Credit, Open, Run
from mesh.relay.parts import run_from_parts
from mesh.relay.pieces import MAX_BYTES, join


class UpstreamLink:
    """A link that the follower has asked an upstream for, and that may be `opened` already."""

    __slots__ = ("_asked", "_pieces", "_stream", "id", "next", "opened", "since", "upstream", "window")

    def __init__(
        self, stream: str, id: int, upstream: str, position: Position | None, window: CreditWindow, now: float
    ) -> None:
        """Ask for the frames from `position` on, with the credit of `window`."""
        self.id = id
        self.upstream = upstream
        self.next = position.offset if position else 0
        """The expected `Media.after` of the next message."""
        self._pieces = bytearray()
        """The pieces of a long message that have arrived."""
        self.opened = False
        self.since = now
        self.window = window
        self._stream = stream
        self._asked = Open(stream, id, position, self.window.total, bundles=True)

    @property
    def collected(self) -> int:
        """How many bytes of a long message have arrived."""
        return len(self._pieces)

    def collect(self, piece: bytes, left: int) -> Run | None:
        """Add a piece after which `left` bytes follow. Returns the run once it is complete.

        Raises `WireError` if the run is too long, or if its pieces do not form one.
        """
        if len(self._pieces) + left > MAX_BYTES:
            raise WireError(f"message of more than {MAX_BYTES} bytes in pieces")
        self._pieces += piece
        if left:
            return None
        pieces, self._pieces = self._pieces, bytearray()
        return run_from_parts(join(pieces))

    def question(self) -> Open | AskHead:
        """The question to a silent upstream: for its head if the link is open, otherwise to open the link."""
        return AskHead(self._stream, self.id) if self.opened else self._asked

    def credit(self, policy: CreditPolicy, rtt_s: float, rate: float) -> Credit:
        """The message that grants a full window, for a `rate` in bytes per second."""
        return Credit(self._stream, self.id, self.window.grant(policy, rtt_s, rate))

    def close(self) -> Close:
        """The message that closes the link."""
        return Close(self._stream, self.id)


class State(StrEnum):
    """The state of a follower."""

    OPENING = "opening"
    OPEN = "open"
    """The upstream serves the stream. The follower reports this again when the path changes."""
    MOVED = "moved"
    """The upstream has named another node, from which the follower now fetches."""
    LOST = "lost"
    """The upstream does not answer, or cannot be used. The follower tries it again until it gets another one."""
    GONE = "gone"
    """The upstream does not serve the stream. The follower no longer asks it, and takes any node with more frames."""
    CLOSED = "closed"
