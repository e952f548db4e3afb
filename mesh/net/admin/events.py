"""Events: recent events of the mesh, for the API and the Redis mirror."""

import asyncio
import logging
import time
from collections import defaultdict
from collections.abc import Mapping
from functools import partial
from operator import itemgetter
from sys import maxsize

from aiohttp import web
from msgspec.structs import astuple

from mesh.balance.request import Action
from mesh.control.chronicle import EventDeriver
from mesh.control.events import (
    AskClientEvents,
    EventLog,
    EventName,
    MeshEvent,
    Ordered,
    Position,
    Row,
    happened,
    position_of,
)
from mesh.control.reply import body
from mesh.gossip.event import Event, MemberChanged
from mesh.net import loop
from mesh.net.clients.endpoint import Page, endpoint
from mesh.net.clients.errors import Failure
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service
from mesh.net.sessions.session import Milestone, Session, Sessions
from mesh.net.until import Watchable, until

logger = logging.getLogger("mesh.node")

SETTLE_S = 5.0
"""Seconds in which a node that was cut off meets all others again, once it has met the first."""
KEEPALIVE_S = 15.0
"""Seconds after which the node sends a comment, because proxies close a silent connection."""
ASK_S = 1.0
"""Seconds between two questions to other nodes, for a reader that follows the events of clients."""
HEADERS = {"Content-Type": "text/event-stream", "Cache-Control": "no-store", "X-Accel-Buffering": "no"}


class WantedEvents(Page):
    """Which events to send."""

    after: str = ""
    """The id of an event, to get only later ones. The header Last-Event-ID does the same."""
    clients: bool = False
    """Also send the events of publishers and players."""
    follow: bool = True
    """Send new events as they happen, instead of ending after the recent ones."""


class Events(Service, Watchable):
    """Collects events, and sends them to readers. Listeners are called after each one, except those of clients."""

    def __init__(self, gossip: Gossip, sessions: Sessions, http_sessions: HttpSessions) -> None:
        super().__init__()
        self.log = EventLog(now_ms)
        """The events of all nodes, streams and operators."""
        self._clients = EventLog(now_ms)
        """The events of this node's clients, which would soon displace all others."""
        self._gossip = gossip
        self._http_sessions = http_sessions
        self._closed = False
        self._settling = False
        sessions.observe(self._observed)
        gossip.on(Ordered, self._ordered_at)
        gossip.questions.answer(AskClientEvents, self._answer)

    async def start(self) -> None:
        """Start when this node has joined, which is the first event."""
        tables = self._gossip.tables
        heard = partial(self._heard, EventDeriver(tables))
        heard(MemberChanged(tables.me, None, tables.members[tables.me]))
        self._gossip.watch(heard)

    async def stop(self) -> None:
        """End all responses."""
        self._closed = True
        self._tell()

    def ordered(self, request: web.Request, command: str, stream: str = "") -> None:
        """Tell all nodes that the operator's request was carried out; `command` describes it in a few words."""
        event = happened(
            EventName.ORDERED, self._name, stream, command, address=self._http_sessions.address_of(request)
        )
        self._add(event)
        for node in self._living() - {self._gossip.id}:
            self._gossip.send(node, Ordered(*astuple(event)))

    async def _wait(self, position: Position, timeout_s: float) -> None:
        """Wait until `log` has an event after this position, or the node stops, or for `timeout_s` seconds."""
        await until(lambda: self._closed or bool(self.log.after(position)), timeout_s, self)

    def routes(self) -> list[web.RouteDef]:
        """The call for the events."""
        return [endpoint("GET", "/api/v1/events", self.list_events, HEADERS["Content-Type"])]

    async def list_events(self, request: web.Request, asked: WantedEvents) -> web.StreamResponse:
        """Send the recent events, and then each new one, as server-sent events."""
        try:
            position = start = position_of(request.headers.get("Last-Event-ID") or asked.after or "0")
        except ValueError as error:
            raise Failure(400, str(error)) from None
        positions, room = defaultdict[str, Position](lambda: start), asked.limit or maxsize
        response = web.StreamResponse(headers=HEADERS)
        await response.prepare(request)
        while True:
            rows = await self._of_clients(positions) if asked.clients else []
            if news := self.log.after(position):
                position = news[-1][0]
            rows = sorted(rows + news, key=itemgetter(0))[:room]
            text, room = b"".join(map(_written, rows)), room - len(rows)
            if self._closed or not asked.follow or not room:
                await response.write_eof(text)
                return response
            await response.write(text or b":\n\n")
            await self._wait(position, ASK_S if asked.clients else KEEPALIVE_S)

    async def _of_clients(self, positions: defaultdict[str, Position]) -> list[Row]:
        """Ask each node for the events after its position, and advance that. Each has its own, as clocks differ."""
        found: list[Row] = []

        async def ask(node: str) -> None:
            answers = await self._gossip.questions.ask(AskClientEvents(positions[node]), list[Row], [node])
            if rows := answers.given.get(node):
                positions[node] = rows[-1][0]
                found.extend(row for row in rows if row[1].event.isalpha())  # a line break would forge an event

        await loop.together(*map(ask, self._living()))
        return found

    async def _answer(self, node: str, asked: AskClientEvents) -> list[Row]:
        return self._clients.after(asked.after)

    @property
    def _name(self) -> str:
        return self._gossip.tables.display_name(self._gossip.id)

    def _living(self) -> set[str]:
        return {member.id for member in self._gossip.tables.members.values() if member.status.living}

    def _heard(self, chronicle: EventDeriver, change: Event) -> None:
        for event in chronicle.take(change):
            if event.event == EventName.ISOLATED:
                logger.warning("this node is cut off: it hears no other host, though these may be well")
            self._add(event)
        if chronicle.reconnecting and not self._settling:
            self._settling = True
            asyncio.get_running_loop().call_later(SETTLE_S, self._resume, chronicle)

    def _resume(self, chronicle: EventDeriver) -> None:
        self._settling = False
        for event in chronicle.resume():
            self._add(event)

    def _ordered_at(self, node: str, event: Ordered) -> None:
        if event.event == EventName.ORDERED:
            name = self._gossip.tables.display_name(node)
            self._add(happened(EventName.ORDERED, name, event.stream, event.detail, address=event.address))

    def _observed(self, milestone: Milestone, it: Session, detail: str) -> None:
        if name := _event_of(milestone, it):
            client = {"action": str(it.action), "protocol": it.protocol, "address": it.address, "user": it.user}
            lasted = dict.fromkeys(("duration_s", "seconds"), round(it.seconds))
            session = {"session": it.id, "bytes": it.bytes, **lasted} if it.served else {}
            # A new player gets its first frame before the event is made.
            asyncio.get_running_loop().call_soon(self._add_of_client, name, it.stream, detail, client | session)

    def _add_of_client(self, name: EventName, stream: str, detail: str, fields: Mapping[str, object]) -> None:
        self._clients.add(happened(name, self._name, stream, detail, **fields))

    def _add(self, event: MeshEvent) -> None:
        self.log.add(event)
        self._tell()


def now_ms() -> int:
    """Milliseconds since 1970, as in the ids of events."""
    return int(1000 * time.time())


def _event_of(milestone: Milestone, session: Session) -> EventName | None:
    if milestone is Milestone.REDIRECTED:
        return EventName.REDIRECTED
    if milestone is Milestone.ENDED:
        return EventName.STOPPED if session.served else None
    return EventName.PLAYED if session.action is Action.PLAY else None  # a publisher's stream is `published`


def _written(row: Row) -> bytes:
    (ms, number), event = row
    return b"id: %d-%d\nevent: %b\ndata: %b\n" % (ms, number, event.event.encode(), body(event))
