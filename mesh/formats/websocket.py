"""WebSocket: sends the units of another format as binary messages (RFC 6455, 5.2)."""

from collections.abc import Iterator, Sequence

from mesh.formats.flv import FLV
from mesh.formats.format import Muxer, State, Tracks, Unit
from mesh.media.frame import Frame

NORMAL_CLOSURE = b"\x88\x02\x03\xe8"
"""The message that closes a WebSocket after a normal end (RFC 6455, 7.4.1)."""


class WebSocket(Muxer):
    """Another format over WebSocket, with a message for each of its units."""

    scheme = "ws"

    def __init__(self, name: str, content: Muxer, complete: bool = False) -> None:
        self.complete = self if complete else WebSocket(name, content.complete, complete=True)
        self.name = name
        self.suffix = content.suffix
        self.codecs = content.codecs
        self.fixed_tracks = content.fixed_tracks
        self.names_successor = content.names_successor
        self._content = content

    def opening(
        self, headers: Sequence[Frame], tracks: Tracks, time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The opening of the other format, with a message for each part."""
        parts, state = self._content.opening(headers, tracks, time_ms, state, again)
        return [head(len(part)) + part for part in parts], state

    def encode(self, frames: Sequence[Frame], state: State, final: bool = False) -> Iterator[Unit]:
        """The units of the other format, with a message for each."""
        for parts, end, after in self._content.encode(frames, state, final):
            yield (head(sum(map(len, parts))), *parts) if any(parts) else (), end, after

    def ending(self, url: str, time_ms: int) -> bytes:
        """The end of the other format, and the message that closes the connection."""
        last = self._content.ending(url, time_ms)
        return (head(len(last)) + last if last else b"") + NORMAL_CLOSURE


def head(size: int) -> bytes:
    """The header of an unmasked binary message of `size` bytes."""
    if size < 126:
        return bytes((0x82, size))
    if size < 1 << 16:
        return b"\x82\x7e" + size.to_bytes(2, "big")
    return b"\x82\x7f" + size.to_bytes(8, "big")


WEBSOCKET_FLV = WebSocket("ws", FLV)
