"""SessionsApi: the API calls that list and disconnect the publishers and players of all nodes."""

import asyncio
from collections.abc import Iterable
from typing import Annotated

from aiohttp import web
from msgspec import UNSET, Meta, UnsetType
from msgspec.structs import replace

from mesh.control.command import Verb
from mesh.control.reply import time_of
from mesh.control.sessions import AskSessions, Selection, SessionList, SessionRow
from mesh.net.admin.commands import Commands
from mesh.net.admin.events import Events
from mesh.net.clients.endpoint import Arguments, Page, endpoint, ip_address
from mesh.net.clients.errors import Failure, stream_key
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service
from mesh.net.sessions.session import Session, Sessions

MAX_BAN_S = 86_400 * 30
"""The longest ban, in seconds; use `[auth]` for longer ones."""

MAX_ID = 64
"""Longest session id, in characters."""


class SessionPage(Page):
    """Which clients to list: all, or those of a stream, an address and a node."""

    stream: str = ""
    address: str = ""
    node: str = ""

    def __post_init__(self) -> None:
        self.stream, self.address = self.stream and stream_key(self.stream), ip_address(self.address)


class Kick(Arguments):
    """Which clients to disconnect."""

    stream: str = ""
    address: str = ""
    ban_s: Annotated[int, Meta(ge=1, le=MAX_BAN_S)] | UnsetType = UNSET
    """For how many seconds all running nodes then refuse them."""

    def __post_init__(self) -> None:
        self.stream, self.address = self.stream and stream_key(self.stream), ip_address(self.address)


class SessionsApi(Service):
    """Lists and closes the sessions of all nodes, and answers other nodes that ask for those of this one."""

    def __init__(self, gossip: Gossip, sessions: Sessions, commands: Commands, events: Events) -> None:
        self._events = events
        self._gossip = gossip
        self._sessions = sessions
        self._commands = commands
        gossip.questions.answer(AskSessions, self._answer)
        commands.on(Verb.KICK, self._kick_here)

    def routes(self) -> list[web.RouteDef]:
        """The calls about sessions."""
        return [
            endpoint("GET", "/api/v1/sessions", self.list_sessions),
            endpoint("DELETE", "/api/v1/sessions", self.kick_sessions),
            endpoint("DELETE", "/api/v1/sessions/{id}", self.kick_session),
        ]

    async def list_sessions(self, request: web.Request, asked: SessionPage) -> SessionList:
        """List the clients of all nodes, or those of one node, stream or address."""
        nodes = [member.id for member in self._gossip.tables.by_name(asked.node)] if asked.node else None
        if nodes == []:
            raise Failure(404, f"no node {asked.node!r}", "unknown_node")
        found = await self._find(Selection("", asked.stream, asked.address), nodes)
        page, next = asked.of(found.sessions, _age)
        return SessionList(page, found.partial, next)

    async def kick_sessions(self, request: web.Request, asked: Kick) -> SessionList:
        """Disconnect the clients of a stream or an address, and list them."""
        if not (asked.stream or asked.address):
            raise Failure(400, "which sessions? expected /api/v1/sessions/ID, ?stream=APP/NAME or ?address=IP")
        selection = Selection("", asked.stream, asked.address, asked.ban_s or 0)
        return await self._close(request, selection, await self._find(selection))

    async def kick_session(self, request: web.Request, id: str, asked: Kick) -> SessionList:
        """Disconnect one client, and list it. A ban is for its address and its stream."""
        selection = Selection(id, asked.stream, asked.address)
        found = await self._find(selection) if len(id) <= MAX_ID and id.isascii() else SessionList(())
        if not found.sessions:
            raise Failure(404, f"no session {id[:20]!r}", "unknown_session")
        if asked.ban_s:
            it = found.sessions[0]
            if not it.address:  # which would select all clients of the stream
                raise Failure(400, f"session {it.id} has no address to ban, because its proxy sends no X-Forwarded-For")
            selection = Selection("", it.stream, it.address, asked.ban_s)
        return await self._close(request, selection, found)

    async def _find(self, wanted: Selection, nodes: Iterable[str] | None = None) -> SessionList:
        question = AskSessions(wanted.id, wanted.stream, wanted.address)
        answers = await self._gossip.questions.ask(question, list[SessionRow], nodes)
        name = self._gossip.tables.display_name
        rows = [replace(row, node=name(node)) for node, rows in answers.given.items() for row in rows]
        return SessionList(tuple(sorted(rows, key=_age)), tuple(sorted(map(name, answers.missing))))

    async def _close(self, request: web.Request, selection: Selection, found: SessionList) -> SessionList:
        """Tell the nodes that serve the clients to disconnect them; with a ban, tell all nodes.

        Returns the clients, with the nodes that failed. Raises an HTTP error if all of them did.
        """
        tables, serving = self._gossip.tables, {row.node for row in found.sessions}
        living = [member.id for member in tables.members.values() if member.status.living]
        targets = [id for id in living if selection.ban_s or tables.display_name(id) in serving]
        results = await asyncio.gather(*[self._commands.send(id, Verb.KICK, selection.text()) for id in targets])
        problems = {tables.display_name(id): it for id, it in zip(targets, results, strict=True) if it.problem}
        if problems and len(problems) == len(targets):
            first = next(iter(problems.values()))
            raise Failure(first.status, first.problem)
        command = f"{'ban' if selection.ban_s else 'kick'} {selection.address or selection.id or 'all'}"
        self._events.ordered(request, command, selection.stream)
        return SessionList(found.sessions, tuple(sorted({*problems, *found.partial})))

    async def _kick_here(self, selection: str) -> None:
        self._sessions.kick(Selection.parse(selection))

    async def _answer(self, node: str, asked: AskSessions) -> Iterable[SessionRow]:
        return [_row(it) for it in self._sessions.fitting(asked.id, asked.stream, asked.address)]


def _age(row: SessionRow) -> str:
    """A unique key by which the oldest session comes first."""
    return f"{row.started_at.timestamp():012.0f}-{row.id}"


def _row(it: Session) -> SessionRow:
    since = time_of(it.since), int(it.since)
    return SessionRow(it.id, it.stream, it.action.value, it.protocol, it.address, "", *since, it.bytes, it.user)
