"""The exceptions of Mediamesh, as a tree.

    MeshError
    ├── ConfigError            an operator's mistake: a wrong key or value, or a port in use
    │   └── IdentityTaken      the state directory is a copy of another node's
    ├── ProtocolError          a peer's mistake: close that connection, keep the others
    │   ├── MediaError         FLV, AMF0 or a codec's headers are malformed
    │   ├── RTMPError          handshake, chunk, message or command
    │   └── WireError          a message between nodes
    │       └── UnknownKind    it is well-formed, and probably from a newer version
    ├── Redirected             another node serves the client
    └── StreamError            the stream cannot be published or played as asked
        ├── StreamNotFound     no node has it
        ├── StreamTaken        it is live already, somewhere in the mesh
        ├── NoRoom             no node can serve the client now
        ├── TooMany            the client's address has reached a limit
        └── NotAllowed         the client has no permission
            └── TokenNeeded    the client needs a token, and has sent none

Messages are lower-case and carry the numbers: "chunk of 70000 bytes, expected no more than 65536". Our own mistakes are
`assert` or `ValueError`, never one of these.
"""


class MeshError(Exception):
    """The base class of all errors that Mediamesh raises on purpose."""


class ConfigError(MeshError):
    """A configuration that cannot be used; the message names the key and where it was set."""


class IdentityTaken(ConfigError):
    """This node runs with a copy of another node's state directory. A restart does not help."""


class ProtocolError(MeshError):
    """Bytes that break a protocol; the connection they came from is closed."""


class MediaError(ProtocolError):
    """Malformed FLV, AMF0 or codec headers."""


class RTMPError(ProtocolError):
    """Malformed RTMP: handshake, chunk, message or command."""


class WireError(ProtocolError):
    """A malformed or oversized message between nodes."""


class UnknownKind(WireError):
    """A kind of message that this version does not know. It is ignored, and does not count against its sender."""


class Redirected(MeshError):
    """Another node serves the client, which follows redirects. The message is the id of that node."""


class StreamError(MeshError):
    """A stream that cannot be published or played as asked."""


class StreamNotFound(StreamError):
    """No node of the mesh has the stream."""


class StreamTaken(StreamError):
    """The stream is live already, somewhere in the mesh."""


class NoRoom(StreamError):
    """No node can serve the client now; later one may."""


class TooMany(StreamError):
    """The client's address has reached one of this node's limits per address."""


class NotAllowed(StreamError):
    """This client may not do this."""


class TokenNeeded(NotAllowed):
    """The client has sent no token, and may not do this without one."""
