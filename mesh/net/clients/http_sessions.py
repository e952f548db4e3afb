"""HttpSessions: makes the session for an HTTP request: from which client it is, and how that reaches the nodes."""

import logging
from base64 import b64decode
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import lru_cache
from ipaddress import ip_network
from math import inf
from string import punctuation
from urllib.parse import quote, urlsplit

from aiohttp import HttpVersion11, hdrs, web

from mesh.access.greeting import Greeting
from mesh.access.token import is_jwt
from mesh.balance.request import Action
from mesh.control.reply import Urls
from mesh.control.url import (
    ClientPath,
    is_ip,
    is_loopback,
    node_url,
    reached,
    reaches_workers,
    redirect_target,
    stream_url,
)
from mesh.errors import NoRoom, Redirected
from mesh.gossip.tables import Tables
from mesh.net.addresses import canonical, trusted, within
from mesh.net.clients.connection import Connection
from mesh.net.clients.errors import CORS
from mesh.net.clients.forwarding import is_secure, may_be_proxied, paths
from mesh.net.clients.query import COOKIE, request_of
from mesh.net.descriptor import check
from mesh.net.live.streams import Streams
from mesh.net.sessions.session import Session

logger = logging.getLogger("mesh.http")

LOCAL = ".local", ".localhost", ".internal", ".lan", ".home.arpa", ".svc"
"""The endings of names that cannot be registered on the internet."""
MAX_HEADER = 500
"""Characters that a session keeps of each header that describes its client."""
REDIRECT = CORS | {hdrs.CACHE_CONTROL: "no-store"}
WAY = web.RequestKey("way", ClientPath)


class HttpSessions:
    """Finds out how requests have reached this node."""

    def __init__(self, proxies: Sequence[str], names: frozenset[str], worker_ports: bool, tables: Tables) -> None:
        """`proxies` are networks of trusted proxies; `names` are the host names of this node.

        With `worker_ports`, players may be redirected to other workers of this host. The pages of the nodes in `tables`
        count like those of this one.
        """
        self.ways: set[ClientPath] = set()
        """The few different ways by which players have come to this node."""
        self._worker_ports = worker_ports
        self._proxies = [ip_network(proxy) for proxy in proxies]
        self._names = names
        self._tables = tables
        self._warned = False

    def session(
        self, request: web.Request, key: str, action: Action, proto: str, streams: Streams, expires_s: float = inf
    ) -> Session:
        """Make the session for a request; `proto` is the name of the format. Raises `StreamError`."""
        transport = request.transport
        if transport is None:
            raise NoRoom("the client has disconnected")
        check(transport.get_extra_info("socket").fileno())
        # The zone is that of the connecting address, not of X-Forwarded-For: behind a proxy, the media goes to the
        # proxy too.
        query = query_of(request)
        wanted = request_of(key, action, proto, query, streams.balance.zone_of(request.remote or ""))
        way = self.way(request)
        if (nodes := reached(self._tables, way)) is not None:
            wanted = replace(wanted, reaches=nodes)
        if action is Action.PLAY:
            self.ways.add(way)
        if self._worker_ports and action is Action.PLAY:
            wanted = replace(wanted, worker_ports=reaches_workers(self._tables, way))
        greeting, scheme = greeting_of(request), "https" if way.secure else "http"
        return Session(
            wanted,
            self.address_of(request),
            greeting._replace(url=f"{scheme}://{_header(request, hdrs.HOST)}/{key.rpartition('/')[0]}"),
            lambda reason: transport.close(),
            expires_s,
            self.doubt(request),
        )

    @contextmanager
    def redirecting(self, request: web.Request, session: Session) -> Iterator[None]:
        """Turn a `Redirected` in the block into an HTTP redirect."""
        try:
            yield
        except Redirected as redirected:
            location = self.location(self.way(request), session, str(redirected))
            kind = web.HTTPFound if session.action is Action.PLAY else web.HTTPTemporaryRedirect
            moved = kind(location, headers=REDIRECT, text="")
            moved.headers[hdrs.LOCATION] = location  # aiohttp has written the query anew
            raise moved from None

    def location(self, way: ClientPath, session: Session, node: str) -> str:
        """The URL of the stream at another node, with the query, this node's name, and the session in the cookie."""
        tables, wanted, said = self._tables, session.request, session.greeting
        # Clients do not send their Authorization header to another host. A password, unlike a token, needs its user.
        login = {"user": said.user, "pass": said.password} if said.user and not is_jwt(said.token) else {}
        query = said.query_without(
            {"via"}, token=said.token, **login, via=tables.display_name(tables.me), sid=wanted.sid
        )
        target = redirect_target(tables.members[node], way)
        return f"{stream_url(target, wanted.stream, wanted.proto, tables, way)}?{query}"

    def address_of(self, request: web.Request) -> str:
        """The address of the client; behind trusted proxies, the one that they name.

        It is "" if a proxy gives no valid one: its own address says nothing about the client.
        """
        if not self._through_proxy(request):
            return canonical(request.remote or "")
        return next((path[-1] for path in self._untrusted_paths(request)), "")

    def doubt(self, request: web.Request) -> str:
        """Why a client does not count as private, whatever its address is; "" if there is no such reason."""
        return self._unknown_proxy(request) or self._foreign_host(request) or self.foreign_page(request)

    def way(self, request: web.Request) -> ClientPath:
        """How the client has reached this node, which decides about the URLs of other nodes in the response."""
        if WAY not in request:
            request[WAY] = self._way(request)
        return request[WAY]

    def shared_urls(self, request: web.Request) -> Urls:
        """The URLs of this node that the client can pass on to others."""
        tables = self._tables
        me, came, header = tables.members[tables.me], self.way(request), _header(request, hdrs.HOST)
        way = came._replace(secure=True).passed_on()  # where the node has TLS, tokens must not go without
        rtmp, http = (node_url(me, scheme, tables, way) for scheme in ("rtmp", "http"))
        host, _ = _authority(header, came.secure)
        if host and not (came.direct or me.metadata.public or is_loopback(host)):
            http = f"{'https' if came.secure else 'http'}://{header}"  # the client's proxy
        return Urls(rtmp, http)

    def _way(self, request: web.Request) -> ClientPath:
        at, port = own_address(request)
        secure = request.secure or is_secure(request)
        host, asked_port = _authority(request.headers.get(hdrs.HOST, ""), secure)
        local = is_loopback(canonical(at))
        # Docker and NAT change the address or the port on the way.
        same = canonical(host) == canonical(at) if at and is_ip(host) else host != "localhost" or local
        tunnelled = isinstance(request.transport, Connection) and request.transport.proxied  # by a TCP proxy
        return ClientPath(
            host if same and (is_ip(host) or host in self._names) else "",
            secure,
            same and asked_port == port and not may_be_proxied(request) and not tunnelled,
            trusted(request.remote or ""),
        )

    def _through_proxy(self, request: web.Request) -> bool:
        return may_be_proxied(request) and within(request.remote or "", self._proxies)

    def _untrusted_paths(self, request: web.Request) -> list[list[str]]:
        """The `paths` of a request, without the trusted proxies at their end."""
        found = paths(request)
        for path in found:
            while len(path) > 1 and within(path[-1], self._proxies):
                path.pop()
        return found

    def _unknown_proxy(self, request: web.Request) -> str:
        """The doubt if a proxy may forward requests from anywhere, or pass on what its client claims."""
        if not may_be_proxied(request):
            return ""
        address, found = self.address_of(request), self._untrusted_paths(request)
        if not self._through_proxy(request) or any(len(path) > 1 for path in found):
            doubt = f"{address} seems to be a proxy that is not in http.proxies"
            if trusted(address) and not self._warned:
                self._warned = True
                logger.warning("%s, so its clients do not count as private", doubt)
            return doubt
        if found and request.version < HttpVersion11:
            return "the proxy uses HTTP/1.0, as nginx does when it passes on the client's own headers"
        return "the proxy's headers name different clients" if len({path[-1] for path in found}) > 1 else ""

    def _foreign_host(self, request: web.Request) -> str:
        """The doubt if the client has used an unknown name: any site can point a name of its own to this machine."""
        host, port = _authority(request.headers.get(hdrs.HOST, ""), request.secure)
        if is_ip(host) or host in self._names or "." not in host or host.endswith(LOCAL):
            return ""
        # A page can add the headers of a proxy too, but then it names the node's own port.
        if self._through_proxy(request) and port != own_address(request)[1]:
            return ""
        return f"{host[:100]} is not among the names of this node (http.names)"

    def foreign_page(self, request: web.Request) -> str:
        """The doubt if a browser sends the request for a page that is not from this mesh."""
        origin, tables = request.headers.get(hdrs.ORIGIN), self._tables
        if origin is None or origin.partition("://")[2] == request.headers.get(hdrs.HOST):
            return ""
        urls = (node_url(it, "http", tables, self.way(request)) for it in tables.listed())
        if any(url.split("/")[:3] == origin.split("/") for url in urls):
            return ""
        return f"the request comes from a page of {origin[:100]}"


@lru_cache(64)
def _authority(header: str, secure: bool) -> tuple[str, int]:
    """The host and port in a Host header; "" and 0 if it is invalid."""
    try:
        parts = urlsplit(f"//{header}")
        return parts.hostname or "", parts.port or (443 if secure else 80)
    except ValueError:
        return "", 0


def own_address(request: web.Request) -> tuple[str, int]:
    """The address and port at which this node has got a request."""
    host, port, *_ = (request.transport and request.transport.get_extra_info("sockname")) or ("", 0)
    return host, port


def query_of(request: web.Request) -> dict[str, str]:
    """The query of a request; without `sid`, the session in its cookie is added."""
    sid = request.cookies.get(COOKIE) if hdrs.COOKIE in request.headers else None
    return {"sid": sid, **request.query} if sid else {**request.query}


def greeting_of(request: web.Request) -> Greeting:
    """What an HTTP client says about itself."""
    query = quote(request.rel_url.raw_query_string, punctuation, errors="surrogateescape")  # only what is not ASCII
    agent, page = _header(request, hdrs.USER_AGENT), _header(request, hdrs.REFERER)
    return Greeting(query, "", *_credentials(request), agent, page, proxied=may_be_proxied(request))


def authorization_of(request: web.Request) -> str:
    """The token in the request's headers."""
    bearer, _, password = _credentials(request)
    return bearer or password


def _credentials(request: web.Request) -> tuple[str, str, str]:
    """The bearer token, user and password in the Authorization header."""
    scheme, _, value = _header(request, hdrs.AUTHORIZATION, None).partition(" ")
    if scheme.lower() == "bearer":
        user, _, password = (bearer := value.strip()).partition(":")
        return (bearer, user, password) if password else (bearer, "", "")  # MediaMTX's clients send both like this
    if scheme.lower() == "basic":
        try:
            user, _, password = b64decode(value, validate=True).decode().partition(":")
        except ValueError:
            user, password = "", value
        return "", user, password
    return "", "", ""


def _header(request: web.Request, name: str, limit: int | None = MAX_HEADER) -> str:
    """The beginning of a header, in which bytes that are not UTF-8 are replaced."""
    return request.headers.get(name, "")[:limit].encode(errors="replace").decode()
