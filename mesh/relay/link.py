"""Link: one connection of a follower to the feed of a stream, at the follower's end."""

from collections.abc import Sequence
from enum import StrEnum

from mesh.errors import WireError
from mesh.media.frame import Position
from mesh.relay.credit import CreditWindow
from mesh.relay.message import AskHead, Close, Credit, Media, Open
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
        self._asked = Open(stream, id, position, self.window.total)

    @property
    def collected(self) -> int:
        """How many bytes of a long message have arrived."""
        return len(self._pieces)

    def collect(self, media: Media, parts: Sequence[bytes]) -> tuple[int, Sequence[bytes] | None]:
        """The bytes of credit that a message has used, and its parts, or None while pieces of it are missing.

        Raises `WireError` if the message is too long, or if its pieces do not form one.
        """
        if not media.sent and not media.left:
            return sum(map(len, parts[1:])), parts
        if media.sent + media.left > MAX_BYTES:
            raise WireError(f"message of more than {MAX_BYTES} bytes in pieces")
        size, whole = sum(map(len, parts)), None
        self._pieces += b"".join(parts)
        if not media.left:
            whole, self._pieces = join(self._pieces), bytearray()
        return size, whole

    def question(self) -> Open | AskHead:
        """The question to a silent upstream: for its head if the link is open, otherwise to open the link."""
        return AskHead(self._stream, self.id) if self.opened else self._asked

    def credit(self, rtt_s: float, rate: float) -> Credit:
        """The message that grants a full window, for a `rate` in bytes per second."""
        return Credit(self._stream, self.id, self.window.grant(rtt_s, rate))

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
