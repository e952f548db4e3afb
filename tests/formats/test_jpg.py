import pytest
from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.formats.jpg import keyframe
from mesh.media import nal
from mesh.media.frame import VIDEO
from tests.formats.movie import frames
from tests.media.clip import AAC, AV1, H264, HEVC, VP9, clip


@pytest.mark.parametrize("codec", [H264, HEVC, VP9, AV1], ids=lambda codec: codec.codec)
def test_a_keyframe_has_everything_that_a_decoder_needs(codec):
    log = list(frames(clip(codec, AAC, 1)))
    headers, media = [frame for frame in log if frame.config], [frame for frame in log if not frame.config]
    coding, data = keyframe(headers, media)
    first = next(frame for frame in media if frame.kind == VIDEO)
    if coding.codec in nal.SEQUENCE_SETS:
        assert not coding.record
        assert nal.kind(coding.codec, data.split(nal.START_CODE)[1]) in (7, 32), "a parameter set comes first"
    else:
        assert first.payload.endswith(data)


def test_slices_that_come_one_by_one_are_one_keyframe():
    log = list(frames(clip(H264, None, 1)))
    headers, media = [frame for frame in log if frame.config], [frame for frame in log if not frame.config]
    twice = [media[0], replace(media[0], keyframe=False), *media[1:]]
    assert len(keyframe(headers, twice)[1]) > 1.5 * len(keyframe(headers, media)[1]) - 100


def test_audio_and_dependent_pictures_are_no_keyframe():
    for log in frames(clip(None, AAC, 1)), frames(clip(H264, None, 1)):
        with pytest.raises(MediaError):
            keyframe([], [frame for frame in log if not frame.keyframe])
