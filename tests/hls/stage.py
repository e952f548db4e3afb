"""A stage for HLS: frames of a publisher, a log that carries them, and the nodes that read it."""

from collections.abc import Iterable, Iterator
from itertools import count

from msgspec.structs import replace

from mesh.hls.cutter import Timing
from mesh.hls.segmenter import Segmenter
from mesh.media.frame import AUDIO, CUT, EPOCH_SHIFT, VIDEO, Frame
from tools.bench.load.clip import AAC_HEADER, AVC_HEADER

TIMING = Timing(segment_ms=2000, part_ms=300, target_ms=10_000)
WALL_MS = 1_700_000_000_000
"""What the leader's clock says when the log's is at 0."""
TAG, OTHER_TAG = "a" * 16, "b" * 16


def header(payload: bytes, dts: int = 0) -> Frame:
    """A sequence header."""
    return Frame(0, AUDIO if payload is AAC_HEADER else VIDEO, dts, 0, False, True, payload)


def pictures(start: int, end: int, fps: float = 25, gop_ms: int = 1000, size: int = 200) -> Iterator[Frame]:
    """H.264, with a keyframe each `gop_ms`; equal times have equal payloads."""
    keyed = -1
    for number in count():
        dts = start + round(number * 1000 / fps)
        if dts >= end:
            return
        key, keyed = (dts - start) // gop_ms > keyed, (dts - start) // gop_ms
        unit = (b"\x65" if key else b"\x41") + dts.to_bytes(8, "big") + bytes([dts % 251]) * size
        payload = (b"\x17" if key else b"\x27") + b"\x01\0\0\0" + len(unit).to_bytes(4, "big") + unit
        yield Frame(0, VIDEO, dts, 0, key, False, payload)


def sounds(start: int, end: int) -> Iterator[Frame]:
    """AAC of 48 kHz, in whole milliseconds as RTMP has it."""
    for number in count():
        dts = start + round(number * 64 / 3)
        if dts >= end:
            return
        yield Frame(0, AUDIO, dts, 0, False, False, b"\xaf\x01" + dts.to_bytes(8, "big"))


def interleaved(*tracks: Iterable[Frame], late_ms: int = 0) -> list[Frame]:
    """Headers and frames in the order of their times, with an optional delay of the audio."""
    frames = sorted((f for track in tracks for f in track), key=lambda f: f.dts + late_ms * (f.kind == AUDIO))
    kinds = {frame.kind for frame in frames}
    first = frames[0].dts
    return [header(p, first) for p, kind in ((AVC_HEADER, VIDEO), (AAC_HEADER, AUDIO)) if kind in kinds] + frames


def show(start: int, end: int, fps: float = 25, gop_ms: int = 1000, late_ms: int = 0) -> list[Frame]:
    """Pictures and sound."""
    return interleaved(pictures(start, end, fps, gop_ms), sounds(start, end), late_ms=late_ms)


class Node:
    """A node that plays HLS from its log."""

    def __init__(self, timing: Timing = TIMING) -> None:
        self.files: dict[str, bytes] = {}
        """All parts that it ever made, by name."""
        self.segmenter = Segmenter(timing, self.files.__setitem__)

    @property
    def window(self):
        """What its playlist says."""
        assert self.segmenter.window
        return self.segmenter.window

    def read(self, log: Iterable[Frame]) -> "Node":
        """Read a log that another node leads."""
        for frame in log:
            self.segmenter.read(frame)
        return self

    def lead(self, frames: Iterable[Frame], epoch: int = 1, tag: str = TAG) -> list[Frame]:
        """Lead the stream with these frames; returns the log that the others get."""
        log: list[Frame] = []
        for frame in frames:
            log.append(replace(frame, offset=epoch << EPOCH_SHIFT | len(log)))
            self.segmenter.read(log[-1])
            self.segmenter.lead(tag, WALL_MS + frame.dts)
            for record in self.segmenter.records():
                log.append(Frame(epoch << EPOCH_SHIFT | len(log), CUT, frame.dts, 0, False, False, record))
        return log

    def leave(self, tag: str = TAG) -> list[Frame]:
        """Let the publisher leave; returns the end of the log."""
        self.segmenter.lead(tag, WALL_MS, final=True)
        return [Frame(1 << 60, CUT, 0, 0, False, False, record) for record in self.segmenter.records()]

    def movie(self) -> bytes:
        """All parts that it ever made, after the newest initialization segment."""
        return self.window.inits[-1].data + b"".join(self.files.values())

    def whole(self) -> dict[str, bytes]:
        """The segments that it could serve, of those in its window."""
        segments = {}
        for segment in self.window.segments:
            parts = [self.files.get(segment.part_name(index)) for index in range(len(segment.parts))]
            if segment.complete and None not in parts:
                segments[segment.name] = b"".join(parts)
        return segments
