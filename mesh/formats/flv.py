"""FLV over HTTP: a file header, and a tag for each frame.

If the stream's audio or video begins late, all connected players get it: ffmpeg, ffplay and VLC ignore it, and
GStreamer and JavaScript players play it.
"""

from collections.abc import Sequence

from mesh.formats.format import Muxer, State, Tracks, Unit
from mesh.media import amf0, flv
from mesh.media.frame import AUDIO, META, VIDEO, Frame


class Flv(Muxer):
    """HTTP-FLV."""

    name = "flv"
    scheme = "http"
    suffix = ".flv"
    content_type = "video/x-flv"
    follows_redirects = True
    names_successor = True
    demuxer = flv.Reader

    def opening(
        self, headers: Sequence[Frame], tracks: Tracks, time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The file header, which a player gets only once, and the stream's metadata and sequence headers."""
        parts = [] if again else [flv.header(AUDIO in tracks, VIDEO in tracks)]
        headers = [header for header in headers if not self.omits(header)]
        parts += [flv.encode((header.kind, wire_time(header, time_ms), header.payload)) for header in headers]
        return parts, None

    def encode(self, frames: Sequence[Frame], state: State, final: bool = False) -> Sequence[Unit]:
        """A tag for each frame.

        In the complete format, omitted frames become empty tags, because its players count tags to know their position
        in the stream (`mesh.stream.resume`).
        """
        units: list[Unit] = []
        for frame in frames:
            if self.omits(frame):
                parts = flv.parts(META, frame.dts, b"") if self.complete is self else ()
            else:
                parts = flv.parts(frame.kind, wire_time(frame) if frame.config else frame.dts, frame.payload)
            units.append((parts, frame.offset + 1, None))
        return units

    def ending(self, url: str, time_ms: int) -> bytes:
        """Script data with the URL at which the player can continue."""
        return flv.encode((META, time_ms, amf0.encode("onRedirect", {"url": url}))) if url else b""


def wire_time(frame: Frame, time_ms: int | None = None) -> int:
    """The timestamp for a frame, in ms: `time_ms` or else its dts, but always 0 for metadata.

    ffmpeg takes metadata with another timestamp for subtitles.
    """
    return 0 if frame.config and frame.kind == META else frame.dts if time_ms is None else time_ms


FLV = Flv()
