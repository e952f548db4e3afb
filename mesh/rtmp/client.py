"""ClientSession: the client side of an RTMP connection, which publishes or plays one stream."""

import reprlib
from collections.abc import Callable
from random import Random

from msgspec.structs import replace

from mesh.errors import RTMPError
from mesh.media import amf0
from mesh.media.flv import KINDS
from mesh.media.frame import Kind
from mesh.rtmp import chunk, command, handshake, url
from mesh.rtmp.command import Command
from mesh.rtmp.connection import WINDOW, Endpoint
from mesh.rtmp.event import Event, PlayEnded, Playing, Published, PublishEnded, Rejected
from mesh.rtmp.message import Type, uint32

VERSION = {"flashVer": "FMLE/3.0 (compatible; Mediamesh)", "type": "nonprivate", "capabilities": 15.0}
"""The description of this client; servers recognise encoders by the first word."""

CONNECT, RELEASE, ANNOUNCE, CREATE, BEGIN = range(1, 6)
"""The transaction ids of the calls, in their order."""


class ClientSession:
    """The client side of one connection."""

    def __init__(self, random: Random, scheme: int | None = 0, chunk_size: int = chunk.SIZE) -> None:
        self._connection = Endpoint(handshake.client(random, scheme), chunk.LIMITS)
        self._chunk_size = chunk_size
        self._stream_id = 0
        self._name = ""
        self._publishes = False

    def publish(self, address: str) -> None:
        """Ask to publish to `rtmp://HOST/APP/NAME?token=...`; `Published` or `Rejected` follows."""
        self._publishes = True
        self._connect(url.parse(address))

    def play(self, address: str) -> None:
        """Ask to play `rtmp://HOST/APP/NAME?token=...`; `Playing` or `Rejected` follows."""
        self._connect(url.parse(address))

    def receive_data(self, data: bytes | bytearray | memoryview) -> list[Event]:
        """The events that follow from these bytes. After an `RTMPError`, the caller must close the connection."""
        events: list[Event] = []
        for message in self._connection.receive_data(data):
            if message.kind in KINDS and message.payload:
                events.append(replace(message, kind=KINDS[message.kind]))
            elif message.kind in command.TYPES and (event := self._receive_reply(command.decode(message))):
                events.append(event)
        return events

    def data_to_send(self) -> bytes:
        """Take the bytes that have to be sent."""
        return self._connection.data_to_send()

    def send(self, kind: Kind, timestamp: int, payload: bytes) -> None:
        """Publish one message; `payload` is the body of its FLV tag."""
        self._connection.send(kind, _named(kind, payload), timestamp, self._stream_id)

    def encode(self, kind: Kind, timestamp: int, payload: bytes) -> bytes:
        """The message of `send` as bytes, so that it can be encoded once and sent to several servers."""
        return chunk.encode(kind, timestamp, self._stream_id, _named(kind, payload), self._chunk_size)

    def close(self) -> None:
        """Tell the server that this client has finished."""
        if self._publishes:
            self._call("FCUnpublish", 0, self._name)
        self._call("deleteStream", 0, float(self._stream_id))

    def _connect(self, address: url.URL) -> None:
        self._name = address.name
        self._connection.set_chunk_size(self._chunk_size)
        target = {"app": address.app, "tcUrl": address.tc_url, **VERSION}
        self._connection.call(Command("connect", CONNECT, target))

    def _create_stream(self) -> None:
        if self._publishes:
            self._call("releaseStream", RELEASE, self._name)
            self._call("FCPublish", ANNOUNCE, self._name)
        self._connection.send(Type.WINDOW_ACKNOWLEDGEMENT_SIZE, uint32(WINDOW))
        self._call("createStream", CREATE)

    def _use_stream(self, reply: Command) -> None:
        stream_id = reply.argument(0, float)
        if stream_id is None or not 0 <= stream_id < 1 << 32:
            raise RTMPError(f"createStream gave {reprlib.repr(reply.arguments)}, expected the id of a message stream")
        self._stream_id = int(stream_id)
        if self._publishes:
            self._call("publish", BEGIN, self._name, "live")
        else:
            self._call("play", BEGIN, self._name)

    def _call(self, name: str, transaction: int, *arguments: amf0.Value) -> None:
        stream_id = self._stream_id if transaction == BEGIN else 0
        self._connection.call(Command(name, transaction, None, arguments), stream_id)

    def _receive_reply(self, reply: Command) -> Event | None:
        if reply.name == "_result" and reply.transaction == CONNECT:
            self._create_stream()
        elif reply.name == "_result" and reply.transaction == CREATE:
            self._use_stream(reply)
        elif reply.name == "_error" and reply.transaction in (CONNECT, CREATE, BEGIN):
            return Rejected(*_code_and_description(reply))
        elif reply.name == "onStatus":
            return _status(reply)
        return None


def _named(kind: Kind, payload: bytes) -> bytes:
    """The payload for the server. Metadata needs a command in front, which tells servers to keep it."""
    return command.SET_DATA_FRAME + payload if kind == Kind.META else payload


def _code_and_description(reply: Command) -> tuple[str, str]:
    details = reply.argument(0, dict) or {}
    return str(details.get("code", "")), str(details.get("description", ""))


def _status(reply: Command) -> Event | None:
    code, description = _code_and_description(reply)
    if (reply.argument(0, dict) or {}).get("level") == "error":
        return Rejected(code, description)
    event = _EVENTS.get(code)
    return event(description) if event else None


_EVENTS: dict[str, Callable[[str], Event]] = {
    "NetStream.Publish.Start": lambda description: Published(),
    "NetStream.Unpublish.Success": PublishEnded,
    "NetStream.Play.Start": lambda description: Playing(),
    "NetStream.Play.Stop": PlayEnded,
    "NetStream.Play.Complete": PlayEnded,
    "NetStream.Play.UnpublishNotify": PlayEnded,
}
