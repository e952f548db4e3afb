"""ServerSession: the server side of an RTMP connection, which takes bytes and returns events.

The session answers most commands itself. For requests to publish or play it returns an event, and the caller decides
with `accept_...` or `reject`. A connection carries one stream at a time, always as message stream 1.

The session does not send frames to players. The fan-out does, with the same chunks for all players. Their size is
`chunk.SIZE`, which the session announces to every client at the beginning.
"""

import reprlib
from collections.abc import Callable
from enum import Enum
from random import Random
from typing import NamedTuple

from msgspec.structs import replace

from mesh.errors import RTMPError
from mesh.media.frame import AUDIO, VIDEO, Kind
from mesh.rtmp import chunk, command, handshake, url
from mesh.rtmp.chunk import LIMITS, Limits
from mesh.rtmp.command import Command, result, status
from mesh.rtmp.connection import STREAM, WINDOW, Endpoint
from mesh.rtmp.event import Event, Paused, PlayEnded, PlayRequested, PublishEnded, PublishRequested
from mesh.rtmp.message import Message, Type, UserControl, peer_bandwidth, uint32, user_control

INITIAL_LIMITS = Limits(message=command.MAX_BYTES, partial=2 * command.MAX_BYTES)
"""The limits for clients that have not asked to publish, because they only send short commands."""

MAX_TEXT = 8192
"""The most bytes of a text in `connect`, like a URL."""

RECONNECT, MULTITRACK = 1, 2
"""The bits in `capsEx` of clients that reconnect on request, and of clients that can play several tracks of one kind
(Enhanced RTMP 2)."""

VERSION = {"fmsVer": "FMS/3,5,1,1", "capabilities": 31}
"""The description of this server; some clients need a version that they know."""


class Connect(NamedTuple):
    """The texts in the command `connect` (7.2.1.1)."""

    app: str = ""
    tc_url: str = ""
    flash_ver: str = ""
    page_url: str = ""
    swf_url: str = ""


class ClientState(Enum):
    """What the client is doing."""

    NEW = "new"
    CONNECTED = "connected"
    PUBLISHER = "publisher"
    PLAYER = "player"


PUBLISHER = ClientState.PUBLISHER
MEDIA = frozenset({AUDIO, VIDEO})
"""The most frequent messages, which `receive_data` handles first."""


class ServerSession:
    """The server side of one connection."""

    def __init__(self, random: Random, limits: Limits = LIMITS) -> None:
        self._connection = Endpoint(handshake.server(random), INITIAL_LIMITS)
        self._limits = limits
        self._state = ClientState.NEW
        self.connect = Connect()
        """What the client has said in its command `connect`."""
        self._reconnects = False
        self.takes_all_tracks = False
        """Whether the client reads streams with several tracks of one kind."""

    @property
    def asked_host(self) -> str:
        """The host name or address that the client has used to connect."""
        return url.split(self.connect.tc_url).hostname or ""

    @property
    def connected(self) -> bool:
        """Whether the client has sent the command `connect`."""
        return self._state is not ClientState.NEW

    @property
    def partial(self) -> int:
        """Buffered bytes of incomplete messages."""
        return self._connection.reader.partial

    def receive_data(self, data: bytes | bytearray | memoryview) -> list[Event]:
        """The events that follow from these bytes.

        After an `RTMPError`, the caller must send `data_to_send` and close the connection.
        """
        events: list[Event] = []
        for message in self._connection.receive_data(data):
            if message.kind in MEDIA:
                if message.payload and self._state is PUBLISHER:
                    events.append(message)
            elif event := self._receive(message):
                events.append(event)
        return events

    def data_to_send(self) -> bytes:
        """Take the bytes that have to be sent."""
        return self._connection.data_to_send()

    def accept_publish(self) -> None:
        """Tell the publisher that it can begin."""
        self._status("NetStream.Publish.Start", "publishing")

    def reject(self, code: str, description: str) -> None:
        """Refuse a publisher or player. The caller must then close the connection, because many clients ignore this."""
        self._status(code, description, "error")
        self._state = ClientState.CONNECTED

    def accept_play(self) -> None:
        """Tell the player that frames follow."""
        self._user_control(UserControl.STREAM_BEGIN)
        self._status("NetStream.Play.Reset", "resetting")
        self._status("NetStream.Play.Start", "playing")

    def end_play(self, description: str) -> None:
        """Tell the player that the stream has ended."""
        self._status("NetStream.Play.UnpublishNotify", description)
        self._user_control(UserControl.STREAM_EOF)
        self._state = ClientState.CONNECTED

    def request_reconnect(self, origin: str, description: str) -> bool:
        """Ask the client to reconnect at `origin`, like "rtmp://HOST:PORT", or at the same URL if that is "".

        Returns False if the client does not support this. Otherwise it closes this connection before its next keyframe.
        """
        if self._reconnects:
            place = {"tcUrl": f"{origin}/{self.connect.app}"} if origin else {}
            request = status("NetConnection.Connect.ReconnectRequest", description, **place)
            self._connection.call(Command("onStatus", 0, None, (request,)))
        return self._reconnects

    def _receive(self, message: Message) -> Event | None:
        if message.kind in command.TYPES:
            return self._receive_command(message)
        return self._receive_metadata(message) if message.kind in (Type.DATA, Type.DATA_AMF3) else None

    def _receive_metadata(self, message: Message) -> Event | None:
        payload = message.payload[1:] if message.kind == Type.DATA_AMF3 else message.payload
        if payload.startswith(command.CLEAR_DATA_FRAME):
            return None
        payload = payload.removeprefix(command.SET_DATA_FRAME)
        if not payload or self._state is not PUBLISHER:
            return None
        return replace(message, kind=Kind.META, payload=payload)

    def _receive_command(self, message: Message) -> Event | None:
        call = command.decode(message)
        if (self._state is ClientState.NEW) != (call.name == "connect"):
            raise RTMPError(f"command {reprlib.repr(call.name)} on a connection that is {self._state.value}")
        return _COMMANDS.get(call.name, ServerSession._answer)(self, call)

    def _accept_connect(self, call: Command) -> None:
        if not isinstance(call.object, dict):
            raise RTMPError(f"connect with {reprlib.repr(call.object)}, expected an object")
        self._state = ClientState.CONNECTED
        keys = "app", "tcUrl", "flashVer", "pageUrl", "swfUrl"
        self.connect = Connect(*(_text(call.object.get(key), key) for key in keys))
        abilities = call.object.get("capsEx")
        if isinstance(abilities, float):
            self._reconnects = abilities % (2 * RECONNECT) >= RECONNECT
            self.takes_all_tracks = abilities % (2 * MULTITRACK) >= MULTITRACK
        self._connection.send(Type.WINDOW_ACKNOWLEDGEMENT_SIZE, uint32(WINDOW))
        self._connection.send(Type.SET_PEER_BANDWIDTH, peer_bandwidth(WINDOW))
        self._connection.set_chunk_size(chunk.SIZE)
        encoding = 3.0 if call.object.get("objectEncoding") == 3 else 0.0
        success = status("NetConnection.Connect.Success", "connected", objectEncoding=encoding)
        self._connection.call(result(call, success, object=VERSION))

    def _create_stream(self, call: Command) -> None:
        self._connection.call(result(call, STREAM))

    def _request_publish(self, call: Command) -> Event:
        target = self._target(call, "NetStream.Publish.BadName")
        self._state = ClientState.PUBLISHER
        self._connection.reader.limits = self._limits
        return PublishRequested(*target, call.argument(1, str) or "live")

    def _request_play(self, call: Command) -> Event:
        target = self._target(call, "NetStream.Play.StreamNotFound")
        self._state = ClientState.PLAYER
        start, duration, reset = call.argument(1, float), call.argument(2, float), call.argument(3, bool)
        return PlayRequested(*target, start or 0, duration or 0, bool(reset))

    def _target(self, call: Command, code: str) -> url.Target:
        """The stream that a publish or play command names. Refuses an invalid one and raises `RTMPError`."""
        try:
            if self._state is not ClientState.CONNECTED:
                raise RTMPError(f"{call.name} by a client that is a {self._state.value} already")
            return url.resolve(self.connect.app, self.connect.tc_url, call.argument(0, str) or "")
        except RTMPError as error:
            self.reject(code, str(error))
            raise

    def _end(self, call: Command) -> Event | None:
        self._answer(call)
        if self._state not in _ENDS:
            return None
        code, ended = _ENDS[self._state]
        self._status(code, call.name)
        self._state = ClientState.CONNECTED
        return ended(call.name)

    def _pause(self, call: Command) -> Event | None:
        if self._state is not ClientState.PLAYER:
            return None
        paused = call.argument(0, bool) is True
        self._status("NetStream.Pause.Notify" if paused else "NetStream.Unpause.Notify", call.name)
        return Paused(paused)

    def _refuse_seek(self, call: Command) -> None:
        self._status("NetStream.Seek.Failed", "the stream is live", "error")

    def _stream_length(self, call: Command) -> None:
        self._connection.call(result(call, 0))  # live

    def _answer(self, call: Command) -> None:
        """Answer unknown commands, and those that only Flash needed."""
        if call.transaction:
            self._connection.call(result(call))
        if call.name in _CALLBACKS:
            name, code = _CALLBACKS[call.name]
            self._connection.call(Command(name, 0, None, (status(code, call.name),)))

    def _status(self, code: str, description: str, level: str = "status") -> None:
        self._connection.call(Command("onStatus", 0, None, (status(code, description, level),)), STREAM)

    def _user_control(self, event: UserControl) -> None:
        self._connection.send(Type.USER_CONTROL, user_control(event, STREAM))


def _text(value: object, key: str) -> str:
    """A value of `connect` that is kept; "" unless it is a text."""
    if isinstance(value, str) and (size := len(value.encode(errors="replace"))) > MAX_TEXT:
        raise RTMPError(f"connect with a {key} of {size} bytes, expected no more than {MAX_TEXT}")
    return value if isinstance(value, str) else ""


_COMMANDS: dict[str, Callable[[ServerSession, Command], Event | None]] = {
    "connect": ServerSession._accept_connect,
    "createStream": ServerSession._create_stream,
    "publish": ServerSession._request_publish,
    "play": ServerSession._request_play,
    "FCUnpublish": ServerSession._end,
    "closeStream": ServerSession._end,
    "deleteStream": ServerSession._end,
    "pause": ServerSession._pause,
    "pauseRaw": ServerSession._pause,
    "seek": ServerSession._refuse_seek,
    "getStreamLength": ServerSession._stream_length,
}

_CALLBACKS = {
    "FCPublish": ("onFCPublish", "NetStream.Publish.Start"),
    "FCUnpublish": ("onFCUnpublish", "NetStream.Unpublish.Success"),
    "FCSubscribe": ("onFCSubscribe", "NetStream.Play.Start"),
}
"""Calls that Adobe's server sends in reply to these commands, and that some encoders wait for."""

_ENDS: dict[ClientState, tuple[str, Callable[[str], Event]]] = {
    ClientState.PUBLISHER: ("NetStream.Unpublish.Success", PublishEnded),
    ClientState.PLAYER: ("NetStream.Play.Stop", PlayEnded),
}
