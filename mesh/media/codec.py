"""Codecs: finds out from the first bytes of a payload which codec it has, and whether it is a keyframe or a header.

A payload is the body of an FLV tag: FLV 10.1, annex E.4, or Enhanced RTMP v2 ("ExVideoTagHeader", "ExAudioTagHeader").
"""

from enum import IntEnum
from functools import lru_cache

from msgspec import Struct

from mesh.errors import MediaError
from mesh.media.frame import AUDIO, VIDEO, Kind

METADATA = b"\x02\x00\x0aonMetaData"
KEYFRAME, COMMAND = 1, 5
"""Frame types. A command marks the start or end of seeking, and has one byte instead of a picture."""
COMMAND_NAME = "command"
AVC_LIKE = {7: "h264", 12: "hevc"}
"""Codec ids with an AVCPacketType in the second byte. Many encoders sent 12 for HEVC before FourCC existed."""
VIDEO_IDS = {2: "h263", 3: "screen", 4: "vp6", 5: "vp6a", 6: "screen2", 7: "h264", 12: "hevc"}
AUDIO_IDS = {0: "pcm", 1: "adpcm", 2: "mp3", 3: "pcm", 4: "nellymoser", 5: "nellymoser", 6: "nellymoser", 7: "alaw",
             8: "mulaw", 10: "aac", 11: "speex", 14: "mp3"}  # fmt: skip
AAC = 10
EX_AUDIO = 9
FOURCC = {b"avc1": "h264", b"hvc1": "hevc", b"vvc1": "vvc", b"av01": "av1", b"vp08": "vp8", b"vp09": "vp9",
          b"mp4a": "aac", b"Opus": "opus", b"fLaC": "flac", b"ac-3": "ac3", b"ec-3": "eac3",
          b".mp3": "mp3"}  # fmt: skip
WITH_CTS = {b"avc1", b"hvc1", b"vvc1"}
TITLES = {"h264": "H.264", "h263": "Sorenson H.263", "opus": "Opus", "ac3": "AC-3", "eac3": "E-AC-3", "speex": "Speex",
          "alaw": "G.711 A-law", "mulaw": "G.711 µ-law", "nellymoser": "Nellymoser"}  # fmt: skip
"""The names that people know, where they are not the codec's name in capitals."""


class Packet(IntEnum):
    """The values that VideoPacketType and AudioPacketType of Enhanced RTMP have in common."""

    SEQUENCE_START = 0
    CODED_FRAMES = 1
    SEQUENCE_END = 2
    CODED_FRAMES_X = 3
    METADATA = 4
    MPEG2TS_SEQUENCE_START = 5
    MULTITRACK = 6
    MOD_EX = 7


EX_VIDEO_FROM, EX_AUDIO_FROM, EX_AUDIO_TO = b"\x80", b"\x90", b"\xa0"
"""Payloads in this range belong to Enhanced RTMP."""
VIDEO_HEADER, AUDIO_HEADER = 5, 2
"""The header sizes of all other payloads."""
AUDIO_MULTITRACK = 5
MAX_MODIFIERS = 8
"""The most `ModEx` packets before a frame. Enhanced RTMP defines one kind of them."""
MAYBE_MULTITRACK = frozenset(
    first for first in range(128, 256) if first & 0x0F in (AUDIO_MULTITRACK, Packet.MULTITRACK, Packet.MOD_EX)
)
"""The first bytes of all payloads that can belong to another track than the first one."""
CONFIG = {Packet.SEQUENCE_START, Packet.METADATA, Packet.MPEG2TS_SEQUENCE_START}
CODED = {Packet.CODED_FRAMES, Packet.CODED_FRAMES_X}


class TagHeader(Struct, frozen=True):
    """The header of an audio or video tag: the properties of a payload, as its first bytes show them."""

    codec: str
    keyframe: bool = False
    config: bool = False
    cts: int = 0
    """Presentation time minus decoding time, in ms."""
    track: int = 0
    packet: int = Packet.CODED_FRAMES

    @property
    def media(self) -> bool:
        """Whether the payload is a picture or sound of the first track, and neither a header nor a command."""
        return self.packet in CODED and not self.track and self.codec != COMMAND_NAME

    def slot(self, kind: int) -> tuple[int, int, int]:
        """The key under which the current headers are kept: this header replaces the one with the same key."""
        return kind, self.track, self.packet


def parse_header(kind: int, payload: bytes) -> TagHeader:
    """The header of a payload that is not empty. Raises `MediaError` if it is cut off, or has too many modifiers."""
    if kind == VIDEO and payload < EX_VIDEO_FROM:
        return _remembered(kind, payload[:VIDEO_HEADER])
    if kind == AUDIO and not EX_AUDIO_FROM <= payload < EX_AUDIO_TO:
        return _remembered(kind, payload[:AUDIO_HEADER])
    return _parse(kind, payload)


def _parse(kind: int, payload: bytes) -> TagHeader:
    try:
        if kind == VIDEO:
            if len(payload) == 2 and payload[0] >> 4 & 7 == COMMAND:
                return TagHeader(COMMAND_NAME)
            return _ex_video(payload) if payload[0] & 0x80 else _video(payload)
        if kind == AUDIO:
            return _ex_audio(payload) if payload[0] >> 4 == EX_AUDIO else _audio(payload)
    except IndexError:
        name = Kind(kind).name.lower()
        raise MediaError(f"{name} of {len(payload)} bytes ({payload[:8].hex(' ')}) ends within its header") from None
    return TagHeader("metadata", config=payload.startswith(METADATA))


_remembered = lru_cache(maxsize=1024)(_parse)
"""Legacy headers have few different values, and parsing one takes as long as all other work on its frame."""


def _video(payload: bytes) -> TagHeader:
    codec, keyframe = payload[0] & 0x0F, payload[0] >> 4 == KEYFRAME
    name = VIDEO_IDS.get(codec, f"video{codec}")
    if codec not in AVC_LIKE:
        return TagHeader(name, keyframe)
    packet = payload[1]
    if packet == Packet.CODED_FRAMES:
        return TagHeader(name, keyframe, False, _signed24(payload, 2))
    return TagHeader(name, config=packet == Packet.SEQUENCE_START, packet=packet)


def _audio(payload: bytes) -> TagHeader:
    codec = payload[0] >> 4
    name = AUDIO_IDS.get(codec, f"audio{codec}")
    packet = payload[1] if codec == AAC else Packet.CODED_FRAMES
    return TagHeader(name, config=packet == Packet.SEQUENCE_START, packet=packet)


def _ex_video(payload: bytes) -> TagHeader:
    keyframe = payload[0] >> 4 & 7 == KEYFRAME
    packet, fourcc, track, at = _ex_header(payload, Packet.MULTITRACK)
    coded = packet in CODED
    cts = _signed24(payload, at) if packet == Packet.CODED_FRAMES and fourcc in WITH_CTS else 0
    # Players start at keyframes of the first track only.
    return TagHeader(_name(fourcc), keyframe and coded and not track, packet in CONFIG, cts, track, packet)


def _ex_audio(payload: bytes) -> TagHeader:
    packet, fourcc, track, _ = _ex_header(payload, AUDIO_MULTITRACK)
    return TagHeader(_name(fourcc), config=packet in CONFIG, track=track, packet=packet)


def _ex_header(payload: bytes, multitrack: int) -> tuple[int, bytes, int, int]:
    """Packet type, FourCC, track and start of the packet. If the message has several tracks, those of the first."""
    packet, at, track = payload[0] & 0x0F, 1, 0
    for count in range(MAX_MODIFIERS + 1):
        if packet != Packet.MOD_EX:
            break
        if count == MAX_MODIFIERS:
            raise MediaError(f"a message of Enhanced RTMP with more than {MAX_MODIFIERS} modifiers")
        size = payload[at] + 1
        at += 1
        if size == 256:
            size = (payload[at] << 8 | payload[at + 1]) + 1
            at += 2
        packet = payload[at + size] & 0x0F
        at += size + 1
    if packet == multitrack:
        form, packet = payload[at] >> 4, payload[at] & 0x0F
        track = payload[at + 5]
        sized = form != 0
        fourcc = payload[at + 1 : at + 5]
        return packet, fourcc, track, at + 6 + 3 * sized
    if len(payload) < at + 4:
        raise IndexError
    return packet, payload[at : at + 4], track, at + 4


def body(kind: int, payload: bytes) -> bytes:
    """The coded frame or decoder configuration in a payload, without FLV headers.

    If the message has several tracks, this is the first one.
    """
    if (kind == VIDEO and payload[0] & 0x80) or (kind == AUDIO and payload[0] >> 4 == EX_AUDIO):
        multitrack = Packet.MULTITRACK if kind == VIDEO else AUDIO_MULTITRACK
        packet, fourcc, _, at = _ex_header(payload, multitrack)
        timed = kind == VIDEO and packet == Packet.CODED_FRAMES and fourcc in WITH_CTS
        return payload[at + 3 * timed :]
    if kind == VIDEO:
        return payload[5 if payload[0] & 15 in AVC_LIKE else 1 :]
    return payload[2 if payload[0] >> 4 == AAC else 1 :]


def title(name: str) -> str:
    """The name of a codec for people, like "H.264" for "h264"."""
    return TITLES.get(name, name.upper())


def _name(fourcc: bytes) -> str:
    return FOURCC.get(fourcc) or (fourcc.decode() if fourcc.isalnum() else fourcc.hex())


def _signed24(payload: bytes, at: int) -> int:
    value = payload[at] << 16 | payload[at + 1] << 8 | payload[at + 2]
    return value - (value << 1 & 0x1000000)
