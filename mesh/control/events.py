"""Events of the mesh, with the names and fields that the API and the Redis mirror share.

Every node derives the events of all nodes and streams from its own tables, so any node can report them for the mesh.
A node tells all others of the commands that operators give it. Clients cause far more events, so a node keeps those of
its own clients, and sends them only to nodes that ask.
"""

import re
from collections import deque
from collections.abc import Callable
from datetime import UTC, datetime
from enum import StrEnum
from itertools import takewhile
from typing import Annotated, Any

from msgspec import convert, to_builtins
from msgspec.structs import replace

from mesh.control.reply import DEPRECATED, Reply
from mesh.wire import Message

RECENT = 1000
"""Events that an `EventLog` keeps."""
MAX_DETAIL = 200
"""The longest `MeshEvent.detail`, in characters."""
AHEAD_MS = 60_000
"""An id that is further ahead of the clock comes from a clock that was wrong."""

Position = tuple[int, int]
"""The id of an event as two numbers, by which events are sorted."""


class EventName(StrEnum):
    """The kinds of events."""

    JOINED = "joined"
    """A node accepts clients, for the first time or again."""
    DRAINING = "draining"
    """A node is moving its clients to other nodes."""
    LEFT = "left"
    """A node has stopped cleanly."""
    LOST = "lost"
    """A node is dead, or no other node can reach it."""
    ISOLATED = "isolated"
    """`node` has stopped hearing all other hosts at once, so it is probably cut off itself."""
    RECONNECTED = "reconnected"
    """`node` hears other hosts again. The events that follow tell what has changed meanwhile."""
    PUBLISHED = "published"
    """A stream has a publisher, at `node`."""
    MOVED = "moved"
    """A stream continues at another node: `node` leads it instead of `previous`."""
    STALLED = "stalled"
    """A stream's publisher is connected and has sent no frame for `stream.silence_s`."""
    DEGRADED = "degraded"
    """The frames of a stream are late: those of its publisher or, at another `node`, those that it fetches."""
    RECOVERED = "recovered"
    """A stalled stream receives frames again, or those of a degraded one are in time."""
    UNPUBLISHED = "unpublished"
    """A stream has no publisher any more. The last one was at `node`."""
    ORDERED = "ordered"
    """An operator at `address` has given `node` the command in `detail`."""
    PLAYED = "played"
    """A player has begun to play a stream at `node`."""
    STOPPED = "stopped"
    """The session of a player or publisher has ended, for the reason in `detail`."""
    REDIRECTED = "redirected"
    """`node` has sent a new client to the node in `detail`."""


class MeshEvent(Reply, frozen=True):
    """One event, as `/api/v1/events` and Redis show it."""

    id: str
    """Milliseconds since 1970 by the clock of the reporting node, a hyphen, and a number."""
    event: str
    """An `EventName`."""
    time: str
    """The time by that clock, like "2026-12-18T04:12:13.123Z"."""
    node: str
    stream: str = ""
    epoch: int = 0
    """The stream's epoch at `node`."""
    previous: str = ""
    session: str = ""
    """The id of a client's session; the next fields are those of `/api/v1/sessions`."""
    action: str = ""
    protocol: str = ""
    address: str = ""
    user: str = ""
    bytes: int = 0
    seconds: Annotated[int, DEPRECATED] = 0
    detail: str = ""
    duration_s: int = 0


class Ordered(MeshEvent, Message, tag=74, frozen=True, array_like=True, omit_defaults=False):
    """Tells all nodes of a command that an operator has given the sender."""


class AskClientEvents(Message, tag=84, frozen=True):
    """Ask a node for the recent events of its own clients. The answer is a list of `Row`."""

    after: tuple[int, int]
    """The position of the last event that is not wanted."""


Row = tuple[Position, MeshEvent]


def happened(name: EventName, node: str, stream: str = "", detail: str = "", **fields: Any) -> MeshEvent:
    """An event without an id and a time, which `EventLog.add` gives it."""
    return MeshEvent("", str(name), "", node, stream, detail=detail[:MAX_DETAIL], **fields)


def position_of(id: str) -> Position:
    """The position of the event with this id. Raises `ValueError` if the id is invalid."""
    match = re.fullmatch(r"([0-9]{1,15})(?:-([0-9]{1,9}))?", id)
    if not match:
        raise ValueError(f"no event has the id {id[:30]!r}, expected one like 1766030400000-0")
    return int(match[1]), int(match[2] or 0)


class EventLog:
    """The recent events, oldest first. A reader keeps its own position, and misses the oldest if it is too slow."""

    def __init__(self, now_ms: Callable[[], int]) -> None:
        """`now_ms` returns the milliseconds since 1970."""
        self._now_ms = now_ms
        self._rows: deque[Row] = deque(maxlen=RECENT)
        self._resume: Position = 0, 0
        """The last event before those that were dropped, where readers continue that have read these."""

    def add(self, event: MeshEvent) -> None:
        """Add an event. Its id is higher than those of all others in the log, even if the clock was set back."""
        now_ms = self._drop_future()
        last_ms, number = self._last
        ms, number = (now_ms, 0) if now_ms > last_ms else (last_ms, number + 1)
        time = datetime.fromtimestamp(now_ms / 1000, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        self._rows.append(((ms, number), replace(event, id=f"{ms}-{number}", time=time)))

    def after(self, position: Position) -> list[Row]:
        """The events after this position; for one in the future, those since the clock was set right."""
        if position[0] > self._drop_future() + AHEAD_MS:
            position = self._resume
        return [*takewhile(lambda row: row[0] > position, reversed(self._rows))][::-1]

    def dump(self) -> dict[str, Any]:
        """All events in a form that JSON can hold."""
        return {"events": [to_builtins(event) for _, event in self._rows]}

    def restore(self, dumped: Any) -> None:
        """Add the events that `dump` has returned. Raises `ValueError`, and adds none, if it is anything else."""
        events = convert(convert(dumped, dict).get("events"), list[MeshEvent])
        rows = {position_of(event.id): event for event in events if event.event.isalpha()}
        self._rows = deque(sorted((rows | dict(self._rows)).items()), RECENT)
        self._drop_future()

    @property
    def _last(self) -> Position:
        return self._rows[-1][0] if self._rows else (0, 0)

    def _drop_future(self) -> int:
        """Drop the events of a clock that was ahead, and return the time in ms."""
        now_ms = self._now_ms()
        while self._last[0] > now_ms + AHEAD_MS:
            self._rows.pop()
            self._resume = self._last
        return now_ms
