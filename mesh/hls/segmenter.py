"""Segmenter: converts a stream's log to HLS segments.

The leader's segmenter decides where parts and segments end (`lead`), and the leader writes these cuts into the log
(`records`). The segmenters of all nodes read the log, and mux the frames between two cuts to the same bytes.
"""

import zlib
from collections.abc import Callable
from hashlib import blake2b

from msgspec.structs import replace

from mesh.errors import ProtocolError
from mesh.formats import boxes
from mesh.hls.cutter import Boundary, Opening, Timing, boundary, opening, replaced
from mesh.hls.fragmenter import Fragmenter, count_before
from mesh.hls.window import Cut, Init, Mark, Part, Segment, Window, read, written
from mesh.media.frame import CUT, Frame
from mesh.media.sound import SoundClock

MAX_REORDER_MS = 1000
"""The longest time by which a run is put off, so that its first picture is shown after the last one before it."""


class Segmenter:
    """The segmenter for one stream on one node."""

    def __init__(self, timing: Timing, put: Callable[[str, bytes], None]) -> None:
        """The segmenter calls `put` with the file name and the bytes of each part that it has made."""
        self.window: Window | None = None
        """The content of the playlist; None before the first segment."""
        self._timing = timing
        self._put = put
        self.fragmenter = Fragmenter()
        self._through = -1, -1
        """The number of the segment and the time in ms up to which the frames have been muxed."""
        self._keyframe = 0
        """The dts of the newest keyframe after which the whole window is in the log."""
        self._cuts: list[Cut] = []
        """The cuts that `records` has not returned yet."""
        self._foreign = False
        """Whether another leader began the newest segment. It may have cut parts that this node does not know."""
        self._renewed = False
        """Whether `records` must return the whole window."""

    def read(self, frame: Frame) -> None:
        """Read the next frame of the log."""
        if frame.keyframe and frame.dts >= self._keyframe + self._timing.part_ms:
            # A new leader may only get the frames from here on, and must keep the playlist's promises.
            self._keyframe, self._renewed = frame.dts, True
        try:
            if frame.kind == CUT:
                self._follow(read(frame.payload))
            else:
                self.fragmenter.add(frame)
        except ProtocolError:
            # All nodes leave out the same malformed frames.
            return

    def lead(self, tag: str, wall_ms: int, final: bool = False) -> None:
        """Make all cuts that are due. `tag` is the random tag of this epoch, and `wall_ms` the time in ms since 1970.

        If the frames are `final`, because the publisher has left, all of them go into complete segments.
        """
        while self._cut(tag, final) if self._open_segment else self._begin(tag, wall_ms, final):
            pass

    def finish(self) -> None:
        """Complete the last segment of a stream that has ended without its leader.

        Its new tag is a digest of the old one and of the frames that this node has. So it is the same on exactly the
        nodes with those frames.
        """
        if segment := self._open_segment:
            fragmenter = self.fragmenter
            rest = [[waiting[:2] for waiting in queue] for queue in (fragmenter.pictures, fragmenter.sounds)]
            tag = blake2b(repr((segment.tag, len(segment.parts), rest)).encode(), digest_size=16).hexdigest()
            self._rename(tag)
            while self._open_segment and self._cut(tag, final=True):
                pass

    def records(self) -> list[bytes]:
        """Take the records that the leader must write into the log for the other nodes."""
        cuts, self._cuts = self._cuts, []
        if self._renewed and self.window:
            self._renewed = False
            return [written(self.window)]
        return [written(cut) for cut in cuts]

    def renew(self) -> None:
        """Let `records` return the whole window again, for a node that has joined."""
        self._renewed = True

    @property
    def _open_segment(self) -> Segment | None:
        return self.window.segments[-1] if self.window and not self.window.segments[-1].complete else None

    def _follow(self, record: Window | Cut) -> None:
        """Mux the parts that the leader has cut. Parts for which this node lacks frames are left out."""
        window = record if isinstance(record, Window) else self.window and self.window.extended(record)
        if window is None or not window.segments or not window.inits:
            return
        self.window, self._foreign = window, True
        for segment in window.segments:
            for index, part in enumerate(segment.parts):
                if segment.number > self._through[0] or part.end.time > self._through[1]:
                    init = next((init for init in window.inits if init.name == segment.init), window.inits[-1])
                    start = segment.parts[index - 1].end if index else segment.start
                    data, _ = self.fragmenter.take(init, start, part.end, part.shown, segment.shift)
                    self._through = segment.number, part.end.time
                    if zlib.crc32(data) == part.checksum:
                        self._put(segment.part_name(index), data)

    def _cut(self, tag: str, final: bool) -> bool:
        """End the current part, and maybe its segment. Returns False if no cut is due."""
        assert self.window
        other = self._foreign and (final or replaced(self.fragmenter, self.window))
        cut = None if other is None else boundary(self.fragmenter, self.window, self._timing, final)
        if cut is None:
            return False
        if other:
            self._rename(tag)
        segment = self.window.segments[-1]
        if cut.time > segment.end.time:  # a run may end without any further frame
            part, data = self._part(segment, self.window.inits[-1], cut)
            self._put(segment.part_name(len(segment.parts)), data)
            self._cuts.append(Cut(segment.tag, segment.number, len(segment.parts), part))
            segment = replace(segment, parts=(*segment.parts, part))
        if not segment.parts:
            self.window, self._renewed = self.window.without_last(), True
        elif cut.ends_segment:
            self._complete(segment)
        else:
            self.window = self.window.changed(segment)
        if cut.ends_segment and not cut.ends_run:
            wall_ms = segment.wall_ms + segment.duration
            self._open(replace(segment, tag=tag, number=segment.number + 1, start=segment.end, wall_ms=wall_ms))
        return True

    def _rename(self, tag: str) -> None:
        """Give the last segment a new name, because other nodes may have parts with the old one that end elsewhere."""
        assert self.window
        self.window = self.window.changed(replace(self.window.segments[-1], tag=tag))
        self._foreign, self._renewed = False, True

    def _part(self, segment: Segment, init: Init, cut: Boundary) -> tuple[Part, bytes]:
        """Take the part that ends at this boundary."""
        fragmenter, start = self.fragmenter, segment.end
        count = 0 if cut.ends_run and not init.video else count_before(fragmenter.pictures, cut.time)
        pictures = fragmenter.pictures[:count]
        sounds = fragmenter.sounds[: count_before(fragmenter.sounds, cut.audio)]
        # Frames that come after the cut although they are older belong to the next part.
        video = pictures[-1].dts + 1 if pictures else start.video
        audio = sounds[-1].dts + 1 if sounds else start.audio
        epochs = [it.epoch for it in pictures] if init.video else [it.epoch for it in sounds]
        end = Mark(cut.time, video, audio, max([start.epoch, *epochs]), None)
        data, clock = fragmenter.take(init, start, end, cut.shown, segment.shift)
        self._through = segment.number, cut.time
        independent = not init.video or (bool(pictures) and pictures[0].sample.keyframe)
        empty = not pictures and not init.audio
        return Part(replace(end, sound=clock), cut.shown, independent, empty, len(data), zlib.crc32(data)), data

    def _complete(self, segment: Segment) -> None:
        """Let this be the last segment, and choose the target duration if it is the first."""
        assert self.window
        window = self.window.changed(replace(segment, complete=True, fps=self.fragmenter.fps))
        target_ms = self._timing.target(segment.duration) if len(window.segments) == 1 else window.target_ms
        captions = window.captions or self.fragmenter.captions
        self.window, self._renewed = replace(window, target_ms=target_ms, captions=captions), True

    def _begin(self, tag: str, wall_ms: int, final: bool) -> bool:
        """Begin a run. Returns False while the frames for it are missing."""
        fragmenter, old = self.fragmenter, self.window.inits[-1] if self.window else None
        first = opening(fragmenter, self.window, final)
        if first is None:
            return False
        init, lead = self._init(first, tag), first.picture or first.sound
        assert lead
        time, last = lead.dts, self.window.segments[-1] if self.window else None
        shift = time - last.end.time + last.shift - self._reorder_ms(last, first) if last else 0
        clock = None
        if last and last.end.sound and init is old:
            clock = SoundClock(last.end.sound.end)
        elif first.sound:
            clock = SoundClock.before(first.sound.sample._replace(dts=first.sound.dts - shift), time - shift)
        start = Mark(time, time, time, lead.epoch, clock)
        fragmenter.drop(start)
        fragmenter.steps.clear()
        # Segments are longer than 1 s. So numbers grow even if no node remembers those of an earlier run.
        number = last.number + 1 if last else wall_ms // 1000
        discontinuity = last.discontinuity + (last.init != init.name) if last else number
        self._open(
            Segment(tag, number, discontinuity, init.name, start, shift, wall_ms - fragmenter.newest + time), init
        )
        return True

    def _reorder_ms(self, last: Segment, first: Opening) -> int:
        """The time to leave after the last segment, if its B-frames are shown later than the new first picture."""
        overlap = self.fragmenter.presented + 1 - last.end.time - first.picture.sample.cts if first.picture else 0
        return min(MAX_REORDER_MS, max(0, overlap))

    def _open(self, segment: Segment, init: Init | None = None) -> None:
        """Begin this segment, with the previous initialization segment unless another one is given."""
        window = self.window or Window(self._timing.target_ms // 1000 * 1000, self._timing.part_ms, (), ())
        init = init or window.inits[-1]
        codings = [it.sample.coding for it in self.fragmenter.pictures[:1] if init.fits(it.sample.coding)]
        window = window.opened(replace(segment, parts=(), complete=False, fps=0.0), init)
        self.window = replace(window, video=init.video and next(iter(codings), window.video))
        self._foreign, self._renewed = False, True

    def _init(self, first: Opening, tag: str) -> Init:
        """The initialization segment for a run with these first samples: the previous one, if it still fits."""
        video, audio = first.picture and first.picture.sample.coding, first.sound and first.sound.sample.coding
        codings = [coding for coding in (video, audio) if coding]
        old = self.window.inits[-1] if self.window else None
        if old and (bool(old.video), bool(old.audio)) == (bool(video), bool(audio)) and all(map(old.fits, codings)):
            return old
        return Init(boxes.header(codings), video, audio, tag)
