"""Fragmenter: collects the samples of a log until they are cut into fragments."""

from bisect import bisect_left
from collections import deque
from statistics import fmean, median_low
from typing import Generic, NamedTuple, TypeVar

from mesh.formats.fragments import fragment, picture_run, sound_run
from mesh.hls.window import Init, Mark
from mesh.limits import FRAME_BYTES
from mesh.media import nal
from mesh.media.frame import Frame
from mesh.media.sample import Picture, Progress, Sampler, Sound
from mesh.media.sound import Placed, SoundClock

MAX_WAITING = 4096
"""How many samples of a kind are kept without a cut. With more, the leader must have stopped cutting."""
OVERHEAD = 256
"""The memory for a sample besides its data, in bytes."""
STEPS = 240
"""From how many pictures the frame rate is measured."""
PAUSE_STEPS = 10
"""A picture that lasts longer than so many ordinary ones is a pause. Shorter ones count for the missing pictures."""
NTSC_RATES = [rate / 1.001 for rate in (24, 30, 48, 60, 120)]

S = TypeVar("S", Picture, Sound)


class Waiting(NamedTuple, Generic[S]):
    """A sample that is not in a fragment yet."""

    dts: int
    epoch: int
    sample: S


class Fragmenter:
    """Converts the frames of one log, in their order, to fragments."""

    def __init__(self) -> None:
        self.pictures: list[Waiting[Picture]] = []
        self.sounds: list[Waiting[Sound]] = []
        self.size = 0
        """The bytes of the samples that wait."""
        self.progress = Progress()
        self.began: int | None = None
        """The dts of the first sample, in ms. A node that has joined late lacks the frames before it."""
        self.heard: tuple[int, int] | None = None
        """The epoch and the dts of the newest sound, even if no fragment has it."""
        self.captions = False
        """Whether any picture has had closed captions."""
        self.steps: deque[int] = deque(maxlen=STEPS)
        """The durations of the newest pictures that are in a fragment, in ms."""
        self.presented = 0
        """The latest presentation time of a picture that is in a fragment, in ms."""
        self._sampler = Sampler()

    @property
    def newest(self) -> int:
        """The newest dts of any kind, in ms."""
        return max(self.progress.newest.values(), default=0)

    @property
    def fps(self) -> float:
        """The rate of the newest pictures in fragments, without pauses and missing pictures; 0 if there are none."""
        if not self.steps:
            return 0.0
        longest = 1.5 * median_low(self.steps)
        usual_ms = fmean([step for step in self.steps if step <= longest])
        steps = [step for step in self.steps if step <= PAUSE_STEPS * usual_ms]
        rate = 1000 * sum(max(1, round(step / usual_ms)) for step in steps) / sum(steps)
        # Times in ms cannot give the last digits.
        usual = min([round(rate), *NTSC_RATES], key=lambda other: abs(other - rate))
        return round(usual if abs(usual - rate) < rate / 200 else rate, 3)

    def add(self, frame: Frame) -> None:
        """Add a frame. Raises `MediaError` if it is malformed."""
        sample = self._sampler.sample(frame)
        if sample is None:
            return
        self.progress = self.progress.after(frame.kind, frame.dts)
        self.began = frame.dts if self.began is None else self.began
        if isinstance(sample, Sound):
            self.sounds.append(Waiting(frame.dts, frame.epoch, sample))
            self.size += _size(sample)
            self.heard = frame.epoch, frame.dts
        else:
            self.captions = self.captions or nal.has_captions(sample.coding.codec, sample.data)
            last = self.pictures[-1] if self.pictures else None
            if last is None or last.dts != frame.dts:
                self.pictures.append(Waiting(frame.dts, frame.epoch, sample))
                self.size += _size(sample)
            elif len(last.sample.data) + len(sample.data) <= FRAME_BYTES:
                self.pictures[-1] = last._replace(sample=last.sample.joined(sample))
                self.size += len(sample.data)
        self._remove(len(self.pictures) - MAX_WAITING, len(self.sounds) - MAX_WAITING)

    def evict(self) -> bool:
        """Drop the older half of the samples, to free memory. Returns False if there are none."""
        before = self.size
        self._remove((len(self.pictures) + 1) // 2, (len(self.sounds) + 1) // 2)
        return self.size < before

    def drop(self, start: Mark) -> None:
        """Drop the samples before this mark."""
        self._remove(count_before(self.pictures, start.video), count_before(self.sounds, start.audio))

    def take(self, init: Init, start: Mark, end: Mark, shown: int, shift: int) -> tuple[bytes, SoundClock | None]:
        """Take the samples between two marks as a fragment, and return it with the sound clock at its end.

        The last picture lasts until the dts `shown`, and all times are reduced by `shift` ms. Samples that do not fit
        `init` are left out, and silence takes the place of missing sound.
        """
        self.drop(start)
        runs, clock = [], start.sound
        if init.video:
            waiting = self.pictures[: count_before(self.pictures, end.video)]
            pictures = [it.sample for it in waiting if init.fits(it.sample.coding)]
            runs.append(picture_run(pictures, shown if pictures else start.time, shift))
            self._measure(pictures, shown)
        if init.audio and clock:
            placed: list[Placed] = []
            for dts, _, sound in self.sounds[: count_before(self.sounds, end.audio)]:
                if init.fits(sound.coding):
                    more, clock = clock.place(sound._replace(dts=dts - shift))
                    placed += more
            silence, clock = clock.pause(init.audio, end.time - shift)
            runs.append(sound_run(placed + silence, clock.end))
        self.drop(end)
        return fragment(start.time - shift, runs), clock

    def _remove(self, pictures: int, sounds: int) -> None:
        """Drop so many of the oldest samples of each kind."""
        for queue, count in (self.pictures, pictures), (self.sounds, sounds):
            if count > 0:
                self.size -= sum([_size(it.sample) for it in queue[:count]])
                del queue[:count]

    def _measure(self, pictures: list[Picture], shown: int) -> None:
        for picture, until in zip(pictures, [*(it.dts for it in pictures[1:]), shown], strict=False):
            self.steps.append(max(1, until - picture.dts))
            self.presented = max(self.presented, picture.dts + picture.cts)


def _size(sample: Picture | Sound) -> int:
    frames = [sample.data] if isinstance(sample, Picture) else [data for data, _ in sample.frames]
    return sum(map(len, frames)) + OVERHEAD * len(frames)


def count_before(queue: list[Waiting[S]], dts: int) -> int:
    """How many samples have a smaller dts."""
    return bisect_left(queue, (dts,))
