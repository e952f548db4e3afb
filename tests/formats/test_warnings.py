import pytest

from mesh.formats.mp4 import MP4
from mesh.formats.warnings import left_out, not_taken
from mesh.media.frame import AUDIO


@pytest.mark.parametrize(
    ("video", "audio", "expected"),
    [
        ("h264 1280x720", "aac 48000x2", []),
        ("", "", []),
        ("", "mp3 44100x2", []),
        ("h264", "alaw", ["The sound is G.711 A-law, which is left out of the watch page, MP4, HLS and MPEG-TS."]),
        ("av1 640x360", "opus 48000x2", ["The picture is AV1, which is left out of MPEG-TS."]),
        ("h264", "mp3 44100x2", ["The sound is MP3, which is left out of HLS for Chrome and Firefox."]),
    ],
)
def test_a_warning_names_the_codec_and_the_formats(video, audio, expected):
    assert [warning.partition(" Set the encoder to ")[0] for warning in left_out(video, audio)] == expected


def test_viewers_are_only_warned_about_their_own_format():
    assert left_out("av1", "mp3", [MP4]) == []


def test_a_warning_names_a_codec_that_the_node_does_not_take():
    assert not_taken({AUDIO: "mp2"}) == ["The sound is MP2, which is left out of the stream. Set the encoder to AAC."]
