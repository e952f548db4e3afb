"""MPEG-TS over HTTP (ISO 13818-1), for televisions, set-top boxes and players that support few other formats.

The stream consists of packets of 188 bytes, which are numbered per PID. Tables before each keyframe describe its
tracks.
"""

from collections.abc import Collection, Mapping, Sequence
from functools import lru_cache
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.formats.format import Muxer, State, Unit
from mesh.formats.fragments import Coding
from mesh.media import codec, nal
from mesh.media.bits import Bits
from mesh.media.codec import Packet
from mesh.media.frame import AUDIO, VIDEO, Frame

TABLES, MAP = 0, 0x1000
"""The PIDs of the program association table and of the program map table."""
PIDS = {VIDEO: 0x100, AUDIO: 0x101}
STREAM_TYPES = {"h264": 0x1B, "hevc": 0x24, "aac": 0x0F, "mp3": 0x03}
"""The stream types (2.4.4.9) that players support. No player reads AV1, VP9 or FLAC in MPEG-TS."""
STREAM_IDS = {VIDEO: 0xE0, AUDIO: 0xC0}
DELIMITERS = {"h264": b"\0\0\0\1\x09\xf0", "hevc": b"\0\0\0\1\x46\x01\x50"}
"""The NAL unit with which each picture begins."""
AHEAD_MS = 700
"""How far the timestamps are ahead of the program clock. Players buffer so much."""
TABLES_MS = 500
"""The longest time between two repetitions of the tables, for streams with rare keyframes or without video."""


class TsState(NamedTuple):
    """The muxer's state between two frames."""

    kinds: frozenset[int]
    codings: Mapping[int, Coding]
    counters: Mapping[int, int]
    """The continuity counter of the next packet, by PID."""
    tables: int = -TABLES_MS
    """The dts of the frame before which the tables were last sent, in ms."""
    picture: int = -1
    """The dts of the newest picture, which may have several messages, in ms."""


class Ts(Muxer):
    """MPEG-TS."""

    name = "ts"
    scheme = "http"
    suffix = ".ts"
    content_type = "video/mp2t"
    follows_redirects = True
    codecs = frozenset(STREAM_TYPES)
    fixed_tracks = True

    def opening(
        self, headers: Sequence[Frame], kinds: Collection[int], time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """No bytes. `encode` writes the tables before the first frame, because some codecs have no sequence header."""
        codings = {header.kind: _coding(header) for header in headers if _configures(header)}
        counters = state.counters if state else {}
        return [], TsState(frozenset(kinds), codings, counters)

    def encode(self, frames: Sequence[Frame], state: State) -> Sequence[Unit]:
        """A PES packet for each audio frame and each picture."""
        progress: TsState = state
        known = dict(progress.codings)
        for frame in frames:
            if frame.kind in PIDS and not frame.config:
                known.setdefault(frame.kind, _coding(frame))
        if not progress.kinds <= known.keys():
            return []
        progress = progress._replace(codings=known)
        units = []
        for frame in frames:
            try:
                data, progress = _encode(frame, progress)
            except MediaError:
                data = []  # a malformed frame is omitted
            units.append((data, frame.offset + 1, progress))
        return units


def _encode(frame: Frame, progress: TsState) -> tuple[list[bytes], TsState]:
    """The packets for one frame, and the state after them."""
    kind = frame.kind
    if kind not in progress.kinds:
        return [], progress
    look = codec.look(kind, frame.payload)
    if _configures(frame):
        return [], progress._replace(codings={**progress.codings, kind: _coding(frame)})
    coding, body = progress.codings[kind], codec.body(kind, frame.payload)
    coded = look.packet in (Packet.CODED_FRAMES, Packet.CODED_FRAMES_X)
    if look.track or frame.config or not coded or not body or coding.codec not in STREAM_TYPES:
        return [], progress
    counters, data = dict(progress.counters), []
    more = kind == VIDEO and progress.picture == frame.dts
    tables = progress.tables
    if not more and (frame.keyframe or frame.dts >= tables + TABLES_MS):
        tables = frame.dts
        types = tuple((PIDS[each], STREAM_TYPES[progress.codings[each].codec]) for each in sorted(progress.kinds))
        for pid, table in ((TABLES, _programs()), (MAP, _program(types))):
            data.append(_packets(pid, table.ljust(184, b"\xff"), counters))
    media = _picture(coding, body, frame.keyframe, more) if kind == VIDEO else _sound(coding, body)
    clock = frame.dts if kind == VIDEO or VIDEO not in progress.kinds else None
    if more:
        data.append(_packets(PIDS[kind], media, counters, begins=False))
    else:
        data.append(_packets(PIDS[kind], _pes(frame, media), counters, clock, frame.keyframe or kind == AUDIO))
    picture = frame.dts if kind == VIDEO else progress.picture
    return data, progress._replace(counters=counters, tables=tables, picture=picture)


def _configures(header: Frame) -> bool:
    """Whether a frame is the decoder configuration of the first track of its kind."""
    if header.kind not in PIDS or not header.config:
        return False
    look = codec.look(header.kind, header.payload)
    return look.packet == Packet.SEQUENCE_START and not look.track


def _coding(frame: Frame) -> Coding:
    """The coding of a frame, or the one in a sequence header."""
    name = codec.look(frame.kind, frame.payload).codec
    return Coding(name, codec.body(frame.kind, frame.payload) if frame.config else b"")


def _picture(coding: Coding, body: bytes, keyframe: bool, more: bool) -> bytes:
    """A picture with start codes instead of lengths (ISO 14496-10, annex B). `more` says that it continues one."""
    size, sets = nal.configuration(*coding) if coding.record else nal.Configuration(4, ())
    units = nal.split(body, size)
    if keyframe and not more:
        units = nal.decodable(coding.codec, units, sets)
    delimiter = DELIMITERS[coding.codec]
    units = [unit for unit in units if nal.kind(coding.codec, unit) != nal.DELIMITERS[coding.codec]]
    return b"".join([b"" if more else delimiter, *(part for unit in units for part in (nal.START_CODE, unit))])


def _sound(coding: Coding, body: bytes) -> bytes:
    """An audio frame, for AAC with an ADTS header (ISO 13818-7, 6.2)."""
    if coding.codec != "aac":
        return body
    bits = Bits(coding.record)
    profile, rate, channels = bits.read(5), bits.read(4), bits.read(4)
    profile = profile - 1 if profile <= 4 else 1  # the decoder detects extensions of AAC-LC
    size = len(body) + 7
    fields = 0xFFF1 << 40 | profile << 38 | rate << 34 | channels << 30 | size << 13 | 0x7FF << 2
    return fields.to_bytes(7, "big") + body


def _pes(frame: Frame, media: bytes) -> bytes:
    """A PES packet with a frame and its timestamps (2.4.3.6)."""
    dts = 90 * (frame.dts + AHEAD_MS)
    pts = dts + 90 * frame.cts
    times = _time(3, pts) + _time(1, dts) if pts != dts else _time(2, pts)
    size = len(media) + 3 + len(times)
    length = size if frame.kind == AUDIO and size < 1 << 16 else 0
    flags = bytes([0x84, 0xC0 if pts != dts else 0x80, len(times)])
    return b"".join([b"\0\0\1", bytes([STREAM_IDS[frame.kind]]), length.to_bytes(2, "big"), flags, times, media])


def _time(mark: int, ticks: int) -> bytes:
    """A timestamp in units of 1/90000 s, as 33 bits between marker bits."""
    high, middle, low = ticks >> 30 & 7, ticks >> 15 & 0x7FFF, ticks & 0x7FFF
    return (mark << 36 | high << 33 | 1 << 32 | middle << 17 | 1 << 16 | low << 1 | 1).to_bytes(5, "big")


def _packets(
    pid: int, data: bytes, counters: dict[int, int], clock: int | None = None, access: bool = False, begins: bool = True
) -> bytes:
    """The packets for this data (2.4.3.2). `clock` is the program clock in ms, and `access` a mark for an access point;
    the first packet carries them. `begins` says that the data begins a PES packet or a table."""
    field = b""
    if clock is not None or access:
        field = bytes([access << 6 | (clock is not None) << 4])
        if clock is not None:
            field += ((90 * clock & 0x1FFFFFFFF) << 15 | 0x7E00).to_bytes(6, "big")
    packets, at, counter = [], 0, counters.get(pid, 0)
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


@lru_cache
def _programs() -> bytes:
    """The program association table, which lists one program (2.4.4.3)."""
    return _section(0, (1 << 16 | 0xE000 | MAP).to_bytes(4, "big"))


@lru_cache
def _program(types: tuple[tuple[int, int], ...]) -> bytes:
    """The program map table for these PIDs and stream types (2.4.4.8). The lowest PID carries the program clock."""
    clock = min(pid for pid, _ in types)
    streams = [bytes([form]) + (0xE000 | pid).to_bytes(2, "big") + b"\xf0\0" for pid, form in types]
    return _section(2, (0xE000 | clock).to_bytes(2, "big") + b"\xf0\0" + b"".join(streams))


def _section(table: int, body: bytes) -> bytes:
    """A table with its header and checksum, after the pointer field."""
    section = bytes([table]) + (0xB000 | len(body) + 9).to_bytes(2, "big") + b"\0\1\xc1\0\0" + body
    return b"\0" + section + _crc(section).to_bytes(4, "big")


def _crc(data: bytes) -> int:
    """The CRC-32 of a table (annex A)."""
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte << 24
        for _ in range(8):
            crc = (crc << 1 ^ (0x04C11DB7 if crc >> 31 else 0)) & 0xFFFFFFFF
    return crc


TS = Ts()
