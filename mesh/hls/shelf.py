"""Shelf: holds the finished HLS files of one stream, by name."""

from mesh.hls.window import Segment, Window

KEPT = 2
"""How many playlists of segments are held. Players may still ask for those that have left it (RFC 8216, 6.2.2)."""

File = bytes | memoryview


class Shelf:
    """The initialization segments, segments and parts of one stream."""

    def __init__(self) -> None:
        self.size = 0
        """The bytes of all files."""
        self._files: dict[str, File] = {}
        self._segments: dict[str, Segment] = {}
        """The segments whose files may be held, by name, the oldest first."""

    def get(self, name: str) -> File | None:
        """The bytes of a file; None if it is not held."""
        return self._files.get(name)

    def knows(self, name: str) -> bool:
        """Whether a segment or part with this name exists, on whichever node."""
        segment = self._segments.get(f"{name.partition('.')[0]}.m4s")
        if segment is None:
            return False
        return segment.complete if name == segment.name else name in map(segment.part_name, range(len(segment.parts)))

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
            if (name := init.name) not in self._files:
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
