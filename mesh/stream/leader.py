"""Leader: numbers a publisher's frames and writes them into a log.

Each connected publisher has one leader. The leader can continue with a new epoch, in the same log or in another one:
a standby's frames first go into a log of their own, and into the stream's log when the standby takes over.

The leader writes a sequence header right before the next frame that needs it. So the log has no headers of tracks that
the publisher announces but never sends.
"""

from collections.abc import Iterable
from math import inf

from msgspec.structs import replace

from mesh.errors import MediaError
from mesh.limits import FRAME_BYTES, HEADERS, HEADERS_BYTES
from mesh.media import codec, nal
from mesh.media.frame import CUT, EPOCH_SHIFT, GONE_MS, META, VIDEO, Frame
from mesh.stream.clock import Clock
from mesh.stream.end import NOWHERE, End
from mesh.stream.log import PICTURE_FRAMES, StreamLog

CTS_MS = range(-2000, 30_000)
"""The plausible times from decoding a picture to showing it. With a wrong one, browsers would wait for that picture."""
AHEAD_MS, BYTES_PER_MS = 300_000, 4
"""A publisher's times may run ahead of the clock by so much, and by 1 ms more for each so many bytes. Nodes make
segments and silence for each second, so a few bytes must not stand for hours."""


class Leader:
    """The leader for one publisher."""

    def __init__(self, log: StreamLog, number: int, node: str, after: End = NOWHERE) -> None:
        """Begin epoch `number` of a stream that has ended at `after`. `node` is the id of this node."""
        self.frames = 0
        self.bytes = 0
        self.keyless = 0
        """How many pictures were left out because they came before the first keyframe; 0 after that."""
        self.heard_at = -inf
        """When the newest message arrived, in seconds."""
        self._pending: list[Frame]
        """Frames that have an offset and are not in the log yet: those of one `write`, or of a pause."""
        self._paused_until: float
        self._clock: Clock
        self._picture: tuple[int, int, bytes] | None
        """The timestamp, the cts and a message of the newest picture; None before the first keyframe."""
        self._picture_size = 0, 0
        """The messages and bytes of the newest picture."""
        self._origin: float | None
        """The dts that belongs to the time 0 and to no bytes, in ms; None before the first frame of an epoch."""
        self._checked_until: float
        """The dts up to which frames are not too far ahead."""
        self._announced: dict[tuple[int, int, int], bytes] = {}
        """Sequence headers that no frame has needed yet, by slot (`mesh.media.codec`)."""
        self._written: dict[tuple[int, int, int], bytes] = {}
        """The newest sequence headers that have got an offset, by slot."""
        self._restart(after)
        self._enter(log, number, node, ())

    def begin(self, log: StreamLog, number: int, node: str, after: End) -> None:
        """Begin a new epoch in this log with the next keyframe, after the stream's end so far."""
        self._restart(after)
        self._enter(log, number, node, self._headers)

    def go_on(self, log: StreamLog, number: int, node: str, shift: int = 0, frames: Iterable[Frame] = ()) -> None:
        """Continue in a new epoch of this log without a gap.

        The leader writes `frames` first, then those that arrive, all with times that are `shift` ms later.
        """
        self._clock.shift(shift)
        self._enter(log, number, node, self._headers)
        for frame in frames:
            self._write_headers(frame.kind, frame.dts + shift)
            self._append(replace(frame, offset=self._next, dts=frame.dts + shift))

    def pause(self, until: float) -> None:
        """Keep new frames out of the log until `resume`, or until the time `until` in seconds, and write them then.

        If the next epoch begins before, it gets only the headers among them.
        """
        self._paused_until = until

    def resume(self) -> None:
        """End a pause, and write the frames that arrived during it."""
        self._paused_until = inf
        self._flush()

    def write(self, messages: Iterable[tuple[int, int, bytes]], now: float) -> None:
        """Write the messages that have arrived at `now`, in seconds; each is a kind, a timestamp in ms and a payload.

        Raises `MediaError` if a payload is incomplete, the sequence headers are too large, or the times run far too
        fast. The messages before that one are written.
        """
        if now >= self._paused_until:
            self._paused_until = inf
        try:
            for kind, timestamp, payload in messages:
                self.heard_at = now
                if payload:
                    self._number(kind, timestamp, payload, now)
        finally:
            self._flush()

    def _number(self, kind: int, timestamp: int, payload: bytes, now: float) -> None:
        """Give one message its offset and its time in the log."""
        header = codec.parse_header(kind, payload)
        keyframe, config, cts = header.keyframe, header.config, header.cts if header.cts in CTS_MS else 0
        if kind == META:
            dts = self._clock.header_time(kind)
        elif config:
            self._announce(header.slot(kind), payload)
            self.frames += 1
            return
        else:
            self.bytes += len(payload)
            last = self._clock.last
            if kind != VIDEO:
                dts = self._clock.time(kind, timestamp, now)
            elif self._same_picture(timestamp, cts, payload):
                dts = last[kind]
            else:
                dts = self._clock.time(kind, timestamp, now)
                if self._picture is None and not keyframe:
                    self.keyless += 1
                    return
                self._picture, self._picture_size, self.keyless = (timestamp, cts, payload), (1, len(payload)), 0
            if dts > self._checked_until:
                self._check_pace(dts, now)
            if dts > last.get(kind, dts) + GONE_MS[kind]:
                self._repeat_headers(kind)
            last[kind] = dts
            if self._announced:
                self._write_headers(kind, dts)
        self.frames += 1
        self._pending.append(Frame(self._next, kind, dts, cts, keyframe, config, payload))
        self._next += 1

    def _same_picture(self, timestamp: int, cts: int, payload: bytes) -> bool:
        """Whether a message belongs to the newest picture.

        One timestamp is one picture, however its messages are flagged, unless slices are shown at different times.
        GStreamer's first pictures are like that. And no picture is endless, although a timestamp may stand still.
        """
        if self._picture is None or self._picture[0] != timestamp:
            return False
        messages, size = self._picture_size = self._picture_size[0] + 1, self._picture_size[1] + len(payload)
        if messages > PICTURE_FRAMES or size > FRAME_BYTES:
            return False
        if not _has_slices(payload):
            return True
        (_, known_cts, known), self._picture = self._picture, (timestamp, cts, payload)
        return cts == known_cts or not _has_slices(known)

    def _check_pace(self, dts: int, now: float) -> None:
        """Raise `MediaError` if a frame with this dts is too far ahead."""
        earned = 1000 * now + self.bytes / BYTES_PER_MS
        if self._origin is None:
            self._origin = dts - earned
        self._checked_until = self._origin + earned + AHEAD_MS
        if dts > self._checked_until:
            raise MediaError(f"timestamps are more than {AHEAD_MS // 1000} s ahead, expected real time (ffmpeg -re)")

    def record(self, payload: bytes) -> None:
        """Write a record that marks the end of an HLS segment or part (`mesh.hls.window`)."""
        self._append(Frame(self._next, CUT, max(self._clock.last.values(), default=0), 0, False, False, payload))

    @property
    def _headers(self) -> list[Frame]:
        """The headers in force in the log, and then those among the pending frames."""
        return [*self.log.headers, *(frame for frame in self._pending if frame.config)]

    def _restart(self, after: End) -> None:
        self._clock = Clock(after.last, after.floor)
        self._picture = None

    def _enter(self, log: StreamLog, number: int, node: str, headers: Iterable[Frame]) -> None:
        log.begin(number, node)
        self.log = log
        self._pending, self._paused_until = [], inf
        self._next = number << EPOCH_SHIFT
        self._origin, self._checked_until = None, -inf
        announced = {}
        for header in headers:
            if header.kind == META:
                self._append(replace(header, offset=self._next, dts=self._clock.header_time(META)))
            else:
                announced[codec.parse_header(header.kind, header.payload).slot(header.kind)] = header.payload
        self._announced = announced | self._announced

    def _announce(self, slot: tuple[int, int, int], payload: bytes) -> None:
        """Keep a sequence header for the next frame of its kind."""
        announced = self._written | self._announced | {slot: payload}
        size = sum(map(len, announced.values()))
        if size > HEADERS_BYTES or len(announced) > HEADERS:
            raise MediaError(f"{len(announced)} headers of {size} bytes, expected at most {HEADERS} of {HEADERS_BYTES}")
        self._announced[slot] = payload

    def _repeat_headers(self, kind: int) -> None:
        """Write this kind's headers again before its next frame, for players that joined while it was missing."""
        self._announced = {slot: header for slot, header in self._written.items() if slot[0] == kind} | self._announced

    def _write_headers(self, kind: int, dts: int) -> None:
        """Write the waiting sequence headers of this kind, right before a frame of that kind."""
        for slot in [slot for slot in self._announced if slot[0] == kind]:
            self._written[slot] = header = self._announced.pop(slot)
            self._pending.append(Frame(self._next, kind, dts, 0, False, True, header))
            self._next += 1

    def _append(self, frame: Frame) -> None:
        self._next += 1
        self._pending.append(frame)
        self._flush()

    def _flush(self) -> None:
        if self._paused_until == inf:
            frames, self._pending = self._pending, []
            self.log.append(*frames)


def _has_slices(payload: bytes) -> bool:
    header = codec.parse_header(VIDEO, payload)
    return header.media and nal.has_slices(header.codec, codec.body(VIDEO, payload))
