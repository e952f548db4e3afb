"""Cutter: decides where parts and segments begin and end, on the leader's node.

The decisions only depend on the frames and on the start of the previous part or segment, and not on a clock. So a new
leader with the same frames cuts at the same places.
"""

from itertools import pairwise
from typing import NamedTuple

from mesh.hls.fragmenter import TRACK_GAP_MS, Fragmenter, Waiting
from mesh.hls.window import Segment, Times
from mesh.media.frame import AUDIO, VIDEO

LATE_MS = 1000
"""How far audio may be behind video, or video behind audio, before a cut no longer waits for it."""

KEYLESS_MS = 15_000
"""A stream without a keyframe for so long counts as one without keyframes (intra refresh)."""


class Timing(NamedTuple):
    """The configured durations, in ms."""

    segment_ms: int
    """A segment ends at the first keyframe after this time."""
    part_ms: int
    """The greatest duration of a part, unless a single frame is longer."""
    target_ms: int
    """The greatest duration of a segment, after which it ends without a keyframe."""


class Boundary(NamedTuple):
    """The end of a part."""

    ends: Times
    segment: bool = False
    """Whether the segment ends, too."""
    seam: int | None = None
    """The dts from which the next segment may begin, if the media does not continue there without a gap, for example
    after a pause of the publisher or with other tracks; otherwise None."""


def opening(fragmenter: Fragmenter, expected: set[int]) -> Times | None:
    """The start of a segment that does not continue another one; None while it is not known yet.

    The segment begins when there are frames of all `expected` kinds, or after `TRACK_GAP_MS` without some of them.
    """
    queues = {kind: fragmenter.waiting[kind] for kind in (VIDEO, AUDIO) if fragmenter.waiting[kind]}
    if not queues:
        return None
    patient = max(fragmenter.newest.values()) - min(queue[0].dts for queue in queues.values()) < TRACK_GAP_MS
    if patient and not expected <= queues.keys():
        return None
    if VIDEO not in queues:
        return ((AUDIO, queues[AUDIO][0].dts),)
    pictures = queues[VIDEO]
    first = next((waiting.dts for waiting in pictures if waiting.sample.keyframe), None)
    if first is None and pictures[-1].dts - pictures[0].dts < KEYLESS_MS:
        return None
    first = pictures[0].dts if first is None else first
    heard = next((waiting.dts for waiting in queues.get(AUDIO, ()) if waiting.dts >= first), None)
    if heard is None:
        return None if patient and AUDIO in expected else ((VIDEO, first),)
    return (VIDEO, first), (AUDIO, heard)


def replaced(fragmenter: Fragmenter, segment: Segment) -> bool | None:
    """Whether the newest epoch has other frames than the previous leader would have written; None while not known yet.

    A standby with the same frames continues within a GOP, and any other publisher begins with a keyframe.
    """
    queue = fragmenter.waiting[segment.start[0][0]]
    if queue and queue[-1].epoch < fragmenter.epoch:
        return True if max(fragmenter.newest.values()) - queue[-1].dts > TRACK_GAP_MS else None
    return any(map(_renewed, queue, queue[1:]))


def boundary(fragmenter: Fragmenter, segment: Segment, timing: Timing) -> Boundary | None:
    """The end of the current part, and maybe of its segment; None while it is not known yet."""
    lead, began = segment.start[0]
    queue = fragmenter.waiting[lead]
    for before, waiting in pairwise(queue):
        time, step = waiting.dts, waiting.dts - before.dts
        if _renewed(before, waiting) or waiting.coding.codec != before.coding.codec:
            return _seam(fragmenter, segment, time, before.epoch)
        full = time - began >= timing.segment_ms and waiting.sample.keyframe
        if full and fragmenter.flowing() != {kind for kind, _ in segment.start}:
            return _seam(fragmenter, segment, time, before.epoch)
        if full or time + step - began > timing.target_ms:
            ends = _ends(fragmenter, segment, time)
            return Boundary(ends, segment=True) if ends else None
        if time + step - segment.end[0][1] > timing.part_ms:
            ends = _ends(fragmenter, segment, time)
            return Boundary(ends) if ends else None
    if queue and max(fragmenter.newest.values()) - queue[-1].dts > TRACK_GAP_MS:
        return _seam(fragmenter, segment, queue[-1].dts + 1, queue[-1].epoch)
    return None


def _renewed(before: Waiting, waiting: Waiting) -> bool:
    """Whether this sample begins a new epoch with a keyframe, and does not continue the previous one."""
    return waiting.epoch != before.epoch and waiting.sample.keyframe


def _ends(fragmenter: Fragmenter, segment: Segment, time: int) -> Times | None:
    """For each kind, the dts of its first frame at or after this time; None while a frame is still missing."""
    ends = []
    for kind, before in segment.end:
        queue = fragmenter.waiting[kind]
        end = next((waiting.dts for waiting in queue if waiting.dts >= time), None)
        if end is None and max(fragmenter.newest.values()) - time < LATE_MS:
            return None
        # The duration of the newest frame is not known, so if its kind is late, it belongs to the next part.
        ends.append((kind, end or (queue[-1].dts if queue else before)))
    return tuple(ends)


def _seam(fragmenter: Fragmenter, segment: Segment, time: int, epoch: int) -> Boundary:
    """The end of a segment at `time`, where the media up to this `epoch` ends or changes.

    The last frame of each kind gets the duration of the one before it.
    """
    ends = []
    for kind, end in segment.end:
        old = [waiting.dts for waiting in fragmenter.waiting[kind] if waiting.dts < time and waiting.epoch <= epoch]
        if old:
            before = old[-2] if len(old) > 1 else fragmenter.taken.get(kind, old[-1] - 1)
            end = min(time, 2 * old[-1] - before)
        ends.append((kind, end))
    return Boundary(tuple(ends), segment=True, seam=time)
