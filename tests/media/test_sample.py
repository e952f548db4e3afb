import pytest
from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.media import nal
from mesh.media.frame import AUDIO, VIDEO, Frame, Kind
from mesh.media.sample import Progress, Sampler
from tests.formats.movie import frames
from tests.media.clip import H264, VP9, clip


def video(coding=H264) -> list[Frame]:
    return [frame for frame in frames(clip(coding, None, 1)) if frame.kind == VIDEO]


def kinds(sampler: Sampler, frame: Frame, *units: bytes, keyframe: bool = True) -> list[int]:
    message = replace(frame, keyframe=keyframe, payload=frame.payload[:5] + nal.join(units))
    return [nal.kind("h264", unit) for unit in nal.split(sampler.sample(message).data)]


def test_a_keyframe_gets_parameter_sets_once_after_its_delimiter_unless_it_has_some():
    header, keyframe, *_ = video()
    sampler = Sampler()
    sampler.sample(header)
    assert kinds(sampler, keyframe, b"\x09\xf0", b"\x06sei", keyframe=False) == [9, 6]
    assert kinds(sampler, keyframe, b"\x09\xf0", b"\x65one") == [9, 7, 8, 5]
    assert kinds(sampler, keyframe, b"\x65two") == [5]
    sets = nal.configuration("h264", header.payload[5:]).sets
    assert kinds(sampler, replace(keyframe, dts=1000), *sets, b"\x65one") == [7, 8, 5]


def test_lengths_of_two_bytes_become_four_and_padding_is_left_out():
    sampler, short = Sampler(), Sampler()
    header, picture, *_ = video()
    payload = picture.payload[:5] + nal.join(nal.split(picture.payload[5:]), 2) + bytes(7)
    assert not sampler.sample(header)
    assert not short.sample(replace(header, payload=header.payload[:9] + b"\xfd" + header.payload[10:]))
    assert short.sample(replace(picture, payload=payload)) == sampler.sample(picture)


def test_a_header_that_is_repeated_within_a_gop_changes_nothing():
    sampler, log = Sampler(), video(VP9)
    (header, *_), (keyframe, picture, *_) = [it for it in log if it.config], [it for it in log if not it.config]
    assert [bool(sampler.sample(frame)) for frame in (header, keyframe, header, picture)] == [False, True] * 2


@pytest.mark.parametrize(
    ("kind", "payload"),
    [
        (Kind.META, "02 000a 6f6e4d65746144617461"),
        (Kind.VIDEO, "17 02 000000"),
        (Kind.VIDEO, "57 00"),
        (Kind.VIDEO, "96 01 61766331 01 000028 00"),
        (Kind.AUDIO, "af 01"),
        (Kind.AUDIO, "72 d5d5"),
        (Kind.AUDIO, "91 61766331 00"),
    ],
    ids=["metadata", "the end", "a seek command", "a second track", "an empty frame", "G.711", "H.264 as sound"],
)
def test_a_frame_without_media_that_can_be_read_is_no_sample(kind, payload):
    assert Sampler().sample(Frame(1, kind, 0, 0, False, False, bytes.fromhex(payload))) is None


def test_a_picture_whose_lengths_are_wrong_is_an_error():
    with pytest.raises(MediaError):
        Sampler().sample(Frame(1, Kind.VIDEO, 0, 0, True, False, bytes.fromhex("17 01 000000 000000ff 65")))


@pytest.mark.parametrize(
    ("arrivals", "reached"),
    [
        ("V0 A0 V400", 0),
        ("V0 A0 V2000", 1500),
        ("V3000 A0 V3040 A21 V3080", 21),
        ("V3000 A0 V4000", 500),
        ("V0 A0 A990 V1000", 990),
        ("V7000 V8000", 7500),
    ],
    ids=["flows", "pauses", "is late", "is late and pauses", "slow video", "never came"],
)
def test_sound_pauses_when_the_video_goes_on_alone(arrivals, reached):
    progress = Progress()
    for word in arrivals.split():
        progress = progress.after({"V": VIDEO, "A": AUDIO}[word[0]], int(word[1:]))
    assert progress.reached(AUDIO, 500) == reached
