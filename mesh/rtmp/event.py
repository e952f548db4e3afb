"""The events of RTMP sessions."""

from msgspec import Struct

from mesh.rtmp.message import Message


class PublishRequested(Struct, frozen=True):
    """A client asks to publish APP/NAME. The server answers with `accept_publish` or `reject`.

    Some clients send media without waiting for the answer.
    """

    app: str
    name: str
    query: str
    """The URL parameters, for example a token, from all places where clients put them, as they were written."""
    type: str = "live"


class PlayRequested(Struct, frozen=True):
    """A client asks to play APP/NAME. The server answers with `accept_play` or `reject`."""

    app: str
    name: str
    query: str
    start: float
    """The requested start in ms, for hooks only: all streams are live. GStreamer sends seconds."""
    duration: float = 0
    reset: bool = False


class PublishEnded(Struct, frozen=True):
    """The publisher has ended its stream. It can publish again on this connection."""

    reason: str


class PlayEnded(Struct, frozen=True):
    """The player has stopped, or the server has ended the stream."""

    reason: str


class Paused(Struct, frozen=True):
    """The player has paused or resumed."""

    paused: bool


class Published(Struct, frozen=True):
    """The server has accepted this client's stream."""


class Playing(Struct, frozen=True):
    """The server has begun to send the stream."""


class Rejected(Struct, frozen=True):
    """The server has refused the request."""

    code: str
    description: str


Event = PublishRequested | PlayRequested | Message | PublishEnded | PlayEnded | Paused | Published | Playing | Rejected
"""A `Message` among the events is audio, video or metadata of the stream; its payload is the body of an FLV tag."""
