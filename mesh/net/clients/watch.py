"""Watch: tells the watch page where to play its stream. Viewers on the internet may not read the rest of the API."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Literal

from aiohttp import web

from mesh.balance.placement import Redirect
from mesh.balance.request import Action
from mesh.control.reply import WatchView
from mesh.control.url import node_url, reaches
from mesh.formats.mp4 import MP4
from mesh.formats.warnings import left_out
from mesh.gossip.member import LeadState, Status
from mesh.net.cached import CachedCall
from mesh.net.clients.endpoint import GRANT, Arguments, endpoint
from mesh.net.clients.errors import OWN, stream_key
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.live.streams import Streams
from mesh.net.service import Service
from mesh.net.sessions.session import Sessions

WATCH = "/api/v1/watch/"
KEPT_S = 2.0
"""Seconds for which all viewers get the same number of players."""

Count = Callable[[], Awaitable[Mapping[str, int]]]
"""Asks all nodes for the number of players of each stream."""


class Viewer(Arguments):
    """A viewer, with the parameters that it has as a player."""

    players: bool = False
    """Also count the players of the stream."""
    token: str = ""
    zone: str = ""
    sid: str = ""
    redirect: Literal["", "0", "1"] = ""


class WatchRoute(Service):
    """The one call of the API that `auth.play` guards."""

    def __init__(
        self, streams: Streams, sessions: Sessions, http_sessions: HttpSessions, count: Count, hooked: bool
    ) -> None:
        """If a backend decides about players (`hooked`), which is not asked here, viewers get no figures."""
        self._hooked = hooked
        self._streams = streams
        self._sessions = sessions
        self._http_sessions = http_sessions
        self._players = CachedCall(count, KEPT_S)

    def routes(self) -> list[web.RouteDef]:
        """The call of the watch page."""
        return [endpoint("GET", WATCH + "{stream:.+}", self.watch_stream, headers=OWN)]

    async def watch_stream(self, request: web.Request, stream: str, asked: Viewer) -> WatchView:
        """Describe a stream and the nodes for a viewer, to clients that may play it or have a token to read."""
        key, tables, balance = stream_key(stream), self._streams.tables, self._streams.balance
        session = self._http_sessions.session(request, key, Action.PLAY, "mp4", self._streams)
        if GRANT not in request:
            self._sessions.check(session)
        figures = GRANT in request or not self._hooked
        players = (await self._players.get()).get(key, 0) if asked.players and figures else None
        lead, placed, way = tables.leader(key), balance.place(session.request), self._http_sessions.way(request)
        able = [it for it in tables.listed() if it.status is Status.ALIVE and reaches(it, tables, way)]
        kbps = lead.kbps if lead and figures else 0
        live = lead and lead.state is LeadState.LIVE
        return WatchView(
            state="live" if live else "stalled" if balance.available(key) else "offline",
            bps=1000 * kbps,
            kbps=kbps,
            node=tables.host_name(tables.me),
            best=tables.host_name(placed.node if isinstance(placed, Redirect) else tables.me),
            others={tables.host_name(it.id): node_url(it, "http", tables, way) for it in able if it.id != tables.me},
            players=players,
            publisher=lead is not None,
            warnings=(*lead.problems, *left_out(lead.video, lead.audio, [MP4])) if lead else (),
            url=node_url(tables.members[tables.me], "http", tables, way.passed_on()) if way.direct else "",
        )
