"""A client for the API of a node: each request returns the body of the reply, or raises one clear error.

Requests that change something need an admin token. Each node leaves one for users of its own machine, and this client
sends it to loopback addresses only. For nodes on other machines, MESHCTL_TOKEN holds the token.
"""

import http.client
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from http.client import HTTPResponse
from pathlib import Path
from typing import Any
from urllib.error import HTTPError, URLError
from urllib.parse import quote, urlencode, urlsplit
from urllib.request import ProxyHandler, Request, build_opener

import click

from mesh.config import Address
from mesh.control import runtime
from mesh.control.url import is_loopback

PORT = 8080
"""The default HTTP port of a node."""
TIMEOUT_S = 5.0
SILENCE_S = 30.0
"""Seconds without data after which an endless reply is given up; a node writes something every 15 s."""
VARIABLE = "MESHCTL_TOKEN"
"""The environment variable for an admin token: the node's `auth.admin`, or a token from `meshctl token admin`."""

# Nodes are asked directly, because a proxy for the internet usually cannot reach them.
_opener = build_opener(ProxyHandler({}))


class ApiError(click.ClickException):
    """The node cannot be reached or has refused the request. Ends the command with exit code 1."""


class Client:
    """The API of one node, which answers for the whole mesh."""

    def __init__(self, url: str) -> None:
        """`url` is the URL of the node, like "http://127.0.0.1:8080", or HOST or HOST:PORT."""
        self.url = (url if "://" in url else f"http://{_address(url)}").rstrip("/")

    def ask(self, method: str, path: str, **query: str | int | None) -> str:
        """Send a request, without the arguments that are None, and return the body of the reply. Raises `ApiError`."""
        with self._opened(method, path, query, TIMEOUT_S) as response:
            return str(response.read().decode())

    def lines(self, path: str, **query: str | int | None) -> Iterator[str]:
        """Send a GET request and yield the lines of the reply as they arrive. Raises `ApiError`."""
        with self._opened("GET", path, query, SILENCE_S) as response:
            for line in response:
                yield line.decode().rstrip("\n")

    @contextmanager
    def _opened(self, method: str, path: str, query: dict[str, Any], timeout_s: float) -> Iterator[HTTPResponse]:
        """Send a request. All errors, also those while the reply is read, become an `ApiError`."""
        given = urlencode({name: value for name, value in query.items() if value is not None})
        token, hint = _token(self.url)
        try:
            request = Request(f"{self.url}/api/v1/{quote(path)}{given and '?'}{given}", method=method)
            with _send(request, token, timeout_s) as response:
                yield response
        except HTTPError as error:
            problem = _problem(error)
            about_token = error.code in (401, 403) and "admin token" in problem
            raise ApiError(f"{problem}; {hint}" if about_token and hint else problem) from None
        except (OSError, http.client.HTTPException, ValueError) as error:
            cause = error.reason if isinstance(error, URLError) else error
            words = getattr(cause, "strerror", None) or str(cause) or type(cause).__name__
            advice = "; start a node there, or name another one with -u" * isinstance(cause, ConnectionRefusedError)
            raise ApiError(f"{self.url} cannot be reached: {words.lower()}{advice}") from None


def local_url() -> str:
    """The URL of a node on this machine. If another program has the default port, `make run` has moved to the next."""
    urls = [f"http://127.0.0.1:{port}" for port in dict.fromkeys([PORT, *runtime.ports(os.environ, os.geteuid() == 0)])]
    return next(filter(_is_node, urls), urls[0]) if urls[1:] else urls[0]


def _is_node(url: str) -> bool:
    try:
        with _opener.open(f"{url}/livez", timeout=TIMEOUT_S) as response:
            return bool(response.read(4) == b"ok\n")
    except (OSError, http.client.HTTPException):
        return False


def _send(request: Request, token: str, timeout_s: float) -> HTTPResponse:
    """Send a request. A GET has a token from a file only if it needs one, because the file may be another node's."""
    if token and request.method == "GET" and not os.environ.get(VARIABLE):
        try:
            return _send(request, "", timeout_s)
        except HTTPError as error:
            if error.code != 401:
                raise
            error.close()
    if token:
        request.add_unredirected_header("Authorization", f"Bearer {token}")
    response: HTTPResponse = _opener.open(request, timeout=timeout_s)
    return response


def _address(text: str) -> Address:
    """Parse HOST or HOST:PORT. Raises `ApiError`."""
    try:
        address = Address.parse(text.rstrip("/"), PORT)
    except ValueError:
        address = Address("", 0)
    if not address.host:
        raise ApiError(f"{text!r} is not a node, expected HOST, HOST:PORT or http://HOST:PORT")
    return address


def _token(url: str) -> tuple[str, str]:
    """The admin token for the node at this URL, and a hint for the user in case the node refuses it."""
    if token := os.environ.get(VARIABLE):
        return token, f"{VARIABLE} is set, but not to a token that allows this"
    try:
        parts = urlsplit(url)
        host, port = parts.hostname or "", parts.port or http.client.HTTP_PORT
    except ValueError:
        return "", ""
    if not is_loopback(host):
        return "", f"run meshctl on the node's machine without -u, or set {VARIABLE} to a token or to auth.admin"
    file = runtime.find(port, os.environ, os.geteuid() == 0)
    if file is None:
        return "", f"no node has left its admin token for port {port} on this machine"
    try:
        return runtime.read(file), f"{file} belongs to another node"
    except OSError:
        return "", f"the node runs as user {_owner(file)}: run meshctl as that user or as root"


def _owner(file: Path) -> str:
    try:
        return file.owner()
    except (OSError, KeyError):
        return "another"


def _problem(error: HTTPError) -> str:
    """The error message of the node, or else the HTTP status."""
    try:
        return str(json.loads(error.read())["error"])
    except (OSError, http.client.HTTPException, ValueError, LookupError, TypeError):
        return f"{error.url} answers {error.code} {error.reason}"
