"""Playlists: the text of HLS playlists (RFC 8216, and draft-pantos-hls-rfc8216bis for low latency).

A media playlist does not depend on the node or the viewer. So all nodes give the same one, and caches can share it.
"""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from mesh.hls.shelf import File
from mesh.hls.steering import VARIANT
from mesh.hls.window import Segment, Window

VERSION = 9
WITH_PARTS = 3
"""How many of the newest segments are listed with their parts."""
HOLD_BACK = 3
"""How many parts a low-latency player stays behind the live edge."""
PROBED = 3
"""Shaka Player 5.2 searches so many segments for captions, and refuses the stream if it reaches an unfinished one."""
CAPTIONS = b"GA94"
"""The mark of captions in a picture (ATSC A/53, part 4)."""
SKIP_TARGETS = 6
"""Delta updates leave out segments that are older than this many target durations. Smaller values are not allowed."""


def media_playlist(window: Window, skip: bool = False, ended: bool = False) -> str:
    """The media playlist. With `skip` it is a delta update, and `ended` says that the stream has ended."""
    segments = window.segments
    part_ms = max([window.part_ms, *(ms for segment in segments for ms in segment.durations)])
    boundary_ms = SKIP_TARGETS * window.target_ms
    skipped = _skipped(segments, boundary_ms) if skip else 0
    lines = [
        "#EXTM3U",
        f"#EXT-X-VERSION:{VERSION}",
        f"#EXT-X-TARGETDURATION:{round(window.target_ms / 1000)}",
        f"#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,CAN-SKIP-UNTIL={_seconds(boundary_ms)},"
        f"PART-HOLD-BACK={_seconds(HOLD_BACK * part_ms)}",
        f"#EXT-X-PART-INF:PART-TARGET={_seconds(part_ms)}",
        f"#EXT-X-MEDIA-SEQUENCE:{segments[0].number}",
        f"#EXT-X-DISCONTINUITY-SEQUENCE:{segments[0].seam}",
    ]
    if skipped:
        lines.append(f"#EXT-X-SKIP:SKIPPED-SEGMENTS={skipped}")
    before = segments[skipped - 1] if skipped else None
    for place, segment in enumerate(segments[skipped:], skipped):
        lines += _segment(segment, before, with_parts=place >= len(segments) - WITH_PARTS)
        before = segment
    if ended:
        lines.append("#EXT-X-ENDLIST")
    elif not segments[-1].whole:
        hint = segments[-1].part_name(len(segments[-1].parts))
        lines.append(f'#EXT-X-PRELOAD-HINT:TYPE=PART,URI="{hint}"')
    return "\n".join(lines) + "\n"


def multivariant_playlist(window: Window, uris: Mapping[str, str], steering: str = "", media: File = b"") -> str:
    """The playlist that a player loads first. It names the codecs, the bit rate and the media playlist.

    `uris` has the media playlist by the name of its node; several need `steering`, a line from `mesh.hls.steering`.
    `media` is a recent segment, which shows whether the stream has captions.
    """
    rate = max([_rate(segment) for segment in window.segments if segment.parts], default=1)
    init = window.inits[-1]
    size = f"RESOLUTION={init.width}x{init.height}," if init.width else ""
    young = sum(segment.whole for segment in window.segments) < PROBED
    captions = "CLOSED-CAPTIONS=NONE," if young and CAPTIONS not in bytes(media) else ""
    text = f"#EXTM3U\n#EXT-X-VERSION:{VERSION}\n{steering}"
    for pathway, uri in uris.items():
        place = f',PATHWAY-ID="{pathway}",STABLE-VARIANT-ID="{VARIANT}"' if steering else ""
        text += f'#EXT-X-STREAM-INF:BANDWIDTH={rate},{captions}{size}CODECS="{init.codecs}"{place}\n{uri}\n'
    return text


def _segment(segment: Segment, before: Segment | None, with_parts: bool) -> Iterator[str]:
    if before and before.seam != segment.seam:
        yield "#EXT-X-DISCONTINUITY"
    if before is None or before.init != segment.init:
        yield f'#EXT-X-MAP:URI="{segment.init}"'
    began = datetime.fromtimestamp(segment.wall_ms / 1000, UTC).isoformat(timespec="milliseconds")
    if segment.parts:
        yield f"#EXT-X-PROGRAM-DATE-TIME:{began.replace('+00:00', 'Z')}"
    if with_parts:
        for index, (part, duration) in enumerate(zip(segment.parts, segment.durations, strict=True)):
            independent = ",INDEPENDENT=YES" if part.independent else ""
            yield f'#EXT-X-PART:DURATION={_seconds(duration)},URI="{segment.part_name(index)}"{independent}'
    if segment.whole:
        yield f"#EXTINF:{_seconds(sum(segment.durations))},"
        yield segment.name


def _skipped(segments: tuple[Segment, ...], boundary_ms: int) -> int:
    """How many segments end more than `boundary_ms` before the end of the playlist."""
    left = sum(sum(segment.durations) for segment in segments)
    for count, segment in enumerate(segments):
        left -= sum(segment.durations)
        if left < boundary_ms:
            return count
    return 0


def _rate(segment: Segment) -> int:
    """The bit rate of a segment, in bits per second."""
    return sum(part.size for part in segment.parts) * 8000 // max(1, sum(segment.durations))


def _seconds(ms: int) -> str:
    return f"{ms / 1000:.3f}"
