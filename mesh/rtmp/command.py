"""Commands: calls between client and server in AMF0, and their replies.

A command is a name, a transaction id (0 when no reply is wanted), a command object and arguments (RTMP 1.0, 7.2).
"""

import reprlib
from typing import NamedTuple

from mesh.errors import MediaError, RTMPError
from mesh.media import amf0
from mesh.rtmp.message import Message, Type

TYPES = Type.COMMAND, Type.COMMAND_AMF3
MAX_BYTES = 1 << 16
"""The largest command, in bytes. A connect with all known capabilities has about 2000."""

SET_DATA_FRAME = amf0.encode("@setDataFrame")
CLEAR_DATA_FRAME = amf0.encode("@clearDataFrame")
"""The prefixes of metadata that tell a server to keep it, and to delete it."""


class Command(NamedTuple):
    """A call or its reply."""

    name: str
    transaction: float
    object: amf0.Value = None
    arguments: tuple[amf0.Value, ...] = ()

    def argument(self, index: int, cls: type) -> amf0.Value:
        """The argument at this index if it has this type, else None."""
        value = self.arguments[index] if index < len(self.arguments) else None
        return value if isinstance(value, cls) else None


def decode(message: Message) -> Command:
    """Decode a message of type 20, or of type 17 if its first byte announces AMF0. Raises `RTMPError`."""
    payload = message.payload
    if message.kind == Type.COMMAND_AMF3:
        if payload[:1] != b"\0":
            raise RTMPError(f"AMF3 command begins with 0x{payload[:1].hex()}, expected 0x00 and AMF0")
        payload = payload[1:]
    try:
        values = amf0.decode(payload, MAX_BYTES)
    except MediaError as error:
        raise RTMPError(f"command: {error}") from None
    # The onFCPublish of ffmpeg's server has only a name.
    name, transaction, object, *arguments = values + [None, 0.0, None][len(values) :]
    if not isinstance(name, str) or not isinstance(transaction, float):
        begins = reprlib.repr([name, transaction])
        raise RTMPError(f"command begins with {begins}, expected its name and a transaction id")
    return Command(name, transaction, object, tuple(arguments))


def encode(command: Command) -> bytes:
    """The body of a command message."""
    return amf0.encode(command.name, command.transaction, command.object, *command.arguments)


def result(to: Command, *arguments: amf0.Value, object: amf0.Value = None) -> Command:
    """The reply to a successful call."""
    return Command("_result", to.transaction, object, arguments)


def status(code: str, description: str, level: str = "status", **more: amf0.Value) -> dict[str, amf0.Value]:
    """A status object, the argument of many replies."""
    return {"level": level, "code": code, "description": description, **more}
