"""Tokens: the API calls with which an operator gets a signed token, and learns where one is needed."""

import re
from ipaddress import ip_network
from time import time
from typing import Annotated, Literal
from unicodedata import normalize

from aiohttp import web
from msgspec import UNSET, Meta, UnsetType

from mesh.access.rules import Rules, Visitor
from mesh.access.token import ACTIONS, DAY_S, Grant, streams_of
from mesh.balance.request import Action
from mesh.control.reply import Access, Token
from mesh.control.token import issue
from mesh.errors import NotAllowed
from mesh.limits import USER
from mesh.net.admin.events import Events
from mesh.net.clients.endpoint import GRANT, Arguments, endpoint
from mesh.net.clients.errors import Failure, stream_key
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.service import Service

NO_SECRET = (
    "the mesh has no secret to sign tokens with: make one with `meshctl keygen FILE`, and set mesh.secret_file on every"
    " node"
)


class WantedToken(Arguments):
    """What a new token allows."""

    action: Literal[*ACTIONS]  # type: ignore[valid-type]
    stream: str | None = None
    """APP/NAME, a pattern like live/*, or * for all. Only tokens to read and administer need none."""
    duration_s: Annotated[int, Meta(ge=1, le=9_999_999_999)] | UnsetType = UNSET
    """How long it is valid; by default a day, or until the caller's token expires."""
    address: str = ""
    """The only IP address or network from which it is valid."""
    user: str = ""
    local: bool = False
    """Without a secret of the mesh, sign a token that is valid only at this node, until it stops."""

    def __post_init__(self) -> None:
        self.stream = _pattern(streams_of(self.action, self.stream))
        if self.address:
            ip_network(self.address)


class Tokens(Service):
    """Signs tokens."""

    def __init__(self, rules: Rules, http_sessions: HttpSessions, events: Events) -> None:
        self._events = events
        self._rules = rules
        self._http_sessions = http_sessions

    def routes(self) -> list[web.RouteDef]:
        """The calls about tokens."""
        return [
            endpoint("POST", "/api/v1/tokens", self.create_token),
            endpoint("GET", "/api/v1/access/{stream:.+}", self.get_access),
        ]

    async def create_token(self, request: web.Request, asked: WantedToken) -> Token:
        """Sign a token, which allows no more than the caller's own."""
        signer, now = request[GRANT], round(time())
        keys = self._rules.mesh_keys or (self._rules.host_keys if asked.local or asked.action == "admin" else ())
        if not keys:
            raise Failure(400, NO_SECRET, "no_secret")
        expires = now + asked.duration_s if asked.duration_s else min(now + DAY_S, signer.expires)
        grant = Grant(
            asked.action, asked.stream or "", expires, asked.address, asked.user.encode()[:USER].decode(errors="ignore")
        )
        signer.check_signs(grant)
        self._events.ordered(request, f"token {grant.action} {grant.stream}")
        return issue(grant, keys[0], self._http_sessions.shared_urls(request))

    async def get_access(self, request: web.Request, stream: str) -> Access:
        """Say whether the caller would need a token to publish or play a stream. No backend is asked."""
        key, address, needed = stream_key(stream), self._http_sessions.address_of(request), []
        for action in Action:
            try:
                self._rules.admit(Visitor(action, key, address, doubt=self._http_sessions.doubt(request)), time())
            except NotAllowed:
                needed.append(action)
        return Access(tuple(needed))


def _pattern(text: str) -> str:
    """A stream key, or a pattern of keys, in Unicode's form NFC. Raises an error if no key can match it."""
    if "/" not in text and "*" not in text:
        raise ValueError(f"stream={text[:200]!r}, expected APP/NAME or a pattern like live/*")
    stream_key(re.sub(r"[*?]", "x", text if "/" in text else text.replace("*", "*/*", 1)))
    return normalize("NFC", text)
