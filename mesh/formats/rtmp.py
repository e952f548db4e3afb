"""RTMP for players: encodes frames as chunks that do not depend on earlier ones, so all players can share them."""

from collections.abc import Sequence

from mesh.formats.flv import wire_time
from mesh.formats.format import Muxer, State, Tracks, Unit
from mesh.media.frame import Frame
from mesh.rtmp import chunk
from mesh.rtmp.connection import STREAM


class Rtmp(Muxer):
    """The media messages for a player. Its RTMP session sends the commands."""

    name = "rtmp"
    scheme = "rtmp"

    def opening(
        self, headers: Sequence[Frame], tracks: Tracks, time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The stream's metadata and sequence headers."""
        headers = [header for header in headers if not self.omits(header)]
        return [chunk.encode(it.kind, wire_time(it, time_ms), STREAM, it.payload) for it in headers], None

    def encode(self, frames: Sequence[Frame], state: State, final: bool = False) -> Sequence[Unit]:
        """A message for each frame."""
        units = []
        for frame in frames:
            dts = wire_time(frame) if frame.config else frame.dts
            parts = () if self.omits(frame) else chunk.encode_parts(frame.kind, dts, STREAM, frame.payload)
            units.append((parts, frame.offset + 1, None))
        return units


RTMP = Rtmp()
