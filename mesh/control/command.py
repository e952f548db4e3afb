"""Commands for one node: those of an operator, which any node accepts and forwards, and the pins of a leader."""

from enum import StrEnum

from mesh.wire import Finite, Message


class Verb(StrEnum):
    """The commands for a node."""

    DRAIN = "drain"
    """Move all clients to other nodes, and accept no new ones."""
    UNDRAIN = "undrain"
    """Accept clients again."""
    SWITCH = "switch"
    """Let the standby publisher at this node take over the stream."""
    PRELOAD = "preload"
    """Hold a stream for some time, with or without players, also if it starts or returns only later."""
    KICK = "kick"
    """Disconnect clients."""


class NodeCommand(Message, tag=90, frozen=True):
    """Ask a node to execute a command."""

    nonce: int
    """A random number, so that the proof is valid for this command only."""
    verb: str
    argument: str
    """The stream for `Verb.SWITCH`; the seconds, a space and the stream for `Verb.PRELOAD`; the clients as a
    `mesh.control.sessions.Selection` for `Verb.KICK`."""
    proof: str = ""
    """The signature of the sending node; see `mesh.access.command`."""


class CommandResult(Message, tag=91, frozen=True):
    """The reply to a `NodeCommand`: its execution has begun or is done, or it has failed."""

    status: int
    """An HTTP status."""
    problem: str
    """Why the command has failed; empty if it has not."""


class Pin(Message, tag=80, frozen=True):
    """Hold this stream for some seconds, with or without players. The sender repeats this to keep it there longer."""

    stream: str
    seconds: Finite
