"""Fragmenter: collects the samples of a log until they are cut into fragments."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from mesh.formats.fragments import Coding, Sample, Sampler, SampleRun, fragment, joined
from mesh.hls.window import Times
from mesh.media.frame import Frame

MAX_WAITING_MS = 30_000
"""How much media is kept without a cut. After this time the leader must have stopped cutting."""
TRACK_GAP_MS = 2000
"""A kind of frames has ended if none came for so long, measured by the dts of the other kind."""


class Waiting(NamedTuple):
    """A sample that is not in a fragment yet."""

    sample: Sample
    coding: Coding
    epoch: int

    @property
    def dts(self) -> int:
        """The sample's dts, in ms."""
        return self.sample.dts


class Fragmenter:
    """Converts the frames of one log, in their order, to fragments."""

    def __init__(self) -> None:
        self.waiting: defaultdict[int, list[Waiting]] = defaultdict(list)
        """The samples of each kind, the oldest first."""
        self.newest: dict[int, int] = {}
        """The newest dts of each kind, in ms."""
        self.taken: dict[int, int] = {}
        """The dts of each kind's newest sample that is in a fragment, in ms."""
        self.epoch = 0
        """The epoch of the newest sample."""
        self._sampler = Sampler()

    def add(self, frame: Frame) -> bool:
        """Add a frame. Returns False if it has no sample. Raises `MediaError` if it is malformed."""
        sample = self._sampler.sample(frame)
        if sample is None:
            return False
        queue = self.waiting[frame.kind]
        if queue and (picture := joined(queue[-1].sample, sample)):
            queue[-1] = queue[-1]._replace(sample=picture)
        else:
            queue.append(Waiting(sample, self._sampler.codings[frame.kind], frame.epoch))
        self.newest[frame.kind], self.epoch = frame.dts, frame.epoch
        if queue[0].dts < frame.dts - MAX_WAITING_MS:
            del queue[0]
        return True

    def flowing(self) -> set[int]:
        """The kinds of frames that the stream has now."""
        since = max(self.newest.values(), default=0) - TRACK_GAP_MS
        return {kind for kind, newest in self.newest.items() if newest > since}

    def drop(self, before: Mapping[int, int]) -> None:
        """Drop the samples before these times, which are a dts in ms for each kind."""
        for kind, time in before.items():
            queue = self.waiting[kind]
            del queue[: _count(queue, time)]

    def take(self, ends: Times, shift: int) -> bytes:
        """Take all samples before `ends` as a fragment, with times reduced by `shift` ms; empty without samples."""
        runs = []
        for kind, end in ends:
            queue = self.waiting[kind]
            count = _count(queue, end)
            samples = [sample._replace(dts=sample.dts - shift) for sample, _, _ in queue[:count]]
            runs.append(SampleRun(kind, samples, end - shift))
            if count:
                self.taken[kind] = queue[count - 1].dts
            del queue[:count]
        return fragment(runs) if any(run.samples for run in runs) else b""


def _count(queue: Sequence[Waiting], time: int) -> int:
    """How many samples are before this time."""
    return next((place for place, waiting in enumerate(queue) if waiting.dts >= time), len(queue))
