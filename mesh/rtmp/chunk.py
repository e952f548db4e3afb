"""Chunks: reads and writes the pieces in which messages share one connection.

Between two calls, the reader keeps only incomplete chunk headers and messages.

Section numbers in comments refer to Adobe's RTMP 1.0.
"""

import struct
from collections.abc import Iterator
from dataclasses import dataclass

from mesh.errors import RTMPError
from mesh.limits import FRAME_BYTES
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

_TIME = struct.Struct(">I")
_HEADER = struct.Struct(">II")
"""The last byte of the basic header with the timestamp field, and the length with the kind."""
_STREAM_ID = struct.Struct("<I")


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
        data = self._rest + data  # one copy of all costs less than a memoryview for each message
        self._rest = b""
        at, size = 0, len(data)
        while at < size:
            payload, stream = None, self._current
            if stream is None:
                header = self._read_header(data, at)
                if header is None:
                    self._rest = data[at:]
                    return
                stream, at = header
                end = at + stream.length
                if end <= size and not stream.body:
                    if stream.length <= self.chunk_size:
                        payload, at = data[at:end], end
                    else:
                        payload, at = self._take_whole(stream, data, at)
            if payload is None:
                payload, at = self._take_part(stream, data, at)
                if payload is None:
                    continue
            message = Message(stream.kind, stream.timestamp, stream.stream_id, payload)
            if stream.kind in CHUNK_CONTROL:
                self._control(message)
            else:
                yield message

    def _take_whole(self, stream: ChunkStream, data: bytes, at: int) -> tuple[bytes | None, int]:
        """The payload at byte `at`, if all its chunks have arrived without others between them, and the end of it."""
        length, size = stream.length, self.chunk_size
        further = (length - 1) // size
        end = at + length + further
        if end > len(data):
            return None, at
        step = size + 1  # from one header of type 3, a single byte, to the next
        if stream.extended or data[at + size : end : step] != stream.further * further:
            return None, at
        if size >= LONG:
            chunks = []
            while at + size < end:
                chunks.append(data[at : at + size])
                at += step
            chunks.append(data[at:end])
            return b"".join(chunks), end
        body = bytearray(data[at:end])
        del body[size::step]
        return bytes(body), end

    def _take_part(self, stream: ChunkStream, data: bytes, at: int) -> tuple[bytes | None, int]:
        """Add bytes to an incomplete payload. Returns the payload if it is complete now, and where to continue."""
        if self._current is None:
            self._left = min(self.chunk_size, stream.length - len(stream.body))
        piece = data[at : at + self._left]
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

    def _read_header(self, data: bytes, at: int) -> tuple[ChunkStream, int] | None:
        """The chunk stream of the chunk at byte `at`, and the start of its payload; None without a whole header."""
        first = data[at]
        form, csid = first >> 6, first & 0x3F
        at += 1
        if csid < 2:  # then the id is in the next one or two bytes (5.3.1.1)
            at += csid + 1
            if at > len(data):
                return None
            csid = 64 + int.from_bytes(data[at - csid - 1 : at], "little")
        stream = self._streams.get(csid)
        if form == 3:
            if stream is None:
                raise RTMPError(f"chunk of type 3 on chunk stream {csid}, which has no message before")
            return self._repeat_header(stream, data, at)
        end = at + HEADER_SIZES[form]
        if end > len(data):
            return None
        if form == 2:
            (field,) = _TIME.unpack_from(data, at - 1)
        else:
            field, length_and_kind = _HEADER.unpack_from(data, at - 1)
        field &= 0xFFFFFF
        extended = field == EXTENDED
        if extended:
            end += 4
            if end > len(data):
                return None
            field = int.from_bytes(data[end - 4 : end], "big")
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
            stream.length, stream.kind = length_and_kind >> 8, length_and_kind & 0xFF
            if stream.length > self.limits.message:
                raise RTMPError(f"message of {stream.length} bytes, expected no more than {self.limits.message}")
        if form == 0:
            (stream.stream_id,) = _STREAM_ID.unpack_from(data, at + 7)
        return stream, end

    def _repeat_header(self, stream: ChunkStream, data: bytes, at: int) -> tuple[ChunkStream, int] | None:
        """Read the header of a chunk of type 3, which continues a message or begins one with the same header."""
        if stream.extended:
            # By 5.3.1.3 the extended timestamp is repeated here, but some writers omit it. So compare the bytes.
            seen = data[at : at + 4]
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


def basic_header(form: int, csid: int) -> bytes:
    """The type and chunk stream id of a chunk, in as few bytes as possible (5.3.1.1)."""
    if csid < 64:
        return bytes([form << 6 | csid])
    if csid < 320:
        return bytes([form << 6, csid - 64])
    return bytes([form << 6 | 1]) + (csid - 64).to_bytes(2, "little")


def encode(kind: int, timestamp: int, stream_id: int, payload: bytes, chunk_size: int = SIZE) -> bytes:
    """The chunks of a message: the first one of type 0, and all others of type 3."""
    return b"".join(encode_parts(kind, timestamp, stream_id, payload, chunk_size))


def encode_parts(
    kind: int, timestamp: int, stream_id: int, payload: bytes, chunk_size: int = SIZE
) -> tuple[bytes, bytes]:
    """Like `encode`, as the first header and the rest, which is the payload itself if that fits into one chunk."""
    csid, length = CHUNK_STREAMS.get(kind, CONTROL_STREAM), len(payload)
    timestamp %= WRAP
    field, extended = (timestamp, b"") if timestamp < EXTENDED else (EXTENDED, uint32(timestamp))
    if length > chunk_size:
        further = basic_header(3, csid) + extended
        payload = further.join([payload[at : at + chunk_size] for at in range(0, length, chunk_size)])
    return _HEADER.pack(csid << 24 | field, length << 8 | kind) + _STREAM_ID.pack(stream_id) + extended, payload
