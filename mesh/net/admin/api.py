"""API: answers questions about the whole mesh, and serves health checks."""

import asyncio
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import cache
from typing import Literal, TypeVar

from aiohttp import web
from msgspec import structs

from mesh.balance.placement import Placement, Redirect, Refuse
from mesh.balance.request import Action, Request
from mesh.balance.scorer import Candidate
from mesh.control import reply
from mesh.control.doctor import Examination
from mesh.control.nodes import nodes
from mesh.control.quality import hops
from mesh.control.streams import Answers, details, names, stream_urls, streams
from mesh.control.url import ClientPath, reached, stream_url
from mesh.formats import FORMATS
from mesh.gossip.tables import Tables
from mesh.net.admin.doctor import Doctor
from mesh.net.admin.holdings import HoldingsQuery
from mesh.net.admin.openapi import document
from mesh.net.cached import CachedCall
from mesh.net.clients.endpoint import Arguments, Page, endpoint, ip_address
from mesh.net.clients.errors import CODES, JSON, Failure, stream_key
from mesh.net.clients.http_sessions import HttpSessions, query_of
from mesh.net.clients.query import request_of
from mesh.net.live.balance import Balance
from mesh.net.service import Service

KEPT_S = 0.5
"""Seconds for which an answer about all streams is cached."""
DIGITS = 4
"""Decimal places of a score and its terms."""
PUBLISHABLE = [name for name, form in FORMATS.items() if form.demuxer or form.scheme == "rtmp"]

T = TypeVar("T")


class NodePage(Page):
    """Which nodes to list."""

    workers: bool = False
    """List each worker of a host by itself."""


class Client(Arguments):
    """A client whose node is wanted. It may have the parameters of a player."""

    stream: str
    action: Literal["play", "publish"] = "play"
    protocol: Literal[*FORMATS] = "flv"  # type: ignore[valid-type]
    address: str = ""
    """Its address, which decides its zone; by default that of the caller."""
    zone: str = ""
    sid: str = ""
    via: str = ""
    redirect: bool = True
    explain: bool = False
    """Also list the nodes that were compared, with their scores."""

    def __post_init__(self) -> None:
        self.stream, self.address = stream_key(self.stream), ip_address(self.address)
        if self.action == "publish" and self.protocol not in PUBLISHABLE:
            raise ValueError(f"protocol: {self.protocol} can only be played, expected {' or '.join(PUBLISHABLE)}")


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
        self._hops = CachedCall(lambda: self._of_all(hops), KEPT_S)
        self._document = cache(document)
        self._doctor = doctor
        self._balance = balance
        self._unready = unready
        self._http_sessions = http_sessions

    def routes(self) -> list[web.RouteDef]:
        """The health checks, the metrics, and the calls that describe the mesh."""
        return [
            web.get("/livez", self.livez),
            web.get("/readyz", self.readyz),
            endpoint("GET", "/api/v1/openapi.json", self.get_openapi, JSON),
            endpoint("GET", "/api/v1/nodes", self.list_nodes),
            endpoint("GET", "/api/v1/streams", self.list_streams),
            endpoint("GET", "/api/v1/streams/{stream:.+}", self.get_stream),
            endpoint("GET", "/api/v1/quality", self.list_hops),
            endpoint("GET", "/api/v1/route", self.get_route),
            endpoint("GET", "/api/v1/doctor", self.examine),
            web.route("*", "/api/{rest:(?s:.*)}", self.unknown),
        ]

    async def livez(self, request: web.Request) -> web.Response:
        """Say that the process runs: 200 as long as its event loop works."""
        return web.Response(text="ok\n")

    async def readyz(self, request: web.Request) -> web.Response:
        """Say whether the node accepts clients: 200, or 503 with the reason."""
        reason = self._unready()
        return web.Response(status=503 if reason else 200, text=f"{reason or 'ok'}\n")

    async def get_openapi(self, request: web.Request) -> web.Response:
        """Describe this API."""
        return web.json_response(self._document(request.app))

    async def list_nodes(self, request: web.Request, asked: NodePage) -> reply.NodeList:
        """List the nodes: one for each host, or each worker."""
        found = nodes(self._tables, self._http_sessions.way(request), asked.workers)
        return reply.NodeList(*asked.of(found, lambda node: node.name))

    async def list_streams(self, request: web.Request, asked: Page) -> reply.StreamList:
        """List the streams."""
        (found, partial), here = await self._streams.get(), self._http_sessions.shared_urls(request)
        page, next = asked.of(found, lambda it: it.stream)
        page = tuple([structs.replace(it, urls=stream_urls(it.stream, here)) for it in page])
        return reply.StreamList(page, partial, next)

    async def get_stream(self, request: web.Request, stream: str) -> reply.StreamDetails:
        """Describe one stream, with its replicas as a tree."""
        key = stream_key(stream)
        held = await self._holdings.ask(key)
        shown = details(key, self._tables, held.given, held.missing)
        if shown is None:
            raise Failure(404, f"no node has {key}")
        return structs.replace(shown, urls=stream_urls(key, self._http_sessions.shared_urls(request)))

    async def list_hops(self, request: web.Request, asked: Page) -> reply.Quality:
        """Describe the quality of every link over which a node fetches a stream."""
        found, partial = await self._hops.get()
        page, next = asked.of(found, lambda hop: f"{hop.stream} {hop.node}")
        return reply.Quality(page, partial, next)

    async def _of_all(self, show: Callable[[Tables, Answers], Iterable[T]]) -> tuple[list[T], tuple[str, ...]]:
        """What the streams of all nodes show, and the names of the nodes that did not answer."""
        held = await self._holdings.ask()
        return [*show(self._tables, held.given)], names(held.missing, self._tables)

    async def get_route(self, request: web.Request, asked: Client) -> reply.Route:
        """Say which node would serve a client, and why."""
        query, way = query_of(request) | {"redirect": f"{asked.redirect:d}"}, self._http_sessions.way(request)
        zone = self._balance.zone_of(asked.address or request.remote or "")
        wanted = request_of(asked.stream, Action(asked.action), asked.protocol, query, zone)
        wanted = replace(wanted, explain=asked.explain, reaches=reached(self._tables, way))
        placement = self._balance.place(wanted)
        shown = self._route(wanted, placement, way)
        if wanted.explain and placement.candidates:
            candidates = tuple(map(self._candidate, placement.candidates))
            weights, others = dict(self._balance.weights(wanted)), len(self._tables.members) - len(candidates)
            shown = structs.replace(shown, weights=weights, candidates=candidates, unconsidered=others, others=others)
        return shown

    def _route(self, wanted: Request, placement: Placement, way: ClientPath) -> reply.Route:
        if isinstance(placement, Refuse):
            status = placement.status
            return reply.Route("refuse", "refuse", placement.reasons, code=CODES[status], status=status)
        node = placement.node if isinstance(placement, Redirect) else self._tables.me
        verb: Literal["redirect", "serve"] = "redirect" if isinstance(placement, Redirect) else "serve"
        session = [("sid", wanted.sid)] if wanted.sid else []
        url = stream_url(self._tables.members[node], wanted.stream, wanted.proto, self._tables, way, session)
        return reply.Route(verb, verb, placement.reasons, self._tables.display_name(node), url)

    def _candidate(self, candidate: Candidate) -> reply.CandidateView:
        terms = {name: round(value, DIGITS) for name, value in candidate.terms.items()}
        name, score = self._tables.display_name(candidate.node), round(candidate.score, DIGITS)
        return reply.CandidateView(name, candidate.zone, candidate.role, terms, score, candidate.rejection)

    async def examine(self, request: web.Request) -> Examination:
        """Check the connections between this node and others, and whether players can move between them."""
        found, drains = await asyncio.gather(
            self._doctor.examine(), self._doctor.drains(self._http_sessions.way(request))
        )
        return structs.replace(found, suspects=(*found.suspects, *drains))

    async def unknown(self, request: web.Request) -> web.Response:
        """Refuse an API path that does not exist, or not with this method."""
        raise Failure(404, f"{request.method} {request.path}: no such call", "unknown_call")
