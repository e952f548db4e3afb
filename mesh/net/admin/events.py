"""Events: recent events of the mesh, for the API and the Redis mirror."""

import asyncio
import re
import time
from collections import deque

from aiohttp import web

from mesh.control.events import Chronicle, MeshEvent
from mesh.control.reply import body
from mesh.gossip.event import Event, MemberChanged
from mesh.net.clients.errors import CORS, failure
from mesh.net.peers.gossip import Gossip

RECENT = 1000
"""Events that are kept for readers that connect later or reconnect."""
KEEPALIVE_S = 15.0
"""Seconds after which the node sends a comment, because proxies close a silent connection."""
HEADERS = CORS | {"Content-Type": "text/event-stream", "Cache-Control": "no-store", "X-Accel-Buffering": "no"}

Position = tuple[int, int]
"""The id of an event as two numbers, by which events are sorted."""


class Events:
    """The recent events, oldest first. A reader keeps its own position, and misses the oldest if it is too slow."""

    def __init__(self, gossip: Gossip) -> None:
        self._gossip = gossip
        self._chronicle: Chronicle
        self._closed = False
        self._recent: deque[tuple[Position, MeshEvent]] = deque(maxlen=RECENT)
        self._grown = asyncio.Event()

    def begin(self) -> None:
        """Start when this node has joined, which is the first event."""
        tables = self._gossip.tables
        self._chronicle = Chronicle(tables)
        self._heard(MemberChanged(tables.me, None, tables.members[tables.me]))
        self._gossip.watch(self._heard)

    def close(self) -> None:
        """End all responses."""
        self._closed = True
        self._grown.set()

    def after(self, position: Position) -> list[tuple[Position, MeshEvent]]:
        """The recent events after this position."""
        found = []
        for row in reversed(self._recent):
            if row[0] <= position:
                break
            found.append(row)
        return found[::-1]

    async def wait(self) -> None:
        """Wait for the next event."""
        await self._grown.wait()

    def routes(self) -> list[web.RouteDef]:
        """The routes, which must come before those of the streams."""
        return [web.get("/api/v1/events", self.get)]

    async def get(self, request: web.Request) -> web.StreamResponse:
        """Send the recent events and then, unless `follow=0`, each new one, as server-sent events."""
        position = _position(request.headers.get("Last-Event-ID") or request.query.get("after") or "0")
        response = web.StreamResponse(headers=HEADERS)
        await response.prepare(request)
        while True:
            rows = self.after(position)
            for at, event in rows:
                await response.write(f"id: {event.id}\nevent: {event.event}\ndata: {body(event)}\n".encode())
                position = at
            if self._closed or request.query.get("follow") == "0":
                return response
            if rows:
                continue
            try:
                async with asyncio.timeout(KEEPALIVE_S):
                    await self.wait()
            except TimeoutError:
                await response.write(b":\n\n")

    def _heard(self, change: Event) -> None:
        for event in self._chronicle.take(change, int(1000 * time.time())):
            self._recent.append((_position(event.id), event))
            self._grown.set()
            self._grown = asyncio.Event()


def _position(id: str) -> Position:
    """The position of the event with this id. Raises an HTTP error if the id is invalid."""
    match = re.fullmatch(r"([0-9]{1,15})(?:-([0-9]{1,9}))?", id)
    if not match:
        raise failure(400, f"no event has the id {id[:30]!r}, expected one like 1766030400000-0")
    return int(match[1]), int(match[2] or 0)
