import io

import av
import pytest
from av.bitstream import BitStreamFilterContext

from mesh.errors import MediaError
from mesh.limits import FRAME_BYTES
from mesh.media import codec, flv, nal
from mesh.media.coding import aac, read_audio
from mesh.media.frame import AUDIO, VIDEO, Kind
from mesh.media.framer import Coded, Framer
from tests.formats.movie import decoded
from tests.media.clip import AAC, AC3, AV1, H264, HEVC, MP3, OPUS, VP9, Coding, clip, packets

NAMES = {"libdav1d": "av1", "mp3float": "mp3"}


def coded(data: bytes, start_codes: bool = False) -> list[Coded]:
    """The samples of a file with one track, as FFmpeg gives them."""
    with av.open(io.BytesIO(data)) as container:
        (stream,) = container.streams
        name, record = NAMES.get(stream.codec_context.name, stream.codec_context.name), stream.codec_context.extradata
        convert = BitStreamFilterContext(f"{name}_mp4toannexb" if start_codes else "null", stream)
        kind, record = Kind[stream.type.upper()], b"" if start_codes else record or b""
        return [
            Coded(kind, name, it.dts, it.pts - it.dts, bytes(it), record, it.is_keyframe and not start_codes)
            for packet in container.demux()
            if packet.size
            for it in convert.filter(packet)
        ]


def framed(samples: list[Coded]) -> list[flv.Tag]:
    framer = Framer()
    return [tag for sample in samples for tag in framer.frame(sample)]


def file(tags: list[flv.Tag]) -> bytes:
    return flv.header(tags[0].kind == AUDIO, tags[0].kind == VIDEO) + b"".join(map(flv.encode, tags))


def marks(tags: list[flv.Tag]) -> str:
    """H for each sequence header, K for each keyframe, and a dot for each other frame."""
    headers = [codec.parse_header(tag.kind, tag.payload) for tag in tags]
    return "".join("H" if header.config else "K" if header.keyframe else "." for header in headers)


@pytest.mark.parametrize(
    ("coding", "start_codes"), [(H264, False), (H264, True), (HEVC, False), (HEVC, True), (AV1, False), (VP9, False)]
)
def test_ffmpeg_shows_the_same_pictures_at_the_same_times(coding, start_codes):
    original = clip(coding, None)
    tags = framed(coded(original, start_codes))
    assert decoded(file(tags)) == decoded(original) and len(decoded(original)["video"]) == 50
    assert [it[:4] for it in packets(file(tags))] == [it[:4] for it in packets(original)]
    assert marks(tags).replace(".", "") == "HKK"


@pytest.mark.parametrize(("coding", "headers"), [(AAC, 1), (OPUS, 1), (MP3, 0), (AC3, 0)])
def test_ffmpeg_finds_the_same_sound_at_the_same_times(coding, headers):
    original = clip(None, coding)
    tags = framed(coded(original))
    assert packets(file(tags)) == packets(original)
    assert decoded(file(tags)) == decoded(original)
    assert marks(tags).rstrip(".") == "H" * headers


@pytest.mark.parametrize("record", ["1190", "1388", "11b0", "11d8"], ids=["stereo", "mono", "5.1", "6.1"])
def test_the_configuration_of_aac_is_taken_from_adts(record):
    audio, _ = read_audio("aac", bytes.fromhex(record), b"")
    header, *frames = framed([Coded(AUDIO, "aac", 0, 0, aac.adts(audio, audio.silence[0]))] * 2)
    found, _ = read_audio("aac", header.payload[2:], b"")
    assert (found.rate, found.channels, found.silence) == (audio.rate, audio.channels, audio.silence)
    assert [frame.payload[2:] for frame in frames] == [audio.silence[0]] * 2


def test_a_header_comes_whenever_size_or_codec_change():
    clips = clip(H264, None, 1), clip(H264, None, 1, size=(64, 64)), clip(HEVC, None, 1), clip(H264, None, 1)
    assert marks(framed([it for data in clips for it in coded(data, True) * 2])).replace(".", "") == "HKK" * 4


@pytest.mark.parametrize("option", ["open-gop=1", "intra-refresh=1"])
def test_keyframes_without_idr_are_those_that_x264_has_marked(option):
    original = clip(Coding("libx264", (("x264-params", f"threads=1:scenecut=0:{option}"),), 2), None, 3)
    found = marks(framed(coded(original, True)))
    assert found == "H" + "".join("K" if it.keyframe else "." for it in packets(original)) and found.count("K") > 1


def test_an_i_picture_with_parameter_sets_is_a_keyframe_and_a_p_picture_is_not():
    sets = nal.START_CODE.join([b"", *nal.configuration("h264", coded(clip(H264, None))[0].record).sets, b""])
    pictures = sets + b"\x41\x88\x80", sets + b"\x41\x9a\x80", nal.START_CODE + b"\x41\x88\x80"
    assert marks(framed([Coded(VIDEO, "h264", 0, 0, data) for data in pictures])) == "HK.."


def test_parameter_sets_may_come_in_the_record_or_in_samples_of_their_own():
    first = coded(clip(H264, None))[0]
    sps, pps = (nal.START_CODE + unit for unit in nal.configuration("h264", first.record).sets)
    bare = Coded(VIDEO, "h264", 0, 0, nal.START_CODE.join([b"", *nal.split(first.data)]))
    assert marks(framed([bare])) == "."
    for samples in [bare._replace(record=sps + pps)], [bare._replace(data=sps), bare._replace(data=pps), bare]:
        assert decoded(file(framed(samples))) == decoded(file(framed([first])))


def test_delimiters_filler_and_padding_are_left_out():
    data = bytes.fromhex("00000001 09f0 000001 419a 0000 000001 0cffff80")
    assert framed([Coded(VIDEO, "h264", -1, -40, data)]) == [
        (VIDEO, 2**32 - 1, bytes.fromhex("2701ffffd8 00000002 419a"))
    ]


def test_another_codec_is_left_out_and_named_as_long_as_it_comes():
    framer = Framer()
    assert not framer.frame(Coded(AUDIO, "mp2", 0, 0, b"sound"))
    assert framer.left_out == {AUDIO: "mp2"}
    assert framer.frame(coded(clip(None, AAC))[0]) and not framer.left_out


@pytest.mark.parametrize(
    ("kind", "name", "data", "error"),
    [
        (AUDIO, "aac", b"raw sound", "expected an ADTS header"),
        (VIDEO, "h264", b"\0\0\1\x67\x64\0\0\1\x65\x88", "ends .* bits early"),
        (VIDEO, "h264", b"\0\0\1\x41" * 1000, "more than 318 NAL units"),
        (AUDIO, "ac3", bytes(FRAME_BYTES), f"expected at most {FRAME_BYTES}"),
    ],
    ids=["no ADTS", "short SPS", "many units", "large"],
)
def test_a_malformed_sample_is_refused(kind, name, data, error):
    with pytest.raises(MediaError, match=error):
        Framer().frame(Coded(kind, name, 0, 0, data))
