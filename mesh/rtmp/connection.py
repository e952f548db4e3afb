"""Endpoint: the parts of RTMP that servers and clients share: handshake, chunks and control messages."""

from collections.abc import Iterator

from mesh.rtmp import chunk, command
from mesh.rtmp.chunk import ChunkReader, Limits
from mesh.rtmp.command import Command
from mesh.rtmp.handshake import Handshake
from mesh.rtmp.message import (
    WRAP,
    Message,
    Type,
    UserControl,
    read_uint32,
    read_user_control,
    split_aggregate,
    uint32,
    user_control,
)

WINDOW = 2_500_000
"""Bytes after which each side acknowledges what it has received; the peer can ask for another value."""

STREAM = 1
"""The id of the only message stream of a connection."""
OWN = {
    Type.ACKNOWLEDGEMENT,
    Type.USER_CONTROL,
    Type.WINDOW_ACKNOWLEDGEMENT_SIZE,
    Type.SET_PEER_BANDWIDTH,
    Type.AGGREGATE,
}
"""The types of the messages that an endpoint handles itself: control messages and aggregates."""


class Endpoint:
    """One end of an RTMP connection: takes bytes and returns messages. It answers control messages itself."""

    def __init__(self, handshake: Handshake, limits: Limits) -> None:
        self.chunk_size = chunk.DEFAULT_SIZE
        self._handshake = handshake
        self._buffer = b""  # an incomplete packet of the handshake
        self.reader = ChunkReader(limits)
        self._received = self._acknowledged = 0  # bytes after the handshake
        self._window = self._own_window = WINDOW
        first, self._needed = next(handshake)
        self._packets = [first]
        self._messages: list[bytes] = []

    def receive_data(self, data: bytes | bytearray | memoryview) -> Iterator[Message]:
        """The messages that these bytes complete. The caller must exhaust the iterator before the next call."""
        if self._needed:
            data = self._shake(bytes(data))
        self._received += len(data)
        for message in self.reader.receive_data(data):
            if message.kind not in OWN:
                yield message
            elif message.kind == Type.AGGREGATE:
                yield from split_aggregate(message)
            else:
                self._control(message)
        if self._window and self._received - self._acknowledged >= self._window:
            self._acknowledged = self._received
            self.send(Type.ACKNOWLEDGEMENT, uint32(self._received % WRAP))

    def data_to_send(self) -> bytes:
        """Take the bytes that have to be sent. Messages are held back until the handshake is complete."""
        if not self._packets and not self._messages:
            return b""
        taken, self._packets = self._packets, []
        if not self._needed:
            taken += self._messages
            self._messages = []
        return b"".join(taken)

    def send(self, kind: int, payload: bytes, timestamp: int = 0, stream_id: int = 0) -> None:
        """Queue a message."""
        self._messages.append(chunk.encode(kind, timestamp, stream_id, payload, self.chunk_size))

    def call(self, call: Command, stream_id: int = 0) -> None:
        """Queue a command or its reply."""
        self.send(Type.COMMAND, command.encode(call), 0, stream_id)

    def set_chunk_size(self, size: int) -> None:
        """Announce the size of the chunks that this side sends, and use it from now on."""
        self.send(Type.SET_CHUNK_SIZE, uint32(size))
        self.chunk_size = size

    def _shake(self, data: bytes) -> bytes:
        """Pass bytes to the handshake. Returns the bytes that follow it."""
        data = self._buffer + data
        while self._needed and len(data) >= self._needed:
            packet, data = data[: self._needed], data[self._needed :]
            try:
                reply, self._needed = self._handshake.send(packet)
                self._packets.append(reply)
            except StopIteration:
                self._needed = 0
        self._buffer, rest = (data, b"") if self._needed else (b"", data)
        return rest

    def _control(self, message: Message) -> None:
        """Obey a control message. Acknowledgements need no action."""
        match message.kind:
            case Type.WINDOW_ACKNOWLEDGEMENT_SIZE:
                self._window = read_uint32(message)
            case Type.SET_PEER_BANDWIDTH if read_uint32(message) != self._own_window:  # announce a change (5.4.5)
                self._own_window = read_uint32(message)
                self.send(Type.WINDOW_ACKNOWLEDGEMENT_SIZE, uint32(self._own_window))
            case Type.USER_CONTROL:
                event, value = read_user_control(message)
                if event == UserControl.PING_REQUEST:
                    self.send(Type.USER_CONTROL, user_control(UserControl.PING_RESPONSE, value))
