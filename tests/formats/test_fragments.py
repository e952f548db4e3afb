from mesh.formats import boxes
from mesh.formats.fragments import fragment, picture_run, sound_run
from mesh.media.sound import Placed
from tests.formats.movie import packets, samples, timed
from tests.media.clip import clip

PICTURES, SOUNDS = samples(clip(audio=None))[:3], samples(clip(video=None))[:1]
HEADER = boxes.header([PICTURES[0].coding, SOUNDS[0].coding])


def test_a_picture_lasts_until_the_next_and_times_are_shifted():
    pictures = [picture._replace(dts=dts) for picture, dts in zip(PICTURES, (5000, 5040, 6000), strict=True)]
    movie = HEADER + fragment(0, [picture_run(pictures, 6100, shift=1000), sound_run([])])
    assert [dts for dts, _ in timed(movie, "video")] == [4000, 4040, 5000]
    assert [packet.body for packet in packets(movie)] == [picture.data for picture in pictures]


def test_silence_is_repeated_and_a_gap_lengthens_the_frame_before_it():
    (data, _), (silence, _) = SOUNDS[0].frames[0], SOUNDS[0].coding.silence
    frames = [
        Placed(1 << 33, 1024, data),
        Placed((1 << 33) + 1024, 1024, silence, 2),
        Placed((1 << 33) + 9000, 1024, data),
    ]
    movie = HEADER + fragment(0, [sound_run(frames)])
    assert [dts - (1 << 33) for dts, _ in timed(movie, "audio")] == [0, 1024, 2048, 9000]
    assert [packet.body for packet in packets(movie)] == [data, silence, silence, data]


def test_a_fragment_may_have_no_samples():
    first, second = (fragment(0, [picture_run([it], it.dts + 40)]) for it in PICTURES[:2])
    assert len(packets(HEADER + first + fragment(1, [picture_run([], 20)]) + second)) == 2
