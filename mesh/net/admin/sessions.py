"""SessionsApi: the API calls that list and disconnect the publishers and players of all nodes."""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from aiohttp import web

from mesh.control.command import Verb
from mesh.control.reply import body
from mesh.control.sessions import AskSessions, Selection, SessionList, SessionRow
from mesh.net.addresses import is_ip, written
from mesh.net.admin.commands import Commands
from mesh.net.admin.events import Events
from mesh.net.clients.errors import failure, stream_key
from mesh.net.clients.parameters import takes
from mesh.net.loop import together
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service
from mesh.net.sessions.session import Session, Sessions

MAX_BAN_S = 86_400 * 30
"""The longest ban, in seconds; use `[auth]` for longer ones."""

MAX_ID = 64
"""Longest session id, in characters."""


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
        """The routes, which must come before those of the streams."""
        return [
            web.get("/api/v1/sessions", self.list),
            web.delete("/api/v1/sessions", self.kick),
            web.delete("/api/v1/sessions/{id}", self.kick),
        ]

    @takes("stream", "node", "address")
    async def list(self, request: web.Request) -> web.Response:
        """List the clients of all nodes, or those of one node, stream or address."""
        name, nodes = request.query.get("node", ""), None
        if name:
            nodes = [member.id for member in self._gossip.tables.by_name(name)]
            if not nodes:
                raise failure(404, f"no node {name!r}")
        return _json(await self._find(_selection(request.query), nodes))

    @takes("stream", "address", "ban")
    async def kick(self, request: web.Request) -> web.Response:
        """Disconnect clients and list them; if the query has `ban`, also refuse them for that time."""
        selection = replace(_selection(request.query), id=request.match_info.get("id", ""))
        if not (selection.id or selection.stream or selection.address):
            raise failure(400, "which sessions? expected /api/v1/sessions/ID, ?stream=APP/NAME or ?address=IP")
        found = await self._find(selection) if len(selection.id) <= MAX_ID else SessionList(())
        if selection.id and not found.sessions:
            raise failure(404, f"no session {selection.id[:20]!r}")
        if selection.id and selection.ban_s:
            it = found.sessions[0]
            if not it.address:  # which would select all clients of the stream
                raise failure(400, f"session {it.id} has no address to ban, because its proxy sends no X-Forwarded-For")
            selection = Selection("", it.stream, it.address, selection.ban_s)
        failed = await self._close(selection, found)
        command = f"{'ban' if selection.ban_s else 'kick'} {selection.address or selection.id or 'all'}"
        self._events.ordered(request, command, selection.stream)
        return _json(replace(found, partial=tuple(sorted(failed))))

    async def _find(self, wanted: Selection, nodes: Iterable[str] | None = None) -> SessionList:
        question = AskSessions(wanted.id, wanted.stream, wanted.address)
        answers = await self._gossip.questions.ask(question, list[SessionRow], nodes)
        name = self._gossip.tables.display_name
        rows = [replace(row, node=name(node)) for node, rows in answers.given.items() for row in rows]
        return SessionList(tuple(sorted(rows, key=lambda row: row.since)), tuple(sorted(map(name, answers.missing))))

    async def _close(self, selection: Selection, found: SessionList) -> set[str]:
        """Tell the nodes that serve the clients to disconnect them; with a ban, tell all nodes.

        Returns the names of the nodes that failed. Raises an HTTP error if all of them did.
        """
        tables, problems = self._gossip.tables, {}
        serving = {row.node for row in found.sessions}

        async def tell(id: str) -> None:
            result = await self._commands.send(id, Verb.KICK, selection.text())
            if result.problem:
                problems[tables.display_name(id)] = result

        living = [member.id for member in tables.members.values() if member.status.living]
        targets = [id for id in living if selection.ban_s or tables.display_name(id) in serving]
        await together(*[tell(id) for id in targets])
        if problems and len(problems) == len(targets):
            first = next(iter(problems.values()))
            raise failure(first.status, first.problem)
        return {*problems, *found.partial}

    async def _kick_here(self, selection: str) -> None:
        self._sessions.kick(Selection.parse(selection))

    async def _answer(self, node: str, asked: AskSessions) -> Iterable[SessionRow]:
        return [_row(it) for it in self._sessions.fitting(asked.id, asked.stream, asked.address)]


def _row(it: Session) -> SessionRow:
    return SessionRow(it.id, it.stream, it.action, it.protocol, it.address, "", int(it.since), it.bytes, it.user)


def _selection(query: Mapping[str, str]) -> Selection:
    """The clients that a query selects. Raises an HTTP error if it is invalid."""
    stream, address, ban = (query.get(name, "") for name in ("stream", "address", "ban"))
    if address and not is_ip(address):
        raise failure(400, f"address={address[:50]}, expected an IPv4 or IPv6 address")
    if ban and not (ban.isascii() and ban.isdigit() and len(ban) < 9 and 0 < int(ban) <= MAX_BAN_S):
        raise failure(400, f"ban={ban[:20]}, expected seconds from 1 to {MAX_BAN_S}")
    return Selection("", stream_key(stream) if stream else "", written(address), int(ban or 0))


def _json(shown: SessionList) -> web.Response:
    return web.Response(text=body(shown), content_type="application/json")
