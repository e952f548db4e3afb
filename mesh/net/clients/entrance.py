"""Entrance: finds out how an HTTP request has reached this node, and its client's address, token and web page."""

import binascii
from base64 import b64decode
from collections.abc import Sequence
from dataclasses import replace
from functools import lru_cache
from ipaddress import ip_network
from math import inf
from urllib.parse import urlsplit

from aiohttp import HttpVersion11, hdrs, web

from mesh.balance.request import Action
from mesh.control.url import Way, is_loopback, reaches_all, reaches_workers
from mesh.errors import NoRoom
from mesh.net.addresses import is_ip, plain, text, trusted
from mesh.net.clients.query import COOKIE, request_of
from mesh.net.descriptor import check
from mesh.net.live.streams import Streams
from mesh.net.sessions.session import Session

FORWARDED = ("Forwarded", "X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-IP", "Via")
"""Headers that proxies add."""
WAY = web.RequestKey("way", Way)


class Entrance:
    """Finds out how requests have reached this node."""

    def __init__(self, proxies: Sequence[str], names: frozenset[str], worker_ports: bool = False) -> None:
        """`proxies` are networks of trusted proxies; `names` are the host names of this node.

        With `worker_ports`, players may be redirected to other workers of this host.
        """
        self._worker_ports = worker_ports
        self._proxies = [ip_network(proxy) for proxy in proxies]
        self._names = names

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
        if not reaches_all(streams.tables, self.way(request)):
            wanted = replace(wanted, reaches=False)
        if self._worker_ports and action is Action.PLAY:
            wanted = replace(wanted, worker_ports=reaches_workers(streams.tables, self.way(request)))
        return Session(
            wanted,
            self.address_of(request),
            query,
            lambda reason: transport.close(),
            expires_s,
            token_of(request),
            self.foreign_page(request),
        )

    def address_of(self, request: web.Request) -> str:
        """The address of the client; behind trusted proxies, the one that they add to X-Forwarded-For.

        It is "" if a proxy gives no valid one: its own address says nothing about the client.
        """
        named = ",".join(request.headers.getall(hdrs.X_FORWARDED_FOR, ())).split(",")
        hops = [hop.strip() for hop in named if hop.strip()] + [request.remote or ""]
        if len(hops) == 1 and _proxied(request) and self._is_proxy(hops[0]):
            return ""
        while len(hops) > 1 and self._is_proxy(hops[-1]):
            hops.pop()
        try:
            return text(hops[-1].strip("[]"))
        except ValueError:
            return ""

    def way(self, request: web.Request) -> Way:
        """How the client has reached this node, which decides about the URLs of other nodes in the response."""
        if WAY not in request:
            request[WAY] = self._way(request)
        return request[WAY]

    def _way(self, request: web.Request) -> Way:
        transport = request.transport
        at, port, *_ = (transport and transport.get_extra_info("sockname")) or ("", 0)
        secure = request.secure or request.headers.get("X-Forwarded-Proto") == "https"
        host, asked_port = _authority(request.headers.get(hdrs.HOST, ""), secure)
        local = is_loopback(at and text(at))
        # Docker and NAT change the address or the port on the way.
        same = text(host) == text(at) if at and is_ip(host) else host != "localhost" or local
        return Way(
            host if same and (is_ip(host) or host in self._names) else "",
            secure,
            same and asked_port == port and not _proxied(request),
            trusted(request.remote or ""),
        )

    def foreign_page(self, request: web.Request) -> str:
        """The origin of the web page that sends the request; "" if it is a page of this node, or there is none.

        The Host header alone proves nothing: any site can point a name of its own to this machine.
        """
        origin = request.headers.get(hdrs.ORIGIN)
        if origin is None:
            return ""
        try:
            parts = urlsplit(origin)
            host = parts.hostname or ""
            ours = parts.netloc == request.headers.get(hdrs.HOST) and (host in self._names or is_ip(host))
        except ValueError:
            ours = False
        return "" if ours else origin

    def _is_proxy(self, address: str) -> bool:
        try:
            ip = plain(address)
        except ValueError:
            return False
        return any(ip in network for network in self._proxies)


@lru_cache(64)
def _authority(header: str, secure: bool) -> tuple[str, int]:
    """The host and port in a Host header; "" and 0 if it is invalid."""
    try:
        parts = urlsplit(f"//{header}")
        return parts.hostname or "", parts.port or (443 if secure else 80)
    except ValueError:
        return "", 0


def _proxied(request: web.Request) -> bool:
    """Whether a proxy has sent this request. nginx adds no header unless it is told to, but uses HTTP/1.0."""
    return request.version < HttpVersion11 or any(name in request.headers for name in FORWARDED)


def query_of(request: web.Request) -> dict[str, str]:
    """The query of a request; without `sid`, the session in its cookie is added."""
    sid = request.cookies.get(COOKIE) if hdrs.COOKIE in request.headers else None
    return {"sid": sid, **request.query} if sid else {**request.query}


def token_of(request: web.Request) -> str:
    """The token or stream key of a client: in ?token=, as a bearer token, or as the password of HTTP Basic."""
    return request.query.get("token") or authorization_of(request)


def authorization_of(request: web.Request) -> str:
    """The token in the request's headers."""
    scheme, _, value = request.headers.get(hdrs.AUTHORIZATION, "").partition(" ")
    if scheme.lower() == "bearer":
        return value.strip()
    if scheme.lower() == "basic":
        try:
            return b64decode(value, validate=True).decode().partition(":")[2]
        except (binascii.Error, ValueError):
            return value
    return ""
