"""MPEG-TS over HTTP (ISO 13818-1), for televisions, set-top boxes and players that support few other formats.

The stream consists of packets of 188 bytes, which are numbered per PID. Tables before each keyframe describe its
tracks.
"""

from collections.abc import Iterator, Sequence
from copy import copy
from functools import lru_cache

from mesh.errors import MediaError
from mesh.formats.format import ENDED, Muxer, State, Tracks, Unit
from mesh.formats.selection import TrackSelection
from mesh.formats.ts_demuxer import TsDemuxer
from mesh.media import nal
from mesh.media.bits import crc
from mesh.media.coding import Audio, Coding, aac
from mesh.media.frame import AUDIO, VIDEO, Frame
from mesh.media.sample import Picture, Progress, Sound
from mesh.media.sound import SoundClock

TABLES, MAP = 0, 0x1000
"""The PIDs of the program association table and of the program map table."""
PIDS = {VIDEO: 0x100, AUDIO: 0x101}
STREAMS = {
    "h264": (0x1B, 0xE0), "hevc": (0x24, 0xE0), "aac": (0x0F, 0xC0), "mp3": (0x03, 0xC0), "ac3": (0x81, 0xBD),
    "opus": (0x06, 0xBD),
}  # fmt: skip
"""The stream type (2.4.4.9) and stream id (2.4.3.7) of each codec. No player reads AV1, VP9 or FLAC in MPEG-TS."""
DELIMITERS = {"h264": b"\0\0\0\1\x09\xf0", "hevc": b"\0\0\0\1\x46\x01\x50"}
"""The NAL unit with which each picture begins."""
AHEAD_MS = 700
"""How far the timestamps are ahead of the program clock. Players buffer so much."""
TABLES_MS = 500
"""The longest time between two repetitions of the tables, for streams with rare keyframes or without video."""
CLOCK_MS = 70
"""After so long without a picture, the program clock goes on with the sound. It must come every 100 ms (2.7.2)."""


class TsState:
    """The muxer's state between two frames."""

    def __init__(self, selection: TrackSelection) -> None:
        self.selection = selection
        self.counters = dict.fromkeys((TABLES, MAP, *PIDS.values()), 0)
        """The continuity counter of the next packet, by PID."""
        self._progress = Progress()
        self._sound: SoundClock | None = None
        self._picture = -1
        """The dts of the newest picture, which may have several messages, in ms."""
        self._tables = self._clock = -TABLES_MS
        """The dts at which the tables were last sent, and the newest program clock, in ms."""

    def after(self, frame: Frame) -> tuple[list[bytes], State]:
        """The packets for one frame, and the state after them."""
        state = copy(self)
        state.selection, state.counters = copy(self.selection), dict(self.counters)
        sample = state.selection.sample(frame)
        if sample is None:
            return [], state
        if not state.selection.fits(sample) and not _continues(state.selection.codings[frame.kind], sample.coding):
            return [], ENDED
        state._progress = state._progress.after(frame.kind, frame.dts)
        if isinstance(sample, Picture):
            return state._write_picture(sample), state
        if not state.selection.fits(sample):
            state.selection.adopt(sample)
            state._sound = None
        return state._write_sound(sample), state

    def tables(self) -> list[bytes]:
        """The packets with the tables."""
        tables = (TABLES, PROGRAMS), (MAP, _program(tuple(sorted(self.selection.codings.items(), reverse=True))))
        return [_packets(pid, table.ljust(184, b"\xff"), self.counters) for pid, table in tables]

    def _tables_if_due(self, dts: int, keyframe: bool = False) -> list[bytes]:
        if not keyframe and dts < self._tables + TABLES_MS:
            return []
        self._tables = dts
        return self.tables()

    def _write_picture(self, picture: Picture) -> list[bytes]:
        """The packets for a picture, with start codes instead of lengths (ISO 14496-10, annex B)."""
        name, dts = picture.coding.codec, picture.dts
        units = [unit for unit in nal.split(picture.data) if nal.kind(name, unit) != nal.DELIMITERS[name]]
        data = nal.START_CODE.join([b"", *units])
        if dts == self._picture:
            return [_packets(PIDS[VIDEO], data, self.counters, begins=False)]
        self._picture, self._clock = dts, max(dts, self._clock)
        pes = _pes(name, 90 * dts, 90 * picture.cts, DELIMITERS[name] + data, sized=False)
        tables = self._tables_if_due(dts, picture.keyframe)
        return [*tables, _packets(PIDS[VIDEO], pes, self.counters, self._clock, picture.keyframe)]

    def _write_sound(self, sound: Sound) -> list[bytes]:
        """The packets for sound. Gaps need no silence, because players of MPEG-TS obey timestamps."""
        coding, alone = sound.coding, VIDEO not in self.selection.codings
        placed, self._sound = (self._sound or SoundClock.before(sound, sound.dts)).place(sound, fill=False)
        packets = self._tables_if_due(sound.dts)
        if not alone and (clock := self._progress.reached(VIDEO, 0)) >= self._clock + CLOCK_MS:
            self._clock = clock
            packets.append(_clock_packet(PIDS[VIDEO], clock, self.counters))
        for start, _, data, _ in placed:
            try:
                pes = _pes(coding.codec, start * 90_000 // coding.rate, 0, _framed(coding, data), sized=True)
            except MediaError:
                continue
            packets.append(_packets(PIDS[AUDIO], pes, self.counters, sound.dts if alone else None, access=True))
        return packets


class Ts(Muxer):
    """MPEG-TS."""

    name = "ts"
    scheme = "http"
    suffix = ".ts"
    content_type = "video/mp2t"
    follows_redirects = True
    codecs = frozenset(STREAMS)
    fixed_tracks = True
    demuxer = TsDemuxer

    def opening(
        self, headers: Sequence[Frame], tracks: Tracks, time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The tables, numbered like the ones that other players have got last."""
        state = state or TsState(TrackSelection(headers, {kind: _carried(it) for kind, it in tracks.items()}, True))
        before = copy(state)
        before.counters = {pid: counter - 1 & 15 for pid, counter in state.counters.items()}
        return before.tables(), state

    def encode(self, frames: Sequence[Frame], state: State, final: bool = False) -> Iterator[Unit]:
        """A PES packet for each audio frame and each picture."""
        for frame in frames:
            packets, state = state.after(frame)
            yield packets, frame.offset + 1, state
            if state is ENDED:
                return


def _carried(coding: Coding | None) -> Coding | None:
    return None if isinstance(coding, Audio) and coding.codec == "aac" and not aac.has_adts(coding) else coding


def _continues(old: Coding, new: Coding) -> bool:
    """Whether one coding can follow another. Frames describe themselves, and the tables only name little."""
    return (old.codec, _descriptors(old)) == (new.codec, _descriptors(new))


def _framed(coding: Audio, frame: bytes) -> bytes:
    """An audio frame with the header that it needs in MPEG-TS. Raises `MediaError` if it cannot have one."""
    if coding.codec == "opus":  # ETSI's draft "Opus in MPEG-2 TS", 5.2
        return b"\x7f\xe0" + b"\xff" * (len(frame) // 255) + bytes([len(frame) % 255]) + frame
    return aac.adts(coding, frame) if coding.codec == "aac" else frame


def _descriptors(coding: Coding) -> bytes:
    """The descriptors of a track in the program map table (2.6.8)."""
    if isinstance(coding, Audio) and coding.codec == "opus":
        return b"\x05\x04Opus\x7f\x02\x80" + bytes([coding.channels])
    return b"\x05\x04AC-3" if coding.codec == "ac3" else b""


def _pes(codec: str, dts: int, cts: int, media: bytes, sized: bool) -> bytes:
    """A PES packet with a frame and its times, in units of 1/90000 s (2.4.3.6). Unless `sized`, it may go on."""
    dts += 90 * AHEAD_MS
    times = _time(3, dts + cts) + _time(1, dts) if cts else _time(2, dts)
    size = len(media) + 3 + len(times)
    length = size if sized and size < 1 << 16 else 0
    flags = bytes([0x84, 0xC0 if cts else 0x80, len(times)])
    return b"".join([b"\0\0\1", bytes([STREAMS[codec][1]]), length.to_bytes(2, "big"), flags, times, media])


def _time(mark: int, ticks: int) -> bytes:
    """A timestamp in units of 1/90000 s, as 33 bits between marker bits."""
    high, middle, low = ticks >> 30 & 7, ticks >> 15 & 0x7FFF, ticks & 0x7FFF
    return (mark << 36 | high << 33 | 1 << 32 | middle << 17 | 1 << 16 | low << 1 | 1).to_bytes(5, "big")


def _packets(
    pid: int, data: bytes, counters: dict[int, int], clock: int | None = None, access: bool = False, begins: bool = True
) -> bytes:
    """The packets for this data (2.4.3.2). `clock` is the program clock in ms, and `access` a mark for an access point;
    the first packet carries them. `begins` says that the data begins a PES packet or a table."""
    packets, at, counter, field = [], 0, counters[pid], _adaptation(clock, access)
    while at < len(data):
        part = data[at : at + 184 - (len(field) + 1 if field else 0)]
        gap = 184 - len(part)
        head = 0x47 << 24 | (begins and not at) << 22 | pid << 8 | (0x30 if gap else 0x10) | counter
        packets.append(head.to_bytes(4, "big"))
        if gap:
            packets += bytes([gap - 1]), (field or b"\0").ljust(gap - 1, b"\xff")[: gap - 1]
        packets.append(part)
        at, counter, field = at + len(part), counter + 1 & 15, b""
    counters[pid] = counter
    return b"".join(packets)


def _clock_packet(pid: int, clock: int, counters: dict[int, int]) -> bytes:
    """A packet with nothing but the program clock, in ms. Without data, it repeats the last counter (2.4.3.3)."""
    head = 0x47 << 24 | pid << 8 | 0x20 | counters[pid] - 1 & 15
    return head.to_bytes(4, "big") + b"\xb7" + _adaptation(clock, False).ljust(183, b"\xff")


def _adaptation(clock: int | None, access: bool) -> bytes:
    """An adaptation field without its length (2.4.3.4); empty if there is nothing to say."""
    if clock is None:
        return b"\x40" if access else b""
    return bytes([access << 6 | 0x10]) + ((90 * clock & 0x1FFFFFFFF) << 15 | 0x7E00).to_bytes(6, "big")


@lru_cache
def _program(tracks: tuple[tuple[int, Coding], ...]) -> bytes:
    """The program map table for these kinds and codings (2.4.4.8). The first one carries the program clock."""
    body = (0xE000 | PIDS[tracks[0][0] if tracks else VIDEO]).to_bytes(2, "big") + b"\xf0\0"
    for kind, coding in tracks:
        more = _descriptors(coding)
        body += (STREAMS[coding.codec][0] << 32 | (0xE000 | PIDS[kind]) << 16 | 0xF000 | len(more)).to_bytes(5) + more
    return _section(2, body)


def _section(table: int, body: bytes) -> bytes:
    """A table with its header and checksum, after the pointer field."""
    section = bytes([table]) + (0xB000 | len(body) + 9).to_bytes(2, "big") + b"\0\1\xc1\0\0" + body
    return b"\0" + section + crc(section, 32, 0x04C11DB7, 0xFFFFFFFF).to_bytes(4, "big")


PROGRAMS = _section(0, (1 << 16 | 0xE000 | MAP).to_bytes(4, "big"))
"""The program association table, which lists one program (2.4.4.3)."""
TS = Ts()
