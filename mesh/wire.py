"""Messages between nodes: structs that travel as msgpack arrays, and that msgspec checks on arrival.

A message is `[kind, field, field, ...]`. Fields that a newer node has appended are ignored, and fields that an older
one does not know take their default, so nodes of two versions talk to each other.
"""

import sys
from typing import Annotated, Any, TypeVar

import msgpack
import msgspec

from mesh.errors import MediaError, UnknownKind, WireError
from mesh.limits import MESSAGE_BYTES

LIMITS = {"max_array_len": 4096, "max_map_len": 1024, "max_str_len": 4096, "max_bin_len": 1 << 16, "max_ext_len": 0}
"""The longest values in a message, for all fields alike. msgspec would need a limit on each annotation."""
SHORT = 2048
"""Bytes of a message in which nothing can be too long: an entry of a map takes two, and any other element one."""

T = TypeVar("T")
Finite = Annotated[float, msgspec.Meta(ge=-sys.float_info.max, le=sys.float_info.max)]
"""The type of every float that comes from another node: neither infinite nor NaN."""
KINDS: dict[int, type["Message"]] = {}
"""The class of each kind of message."""


class Record(msgspec.Struct, frozen=True, array_like=True):
    """A part of a message, which travels as the array of its fields."""


class _Registered(msgspec.StructMeta):
    def __init__(cls: Any, *args: Any, tag: int | None = None, **options: Any) -> None:
        if tag is not None and KINDS.setdefault(tag, cls) is not cls:
            raise ValueError(f"kind {tag} is {KINDS[tag].__name__} already")


class Message(Record, frozen=True, metaclass=_Registered):
    """A message, whose `tag` is its kind. Gossip has 1 to 31, the relay 32 to 47, HLS 48 to 55, others 56 to 95."""


class _Start(Record, frozen=True):
    kind: int


def encode(message: Message, limit: int = MESSAGE_BYTES) -> bytes:
    """The bytes of a message. Raises `ValueError` if it is so long that receivers would count it as invalid."""
    data = msgspec.msgpack.encode(message)
    try:
        _check_lengths(data, limit)
    except WireError as error:
        raise ValueError(f"{type(message).__name__} is too long: {error}") from None
    return data


def decode(data: bytes | memoryview, limit: int = MESSAGE_BYTES) -> Any:
    """The message in these bytes. Raises `UnknownKind` for one of a newer version, or else `WireError` if invalid."""
    _check_lengths(data, limit)
    kind = decode_as(_Start, data, "message").kind
    if kind not in KINDS:
        raise UnknownKind(f"message of unknown kind {kind}")
    return decode_as(KINDS[kind], data, KINDS[kind].__name__)


def decode_as(expected: type[T], data: bytes | memoryview, name: str) -> T:
    """The value of this type in bytes of msgpack, of any length. Raises `WireError`, which calls the value `name`."""
    try:
        return msgspec.msgpack.decode(data, type=expected)
    except (msgspec.DecodeError, ValueError, MediaError, RecursionError) as error:
        raise WireError(f"{name} of {len(data)} bytes is invalid: {error}") from None


def _check_lengths(data: bytes | memoryview, limit: int) -> None:
    if len(data) > limit:
        raise WireError(f"message of {len(data)} bytes, expected no more than {limit}")
    if len(data) > SHORT:
        try:
            msgpack.unpackb(data, **LIMITS)
        except (ValueError, TypeError) as error:
            raise WireError(f"message of {len(data)} bytes is invalid: {str(error) or type(error).__name__}") from None
