import random
from collections.abc import Iterable
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from mesh.media.coding import read_audio
from mesh.media.sample import Sound
from mesh.media.sound import MAX_SILENCE_S, Placed, SoundClock

AAC, _ = read_audio("aac", b"\x11\x90", b"frame")
FRAME_MS = 1024 / 48


def placed(times: Iterable[float], coding=AAC) -> tuple[list[Placed], list[float]]:
    """The frames for sound with these timestamps, and by how many ms each one is played too late."""
    clock, frames, errors = None, [], []
    for time in times:
        sound = Sound(round(time), [(b"frame", 1024)], coding)
        more, clock = (clock or SoundClock.before(sound, sound.dts)).place(sound)
        frames += more
        errors += [more[-1].start / 48 - time] if more else []
    return frames, errors


def steady(count: int, start: float = 1000) -> list[float]:
    return [start + number * FRAME_MS for number in range(count)]


@pytest.mark.parametrize("jitter_ms", [0, 5, 20])
def test_uneven_timestamps_change_nothing(jitter_ms):
    noise = random.Random(1)
    frames, _ = placed([1000, *(time + noise.uniform(-jitter_ms, jitter_ms) for time in steady(20_000)[1:])])
    assert frames == [Placed(48_000 + 1024 * number, 1024, b"frame") for number in range(20_000)]


def test_frames_that_are_stamped_in_bursts_are_soon_left_alone():
    frames, _ = placed(1000 + number // 4 * 4 * FRAME_MS + number % 4 for number in range(2000))
    assert {frame.data for frame in frames[100:]} == {b"frame"} and len(frames) >= 1990


@pytest.mark.parametrize("missing", [1, 3, 14, 500])
def test_a_gap_is_filled_with_as_much_silence(missing):
    times = steady(1000)
    frames, errors = placed(times[:200] + times[200 + missing :])
    assert frames[200] == Placed(48_000 + 200 * 1024, 1024, AAC.silence[0], missing) and max(map(abs, errors)) < 1


def test_frames_that_overlap_are_left_out():
    times = steady(400)
    frames, errors = placed([*times[:200], times[199] + 1, times[199] + 2, *times[200:]])
    assert len(frames) == 400 and max(map(abs, errors)) < 1


@pytest.mark.parametrize("speed", [0.99, 0.9999, 1.0001, 1.01])
def test_a_sample_rate_that_is_a_little_off_never_moves_the_sound(speed):
    frames, errors = placed(speed * time for time in steady(30_000))
    corrections = abs(sum(frame.repeats for frame in frames) - 30_000)
    assert max(map(abs, errors[100:])) < 20 and corrections == pytest.approx(30_000 * abs(speed - 1), abs=2)


@given(st.lists(st.integers(0, 400), max_size=200))
def test_each_frame_begins_where_the_one_before_it_ends(steps):
    frames, errors = placed(1000 + sum(steps[:count]) for count in range(len(steps)))
    assert all(one.start + one.repeats * one.samples == other.start for one, other in pairwise(frames))
    assert max(map(abs, errors), default=0) < 200


@pytest.mark.parametrize(("coding", "gap_s"), [(AAC, MAX_SILENCE_S + 1), (replace(AAC, silence=None), 1)])
def test_times_jump_over_a_gap_that_cannot_be_filled(coding, gap_s):
    frames, errors = placed([*steady(10), *steady(10, 1300 + 1000 * gap_s)], coding)
    assert len(frames) == 20 and max(map(abs, errors)) < 1


def test_silence_leads_exactly_to_the_first_sound_and_goes_on_during_a_pause():
    sound = Sound(1100, [(b"frame", 1024)], AAC)
    (silence, first), clock = SoundClock.before(sound, 1000).place(sound)
    assert (silence.start, silence.repeats, first.start) == (48 * 1100 - 4 * 1024, 4, 48 * 1100)
    assert clock.pause(AAC, 1150) == ([], clock)
    assert abs(clock.pause(AAC, 2000)[1].end - 48 * 2000) <= 512


@pytest.mark.parametrize("overlap_ms", range(0, 120, 7))
def test_an_overlap_at_the_beginning_is_left_out_there_and_not_in_the_middle_of_the_sound(overlap_ms: int):
    clock, kept = SoundClock(48 * (1000 + overlap_ms)), []
    for time in steady(300):
        frames, clock = clock.place(Sound(round(time), [(b"frame", 1024)], AAC))
        kept.append(len(frames))
    assert kept == sorted(kept) and kept[-1] == 1
