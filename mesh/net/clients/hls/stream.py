"""HLS on one node: reads a stream's log, makes segments and parts from it, and wakes players that wait for more.

The node that leads the stream also decides where segments end, as soon as any node needs the stream as HLS.
"""

import asyncio
import gzip
from collections.abc import Callable, Iterator
from secrets import token_hex
from time import time
from typing import NamedTuple, TypeVar

from mesh.config.section import HlsConfig
from mesh.hls.cache import SegmentCache
from mesh.hls.cutter import Timing
from mesh.hls.playlist import media_playlist
from mesh.hls.segmenter import Segmenter
from mesh.hls.window import Window
from mesh.leadership.publication import Publication
from mesh.media.frame import CUT, AccessPoint, Frame
from mesh.net.live.stream import Stream
from mesh.net.until import Watchable
from mesh.stream.log import START, Budget

EVERYTHING = 1 << 62

T = TypeVar("T")


class Edition(NamedTuple):
    """The form in which a player wants the media playlist."""

    skip: bool
    """Whether it is a delta update."""
    muted: bool
    undated: bool
    gzipped: bool


class HlsStream(Watchable):
    """The HLS of one stream, which `Stream.derived` keeps."""

    def __init__(
        self, stream: Stream, config: HlsConfig, budget: Budget, on_change: Callable[["HlsStream"], None]
    ) -> None:
        """`on_change` is called whenever the playlist has changed, also at its end."""
        super().__init__()
        self.cache = SegmentCache()
        self.log = log = stream.log
        self.asked_at = 0.0
        """When this node last asked the leader for cuts, by `monotonic`."""
        timing = Timing(*(round(1000 * seconds) for seconds in (config.segment_s, config.part_s, config.target_s)))
        self._segmenter = Segmenter(timing, self.cache.put)
        self._budget = budget
        self._stream: Stream | None = stream
        self._on_change = on_change
        self._next = START
        self._tag = -1, ""
        """The epoch that this node led last, and the tag in its segments' names."""
        self._shown: Window | None = None
        self._sought: set[str] = set()
        """The missing segments for which this node has already asked others."""
        self._playlists: dict[Edition, bytes] = {}
        self._due: asyncio.Handle | None = None
        self._unwatch = log.watch(self._grown)
        budget.join(self)
        self._grown()

    @property
    def size(self) -> int:
        """Bytes of the stored files and of the samples that wait for a cut, without the log."""
        return self.cache.size + self._segmenter.fragmenter.size

    def evict(self) -> bool:
        """Delete the oldest segment or else the oldest samples, to free memory; return False if there are none."""
        return self._counted(lambda: self.cache.evict() or self._segmenter.fragmenter.evict())

    @property
    def window(self) -> Window | None:
        """The segments in the playlist; None before there is one."""
        return self._segmenter.window

    @property
    def current(self) -> bool:
        """Whether the log's newest epoch has cuts, and this node has a playlist."""
        return self.window is not None and CUT in self.log.kinds

    @property
    def ended(self) -> bool:
        """Whether the stream has ended."""
        return self._stream is None

    @property
    def playable(self) -> bool:
        """Whether there is a complete segment, so that players can start."""
        return self.window is not None and self.window.segments[0].complete

    @property
    def segments(self) -> int:
        """How many complete segments the playlist has."""
        return sum(segment.complete for segment in self.window.segments) if self.window else 0

    @property
    def hint(self) -> str:
        """The name of the next part; "" if it is unknown."""
        last = self.window.segments[-1] if self.window else None
        return last.part_name(len(last.parts)) if last and not last.complete else ""

    def playlist(self, edition: Edition) -> bytes:
        """The present media playlist. Each edition is made once for all players."""
        assert self.window
        if edition not in self._playlists:
            window = self.window.muted if edition.muted else self.window
            text = media_playlist(window, edition.skip, self.ended, not edition.undated).encode()
            self._playlists[edition] = gzip.compress(text, mtime=0) if edition.gzipped else text
        return self._playlists[edition]

    def missing(self) -> list[str]:
        """The segments in the playlist that this node lacks and has not asked for yet, newest first."""
        missing = self.cache.missing(self.window) if self.window else []
        found = [name for name in missing if name not in self._sought]
        self._sought = {*missing}
        return found

    def put(self, name: str, data: bytes) -> None:
        """Store a file from another node, unless it has become too old meanwhile."""
        if self.cache.parts(name):
            self._counted(lambda: self.cache.put(name, data))

    def renew(self) -> None:
        """Write the whole window into the log again, for a node that does not know it."""
        self._segmenter.renew()
        self._grown()

    def complete(self) -> None:
        """Put all frames into complete segments, because the publisher that leads the stream here is leaving."""
        self._read(final=True)

    def end(self) -> None:
        """End the stream: from now on, the playlist has all frames, and says that no more will come."""
        self._unwatch()
        self._read()
        self._counted(self._finish)
        self._stream = None
        self._changed()

    def close(self) -> None:
        """Free the memory of all files."""
        self._budget.leave(self)

    def _grown(self) -> None:
        """Read the new frames soon, when their writer has finished."""
        if self._due is None and not self.ended:
            self._due = asyncio.get_running_loop().call_soon(self._read)

    def _finish(self) -> None:
        self._segmenter.finish()
        if self.window:
            self.cache.keep(self.window)

    def _read(self, final: bool = False) -> None:
        if self._due:
            self._due.cancel()
        self._due = None
        publication = self._stream.publication if self._stream else None
        if publication and self._tag[0] != publication.lead.epoch:
            self._tag = publication.lead.epoch, token_hex(16)
        self._counted(lambda: self._segment(publication, final))
        if publication:
            for record in self._segmenter.records():
                publication.leader.record(record)
        self._budget.reclaim()
        if self.window is not self._shown:
            self._shown = self.window
            self._changed()

    def _segment(self, publication: Publication | None, final: bool) -> None:
        """Make segments from the new frames. If this node leads the stream, also decide where segments end."""
        epoch, tag = self._tag if publication else (-1, "")
        newest, now_ms = max(self.log.last_dts.values(), default=0), round(1000 * time())
        size = self.cache.size
        for frame in self._unread():
            if frame.kind == CUT and frame.epoch == self._tag[0]:
                continue  # this node has written it
            self._segmenter.read(frame)
            if frame.epoch == epoch:
                self._segmenter.lead(tag, now_ms - newest + frame.dts)
        if final and publication:
            self._segmenter.lead(tag, now_ms, final=True)
        if self.window and (self.window is not self._shown or self.cache.size != size):
            self.cache.keep(self.window)

    def _unread(self) -> Iterator[Frame]:
        """The frames since the last call; after a gap, and at first, all that the log has."""
        log = self.log
        if self._next < log.tail:
            oldest = log.access_points[0] if log.access_points else AccessPoint(log.tail, log.headers)
            self._next = oldest.offset
            yield from oldest.headers
        span = log.read(self._next, EVERYTHING)
        self._next = span.end
        yield from span.frames

    def _changed(self) -> None:
        self._playlists.clear()
        self._tell()
        self._on_change(self)

    def _counted(self, change: Callable[[], T]) -> T:
        """Change the stored files, and update the node's memory budget."""
        before = self.size
        result = change()
        self._budget.used += self.size - before
        return result
