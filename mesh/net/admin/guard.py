"""Guard: decides which requests to the API are answered.

`auth.read` says which clients may read. Requests that change something always need an admin token, whatever
their address. A proxy on this machine forwards requests from the whole internet, and a browser those of any web page.
"""

import logging
import os
import secrets
from contextlib import suppress
from pathlib import Path
from time import time

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler, Middleware

from mesh.access.rules import Rules
from mesh.control import runtime
from mesh.net.addresses import trusted
from mesh.net.clients.entrance import Entrance, authorization_of
from mesh.net.clients.errors import failure
from mesh.net.clients.watch import WATCH

logger = logging.getLogger("mesh.api")

GUARDED = ("/api/", "/metrics")
READING = {hdrs.METH_GET, hdrs.METH_HEAD, hdrs.METH_OPTIONS}


class AdminToken:
    """The admin token for `meshctl` on the same machine, which finds it in files."""

    def __init__(self, text: str = "") -> None:
        """Make a new token unless there is a `text`: all workers of a host have the same one."""
        self.text = text or secrets.token_urlsafe(32)
        self._files: list[Path] = []

    def leave(self, directory: Path, *ports: int) -> None:
        """Write the token to files in which `meshctl` finds it: in the node's directory, and by its HTTP ports."""
        try:
            folder = runtime.own_folder(os.environ, os.geteuid() == 0)
            for path in (directory / "admin", *(folder / f"{port}" for port in ports)):
                runtime.leave(self.text, path)
                self._files.append(path)
        except (OSError, RuntimeError) as error:
            logger.warning("meshctl can change nothing on this node: the admin token cannot be written: %s", error)

    def remove(self) -> None:
        """Delete the files that `leave` has written."""
        for path in self._files:
            with suppress(OSError):
                if path.read_text() == self.text:  # another node may use this port by now
                    path.unlink()


class Guard:
    """Checks every request to the API."""

    def __init__(self, rules: Rules, entrance: Entrance, token: AdminToken) -> None:
        self._rules = rules
        self._entrance = entrance
        self._token = token

    def middleware(self) -> Middleware:
        """The middleware for the HTTP application."""

        @web.middleware
        async def guarded(request: web.Request, handler: Handler) -> web.StreamResponse:
            if request.path.startswith(GUARDED) and not request.path.startswith(WATCH):
                self._check(request)
            return await handler(request)

        return guarded

    def _check(self, request: web.Request) -> None:
        """Raise an HTTP error unless this request is allowed."""
        address, token = self._entrance.address_of(request), authorization_of(request)
        if request.method in READING and not token and self._rules.may_read(trusted(address)):
            return
        if not token:
            what = "auth.read does not admit you" if request.method in READING else "this changes something"
            raise failure(401, f"{what}: expected an admin token, as Authorization: Bearer")
        if not self._rules.is_admin(token, self._token.text, address, time()):
            raise failure(403, "this is no admin token of this node or its mesh")
