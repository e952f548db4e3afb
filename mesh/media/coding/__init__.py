"""Codings: what a codec says about a track, from one reader for each codec.

MP4, MPEG-TS, playlists, snapshots and the API all take their values from here. A publisher's `onMetaData` and the flags
of its FLV tags are often wrong, and are not used.
"""

from mesh.errors import MediaError
from mesh.media.coding import aac, ac3, av1, flac, h264, hevc, mp3, opus, vp9
from mesh.media.coding.audio import Audio
from mesh.media.coding.video import Video

__all__ = ["AUDIO_READERS", "VIDEO_READERS", "Audio", "Coding", "Video", "read_audio", "read_video"]

Coding = Video | Audio

VIDEO_READERS = {"h264": h264.read, "hevc": hevc.read, "av1": av1.read, "vp9": vp9.read}
AUDIO_READERS = {"aac": aac.read, "mp3": mp3.read, "opus": opus.read, "flac": flac.read, "ac3": ac3.read}
"""The reader of each codec. It raises `MediaError` or `IndexError` if the bytes are malformed."""


def read_video(codec: str, record: bytes, keyframe: bytes) -> Video:
    """The coding of a keyframe. `record` is the body of the sequence header, and empty if there is none.

    NAL units in `keyframe` have lengths of 4 bytes. Raises `MediaError` if the bytes are malformed.
    """
    try:
        return VIDEO_READERS[codec](record, keyframe)
    except IndexError:
        raise MediaError(f"{codec} with a configuration of {len(record)} bytes ends within its headers") from None


def read_audio(codec: str, record: bytes, data: bytes) -> tuple[Audio, list[tuple[bytes, int]]]:
    """The coding of the sound in one message, and its frames, each with its number of samples.

    `record` is the body of the sequence header, and empty if there is none. Raises `MediaError` for malformed bytes.
    """
    try:
        return AUDIO_READERS[codec](record, data)
    except IndexError:
        raise MediaError(f"{codec} with a configuration of {len(record)} bytes is cut off or invalid") from None
