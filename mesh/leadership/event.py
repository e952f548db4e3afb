"""The events that leadership returns: tasks for its driver, and what has happened to the stream."""

from typing import Any

from msgspec import Struct

from mesh.leadership.procedure import Procedure
from mesh.leadership.publication import Publication
from mesh.leadership.question import EndsQuestion


class Ask(Struct, frozen=True):
    """Ask other nodes where their logs of the stream end, and pass their answers to `Leadership.answered`."""

    question: EndsQuestion


class StartFetching(Struct, frozen=True):
    """Fetch the stream from this node, instead of the present one if there is any."""

    node: str


class StopFetching(Struct, frozen=True):
    """Stop fetching the stream."""


class Disconnect(Struct, frozen=True):
    """Close the connection of a publisher, which no longer publishes."""

    publication: Publication
    reason: str


class StreamOpened(Struct, frozen=True):
    """The stream has frames or is about to, so players can have it."""


class Ended(Struct, frozen=True):
    """The stream has ended at this node, and its players must be told."""

    reason: str


class Decided(Struct, frozen=True):
    """A procedure has finished."""

    procedure: Procedure[Any]


Event = Ask | StartFetching | StopFetching | Disconnect | StreamOpened | Ended | Decided
