"""Chunks: reads and writes the pieces in which messages share one connection.

The reader works directly on the received bytes. Between two calls it keeps only incomplete chunk headers and messages.
A payload that arrives in one piece is copied once.

Section numbers in comments refer to Adobe's RTMP 1.0.
"""

import struct
from collections.abc import Iterator
from dataclasses import dataclass

from mesh.errors import RTMPError
from mesh.limits import FRAME_BYTES
from mesh.media.frame import make
from mesh.rtmp.message import WRAP, Message, Type, read_uint32, uint32

DEFAULT_SIZE = 128
"""The chunk size in both directions until a Set Chunk Size message changes it (5.4.1)."""
SIZE = 65536
"""The chunk size that this side announces. It is large, so that nearly every frame fits into one chunk."""
EXTENDED = 0xFFFFFF
"""The value of a timestamp field that is followed by an extended timestamp (5.3.1.3)."""
LONG = 1024
"""The chunk size from which joining the chunks is faster than deleting the headers between them, which copies more."""

HEADER_SIZES = (11, 7, 3)
"""Sizes of the message header in chunks of type 0, 1 and 2, in bytes (5.3.1.2)."""
CONTROL_STREAM = 2
"""The chunk stream for messages about the connection itself (5.4)."""
CHUNK_STREAMS: dict[int, int] = {Type.COMMAND: 3, Type.AUDIO: 4, Type.DATA: 5, Type.VIDEO: 6}
"""The chunk streams that this side uses for all other messages."""
CHUNK_CONTROL = frozenset({Type.SET_CHUNK_SIZE, Type.ABORT})
"""The types of messages that control the chunks themselves."""

_TIME = struct.Struct(">HB")
_HEADER = struct.Struct(">HBHBB")
_STREAM_ID = struct.Struct("<7xI")


@dataclass(frozen=True, slots=True)
class Limits:
    """Limits for the memory that a peer can make this side use."""

    message: int = FRAME_BYTES
    """The largest message, in bytes."""
    partial: int = 24 << 20
    """The most bytes of all incomplete messages together."""
    chunk_streams: int = 64


LIMITS = Limits()


class ChunkStream:
    """The state of one chunk stream: its last header, and its incomplete message."""

    __slots__ = ("body", "extended", "field", "further", "kind", "length", "stream_id", "timestamp")

    def __init__(self, csid: int) -> None:
        self.further = basic_header(3, csid)
        """The header of all chunks of a message after the first one."""
        self.field = self.timestamp = self.length = self.kind = self.stream_id = 0
        self.extended = False
        self.body = bytearray()


class ChunkReader:
    """Assembles messages from chunks. It handles Set Chunk Size and Abort itself and does not return them."""

    def __init__(self, limits: Limits = LIMITS) -> None:
        self.limits = limits
        self.chunk_size = DEFAULT_SIZE
        self._streams: dict[int, ChunkStream] = {}
        self._rest = b""  # an incomplete chunk header
        self._current: ChunkStream | None = None  # the chunk stream of an incomplete chunk
        self._left = 0  # the bytes of that chunk that are missing
        self.partial = 0
        """Buffered bytes of incomplete messages."""

    def receive_data(self, data: bytes | bytearray | memoryview) -> Iterator[Message]:
        """The messages that these bytes complete. The caller must exhaust the iterator before the next call."""
        view = memoryview(self._rest + data if self._rest else data)
        self._rest = b""
        at, size = 0, len(view)
        while at < size:
            payload, stream = None, self._current
            if stream is None:
                header = self._read_header(view, at)
                if header is None:
                    self._rest = bytes(view[at:])
                    return
                stream, at = header
                end = at + stream.length
                if end <= size and not stream.body:
                    if stream.length <= self.chunk_size:
                        payload, at = view[at:end].tobytes(), end
                    else:
                        payload, at = self._take_whole(stream, view, at)
            if payload is None:
                payload, at = self._take_part(stream, view, at)
                if payload is None:
                    continue
            message = make(Message, (stream.kind, stream.timestamp, stream.stream_id, payload))
            if stream.kind in CHUNK_CONTROL:
                self._control(message)
            else:
                yield message

    def _take_whole(self, stream: ChunkStream, view: memoryview, at: int) -> tuple[bytes | None, int]:
        """The payload at byte `at`, if all its chunks have arrived without others between them, and the end of it."""
        length, size = stream.length, self.chunk_size
        further = (length - 1) // size
        end = at + length + further
        if end > len(view):
            return None, at
        chunks = view[at:end]
        step = size + 1  # from one header of type 3, a single byte, to the next
        if stream.extended or chunks[size::step] != stream.further * further:
            return None, at
        if size >= LONG:
            return b"".join([chunks[start : start + size] for start in range(0, end - at, step)]), end
        body = bytearray(chunks)
        del body[size::step]
        return bytes(body), end

    def _take_part(self, stream: ChunkStream, view: memoryview, at: int) -> tuple[bytes | None, int]:
        """Add bytes to an incomplete payload. Returns the payload if it is complete now, and where to continue."""
        if self._current is None:
            self._left = min(self.chunk_size, stream.length - len(stream.body))
        piece = view[at : at + self._left]
        stream.body += piece
        self._left -= len(piece)
        self._current = stream if self._left else None
        self.partial += len(piece)
        if self.partial > self.limits.partial:
            raise RTMPError(f"{self.partial} bytes of incomplete messages, expected no more than {self.limits.partial}")
        if len(stream.body) < stream.length:
            return None, at + len(piece)
        payload = bytes(stream.body)
        self._forget(stream)
        return payload, at + len(piece)

    def _forget(self, stream: ChunkStream) -> None:
        self.partial -= len(stream.body)
        stream.body.clear()

    def _control(self, message: Message) -> None:
        value = read_uint32(message)
        if message.kind == Type.ABORT:
            if value in self._streams:
                self._forget(self._streams[value])
        elif 0 < value < 1 << 31:
            self.chunk_size = value
        else:
            raise RTMPError(f"chunk size of {value} bytes, expected 1 to {(1 << 31) - 1}")

    def _read_header(self, view: memoryview, at: int) -> tuple[ChunkStream, int] | None:
        """The chunk stream of the chunk at byte `at`, and the start of its payload; None without a whole header."""
        first = view[at]
        form, csid = first >> 6, first & 0x3F
        at += 1
        if csid < 2:  # then the id is in the next one or two bytes (5.3.1.1)
            at += csid + 1
            if at > len(view):
                return None
            csid = 64 + int.from_bytes(view[at - csid - 1 : at], "little")
        stream = self._streams.get(csid)
        if form == 3:
            if stream is None:
                raise RTMPError(f"chunk of type 3 on chunk stream {csid}, which has no message before")
            return self._repeat_header(stream, view, at)
        end = at + HEADER_SIZES[form]
        if end > len(view):
            return None
        if form == 2:
            high, low = _TIME.unpack_from(view, at)
        else:
            high, low, long, short, kind = _HEADER.unpack_from(view, at)
        field = high << 8 | low
        extended = field == EXTENDED
        if extended:
            end += 4
            if end > len(view):
                return None
            field = int.from_bytes(view[end - 4 : end], "big")
        if stream is None:
            stream = self._open(csid, form)
        elif stream.body:
            raise RTMPError(
                f"chunk of type {form} on chunk stream {csid} after {len(stream.body)} bytes of a message of "
                f"{stream.length}, expected type 3"
            )
        stream.field, stream.extended = field, extended
        stream.timestamp = (stream.timestamp + field) % WRAP if form else field
        if form < 2:
            stream.length, stream.kind = long << 8 | short, kind
            if stream.length > self.limits.message:
                raise RTMPError(f"message of {stream.length} bytes, expected no more than {self.limits.message}")
        if form == 0:
            (stream.stream_id,) = _STREAM_ID.unpack_from(view, at)
        return stream, end

    def _repeat_header(self, stream: ChunkStream, view: memoryview, at: int) -> tuple[ChunkStream, int] | None:
        """Read the header of a chunk of type 3, which continues a message or begins one with the same header."""
        if stream.extended:
            # By 5.3.1.3 the extended timestamp is repeated here, but some writers omit it. So compare the bytes.
            seen = bytes(view[at : at + 4])
            if uint32(stream.field).startswith(seen) or uint32(stream.timestamp).startswith(seen):
                if len(seen) < 4:
                    return None
                at += 4
        if not stream.body:
            stream.timestamp = (stream.timestamp + stream.field) % WRAP
        return stream, at

    def _open(self, csid: int, form: int) -> ChunkStream:
        # librtmp answers pings with a first chunk of type 1. With type 2, the length and kind would be unknown.
        if form == 2:
            raise RTMPError(f"chunk of type 2 on chunk stream {csid}, which has no message before")
        if len(self._streams) >= self.limits.chunk_streams:
            raise RTMPError(f"chunk stream {csid} exceeds the limit of {self.limits.chunk_streams}")
        self._streams[csid] = stream = ChunkStream(csid)
        return stream


def headers(kind: int, timestamp: int, stream_id: int, length: int, csid: int) -> tuple[bytes, bytes]:
    """The headers of a message's first chunk (type 0) and of all its other chunks (type 3)."""
    timestamp %= WRAP
    field, extended = (timestamp, b"") if timestamp < EXTENDED else (EXTENDED, uint32(timestamp))
    first = basic_header(0, csid) + _HEADER.pack(field >> 8, field & 0xFF, length >> 8, length & 0xFF, kind)
    return first + stream_id.to_bytes(4, "little") + extended, basic_header(3, csid) + extended


def basic_header(form: int, csid: int) -> bytes:
    """The type and chunk stream id of a chunk, in as few bytes as possible (5.3.1.1)."""
    if csid < 64:
        return bytes([form << 6 | csid])
    if csid < 320:
        return bytes([form << 6, csid - 64])
    return bytes([form << 6 | 1]) + (csid - 64).to_bytes(2, "little")


def parts(kind: int, timestamp: int, stream_id: int, payload: bytes, chunk_size: int = SIZE) -> list[bytes]:
    """The chunks of a message as a list of buffers. A payload that fits into one chunk is not copied."""
    first, further = headers(kind, timestamp, stream_id, len(payload), CHUNK_STREAMS.get(kind, CONTROL_STREAM))
    if len(payload) <= chunk_size:
        return [first, payload]
    return [first, further.join([payload[at : at + chunk_size] for at in range(0, len(payload), chunk_size)])]


def encode(kind: int, timestamp: int, stream_id: int, payload: bytes, chunk_size: int = SIZE) -> bytes:
    """The chunks of a message as bytes."""
    return b"".join(parts(kind, timestamp, stream_id, payload, chunk_size))
