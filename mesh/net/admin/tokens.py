"""Tokens: the API call with which an operator gets a signed token."""

import re
from collections.abc import Mapping
from ipaddress import ip_network
from time import time
from unicodedata import normalize
from urllib.parse import urlsplit

from aiohttp import web

from mesh.access.rules import Rules
from mesh.access.token import ACTIONS, DAY_S, Grant, sign, streams_of
from mesh.control import reply
from mesh.control.token import urls
from mesh.control.url import is_loopback, node_url
from mesh.errors import NotAllowed
from mesh.gossip.tables import Tables
from mesh.net.admin.auth import GRANT
from mesh.net.admin.events import Events
from mesh.net.clients.errors import failure, refusals, stream_key
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.clients.parameters import takes
from mesh.net.service import Service


class Tokens(Service):
    """Signs tokens."""

    def __init__(self, rules: Rules, tables: Tables, http_sessions: HttpSessions, events: Events) -> None:
        self._events = events
        self._rules = rules
        self._tables = tables
        self._http_sessions = http_sessions

    def routes(self) -> list[web.RouteDef]:
        """The routes, which must come before those of the streams."""
        return [web.post("/api/v1/tokens", self.post)]

    @takes("action", "stream", "seconds", "address", "user", "local")
    async def post(self, request: web.Request) -> web.Response:
        """Sign a token for the action, stream and other limits in the query, within those of the operator's token."""
        grant = _asked(request.query, request[GRANT])
        local = grant.action == "admin" or request.query.get("local") == "1"
        keys = self._rules.mesh_keys or (self._rules.host_keys if local else ())
        if not keys:
            raise failure(400, "the mesh has no secret to sign tokens with: make one with `meshctl keygen FILE`, and "
                               "set mesh.secret_file on every node")  # fmt: skip
        with refusals():
            request[GRANT].check_signs(grant)
        token = sign(grant, keys[0])
        self._events.ordered(request, f"token {grant.action} {grant.stream}")
        http, rtmp = self._urls(request)
        shown = reply.Token(token, grant.expires, urls(grant.action, grant.stream, token, http, rtmp))
        return web.Response(text=reply.body(shown), content_type="application/json")

    def _urls(self, request: web.Request) -> tuple[str, str]:
        """The URLs of this node for HTTP and RTMP, for the clients to which the operator gives a token."""
        me, came = self._tables.members[self._tables.me], self._http_sessions.way(request)
        way = came._replace(secure=True)  # where the node has TLS, tokens must not go without
        http, rtmp = (node_url(me, scheme, self._tables, way.passed_on()) for scheme in ("http", "rtmp"))
        if not (came.direct or me.metadata.public or is_loopback(urlsplit(f"//{request.host}").hostname or "")):
            http = f"{'https' if came.secure else 'http'}://{request.host}"  # the operator's proxy
        return http, rtmp


def _asked(query: Mapping[str, str], signer: Grant) -> Grant:
    """The grant that a query asks for; by default it ends with the `signer`, if that is sooner. Raises HTTP errors."""
    action, seconds, address = query.get("action", ""), query.get("seconds"), query.get("address", "")
    if action not in ACTIONS:
        raise failure(400, f"action={action[:20]}, expected {', '.join(ACTIONS)}")
    if seconds is not None and not re.fullmatch("[1-9][0-9]{0,9}", seconds):
        raise failure(400, f"seconds={seconds[:20]}, expected a number from 1 to 9999999999")
    if address and not _is_network(address):
        raise failure(400, f"address={address[:50]}, expected an address or a network")
    try:
        stream = _pattern(streams_of(action, query.get("stream")))
    except NotAllowed as error:
        raise failure(400, str(error)) from None
    expires = round(time()) + int(seconds) if seconds else min(round(time()) + DAY_S, signer.expires)
    return Grant(action, stream, expires, address, query.get("user", "")[:100])


def _pattern(text: str) -> str:
    """A stream key, or a pattern of keys, in Unicode's form NFC. Raises an HTTP error if no key can match it."""
    if "/" not in text and "*" not in text:
        raise failure(400, f"stream={text[:200]!r}, expected APP/NAME or a pattern like live/*")
    stream_key(re.sub(r"[*?]", "x", text if "/" in text else text.replace("*", "*/*", 1)))
    return normalize("NFC", text)


def _is_network(text: str) -> bool:
    try:
        return bool(ip_network(text))
    except ValueError:
        return False
