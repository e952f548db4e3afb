"""Format: the description of one format in which clients get streams, like FLV or HLS.

All streams share the one object of a format, so it has no state. To add a format, write a module and add it to
`mesh.formats`.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Protocol

from mesh.errors import MediaError
from mesh.media import codec
from mesh.media.coding import Coding
from mesh.media.frame import CUT, Frame

State = Any
"""The values that a format needs from one frame to the next, like counters. The object is immutable, or None.

It must only depend on the frames so far, and not on how many of them were encoded at once."""
ENDED: State = object()
"""The state before a frame that the players cannot get, for example because it needs another header."""
Tracks = Mapping[int, Coding | None]
"""The kinds of frames that players get, with their codings if the format has a list of `codecs`."""
Unit = tuple[Sequence[bytes], int, State]
"""Bytes that a player must get completely or not at all, like a tag or a fragment, with the offset of the next frame
and the format's state there. The bytes are in parts, so that a payload is copied only once, when all units are joined.
It is a plain tuple, because most formats make one for each frame."""


class Demuxer(Protocol):
    """Reads what a publisher sends, in pieces of any size. It returns `Coded` samples or, for FLV, tags."""

    def __len__(self) -> int:
        """The bytes that it holds."""

    def feed(self, data: bytes) -> Iterable[Any]:
        """What these bytes complete. Raises `MediaError`."""

    def flush(self) -> Iterable[Any]:
        """What is left at the end of the input."""


class Format:
    """The description of a format in which clients ask for streams."""

    name: str
    """The name in the API's `protocol=` and in the labels of metrics."""
    scheme: str
    """The scheme of its URLs: "http", "ws" or "rtmp"."""
    suffix: str = ""
    """The end of the paths in its URLs, like ".flv"."""
    content_type: str = ""
    """The content type of its HTTP responses."""
    follows_redirects: bool = False
    """Whether its clients follow redirects to other nodes."""
    codecs: frozenset[str] | None = None
    """The supported codecs, by their names in `mesh.media.codec`; None for all. Tracks with others are left out."""
    demuxer: Callable[[], Demuxer] | None = None
    """Makes the reader for one publisher; None if streams cannot be published in this format over HTTP."""


class Muxer(Format, ABC):
    """A format in which a player gets one endless file. The node makes its bytes once for all players."""

    fixed_tracks: bool = False
    """Whether a player only gets the tracks that the stream had at its start, because a new track would stop it."""
    names_successor: bool = False
    """Whether `ending` can tell a player at which URL to continue."""

    def __init__(self, complete: bool = False) -> None:
        self.complete: Muxer = self if complete else type(self)(complete=True)
        """The same format for players that ask for all tracks. The others only get what all known players can play."""

    def omits(self, frame: Frame) -> bool:
        """Whether players do not get this frame, because it is an HLS record or belongs to a second or further track.

        Players only get those tracks in the complete format: ffplay and VLC show nothing if there is a second video
        track.
        """
        if frame.kind == CUT or self.complete is self:
            return frame.kind == CUT
        if not frame.payload or frame.payload[0] not in codec.MAYBE_MULTITRACK:
            return False
        try:
            return codec.parse_header(frame.kind, frame.payload).track > 0
        except MediaError:
            return False

    @abstractmethod
    def opening(
        self, headers: Sequence[Frame], tracks: Tracks, time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The bytes that a player gets before the frame at an access point, and the state for that frame.

        `headers` are the stream's headers in force there, and `time_ms` is the frame's dts. `state` is the state of
        other players at that frame; None if there are none. `again` says that the player had an opening before, and has
        skipped frames since. Each of the returned parts can be a message of its own.
        """

    @abstractmethod
    def encode(self, frames: Sequence[Frame], state: State, final: bool = False) -> Iterable[Unit]:
        """The units for consecutive frames. If they can be much larger than these, they are made one after the other.

        The last frames may be missing in them, unless they are `final`, which means that no others are to be expected
        soon. The caller then passes these frames again, together with later ones.
        """

    def ending(self, url: str, time_ms: int) -> bytes:
        """The last bytes for a player, at `time_ms`. It can continue at `url`; if that is "", the stream has ended."""
        return b""
