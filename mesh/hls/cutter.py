"""Cutter: decides where parts and segments begin and end, on the leader's node.

The decisions only depend on the frames and on the end of the previous part, and not on a clock. So a new leader with
the same frames cuts at the same places.

The durations that a playlist promises always hold (RFC 8216bis, 4.4.3.1 and 4.4.4.9). A part ends between two frames if
that gives it 85 to 100 % of the part target, and otherwise within a frame. A segment ends at a keyframe if there is one
in time, and otherwise at any other place.

A *run* is a series of segments whose media continues without a break. It ends when another publisher begins, when the
tracks need another initialization segment, or at a long pause.
"""

from math import ceil, inf
from typing import NamedTuple

from mesh.hls.fragmenter import Fragmenter, Waiting, count_before
from mesh.hls.window import TARGETS, Init, Mark, Window
from mesh.media.frame import AUDIO, VIDEO
from mesh.media.sample import Picture, Sound

PAUSE_MS = 2000
"""How long one track must go on alone before a cut no longer waits for the other one."""
NEAR_MS = 500
"""How far apart the two tracks arrive at most, as a rule."""
STILL_MS = 30_000
"""The duration of a picture whose successor is not known yet; that cuts it short. After twice a picture's
duration, browsers drop all up to the next keyframe."""
KEYLESS_MS = 15_000
"""A stream without a keyframe for so long counts as one without keyframes (intra refresh)."""
SHORTEST_PART = 0.85
LAST_STEP_MS, MAX_LAST_STEP_MS = 40, 1000
"""The last picture of a run lasts as long as the one before it, but not longer than the second value. If it is the only
one, it lasts for the first."""
OVERHANG_MS = 250
"""How much longer than the video the sound of a run may be, before the last picture stays for it. Pictures are decoded
earlier than they are shown."""


class Timing(NamedTuple):
    """The configured durations, in ms."""

    segment_ms: int
    """A segment ends at the first keyframe after this time."""
    part_ms: int
    """The greatest duration of a part."""
    target_ms: int
    """The greatest target duration."""

    def target(self, first_ms: int) -> int:
        """The target duration for a stream whose first segment is so long, in ms, but in whole seconds.

        Later segments with the same GOP always find a keyframe within it.
        """
        seconds = max(round((max(first_ms, self.segment_ms) + self.segment_ms) / 1000), ceil(first_ms / 1000))
        return 1000 * min(seconds, self.target_ms // 1000)


class Boundary(NamedTuple):
    """The end of a part. Its times are those of the log, in ms."""

    time: int
    audio: int
    """Sound with a smaller dts belongs to the part."""
    shown: int
    """The dts until which its last picture lasts."""
    ends_segment: bool = False
    ends_run: bool = False


class Opening(NamedTuple):
    """The first samples of a run."""

    picture: Waiting[Picture] | None
    sound: Waiting[Sound] | None


def opening(fragmenter: Fragmenter, window: Window | None, final: bool) -> Opening | None:
    """The beginning of a run; None while it is not known yet.

    It begins when there are frames for all tracks of the `window` so far, after `PAUSE_MS` without some of them, or
    when the frames are `final`, so that no more will come.
    """
    pictures, sounds = fragmenter.pictures, fragmenter.sounds
    if not pictures and not sounds:
        return None
    old = window.inits[-1] if window else None
    resumed = window.segments[-1].end.epoch if window and old and old.video else None  # after a long pause
    first = [it for it in pictures if it.sample.keyframe or it.epoch == resumed]
    picture = next(iter(first), None)
    if picture and old and old.audio and count_before(sounds, picture.dts) == len(sounds):
        # The last pictures of an epoch have no sound, but that does not mean that the stream has none from now on.
        picture = next((it for it in first if it.epoch > picture.epoch and it.sample.keyframe), picture)
    if pictures and picture is None:
        if pictures[-1].dts - pictures[0].dts >= KEYLESS_MS:
            picture = pictures[0]
        elif not final and fragmenter.newest - pictures[0].dts < KEYLESS_MS:
            return None
    start = picture.dts if picture else sounds[0].dts if sounds else fragmenter.newest
    sound = next(iter(sounds[count_before(sounds, start) :]), None)
    expected = not old or old.audio or sounds or (picture and _sounds_at(fragmenter, picture.epoch, start))
    missing = (not picture and (not old or old.video)) or (not sound and expected)
    # Another publisher may have sound, although the last one had none.
    if not final and fragmenter.newest - start < (PAUSE_MS if missing else 0 if sound else NEAR_MS):
        return None
    return Opening(picture, sound) if picture or sound else None


def replaced(fragmenter: Fragmenter, window: Window) -> bool | None:
    """Whether the newest epoch has other frames than the previous leader would have written; None while not known yet.

    A standby with the same frames continues within a GOP, and any other publisher begins with a keyframe.
    """
    restart = _restart(fragmenter, window.inits[-1], window.segments[-1].end)
    return None if restart is None else restart[0] < inf


def boundary(fragmenter: Fragmenter, window: Window, timing: Timing, final: bool) -> Boundary | None:
    """The end of the current part, and maybe of its segment; None while it is not known yet.

    If the frames are `final`, no more will come, and the run ends with them.
    """
    segment, init = window.segments[-1], window.inits[-1]
    begin, latest = segment.end.time, segment.start.time + window.target_ms
    limit, shortest = min(begin + window.part_ms, latest), begin + int(SHORTEST_PART * window.part_ms) + 1
    if not final and fragmenter.newest <= begin:
        return None
    restart, epoch = _restart(fragmenter, init, segment.end) or (None, 0)
    if restart is None and not final:
        return None
    stop = _stop(fragmenter, segment.end, restart or inf, epoch) if final or restart != inf else None
    pictures, sounds = _reached(fragmenter, init) if stop is None else (inf, inf)
    # Before the target duration is chosen, the first keyframe counts. Later, three segments must be as long as it.
    least = timing.segment_ms if len(window.segments) == 1 else max(timing.segment_ms, window.target_ms / TARGETS)
    time, before, found = limit, begin, False
    for dts, keyframe in _places(fragmenter, init, begin, min(limit, stop.time - 1) if stop else limit):
        if keyframe and dts - segment.start.time >= least:
            return Boundary(dts, dts, dts, ends_segment=True) if sounds >= dts else None
        if dts >= shortest:
            # Any place from here on is allowed. The step before it only tells whether to wait for a better one.
            time, found = dts, 2 * dts - before > limit + 1 and limit < latest
        if found:
            break
        before = dts
    if stop and stop.time <= limit and not found:
        return stop
    if sounds < time or (pictures < limit and not found):
        return None
    following = next((it.dts for it in fragmenter.pictures if it.dts >= time), time + STILL_MS)
    left_out = _left_out(fragmenter, window, time) and not (stop and stop.time <= latest)
    shown = min(following, latest if left_out else following, stop.time if stop else following)
    return Boundary(time, time, shown, limit == latest, limit == latest and left_out)


def _left_out(fragmenter: Fragmenter, window: Window, time: int) -> bool:
    """Whether all tracks pause from this time on for so long that the next segment would have no frame.

    Such a pause is left out from the end of this segment on, like the time without a publisher.
    """
    later = [it.dts for queue in (fragmenter.pictures, fragmenter.sounds) for it in queue if it.dts >= time]
    return bool(later) and min(later) >= window.segments[-1].start.time + 2 * window.target_ms


def _places(fragmenter: Fragmenter, init: Init, after: int, until: int) -> list[tuple[int, bool]]:
    """The times of the pictures in this range, or of the sound if there is no video, and whether each is a keyframe."""
    if init.video:
        return [(it.dts, it.sample.keyframe) for it in fragmenter.pictures if after < it.dts <= until]
    return [(it.dts, True) for it in fragmenter.sounds if after < it.dts <= until]


def _reached(fragmenter: Fragmenter, init: Init) -> tuple[float, float]:
    """The dts before which all frames are known that end parts, and the same for the sound."""
    sounds = fragmenter.progress.reached(AUDIO, PAUSE_MS) if init.audio else inf
    return fragmenter.progress.reached(VIDEO, PAUSE_MS) if init.video else sounds, sounds


def _restart(fragmenter: Fragmenter, init: Init, mark: Mark) -> tuple[float, int] | None:
    """The dts at which the next run begins, and the last epoch of this run; None while that is not known yet.

    The dts is infinite if the run goes on. Sound that needs another initialization segment waits for a keyframe,
    because browsers would show no picture until then.
    """
    epoch, sounds = mark.epoch, fragmenter.sounds
    if fragmenter.began is not None and fragmenter.began > mark.time:
        return fragmenter.began, epoch  # this node has taken over, and lacks the frames in between
    for dts, own, picture in fragmenter.pictures:
        if picture.keyframe and (dts > mark.time or not init.video):
            sound = next(iter(sounds[(at := count_before(sounds, dts)) : at + 1]), None)
            begun = not init.audio and _sounds_at(fragmenter, own, dts)
            if own > epoch or not init.fits(picture.coding) or begun or (sound and not init.fits(sound.sample.coding)):
                return max(dts, mark.time + 1), epoch
        epoch = max(epoch, own) if init.video else epoch
    for dts, own, heard in sounds:
        if dts > mark.time and (own > epoch or not (init.video or init.fits(heard.coding))):
            # The new epoch has no picture so far.
            return (dts, epoch) if not init.video or fragmenter.newest - dts >= PAUSE_MS else None
    return inf, epoch


def _sounds_at(fragmenter: Fragmenter, epoch: int, dts: int) -> bool:
    """Whether sound has come shortly before this time of this epoch. That after it may not be there yet."""
    return fragmenter.heard is not None and fragmenter.heard > (epoch, dts - NEAR_MS)


def _stop(fragmenter: Fragmenter, mark: Mark, restart: float, epoch: int) -> Boundary:
    """The end of a run whose frames are before the dts `restart`, and in no later epoch than this one."""
    times = [it.dts for it in fragmenter.pictures if it.dts < restart and it.epoch <= (epoch or it.epoch)]
    sounds = [it for it in fragmenter.sounds if it.dts < restart and it.epoch <= (epoch or it.epoch)]
    end = heard = mark.time + bool(times or sounds)
    if times:
        step = times[-1] - times[-2] if len(times) > 1 else fragmenter.steps[-1] if fragmenter.steps else LAST_STEP_MS
        end = max(end, times[-1] + min(step, MAX_LAST_STEP_MS))
    if sounds:
        dts, _, last = sounds[-1]
        heard = dts + 1000 * last.samples // last.coding.rate
        end = heard if heard > end + OVERHANG_MS * bool(times) else end
    end = int(min(end, restart))
    # After a discontinuity, hls.js goes on where the sound ends, and B-frames delay the next picture by as much again.
    shown = end + 2 * min(OVERHANG_MS, max(0, heard - end))
    return Boundary(end, max(end, sounds[-1].dts + 1) if sounds else end, shown, ends_segment=True, ends_run=True)
