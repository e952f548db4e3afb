import pytest

from mesh.errors import MediaError
from mesh.media import codec, nal
from mesh.media.flv import Tag
from mesh.media.frame import AUDIO, VIDEO, AccessPoint, Kind
from mesh.stream.tracks import NO_IDR, START_CODES, flowing, inspect, keyframe
from tests.formats.movie import logged
from tests.media.clip import AAC, AC3, AV1, FLAC, H264, HEVC, MP3, OPUS, VP9, Coding, clip, tags
from tests.stream.frames import AAC_HEADER, AVC_HEADER, METADATA, header


def tracks(sent: list[Tag]):
    return [*inspect(logged(sent), {VIDEO, AUDIO}).values()]


def x264(parameters: str) -> list[Tag]:
    return tags(clip(Coding("libx264", (("x264-params", f"threads=1:scenecut=0:{parameters}"),), 2), None, 3))


@pytest.mark.parametrize(
    ("video", "audio", "expected"),
    [
        (H264, MP3, ["h264 160x90", "mp3 48000x2"]),
        (HEVC, OPUS, ["hevc 160x90", "opus 48000x2"]),
        (VP9, AC3, ["vp9 160x90", "ac3 48000x2"]),
        (AV1, FLAC, ["av1 160x90", "flac 48000x2"]),
        (None, AAC, ["aac 48000x2"]),
    ],
)
def test_tracks_are_described_by_their_codecs_and_not_by_metadata(video, audio, expected):
    found = tracks([tag for tag in tags(clip(video, audio)) if tag.kind != Kind.META])
    assert [(str(track), track.problem) for track in found] == [(words, "") for words in expected]


def test_codecs_without_a_reader_are_named():
    found = tracks([Tag(VIDEO, 0, b"\x12picture"), Tag(AUDIO, 0, b"\x72sound")])
    assert [(str(track), track.coding, track.problem) for track in found] == [("h263", None, ""), ("alaw", None, "")]


def test_only_the_first_tracks_count():
    second = [Tag(VIDEO, 2000, b"\x96\x01av01\x01picture"), Tag(AUDIO, 2000, b"\x95\x01Opus\x01sound")]
    assert [track.codec for track in tracks([*tags(clip()), *second])] == ["h264", "aac"]


@pytest.mark.parametrize("parameters", ["open-gop=1:b-adapt=0", "intra-refresh=1"])
def test_keyframes_that_are_no_idr_pictures_are_a_problem(parameters):
    assert [track.problem for track in tracks(x264(parameters))] == [NO_IDR]


@pytest.mark.parametrize("code", [b"\0\0\0\1", b"\0\0\1"])
def test_start_codes_are_a_problem(code):
    sent = [
        tag._replace(payload=tag.payload[:5] + code.join([b"", *nal.split(tag.payload[5:])]))
        if tag.kind == VIDEO and codec.parse_header(VIDEO, tag.payload).media
        else tag
        for tag in tags(clip())
    ]
    assert [(track.problem, bool(track.coding)) for track in tracks(sent)] == [(START_CODES, False), ("", True)]


def test_a_track_is_only_malformed_if_several_frames_are():
    sent, broken = tags(clip(None, MP3)), Tag(AUDIO, 2100, b"\x2fnoise")
    assert tracks([*sent, broken])[0].coding
    assert tracks([*sent, *[broken] * 4])[0].problem.startswith("The MP3 is malformed")


def test_the_newest_keyframe_has_all_its_messages():
    sent = tags(clip(H264, None, 1))
    at = next(at for at, tag in enumerate(sent) if codec.parse_header(tag.kind, tag.payload).keyframe)
    twice = [*sent[: at + 1], sent[at]._replace(payload=b"\x27" + sent[at].payload[1:]), *sent[at + 1 :]]
    assert keyframe(logged(twice)).data == keyframe(logged(sent)).data + sent[at].payload[5:]


def test_sound_and_unknown_codecs_have_no_keyframe():
    for sent, reason in (tags(clip(None, AAC, 1)), "no keyframe"), ([Tag(VIDEO, 0, b"\x14picture")], "it has vp6"):
        with pytest.raises(MediaError, match=reason):
            keyframe(logged(sent))


def test_a_player_starts_with_headers_of_exactly_the_tracks_that_flow():
    metadata, video, audio = header(1, METADATA), header(2, AVC_HEADER), header(4, AAC_HEADER)
    start = AccessPoint(3, (metadata, video))
    newest = (metadata, video, audio)
    assert flowing(start, {Kind.VIDEO, Kind.AUDIO}, newest).headers == newest
    assert flowing(start, {Kind.VIDEO}, newest) == start
    assert flowing(start, {Kind.AUDIO}, newest).headers == (metadata, audio)
    assert flowing(start, (), newest) == start
