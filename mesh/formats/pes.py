"""PES: reads the packets of one elementary stream of MPEG-TS (ISO 13818-1, 2.4.3.6), and the samples in them."""

import re
from collections import deque
from collections.abc import Callable
from itertools import pairwise
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.limits import FRAME_BYTES
from mesh.media.coding import aac, ac3, mp3, opus
from mesh.media.framer import CODECS, Coded

TICKS, WRAP = 90_000, 1 << 33
"""The units of time in a second, and where timestamps wrap around."""
NEARLY_FULL = 0xFF00
"""A PES packet that states such a length may be the first part of a picture, as the length has only 16 bits."""
MAX_PICTURES = 256
"""How many pictures may share a timestamp. There must be one every 0.7 s (2.7.4)."""
MAX_FIELD = TICKS // 48
"""No field of interlaced video lasts longer."""
MAX_MISSES = 32
"""How many false headers of audio frames may be in a PES packet before the rest of it is skipped."""
LAYER_II = re.compile(rb"\xff[\xf4\xf5\xfc\xfd]")

Times = tuple[int, int]
"""A decoding time and a presentation time, in ticks."""


class Track(NamedTuple):
    """An elementary stream, as a program map table describes it."""

    kind: int
    codec: str
    record: bytes = b""
    """As in `Coded`."""

    @property
    def usable(self) -> bool:
        """Whether a node takes its codec."""
        return self.codec in CODECS[self.kind]


class Timeline:
    """Removes the wraparound from the timestamps of a program, so that all of its tracks stay together."""

    def __init__(self) -> None:
        self._newest = 0

    def read(self, header: bytearray, at: int) -> int:
        """The timestamp at this byte in ticks, as close as possible to the one before it."""
        bits = int.from_bytes(header[at : at + 5], "big")
        ticks = bits >> 3 & 7 << 30 | bits >> 2 & 0x7FFF << 15 | bits >> 1 & 0x7FFF
        self._newest += (ticks - self._newest + WRAP // 2) % WRAP - WRAP // 2
        return self._newest


class PesReader:
    """Reads the PES packets of a track. Each becomes a sample, which is enough to name a codec that is left out."""

    max_bytes = FRAME_BYTES

    def __init__(self, track: Track, timeline: Timeline) -> None:
        self.track = track
        self.codec = track.codec
        """The codec, which the frames may tell more exactly than the table."""
        self.splits = False
        """Whether the muxer has been seen to begin a PES packet within a picture, or without a timestamp."""
        self._timeline = timeline
        self._packet: bytearray | None = None
        """The unfinished PES packet; None while its beginning is missing."""
        self._rest = bytearray()
        """The beginning of a sample that the next PES packet continues."""

    def __len__(self) -> int:
        """Buffered bytes of an incomplete sample."""
        return len(self._packet or b"") + len(self._rest)

    def add(self, data: bytes, begins: bool) -> list[Coded]:
        """The samples that this payload completes. Raises `MediaError` if a sample has more than `max_bytes`."""
        samples = self._finish() if begins else []
        packet = self._packet = bytearray() if begins else self._packet
        if packet is None:
            return samples
        packet += data
        if len(packet) > 6 and 0 < _length(packet) <= len(packet) - 6:
            samples += self._finish()
        if len(self) > self.max_bytes:
            raise MediaError(f"a sample of {self.codec} in MPEG-TS has more than {self.max_bytes} bytes")
        return samples

    def end(self, complete: bool) -> list[Coded]:
        """The last samples before a loss or the end of the input. `complete` says that no bytes of them are missing."""
        samples = self._finish(complete)
        self._rest.clear()
        return samples

    def _finish(self, complete: bool = True) -> list[Coded]:
        """The samples in the PES packet, which has ended."""
        packet, self._packet = self._packet, None
        if packet is None or len(packet) < 9 or not packet.startswith(b"\0\0\1") or packet[6] >> 6 != 2:
            return []
        length, start, stamps = _length(packet), 9 + packet[8], (0, 0, 1, 2)[packet[7] >> 6]
        if not 9 + 5 * stamps <= start <= len(packet):
            return []
        times = None
        if stamps:
            pts = self._timeline.read(packet, 9)
            times = self._timeline.read(packet, 14) if stamps == 2 else pts, pts
        data = memoryview(packet)[start : 6 + length if length else None].tobytes()
        return self._read(data, times, length, complete and length <= len(packet) - 6)

    def _read(self, data: bytes, times: Times | None, length: int, complete: bool) -> list[Coded]:
        """The samples that the data of a PES packet completes. `length` is the one that the packet states, or 0."""
        return [self._sample(data, *times)] if times and complete else []

    def _sample(self, data: bytes, dts: float, pts: float) -> Coded:
        return Coded(self.track.kind, self.codec, _ms(dts), _ms(pts) - _ms(dts), data, self.track.record)


class Syntax(NamedTuple):
    """The patterns that find access units in a stream with start codes (H.264, 7.4.1.2.3; H.265, 7.4.2.4.4)."""

    first_slice: re.Pattern[bytes]
    last_slice: re.Pattern[bytes]
    """Matches everything up to the header of the last slice."""
    opening: re.Pattern[bytes]
    """A NAL unit that begins an access unit if it is the first such unit after the slices of a picture."""

    @classmethod
    def of(cls, slices: bytes, first: bytes, others: bytes) -> "Syntax":
        """From patterns for the header of a slice, for what follows it in a first slice, and for other openings."""
        patterns = b"\0\0\1" + slices + first, b".*\0\0\1" + slices, b"\0\0\1(?:%b|%b)" % (slices + first, others)
        return cls(*(re.compile(pattern, re.DOTALL) for pattern in patterns))


PICTURES = {
    "h264": Syntax.of(
        rb"[\x01\x21\x41\x61\x02\x22\x42\x62\x25\x45\x65]", rb"[\x80-\xff]", rb"[\x06-\x09\x27-\x29\x47-\x49\x67-\x69]"
    ),
    "hevc": Syntax.of(rb"[\x00-\x3e][\x01-\x07]", rb"[\x80-\xff]", rb"[\x40\x42\x44\x46\x4e]"),
}
"""For each codec: the slices of its base layer, and its delimiters, parameter sets and SEI."""


class PictureReader(PesReader):
    """Reads H.264 or HEVC, where a PES packet may have several pictures, and begin and end anywhere.

    Most muxers give each picture a packet, though few set `data_alignment_indicator`. So a picture ends with its packet
    until the muxer is seen to do otherwise. From then on, it ends where the next one begins.
    """

    def __init__(self, track: Track, timeline: Timeline) -> None:
        super().__init__(track, timeline)
        self._syntax = PICTURES[track.codec]
        self._stamps: deque[tuple[int, Times]] = deque(maxlen=16)
        """The timestamps that no picture has taken yet, and where their packets begin in `_rest`."""
        self._times: Times | None = None
        """The times of the newest picture with a timestamp; None at the beginning and after a loss."""
        self._returned = 0
        """How many pictures have been returned since then, including that one."""
        self._starts: list[int] = []
        """Where the other ones begin in `_rest`."""
        self._step: float = TICKS / 25
        """How long a picture lasted between the last two timestamps."""

    def add(self, data: bytes, begins: bool) -> list[Coded]:
        """The pictures that this payload completes. Raises `MediaError` if they are too large or too many."""
        if begins and self._packet:  # it states no length, so there is time to see whether its last picture goes on
            self.splits |= len(data) < 9 or not self._opens(data[9 + data[8] :])
        return super().add(data, begins)

    def end(self, complete: bool) -> list[Coded]:
        """The last whole pictures before a loss or the end of the input."""
        return self._finish(complete) + self._reset(complete)

    def _read(self, data: bytes, times: Times | None, length: int, complete: bool) -> list[Coded]:
        self.splits |= complete and not (times and self._opens(data))
        if times:  # parameter sets may have come ahead, in a packet of their own
            self._stamps.append((len(self._rest) if self.splits or self._starts else 0, times))
        samples, at = [], max(len(self._rest) - 5, 0)
        self._rest += data
        while found := self._syntax.first_slice.search(self._rest, at):
            left = len(self._rest) - found.end()
            if left < len(data):
                samples += self._begin_picture(found.start())
            at = len(self._rest) - left
        if not complete:
            return samples + self._reset(complete=False)
        if not self.splits and length < NEARLY_FULL and self._times and (len(self._starts) == 1 or self._has_fields()):
            samples += self._release(len(self._rest))
        return samples

    def _opens(self, data: bytes) -> bool:
        """Whether the data of a PES packet begins with an access unit."""
        return bool(self._syntax.opening.match(data, max(len(data) - len(data.lstrip(b"\0")) - 2, 0)))

    def _has_fields(self) -> bool:
        """Whether a packet seems to have the two fields of a frame, which players expect in one sample."""
        return self.codec == "h264" and len(self._starts) == 2 and self._step <= MAX_FIELD and not self.splits

    def _begin_picture(self, first_slice: int) -> list[Coded]:
        """Note the picture whose first slice is at this byte. Returns those before it, if it has a timestamp."""
        before = self._syntax.last_slice.match(self._rest, self._starts[-1] if self._starts else 0, first_slice)
        opening = self._syntax.opening.search(self._rest, before.end() if before else 0)
        start = opening.start() if opening else first_slice
        start -= self._rest.endswith(b"\0", 0, start)
        times = None
        while self._stamps and self._stamps[0][0] <= start:  # it is the first to begin in that packet (2.4.3.7)
            _, times = self._stamps.popleft()
        if self._times and not times:
            if len(self._starts) == MAX_PICTURES:
                raise MediaError(f"over {MAX_PICTURES} pictures in MPEG-TS without a timestamp, expected one in 0.7 s")
            self._starts.append(start)
            return []
        if times and self._times and 0 < times[0] - self._times[0] <= TICKS:
            self._step = (times[0] - self._times[0]) / (self._returned + len(self._starts))
        samples = self._release(start)
        self._times, self._returned, self._starts = times, 0, [0]
        return samples

    def _release(self, end: int) -> list[Coded]:
        """Remove the pictures up to this byte. Those without a timestamp follow the one before at even steps."""
        samples = []
        if self._times:
            dts, pts = self._times
            bounds = [*self._starts[: 1 if self._has_fields() else None], end]
            for number, (start, stop) in enumerate(pairwise(bounds), self._returned):
                later = number * self._step
                samples.append(self._sample(memoryview(self._rest)[start:stop].tobytes(), dts + later, pts + later))
        del self._rest[:end]
        self._stamps = deque([(at - end, times) for at, times in self._stamps], self._stamps.maxlen)
        self._returned, self._starts = self._returned + len(self._starts), []
        return samples

    def _reset(self, complete: bool) -> list[Coded]:
        """The pictures that were kept, without the last one unless it is complete."""
        samples = self._release(len(self._rest))
        self._times = None
        self._stamps.clear()
        return samples if complete else samples[:-1]


class AudioFrame(NamedTuple):
    """What the header of an audio frame says."""

    start: int
    """Where its data begins, in the bytes that were read."""
    end: int
    seconds: float


class SoundReader(PesReader):
    """Reads a track whose frames are found by their headers: a PES packet may have many, and end within one."""

    max_bytes = 1 << 17

    def __init__(self, track: Track, timeline: Timeline) -> None:
        super().__init__(track, timeline)
        self._sync, self._measure = AUDIO_FRAMES[track.codec]
        self._next: float | None = None
        """The time of the next frame, in ticks; None at the beginning and after a loss."""
        self._in_step = False
        """Whether the next frame is known to begin right where the data goes on."""

    def end(self, complete: bool) -> list[Coded]:
        """The last whole frames before a loss or the end of the input."""
        samples = super().end(False)
        self._next, self._in_step = None, False
        return samples

    def _read(self, data: bytes, times: Times | None, length: int, complete: bool) -> list[Coded]:
        name = self.track.codec
        if name == "mp3" and not self._in_step and LAYER_II.match(data):
            self.codec = "mp2"  # it has the same stream type
            return [self._sample(data, 0, 0)]
        samples, at, misses, begins, data = [], 0, 0, len(self._rest), bytes(self._rest) + data
        while at < len(data) and misses < MAX_MISSES:
            if times and at >= begins:  # the time is that of the first frame that begins in the packet (2.4.3.7)
                self._next, times = times[1], None
            try:
                frame = self._frame(data, at)
            except IndexError:
                break
            if frame is None:
                found = self._sync.search(data, at + 1)
                at, misses, self._in_step = found.start() if found else len(data), misses + 1, False
                continue
            at, self._in_step, self.codec = frame.end, True, name
            if self._next is not None:
                samples.append(self._sample(data[frame.start : frame.end], self._next, self._next))
                self._next += frame.seconds * TICKS
        self._rest[:] = data[at:] if complete and misses < MAX_MISSES else b""
        return samples

    def _frame(self, data: bytes, at: int) -> AudioFrame | None:
        """The frame that begins at this byte; None if there is none. Raises `IndexError` if the data ends within it."""
        try:
            frame = self._measure(data, at) if at + 1 == len(data) or self._sync.match(data, at) else None
        except MediaError:
            return None
        if frame and frame.end > len(data):
            raise IndexError
        # Coded sound can look like a header, but hardly like two that follow each other.
        trusted = frame and (self._in_step or frame.end + 1 >= len(data) or self._sync.match(data, frame.end))
        return frame if trusted else None


def _length(packet: bytearray) -> int:
    return packet[4] << 8 | packet[5]


def _ms(ticks: float) -> int:
    return int((ticks + 45) // 90)


def _adts(data: bytes, at: int) -> AudioFrame | None:
    """A frame of AAC with its header (ISO 14496-3, 1.A.2.2)."""
    size, rate = (data[at + 3] & 3) << 11 | data[at + 4] << 3 | data[at + 5] >> 5, data[at + 2] >> 2 & 15
    return AudioFrame(at, at + size, 1024 / aac.RATES[rate]) if size > 7 and rate < len(aac.RATES) else None


def _mp3(data: bytes, at: int) -> AudioFrame | None:
    """A frame of MP3, unless it has a free bit rate."""
    bit_rate, index = data[at + 2] >> 4, data[at + 2] >> 2 & 3
    if bit_rate in (0, 15) or index >= len(mp3.RATES):
        return None
    size, samples = mp3.measure(data[at : at + 4])
    rate = mp3.RATES[index] >> mp3.HALVINGS[data[at + 1] >> 3 & 3]
    return AudioFrame(at, at + size, samples / rate)


def _ac3(data: bytes, at: int) -> AudioFrame | None:
    """A frame of AC-3 (ETSI TS 102 366, table 4.13)."""
    index, code = divmod(data[at + 4], 64)
    if index >= len(ac3.RATES) or code >> 1 >= len(ac3.KBPS):
        return None
    rate = ac3.RATES[index]
    words = ac3.KBPS[code >> 1] * 1000 * ac3.FRAME_SAMPLES // rate // 16 + (code & 1 if rate == 44100 else 0)
    return AudioFrame(at, at + 2 * words, ac3.FRAME_SAMPLES / rate)


def _opus(data: bytes, at: int) -> AudioFrame | None:
    """A packet of Opus after its control header (ETSI's draft "Opus in MPEG-2 TS", 5.2)."""
    flags, sizes = data[at + 1], data[at + 2 : at + 2 + 255]
    last = at + 2 + len(sizes) - len(sizes.lstrip(b"\xff"))
    size = 255 * (last - at - 2) + data[last]
    start = last + 1 + 2 * (flags & 0x18).bit_count()  # after the samples to trim at the start and at the end
    start += data[start] + 1 if flags & 4 else 0
    if not size:
        return None
    _, [(_, samples)] = opus.read(b"", data[start : start + 2])
    return AudioFrame(start, start + size, samples / opus.RATE)


AUDIO_FRAMES: dict[str, tuple[re.Pattern[bytes], Callable[[bytes, int], AudioFrame | None]]] = {
    "aac": (re.compile(rb"\xff[\xf0\xf1\xf8\xf9]"), _adts),
    "mp3": (re.compile(rb"\xff[\xe2\xe3\xf2\xf3\xfa\xfb]"), _mp3),
    "ac3": (re.compile(ac3.SYNC), _ac3),
    "opus": (re.compile(rb"\x7f[\xe0-\xff]"), _opus),
}
"""For each codec, the first two bytes of its frames, and the reader of their header."""
READERS: dict[str, type[PesReader]] = dict.fromkeys(PICTURES, PictureReader) | dict.fromkeys(AUDIO_FRAMES, SoundReader)
"""The reader of each codec that a node takes."""
