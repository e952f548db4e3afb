"""Causes: why two nodes do not connect, as the log and `meshctl doctor` say it."""

from enum import StrEnum


class Cause(StrEnum):
    """What is wrong with another node: the end of a sentence that begins with that node's address."""

    SECRET = "has another secret than this node"
    NO_SECRET = "has no secret, and this node has one"
    ENCRYPTED = "has a secret, and this node has none"
    HUNG_UP = "closes the connection: most likely it has another secret, or none"
    HUNG_UP_PLAIN = "closes the connection: most likely it has a secret, and this node has none"
    PUBLIC = "has a public address, and the mesh has no secret"
    MESH = "belongs to another mesh"
    PROTOCOL = "speaks another version of the protocol"
    FOREIGN = "is not a Mediamesh node"
    ENDLESS = "floods this node, and is blocked for a minute"

    @property
    def suspect(self) -> str:
        """The setting or part to check."""
        return SUSPECTS[self]


SUSPECTS = {
    **dict.fromkeys((Cause.SECRET, Cause.NO_SECRET, Cause.ENCRYPTED, Cause.HUNG_UP, Cause.HUNG_UP_PLAIN), "secret"),
    Cause.PUBLIC: "secret",
    Cause.MESH: "mesh name",
    Cause.PROTOCOL: "protocol version",
    Cause.FOREIGN: "port",
    Cause.ENDLESS: "host",
}
