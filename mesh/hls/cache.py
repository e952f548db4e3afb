"""SegmentCache: holds the finished HLS files of one stream, by name."""

import zlib
from collections.abc import Sequence
from itertools import accumulate, pairwise

from mesh.hls.window import Part, Segment, Window

KEPT = 2
"""How many playlists of segments are held. Players may still ask for those that have left it (RFC 8216, 6.2.2)."""

File = bytes | memoryview


class SegmentCache:
    """The initialization segments, segments and parts of one stream."""

    def __init__(self) -> None:
        self.size = 0
        """The bytes of all files."""
        self._files: dict[str, File] = {}
        self._segments: dict[str, Segment] = {}
        """The segments whose files may be held, by name, the oldest first."""
        self._muted: dict[str, str] = {}
        """The name of the muted form of each initialization segment that is held."""

    def get(self, name: str) -> File | None:
        """The bytes of a file; None if it is not held."""
        return self._files.get(name)

    def parts(self, name: str) -> Sequence[Part]:
        """The parts of which the segment or part with this name consists, on whichever node; () if it is unknown."""
        for segment in self._segments.values():
            if name == segment.name and segment.complete:
                return segment.parts
            for index, part in enumerate(segment.parts if f"-{segment.number}." in name else ()):
                if name == segment.part_name(index):
                    return (part,)
        return ()

    def matches(self, name: str, data: bytes) -> bool:
        """Whether these are the bytes of a known segment or part, by the sizes and checksums that the leader gave."""
        parts = self.parts(name)
        ends = [*accumulate([part.size for part in parts], initial=0)]
        found = [zlib.crc32(memoryview(data)[start:end]) for start, end in pairwise(ends)]
        return len(data) == ends[-1] and found == [part.checksum for part in parts]

    def put(self, name: str, data: File) -> None:
        """Add a file that this node has made or fetched."""
        if name in self._files:
            return
        if (segment := self._segments.get(name)) and segment.complete:
            self._hold(segment, bytes(data))
        else:
            self._files[name] = data
            self.size += len(data)

    def missing(self, window: Window) -> list[str]:
        """The names of the segments and of the newest parts in this window that are not held, the newest first."""
        last = window.segments[-1]
        names = [last.part_name(index) for index in range(len(last.parts)) if not last.complete]
        names += [segment.name for segment in reversed(window.segments) if segment.complete]
        return [name for name in names if name not in self._files]

    def keep(self, window: Window) -> None:
        """Add the segments of this window, join the parts of finished ones, and drop the oldest segments."""
        for init in window.inits:
            if (name := init.name) not in self._muted:
                self._muted[name] = init.muted.name
                self.put(name, init.data)
                self.put(init.muted.name, init.muted.data)
        for segment in window.segments:
            if segment.name not in self._segments:
                self._adopt(segment)
            self._segments[segment.name] = segment
            if segment.complete and segment.name not in self._files:
                self._join(segment)
        while len(self._segments) > KEPT * len(window.segments):
            self.evict()
        for name in self._muted.keys() - {it.init for it in self._segments.values()} - {it.name for it in window.inits}:
            self.size -= sum(len(self._files.pop(each)) for each in {name, self._muted.pop(name)})

    def evict(self) -> bool:
        """Drop the oldest segment. Returns False if there is none."""
        if not self._segments:
            return False
        segment = self._segments.pop(next(iter(self._segments)))
        names = [segment.part_name(index) for index in range(len(segment.parts))]
        parts = [self._files.pop(name, b"") for name in names]
        whole = self._files.pop(segment.name, None)
        self.size -= sum(map(len, parts)) if whole is None else len(whole)
        return True

    def _adopt(self, segment: Segment) -> None:
        """Add the known parts of a segment under its new name, if another leader had begun it."""
        for old in self._segments.values():
            if old.number == segment.number:
                for index, (before, part) in enumerate(zip(old.parts, segment.parts, strict=False)):
                    if before == part and (data := self._files.get(old.part_name(index))):
                        self.put(segment.part_name(index), data)

    def _join(self, segment: Segment) -> None:
        names = [segment.part_name(index) for index in range(len(segment.parts))]
        if all(name in self._files for name in names):
            self._hold(segment, b"".join([self._files[name] for name in names]))

    def _hold(self, segment: Segment, whole: bytes) -> None:
        """Add a finished segment, and replace its parts by views of it."""
        at = 0
        for index, part in enumerate(segment.parts):
            name = segment.part_name(index)
            self.size -= len(self._files.get(name, b""))
            self._files[name] = memoryview(whole)[at : at + part.size]
            at += part.size
        self._files[segment.name] = whole
        self.size += len(whole)
