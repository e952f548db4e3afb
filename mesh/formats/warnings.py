"""Warnings: says in plain words which tracks of a stream some players do not get."""

from collections.abc import Collection, Mapping

from mesh.formats.format import Format
from mesh.formats.hls import BROWSERS, HLS, UNPLAYABLE
from mesh.formats.mp4 import MP4
from mesh.formats.ts import TS
from mesh.media.codec import title
from mesh.media.frame import AUDIO, VIDEO

TITLES: dict[Format, tuple[str, ...]] = {MP4: ("the watch page", "MP4"), HLS: ("HLS",), TS: ("MPEG-TS",)}
"""The formats that do not carry all codecs, with the names under which people know them."""
TRACKS = {VIDEO: ("picture", "H.264"), AUDIO: ("sound", "AAC")}
"""What people call each kind of track, and the codec that all players get."""


def left_out(video: str, audio: str, formats: Collection[Format] = TITLES) -> list[str]:
    """A warning for each track that one of the formats does not carry; the tracks are named as in the API."""
    warnings = []
    for track, (noun, usual) in (video, TRACKS[VIDEO]), (audio, TRACKS[AUDIO]):
        codec = track.partition(" ")[0]
        names = [name for form in formats if form.codecs and codec not in form.codecs for name in TITLES[form]]
        if codec and names:
            places = " and ".join(filter(None, (", ".join(names[:-1]), names[-1])))
            warnings.append(f"The {noun} is {title(codec)}, which is left out of {places}. Set the encoder to {usual}.")
    if video and HLS in formats and codec in UNPLAYABLE:
        places = " and ".join(BROWSERS)
        warnings.append(f"The sound is {title(codec)}, which is left out of HLS for {places}. Set the encoder to AAC.")
    return warnings


def not_taken(codecs: Mapping[int, str]) -> list[str]:
    """A warning for each track that no player gets, because the node does not take its codec; these are by kind."""
    return [
        f"The {noun} is {title(codecs[kind])}, which is left out of the stream. Set the encoder to {usual}."
        for kind, (noun, usual) in TRACKS.items()
        if kind in codecs
    ]
