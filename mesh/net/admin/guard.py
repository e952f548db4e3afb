"""Guard: decides which requests to the API are answered.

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
from mesh.control import runtime
from mesh.net.clients.entrance import Entrance, authorization_of
from mesh.net.clients.errors import CORS, PREFLIGHT, failure
from mesh.net.clients.watch import WATCH

logger = logging.getLogger("mesh.api")

GUARDED = ("/api/", "/metrics")
READING = {hdrs.METH_GET, hdrs.METH_HEAD}


class AdminToken:
    """The admin token for `meshctl` on the same machine, which finds it in files."""

    def __init__(self, text: str = "") -> None:
        """Make a new token unless there is a `text`: all workers of a host have the same one."""
        self.text = text or secrets.token_urlsafe(32)
        self._files: list[Path] = []

    def leave(self, directory: Path, *ports: int) -> None:
        """Write the token to files in which `meshctl` finds it: in the node's directory, and by its HTTP ports."""
        paths = [directory / "admin"]
        try:
            paths += [runtime.own_folder(os.environ, os.geteuid() == 0) / f"{port}" for port in ports]
        except RuntimeError as error:
            logger.warning("meshctl will find no admin token: %s", error)
        for path in paths:
            try:
                runtime.leave(self.text, path)
                self._files.append(path)
            except OSError as error:
                logger.warning("meshctl may find no admin token: cannot write %s: %s", path, error.strerror)

    def remove(self) -> None:
        """Delete the files that `leave` has written."""
        for path in self._files:
            with suppress(OSError):
                if path.read_bytes() == self.text.encode():  # another node may use this port by now
                    path.unlink()


class Guard:
    """Checks every request to the API."""

    def __init__(self, rules: Rules, entrance: Entrance, token: AdminToken, private: Callable[[str], bool]) -> None:
        """`private` says whether an address counts as private."""
        self._rules = rules
        self._entrance = entrance
        self._token = token
        self._private = private

    def install(self, site: web.Application) -> None:
        """Check the requests to this application."""

        @web.middleware
        async def guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
            if request.path.startswith("/api/") and request.method == hdrs.METH_OPTIONS:
                return web.Response(status=204, headers=PREFLIGHT)
            if _is_guarded(request):
                self._check(request)
            return await handler(request)

        site.middlewares.append(guarded)
        site.on_response_prepare.append(_share)

    def _check(self, request: web.Request) -> None:
        """Raise an HTTP error unless this request is allowed."""
        address, token = self._entrance.address_of(request), authorization_of(request)
        doubt = self._entrance.doubt(request) if not token and self._private(address) else ""
        if request.method in READING and not token and self._rules.may_read(self._private(address) and not doubt):
            return
        if not token:
            what = "auth.read does not admit you" if request.method in READING else "this changes something"
            because = f", because {doubt}" if doubt and request.method in READING else ""
            raise failure(401, f"{what}{because}: expected an admin token, as Authorization: Bearer")
        if not self._rules.is_admin(token, self._token.text, address, time()):
            raise failure(403, "this is no admin token of this node or its mesh")


def _is_guarded(request: web.Request) -> bool:
    return request.path.startswith(GUARDED) and not request.path.startswith(WATCH)


async def _share(request: web.Request, response: web.StreamResponse) -> None:
    """Let pages of other sites read an answer of the API if, and only if, they have sent a token."""
    if _is_guarded(request) and request.method != hdrs.METH_OPTIONS:
        response.headers.popall(hdrs.ACCESS_CONTROL_ALLOW_ORIGIN, None)
        response.headers.update(CORS if hdrs.AUTHORIZATION in request.headers else {})
