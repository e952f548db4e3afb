"""Fragments: writes pictures and sound as a fragment of MP4 (ISO 14496-12, 8.8; CMAF).

The same samples become the same bytes on every node, because nothing depends on a clock, a counter or random numbers.
"""

from collections.abc import Sequence
from typing import NamedTuple

from mesh.formats.boxes import TRACK_IDS, box, full_box, u32
from mesh.media.frame import AUDIO, VIDEO
from mesh.media.sample import Picture
from mesh.media.sound import Placed

SYNC, NON_SYNC = 0x02000000, 0x01010000
"""The flags of samples at which a decoder can start, and of other samples (8.8.3.1)."""
DEFAULT_BASE, DEFAULT_FLAGS = 0x020000, 0x20
"""Flags of a `tfhd`."""
DATA_OFFSET, DURATIONS, SIZES, FLAGS, COMPOSITION = 0x1, 0x100, 0x200, 0x400, 0x800
"""Flags of a `trun`."""
MAX_DURATION = (1 << 31) - 1


class TrackRun(NamedTuple):
    """Consecutive samples of one track."""

    kind: int
    start: int
    """The decoding time of the first one, in the track's time scale."""
    length: int
    """The number of samples."""
    flags: int
    """The columns of `table`."""
    table: bytes
    media: list[bytes]


def picture_run(pictures: Sequence[Picture], end: int, shift: int = 0) -> TrackRun:
    """Pictures, each of which lasts until the next one, and the last one until the dts `end`.

    All times are reduced by `shift` ms. Without pictures, the run is empty and lies at `end`.
    """
    times = [*(picture.dts for picture in pictures), end]
    rows = [
        u32(min(until - dts, MAX_DURATION), len(data), SYNC if keyframe else NON_SYNC, cts & 0xFFFFFFFF)
        for (dts, cts, keyframe, data, _), until in zip(pictures, times[1:], strict=True)
    ]
    flags = DURATIONS | SIZES | FLAGS | COMPOSITION
    return TrackRun(VIDEO, times[0] - shift, len(rows), flags, b"".join(rows), [picture.data for picture in pictures])


def sound_run(frames: Sequence[Placed], start: int = 0) -> TrackRun:
    """Frames of sound. Without frames, the run is empty and lies at `start`, in samples."""
    rows = []
    for at, (time, samples, data, repeats) in enumerate(frames, 1):
        # A gap that could not be filled with silence lengthens the frame before it.
        last = frames[at].start - time - (repeats - 1) * samples if at < len(frames) else samples
        rows.append(u32(samples, len(data)) * (repeats - 1) + u32(min(last, MAX_DURATION), len(data)))
    count, media = sum([it.repeats for it in frames]), [it.data * it.repeats for it in frames]
    return TrackRun(AUDIO, frames[0].start if frames else start, count, DURATIONS | SIZES, b"".join(rows), media)


def fragment(time_ms: int, runs: Sequence[TrackRun]) -> bytes:
    """A fragment, which is a `moof` and an `mdat` box. Empty runs are left out, unless there are no others.

    `time_ms` is the sequence number, which only has to increase.
    """
    runs = [run for run in runs if run.length] or runs
    number = full_box(b"mfhd", 0, u32(time_ms & 0xFFFFFFFF))
    at, tables = 16 + len(number) + sum([len(_traf(run, 0)) for run in runs]), []
    for run in runs:
        tables.append(_traf(run, at))
        at += sum(map(len, run.media))
    return box(b"moof", number, *tables) + box(b"mdat", *(data for run in runs for data in run.media))


def _traf(run: TrackRun, at: int) -> bytes:
    """The `traf` box of a track. The track's data begins `at` bytes after the start of the fragment."""
    head = full_box(b"tfhd", DEFAULT_BASE | DEFAULT_FLAGS, u32(TRACK_IDS[run.kind], SYNC))
    begin = full_box(b"tfdt", 0, run.start.to_bytes(8, "big"), version=1)
    table = full_box(b"trun", DATA_OFFSET | run.flags, u32(run.length, at), run.table, version=1)
    return box(b"traf", head, begin, table)
