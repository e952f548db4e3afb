import io
from functools import cache

import av
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.errors import MediaError
from mesh.formats import boxes
from mesh.formats.fragments import fragment, sound_run
from mesh.media.coding import aac, read_audio
from mesh.media.sample import Sound
from mesh.media.sound import Placed
from tests.formats.movie import samples

ENCODED = [
    *(("aac", 48000, layout, "fltp") for layout in ("mono", "stereo", "5.1", "5.1(side)", "7.1", "quad")),
    *(("aac", rate, "stereo", "fltp") for rate in (8000, 96000)),
    *(("libmp3lame", rate, layout, "fltp") for rate in (44100, 22050, 11025) for layout in ("mono", "stereo")),
    *(("libopus", rate, layout, "flt") for rate, layout in ((48000, "stereo"), (16000, "mono"), (48000, "5.1"))),
    *(("flac", *rest) for rest in ((44100, "stereo", "s16"), (96000, "5.1", "s32"), (8000, "mono", "s16"))),
    *(("ac3", *rest, "fltp") for rest in ((48000, "stereo"), (44100, "5.1(side)"), (32000, "mono"), (48000, "quad"))),
]


@cache
def sounds(codec: str, rate: int, layout: str, form: str) -> list[Sound]:
    output = io.BytesIO()
    with av.open(output, "w", format="flv") as container:
        stream = container.add_stream(codec, rate, layout=layout, format=form)
        noise = np.random.default_rng(1).uniform(-0.5, 0.5, (av.AudioLayout(layout).nb_channels, rate // 2))
        frame = av.AudioFrame.from_ndarray(noise.astype(np.float32), "fltp", layout)
        frame.sample_rate, frame.pts = rate, 0
        container.mux([*stream.encode(frame), *stream.encode(None)])
    return samples(output.getvalue())


def decoded(sound: Sound, frames: list[tuple[bytes, int]]) -> list[av.AudioFrame]:
    """These frames in MP4, as FFmpeg decodes them with all its checks."""
    placed = [Placed(sum(count for _, count in frames[:at]), count, data) for at, (data, count) in enumerate(frames)]
    with av.open(io.BytesIO(boxes.header([sound.coding]) + fragment(0, [sound_run(placed)]))) as container:
        container.streams[0].codec_context.options = {"err_detect": "crccheck+bitstream+buffer+explode"}
        return [*container.decode(audio=0)]


@pytest.mark.parametrize("settings", ENCODED, ids=str)
def test_a_decoder_agrees_about_rate_channels_and_durations(settings):
    codec, rate, layout, form = settings
    found = sounds(*settings)
    audio, frames = found[0].coding, [frame for sound in found for frame in sound.frames]
    heard = decoded(found[0], frames)
    expected = 48000 if codec == "libopus" else rate, av.AudioLayout(layout).nb_channels
    assert {(frame.sample_rate, frame.layout.nb_channels) for frame in heard} == {expected}
    assert (audio.rate, audio.channels, audio.depth) == (*expected, 24 if form == "s32" else 16)
    assert [frame.samples for frame in heard[1:]] == [count for _, count in frames[1:]]
    assert len({sound.coding.key for sound in found}) == 1


@pytest.mark.parametrize("settings", ENCODED, ids=str)
def test_a_decoder_hears_nothing_in_silence(settings):
    sound = sounds(*settings)[0]
    silence = sound.coding.silence
    *_, last = heard = decoded(sound, [*sound.frames, *[silence] * 12])
    assert len(heard) == 13 and (last.samples, last.layout.nb_channels) == (silence[1], sound.coding.channels)
    assert abs(last.to_ndarray()).max() < 1e-4


@pytest.mark.parametrize("layout", ["stereo", "5.1(side)"])
def test_adts_describes_any_layout(layout):
    found = sounds("aac", 48000, layout, "fltp")
    data = b"".join(aac.adts(sound.coding, sound.frames[0][0]) for sound in found[3:])
    with av.open(io.BytesIO(data), format="aac") as container:
        channels = [frame.layout.nb_channels for frame in container.decode(audio=0)]
    assert channels == [found[0].coding.channels] * len(found[3:])


@pytest.mark.parametrize(
    ("record", "expected"),
    [
        ("1190 56e500", ("mp4a.40.2", 48000, 2, 1024)),
        ("1194", ("mp4a.40.2", 48000, 2, 960)),
        ("2b92 0800", ("mp4a.40.5", 44100, 2, 2048)),
        ("eb09 8800", ("mp4a.40.29", 48000, 2, 2048)),
        ("1780 0fa0 08", ("mp4a.40.2", 8000, 1, 1024)),
        ("b98c", ("mp4a.40.23", 48000, 1, 480)),
    ],
    ids=["LC", "short frames", "HE", "HE with parametric stereo", "a rate of its own", "LD"],
)
def test_the_profiles_of_aac(record, expected):
    audio, ((_, count),) = read_audio("aac", bytes.fromhex(record), b"frame")
    assert (audio.name, audio.rate, audio.channels, count) == expected


def test_only_another_sound_is_another_key():
    keys = [read_audio("aac", bytes.fromhex(record), b"x")[0].key for record in ("1190", "119056e500", "1188", "1210")]
    assert keys[0] == keys[1] and len(set(keys)) == 3


def test_a_message_of_mp3_may_have_several_frames():
    frames = [sound.frames[0] for sound in sounds("libmp3lame", 44100, "stereo", "fltp")]
    assert read_audio("mp3", b"", b"".join(data for data, _ in frames))[1] == frames


def test_opus_says_48000_whatever_the_encoder_was_given():
    header = boxes.header([sounds("libopus", 16000, "mono", "flt")[0].coding])
    assert int.from_bytes(header.partition(b"dOps")[2][4:8], "big") == 48000


@pytest.mark.parametrize("codec", ["aac", "mp3", "opus", "flac", "ac3"])
@given(st.sampled_from([b"", b"OpusHead", b"fLaC"]), st.binary(max_size=45), st.binary(min_size=1, max_size=12))
def test_hostile_bytes_are_an_error_or_still_make_a_header(codec, start, record, data):
    sync = {"mp3": b"\xff\xfb", "flac": b"\xff\xf8", "ac3": b"\x0b\x77"}.get(codec, b"")
    try:
        audio, frames = read_audio(codec, start + record, sync + data)
    except MediaError:
        return
    assert boxes.header([audio]) and all(count > 0 for _, count in frames)
