"""Tracks: which tracks a stream has, in words for people and in headers for players."""

from collections.abc import Collection, Iterable

from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.media import amf0, codec
from mesh.media.frame import AccessPoint, Frame, Kind

DESCRIPTIONS = {
    Kind.AUDIO: ("audio", "stereo", "hasaudio"),
    Kind.VIDEO: ("video", "width", "height", "framerate", "hasvideo"),
}
"""The first letters of the metadata fields that describe the tracks of each kind."""
MAX_METADATA = 8192
"""The largest metadata that is decoded, in bytes. Publishers may repeat it often, and decoding 1 MB takes over 1 s."""


def describe(headers: Iterable[Frame]) -> tuple[str, str]:
    """The video and audio track by these headers, like "h264 1280x720" and "aac 48000x2"; "" for a missing track."""
    words = {Kind.VIDEO: "", Kind.AUDIO: ""}
    size = ""
    for header in headers:
        if header.kind == Kind.META:
            size = _size(header.payload)
        elif not words[Kind(header.kind)]:
            words[Kind(header.kind)] = codec.describe(header.kind, header.payload)
    video = f"{words[Kind.VIDEO]} {size}".strip() if words[Kind.VIDEO] else ""
    return video, words[Kind.AUDIO]


def codecs(frames: Iterable[Frame]) -> set[str]:
    """The codecs of these frames. Frames of second and further tracks of one kind do not count."""
    looks = [codec.look(frame.kind, frame.payload) for frame in frames if frame.kind in DESCRIPTIONS]
    return {look.codec for look in looks if not look.track and look.codec != codec.COMMAND_NAME}


def flowing(place: AccessPoint, kinds: Collection[int], newest: Iterable[Frame]) -> AccessPoint:
    """The access point with the sequence headers of exactly these `kinds`; unchanged if `kinds` is empty.

    If a track began after the access point, its header is taken from `newest`, because many players only look for
    tracks at their start.
    """
    if not kinds:
        return place
    known = {header.kind for header in place.headers}
    later = [header for header in newest if header.kind not in {Kind.META, *known}]
    headers = tuple(header for header in (*place.headers, *later) if header.kind in {Kind.META, *kinds})
    return place._replace(headers=headers)


def without(kinds: Collection[int], header: Frame) -> Frame:
    """Remove the fields that describe tracks of these kinds from metadata, because players would wait for the tracks.

    Sequence headers and metadata that cannot be decoded stay as they are.
    """
    if header.kind != Kind.META or not kinds:
        return header
    try:
        values = amf0.decode(header.payload, MAX_METADATA)
    except MediaError:
        return header
    unwanted = tuple(start for kind in kinds for start in DESCRIPTIONS[Kind(kind)])
    for fields in values:
        if isinstance(fields, dict):
            for name in [name for name in fields if name.lower().startswith(unwanted)]:
                del fields[name]
    return replace(header, payload=amf0.encode(*values))


def _size(metadata: bytes) -> str:
    """The size in `onMetaData`, like "1280x720"; "" if it has none. It is only displayed, because it is often wrong."""
    try:
        values = amf0.decode(metadata, MAX_METADATA)
    except MediaError:
        return ""
    fields = next((value for value in values if isinstance(value, dict)), {})
    width, height = fields.get("width"), fields.get("height")
    sized = isinstance(width, float) and isinstance(height, float) and 0 < width < 1 << 16 and 0 < height < 1 << 16
    return f"{width:.0f}x{height:.0f}" if sized else ""
