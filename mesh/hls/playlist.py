"""Playlists: the text of HLS playlists (RFC 8216, and draft-pantos-hls-rfc8216bis for low latency).

A media playlist does not depend on the node or the viewer. So all nodes give the same one, and caches can share it.
"""

from collections.abc import Iterator, Mapping
from datetime import UTC, datetime

from mesh.hls.steering import VARIANT
from mesh.hls.window import TARGETS, Segment, Window

VERSION = 9
WITH_PARTS = 3
"""How many of the newest segments are listed with their parts."""
HOLD_BACK = 3
"""How many parts a low-latency player stays behind the live edge."""
YOUNG = 3
"""Browsers have trouble with fewer complete segments. Chromium's own player fails, and so does Shaka Player 5.2, which
searches them for captions unless some are declared."""
MARGIN = 4
"""So few segments do not show the peak of the bit rate, and 1/MARGIN is added."""
CAPTIONS = '#EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,GROUP-ID="cc",NAME="Captions",INSTREAM-ID="CC1",AUTOSELECT=YES\n'
SKIP_TARGETS = 6
"""Delta updates leave out segments that are older than this many target durations. Smaller values are not allowed."""


def media_playlist(window: Window, skip: bool = False, ended: bool = False, dated: bool = True) -> str:
    """The media playlist. With `skip` it is a delta update, and `ended` says that the stream has ended.

    Unless it is `dated`, segments have no dates. Chromium's own player finds its place by them, to within a second, and
    so plays a last segment that is shorter again and again.
    """
    segments, part_ms = window.segments, window.part_ms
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
        f"#EXT-X-DISCONTINUITY-SEQUENCE:{segments[0].discontinuity}",
    ]
    if skipped:
        lines.append(f"#EXT-X-SKIP:SKIPPED-SEGMENTS={skipped}")
    before = segments[skipped - 1] if skipped else None
    for place, segment in enumerate(segments[skipped:], skipped):
        if segment.complete or segment.in_parts or segment.listed:
            recent = place >= len(segments) - WITH_PARTS
            lines += _segment(segment, before, recent and (segment.in_parts or not segment.complete), dated)
        before = segment
    if ended:
        lines.append("#EXT-X-ENDLIST")
    elif not segments[-1].complete and (segments[-1].in_parts or any("#EXT-X-PART:" in line for line in lines)):
        hint = segments[-1].part_name(segments[-1].listed)
        lines.append(f'#EXT-X-PRELOAD-HINT:TYPE=PART,URI="{hint}"')
    return "\n".join(lines) + "\n"


def multivariant_playlist(window: Window, uris: Mapping[str, str], steering: str = "", browser: bool = False) -> str:
    """The playlist that a player loads first. It describes the stream, and names the media playlist.

    `uris` has the media playlist by the name of its node; several need `steering`, a line from `mesh.hls.steering`.
    The playlist never says that there are no captions, because they may begin later.
    """
    complete = [segment for segment in window.segments if segment.complete]
    # The few frames before a publisher has left say nothing about the rate.
    ordinary = [it for it in complete if it.duration * TARGETS >= window.target_ms] or complete
    peak = max(_rate([it]) for it in ordinary)
    attributes = [
        f"BANDWIDTH={peak + peak // MARGIN * (len(complete) < YOUNG)}",
        f"AVERAGE-BANDWIDTH={_rate(ordinary)}",
    ]
    video, audio = window.video, window.inits[-1].audio
    captions = video is not None and (window.captions or (browser and len(complete) < YOUNG))
    if video:
        if fps := max(it.fps for it in ordinary):
            attributes.append(f"FRAME-RATE={fps:.3f}")
        attributes += ['CLOSED-CAPTIONS="cc"'] * captions
        attributes += f"VIDEO-RANGE={video.range}", f"RESOLUTION={video.display_width}x{video.height}"
    attributes.append(f'CODECS="{", ".join(coding.name for coding in (video, audio) if coding)}"')
    text = f"#EXTM3U\n#EXT-X-VERSION:{VERSION}\n{steering}{CAPTIONS * captions}"
    for pathway, uri in uris.items():
        place = f',PATHWAY-ID="{pathway}",STABLE-VARIANT-ID="{VARIANT}"' if steering else ""
        text += f"#EXT-X-STREAM-INF:{','.join(attributes)}{place}\n{uri}\n"
    return text


def _segment(segment: Segment, before: Segment | None, with_parts: bool, dated: bool) -> Iterator[str]:
    if before and before.discontinuity != segment.discontinuity:
        yield "#EXT-X-DISCONTINUITY"
    if before is None or before.init != segment.init:
        yield f'#EXT-X-MAP:URI="{segment.init}"'
    began = datetime.fromtimestamp(segment.wall_ms / 1000, UTC).isoformat(timespec="milliseconds")
    if segment.parts and dated:
        yield f"#EXT-X-PROGRAM-DATE-TIME:{began.replace('+00:00', 'Z')}"
    if with_parts:
        for index, (part, duration) in enumerate(zip(segment.parts[: segment.listed], segment.durations, strict=False)):
            independent = ",INDEPENDENT=YES" if part.independent else ""
            yield f'#EXT-X-PART:DURATION={_seconds(duration)},URI="{segment.part_name(index)}"{independent}'
    if segment.complete:
        yield f"#EXTINF:{_seconds(segment.duration)},"
        yield segment.name


def _skipped(segments: tuple[Segment, ...], boundary_ms: int) -> int:
    """How many segments end more than `boundary_ms` before the end of the playlist."""
    left = sum(segment.duration for segment in segments)
    for count, segment in enumerate(segments):
        left -= segment.duration
        if left < boundary_ms:
            return count
    return 0


def _rate(segments: list[Segment]) -> int:
    """The bit rate of these segments together, in bits per second, rounded up."""
    size = sum(part.size for segment in segments for part in segment.parts)
    return -(-8000 * size // max(1, sum(segment.duration for segment in segments)))


def _seconds(ms: int) -> str:
    return f"{ms / 1000:.3f}"
