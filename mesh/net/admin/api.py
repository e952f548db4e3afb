"""API: answers questions about the whole mesh, and serves health checks."""

import asyncio
from collections.abc import Callable, Collection
from dataclasses import replace

from aiohttp import web

from mesh.balance.placement import Placement, Redirect, Refuse
from mesh.balance.request import Request
from mesh.balance.scorer import Candidate
from mesh.control import reply
from mesh.control.nodes import nodes
from mesh.control.quality import quality
from mesh.control.reply import body
from mesh.control.streams import Answers, stream, streams
from mesh.control.url import ClientPath, reached, stream_url
from mesh.gossip.tables import Tables
from mesh.net.admin.doctor import Doctor
from mesh.net.admin.holdings import HoldingsQuery
from mesh.net.cached import CachedCall
from mesh.net.clients.errors import failure, refusals, stream_key
from mesh.net.clients.http_sessions import HttpSessions, query_of
from mesh.net.clients.parameters import takes
from mesh.net.clients.query import request_of, route_of
from mesh.net.live.balance import Balance
from mesh.net.service import Service

KEPT_S = 0.5
"""Seconds for which an answer about all streams is cached."""
DIGITS = 4
"""Decimal places of a score and its terms."""


class Api(Service):
    """The HTTP routes that have nothing to do with media."""

    def __init__(
        self,
        tables: Tables,
        holdings: HoldingsQuery,
        doctor: Doctor,
        balance: Balance,
        unready: Callable[[], str],
        http_sessions: HttpSessions,
    ) -> None:
        """`unready` returns the reason why the node accepts no clients, or ""."""
        self._tables = tables
        self._holdings = holdings
        self._streams = CachedCall(lambda: self._of_all(streams), KEPT_S)
        self._quality = CachedCall(lambda: self._of_all(quality), KEPT_S)
        self._doctor = doctor
        self._balance = balance
        self._unready = unready
        self._http_sessions = http_sessions

    def routes(self) -> list[web.RouteDef]:
        """The routes, which must come before those of the streams."""
        return [
            web.get("/livez", self.livez),
            web.get("/readyz", self.readyz),
            web.get("/api/v1/nodes", self.nodes),
            web.get("/api/v1/streams", self.streams),
            web.get("/api/v1/streams/{stream:.+}", self.stream),
            web.get("/api/v1/quality", self.quality),
            web.get("/api/v1/route", self.route),
            web.get("/api/v1/doctor", self.doctor),
            web.route("*", "/api/{rest:.*}", self.unknown),
        ]

    async def livez(self, request: web.Request) -> web.Response:
        """Say that the process runs: 200 as long as its event loop works."""
        return web.Response(text="ok\n")

    async def readyz(self, request: web.Request) -> web.Response:
        """Say whether the node accepts clients: 200, or 503 with the reason."""
        reason = self._unready()
        return web.Response(status=503 if reason else 200, text=f"{reason or 'ok'}\n")

    @takes("workers")
    async def nodes(self, request: web.Request) -> web.Response:
        """List all nodes: one for each host or, with ?workers=1, each worker."""
        return _json(nodes(self._tables, self._http_sessions.way(request), request.query.get("workers") == "1"))

    async def streams(self, request: web.Request) -> web.Response:
        """List all streams."""
        return _answer(await self._streams.get())

    async def stream(self, request: web.Request) -> web.Response:
        """Describe one stream, with its replicas as a tree."""
        key = stream_key(request.match_info["stream"])
        holdings = await self._holdings.ask(key)
        shown = stream(key, self._tables, holdings.held, tuple(holdings.missing))
        if shown is None:
            raise failure(404, f"no node has {key}")
        return _json(shown)

    async def quality(self, request: web.Request) -> web.Response:
        """Describe the quality of every link over which a node fetches a stream."""
        return _answer(await self._quality.get())

    async def _of_all(self, show: Callable[[Tables, Answers, Collection[str]], object]) -> str:
        holdings = await self._holdings.ask()
        return body(show(self._tables, holdings.held, holdings.missing))

    @takes("stream", "action", "proto", "ip", "zone", "sid", "via", "redirect", "explain")
    async def route(self, request: web.Request) -> web.Response:
        """Say which node would serve a client, and why."""
        query = query_of(request)
        with refusals():
            zone = self._balance.zone_of(query.get("ip") or request.remote or "")
            wanted = request_of(*route_of(query), query, zone)
        way = self._http_sessions.way(request)
        wanted = replace(wanted, reaches=reached(self._tables, way))
        placement = self._balance.place(wanted)
        shown = self._route(wanted, placement, way)
        if wanted.explain and placement.candidates:
            candidates = tuple(map(self._candidate, placement.candidates))
            weights, others = self._balance.weights(wanted), len(self._tables.members) - len(candidates)
            shown = replace(shown, weights=weights, candidates=candidates, others=others)
        return _json(shown)

    def _route(self, wanted: Request, placement: Placement, way: ClientPath) -> reply.Route:
        if isinstance(placement, Refuse):
            return reply.Route("refuse", placement.reasons, status=placement.status)
        verb, node = ("redirect", placement.node) if isinstance(placement, Redirect) else ("serve", self._tables.me)
        session = [("sid", wanted.sid)] if wanted.sid else []
        url = stream_url(self._tables.members[node], wanted.stream, wanted.proto, self._tables, way, session)
        return reply.Route(verb, placement.reasons, self._tables.display_name(node), url)

    def _candidate(self, candidate: Candidate) -> reply.CandidateView:
        terms = {name: round(value, DIGITS) for name, value in candidate.terms.items()}
        name, score = self._tables.display_name(candidate.node), round(candidate.score, DIGITS)
        return reply.CandidateView(name, candidate.zone, candidate.role, terms, score, candidate.rejection)

    async def doctor(self, request: web.Request) -> web.Response:
        """Check the connections between this node and others, and whether players can move between them."""
        found, drains = await asyncio.gather(
            self._doctor.examine(), self._doctor.drains(self._http_sessions.way(request))
        )
        return _json(replace(found, suspects=(*found.suspects, *drains)))

    async def unknown(self, request: web.Request) -> web.Response:
        """Refuse an API path that does not exist, or not with this method."""
        raise failure(404, f"{request.method} {request.path}: no such call")


def _json(shown: object) -> web.Response:
    return _answer(body(shown))


def _answer(text: str) -> web.Response:
    return web.Response(text=text, content_type="application/json")
