"""ApiAuth: decides which requests to the API are answered.

`auth.read` says which clients may read. Requests that change something always need an admin token, whatever
their address. A proxy on this machine forwards requests from the whole internet, and a browser those of any web page.
"""

import logging
import os
import secrets
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from time import time

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from mesh.access.rules import Rules
from mesh.access.token import host_key
from mesh.control import runtime
from mesh.errors import NotAllowed
from mesh.net.clients.endpoint import GRANT, READING, streams_in
from mesh.net.clients.errors import CORS, PREFLIGHT, Failure
from mesh.net.clients.http_sessions import HttpSessions, authorization_of, greeting_of
from mesh.net.clients.watch import WATCH
from mesh.net.service import Service

logger = logging.getLogger("mesh.api")


class AdminToken(Service):
    """The admin token for `meshctl` on the same machine, which finds it in files."""

    def __init__(self, directory: Path, *ports: int, given: str = "") -> None:
        """Make a token for the node with this directory and these HTTP ports, unless a worker is `given` its host's."""
        self.text = given or secrets.token_urlsafe(32)
        self._directory, self._ports, self._given = directory, ports, given
        self._files: list[Path] = []

    async def start(self) -> None:
        """Write the token to files in which `meshctl` finds it: in the node's directory, and by its HTTP ports."""
        if self._given:
            return
        paths = [self._directory / "admin"]
        try:
            paths += [runtime.own_folder(os.environ, os.geteuid() == 0) / f"{port}" for port in self._ports]
        except RuntimeError as error:
            logger.warning("meshctl will find no admin token: %s", error)
        for path in paths:
            try:
                runtime.leave(self.text, path)
                self._files.append(path)
            except OSError as error:
                logger.warning("meshctl may find no admin token: cannot write %s: %s", path, error.strerror)

    async def stop(self) -> None:
        """Delete these files."""
        for path in self._files:
            with suppress(OSError):
                if path.read_bytes() == self.text.encode():  # another node may use this port by now
                    path.unlink()


class ApiAuth:
    """Checks every request to the API."""

    def __init__(
        self, rules: Rules, http_sessions: HttpSessions, token: AdminToken, private: Callable[[str], bool]
    ) -> None:
        """`private` says whether an address counts as private."""
        self._rules = rules
        self._http_sessions = http_sessions
        self._token = token
        rules.host_keys = (host_key(token.text),)
        self._private = private

    def install(self, site: web.Application) -> None:
        """Check the requests to this application."""

        @web.middleware
        async def guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
            if request.path.startswith("/api/") and request.method == hdrs.METH_OPTIONS:
                return web.Response(status=204, headers=PREFLIGHT)
            if request.path.startswith(WATCH) and hdrs.AUTHORIZATION in request.headers:
                with suppress(Failure):  # the call checks any other token as that of a player
                    self._check(request)
            if _is_guarded(request) or GRANT in request:
                await self._authorize(request)
            return await handler(request)

        site.middlewares.append(guarded)
        site.on_response_prepare.append(self._share)

    async def _share(self, request: web.Request, response: web.StreamResponse) -> None:
        """Let a page read an answer of the API if it has sent a token, or is a page of another node of this mesh."""
        if _is_guarded(request) and request.method != hdrs.METH_OPTIONS:
            response.headers.popall(hdrs.ACCESS_CONTROL_ALLOW_ORIGIN, None)
            if hdrs.AUTHORIZATION in request.headers:
                response.headers.update(CORS)
            elif hdrs.ORIGIN in request.headers and not self._http_sessions.foreign_page(request):
                response.headers[hdrs.ACCESS_CONTROL_ALLOW_ORIGIN] = request.headers[hdrs.ORIGIN]

    async def _authorize(self, request: web.Request) -> None:
        """Raise an HTTP error unless this request is allowed. The body of a stranger's request is not read."""
        self._check(request)
        for about in await streams_in(request):
            if (grant := request.get(GRANT)) and not grant.covers(about):
                raise Failure(403, f"the token is for {grant.stream}, and this call is about {about[:200]}")
        if request.body_exists:
            self._check(request)  # the token may have expired while the body arrived

    def _check(self, request: web.Request) -> None:
        """Raise an HTTP error unless the client may read or, for other methods, change something."""
        address, token = self._http_sessions.address_of(request), authorization_of(request)
        doubt = self._http_sessions.doubt(request) if not token and self._private(address) else ""
        if request.method in READING and not token and self._rules.may_read(self._private(address) and not doubt):
            return
        if not token:
            if request.method not in READING:
                raise Failure(401, "this changes something: expected an admin token, as Authorization: Bearer")
            doubt = doubt if address else "the proxy does not name your address"
            what = f"auth.read does not admit you{doubt and f', because {doubt}'}"
            raise Failure(401, f"{what}: expected a read or admin token, as Authorization: Bearer")
        try:
            request[GRANT] = grant = self._rules.operator(token, self._token.text, address, time())
        except NotAllowed as error:
            raise Failure(403, f"this is no read or admin token: {error}") from None
        if request.method not in READING and grant.action != "admin":
            raise Failure(403, f"this changes something, and the token is to {grant.action}: expected an admin token")
        # A browser adds a password that it has stored even to the form of another site, but never a bearer token.
        stored = request.method not in READING and not greeting_of(request).bearer
        if stored and (page := self._http_sessions.foreign_page(request)):
            raise Failure(403, f"{page}: expected the admin token as Authorization: Bearer")


def _is_guarded(request: web.Request) -> bool:
    return request.path == "/metrics" or (request.path.startswith("/api/") and not request.path.startswith(WATCH))
