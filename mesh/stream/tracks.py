"""Tracks: which tracks a stream has, in words for people and in headers for players."""

from collections.abc import Collection, Iterable, Sequence
from functools import reduce
from itertools import islice, takewhile
from typing import NamedTuple

from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.limits import FRAME_BYTES
from mesh.media import amf0, codec, nal
from mesh.media.coding import Audio, Coding, Video, aac
from mesh.media.frame import AUDIO, VIDEO, AccessPoint, Frame, Kind
from mesh.media.sample import Picture, Sampler, Sound
from mesh.stream.log import PICTURE_FRAMES, StreamLog

DESCRIPTIONS = {
    Kind.AUDIO: ("audio", "stereo", "hasaudio"),
    Kind.VIDEO: ("video", "width", "height", "framerate", "hasvideo"),
}
"""The first letters of the metadata fields that describe the tracks of each kind."""
MAX_METADATA = 8192
"""The largest metadata that is decoded, in bytes. Publishers may repeat it often, and decoding 1 MB takes over 1 s."""
TRIES = 4
"""How many of the newest audio frames must be malformed for the track to count as malformed."""
NO_IDR = (
    "The keyframes are not IDR pictures, so browsers cannot join the stream. Turn off open GOPs and intra refresh in"
    " the encoder (x264: open-gop=0:intra-refresh=0)."
)
START_CODES = (
    "The video has start codes (Annex B) where FLV needs lengths, so only RTMP and FLV carry it. Set the encoder to"
    " AVCC (GStreamer: h264parse ! video/x-h264,stream-format=avc)."
)
NO_ADTS = "The sound is a form of AAC that is left out of MPEG-TS. Set the encoder to AAC-LC with a usual sample rate."


class Track(NamedTuple):
    """One track of a stream, by its newest frames."""

    codec: str
    """The codec's name in `mesh.media.codec`."""
    coding: Coding | None = None
    """None if the codec has no reader, or if the track is malformed."""
    problem: str = ""
    """Why players have trouble with the track, and what helps, in whole sentences."""

    def __str__(self) -> str:
        """The track as the API names it, like "h264 1280x720" or "aac 48000x2"."""
        match self.coding:
            case Video(width=width, height=height):
                return f"{self.codec} {width}x{height}"
            case Audio(rate=rate, channels=channels):
                return f"{self.codec} {rate}x{channels}"
        return self.codec


def inspect(log: StreamLog, kinds: Collection[int]) -> dict[int, Track]:
    """The tracks of these kinds, video first. Those of which the log has no frame are missing."""
    tracks = {}
    if VIDEO in kinds and (video := _newest_picture(log)):
        tracks[VIDEO] = _video(*video, keyless=not log.access_points)
    if AUDIO in kinds:
        for frame in islice(_media(log.backwards(), AUDIO), TRIES):
            tracks[AUDIO], _ = _track(log.headers, [frame])
            if tracks[AUDIO].coding:
                break
    return tracks


def keyframe(log: StreamLog) -> Picture:
    """The newest keyframe. Raises `MediaError` if there is none, or if it is malformed or has an unknown codec."""
    headers, frames = _newest_picture(log) or ((), [])
    if not any(frame.keyframe for frame in frames):
        raise MediaError("no keyframe")
    picture = _sample(headers, frames)
    if not isinstance(picture, Picture):
        raise MediaError(f"it has {codec.parse_header(VIDEO, frames[0].payload).codec}, which cannot be decoded here")
    return picture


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


def _media(frames: Iterable[Frame], kind: int) -> Iterable[Frame]:
    """The frames with pictures or sound of the first track of this kind."""
    for frame in frames:
        try:
            if frame.kind == kind and not frame.config and codec.parse_header(kind, frame.payload).media:
                yield frame
        except MediaError:
            continue


def _newest_picture(log: StreamLog) -> tuple[Sequence[Frame], list[Frame]] | None:
    """The headers and the messages of the newest keyframe or else of the newest picture; None without any."""
    point = log.access_point
    first = log.read(point.offset, 1).frames if point else ()
    if point and first and first[0].kind == VIDEO:
        following = log.read(point.offset, FRAME_BYTES).frames[:PICTURE_FRAMES]
        if frames := [*takewhile(lambda frame: frame.dts == first[0].dts, _media(following, VIDEO))]:
            return point.headers, frames
    frames = [*islice(_media(log.backwards(), VIDEO), 1)]
    return (log.headers, frames) if frames else None


def _sample(headers: Iterable[Frame], frames: Sequence[Frame]) -> Picture | Sound | None:
    """The messages of one picture, or one of sound, as a sample. Raises `MediaError` if they are malformed."""
    sampler = Sampler()
    samples = [sampler.sample(frame) for frame in (*headers, *frames) if frame.kind == frames[0].kind]
    pictures = [sample for sample in samples if isinstance(sample, Picture)]
    return reduce(Picture.joined, pictures) if pictures else samples[-1]


def _track(headers: Iterable[Frame], frames: Sequence[Frame]) -> tuple[Track, Picture | Sound | None]:
    name = codec.parse_header(frames[0].kind, frames[0].payload).codec
    try:
        sample = _sample(headers, frames)
    except MediaError as error:
        return Track(name, None, f"The {codec.title(name)} is malformed, so only RTMP and FLV carry it: {error}."), None
    if isinstance(sample, Sound) and name == "aac" and not aac.has_adts(sample.coding):
        return Track(name, sample.coding, NO_ADTS), sample
    return Track(name, sample and sample.coding), sample


def _video(headers: Iterable[Frame], frames: Sequence[Frame], keyless: bool) -> Track:
    """The video track by one picture. `keyless` says that the log has no access point."""
    track, picture = _track(headers, frames)
    name = track.codec
    if name not in nal.ACCESS_POINTS:
        return track
    if not isinstance(picture, Picture):
        coded = codec.body(VIDEO, frames[0].payload).startswith((nal.START_CODE, nal.START_CODE[1:]))
        return track._replace(problem=START_CODES) if coded else track
    joinable = any(nal.kind(name, unit) in nal.ACCESS_POINTS[name] for unit in nal.split(picture.data))
    # While a screen stands still for long, the log drops its keyframe, and the picture here is just the last one.
    return track if joinable or not (picture.keyframe or keyless) else track._replace(problem=NO_IDR)
