"""Endpoint: a call of the API, whose handler says by its signature what it takes and gives.

    async def preload(self, request: web.Request, stream: str, asked: Preload) -> Accepted: ...
    endpoint("POST", "/api/v1/streams/{stream:.+}/preload", self.preload)

The handler gets the variables of the path by their names, and all other arguments as one struct. These are in the query
or, if the call changes something, in a JSON body. A request with any other argument is refused, because to ignore one
would turn a typing error into a default: a token for longer, or a kick of more clients.
"""

import asyncio
import json
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Annotated, Any, TypeVar, get_type_hints

import msgspec
from aiohttp import hdrs, web
from msgspec import UNSET, Meta, Struct, UnsetType

from mesh.access.token import Grant
from mesh.control.reply import body
from mesh.control.url import is_ip
from mesh.errors import StreamError
from mesh.net.addresses import canonical
from mesh.net.clients.errors import JSON, Failure

READING = {hdrs.METH_GET, hdrs.METH_HEAD}
MAX_BODY = 64 << 10
"""The longest body, in bytes. aiohttp buffers this much unasked, where `limits.memory` counts it."""
BODY_S = 10.0
"""Seconds in which a body must arrive."""
RENAMED = {"proto": "protocol", "ip": "address", "seconds": "duration_s", "ban": "ban_s"}
"""The arguments of release 0.2 that the release after the next one will no longer take, with their new names."""
ASKED = web.RequestKey("asked", Struct)
GRANT = web.RequestKey("grant", Grant)
"""What the read or admin token of a request allows."""

T = TypeVar("T")
Call = Callable[..., Awaitable[Struct | web.StreamResponse]]


class Arguments(Struct, forbid_unknown_fields=True):
    """The arguments of a call. `__post_init__` may check more than the types, and raise `ValueError` or `StreamError`.

    A field named `stream` must limit the call to that stream, because tokens for it are then allowed to make the call.
    """


class Page(Arguments):
    """The arguments of a call that returns a list."""

    limit: Annotated[int, Meta(ge=1)] | UnsetType = UNSET
    """The most entries in the answer; all by default."""
    after: str = ""
    """The `next` of an answer, to get the entries that follow it."""

    def of(self, entries: Iterable[T], key: Callable[[T], str]) -> tuple[tuple[T, ...], str]:
        """The wanted entries in the order of their unique keys, and the last key if more entries follow, or else ""."""
        rest = sorted([entry for entry in entries if key(entry) > self.after], key=key)
        shown = tuple(rest[: self.limit or None])
        return shown, key(shown[-1]) if len(shown) < len(rest) else ""


class Endpoint:
    """Checks the arguments of a request for a handler, and sends its reply as JSON."""

    def __init__(self, call: Call, other_type: str, headers: Mapping[str, str] | None) -> None:
        hints = get_type_hints(call)
        self.call = call
        self.takes: type[Struct] = hints.get("asked", Arguments)
        self.gives: Any = hints["return"]
        self.other_type = other_type
        self._names = self.takes.__struct_encode_fields__
        self._headers = headers

    async def respond(self, request: web.Request) -> web.StreamResponse:
        """Answer a request."""
        asked = await self.arguments(request)
        reply = await self.call(request, **request.match_info, **({"asked": asked} if self._names else {}))
        if isinstance(reply, Struct):
            return web.Response(body=body(reply), content_type=JSON, charset="utf-8", headers=self._headers)
        return reply

    async def arguments(self, request: web.Request) -> Struct:
        """The arguments in the query or the body of a request. Raises an HTTP error if they are invalid."""
        if ASKED not in request:
            try:
                given = await _object_in(request) if request.body_exists else _unique(request.query.items())
                request[ASKED] = self._converted(given, strict=request.body_exists)
            except (ValueError, RecursionError, StreamError) as error:
                raise Failure(400, self._explained(str(error))) from None
        return request[ASKED]

    def _converted(self, given: dict[str, Any], strict: bool) -> Struct:
        """The arguments as a struct. Unless `strict`, numbers and booleans may be strings, as in a query."""
        renamed = {old: new for old, new in RENAMED.items() if new in self._names}
        given = _unique((renamed.get(name, name), value) for name, value in given.items())
        for name in given:
            if name not in self._names:
                raise ValueError(f"unknown parameter {name[:40]!r}, expected {', '.join(self._names) or 'none'}")
        msgspec.json.encode(given)  # refuses strings that are not valid Unicode, which no reply or message can hold
        return msgspec.convert(given, self.takes, strict=strict)

    def _explained(self, error: str) -> str:
        """An error of msgspec in the style of ours: the field comes first, and a wrong choice names the right ones."""
        problem, _, field = error.removesuffix("`").partition(" - at `$.")
        problem = re.sub("^Object missing required field (.*)", r"\1 is missing", problem).replace("`", "")[:300]
        if field in self._names and problem.startswith("Invalid enum value"):
            choices = msgspec.json.schema(get_type_hints(self.takes)[field])["enum"]
            problem = f"invalid value {problem[19:50]}, expected {' or '.join(choices)}"
        return f"{field[:100]}: {problem[0].lower()}{problem[1:]}" if field else problem


def endpoint(
    method: str, path: str, call: Call, other_type: str = "", headers: Mapping[str, str] | None = None
) -> web.RouteDef:
    """The route to a handler. `other_type` is the content type of the responses that it makes itself, if any."""
    return web.route(method, path, Endpoint(call, other_type, headers).respond)


def endpoint_of(route: web.AbstractRoute) -> Endpoint | None:
    """The endpoint that a route leads to; None for other routes."""
    found = getattr(route.handler, "__self__", None)
    return found if isinstance(found, Endpoint) else None


async def streams_in(request: web.Request) -> list[str]:
    """The streams or patterns that a call names, in its path or its arguments; "*" if it is about all.

    Raises an HTTP error if the arguments are invalid.
    """
    called = endpoint_of(request.match_info.route)
    asked = await called.arguments(request) if called else None
    named = request.match_info.get("stream"), getattr(asked, "stream", "")
    return [name for name in named if name] or ["*"]


def ip_address(text: str) -> str:
    """An argument that is an IP address or "", as nodes write it. Raises `ValueError`."""
    if text and not is_ip(text):
        raise ValueError(f"address {text[:50]!r}, expected an IPv4 or IPv6 address")
    return canonical(text)


async def _object_in(request: web.Request) -> dict[str, Any]:
    """The JSON object in the body of a request. Raises `ValueError` or an HTTP error."""
    if request.method in READING or request.query:
        raise ValueError("the request has a body, expected all parameters in the query of its URL")
    kind = request.headers.get(hdrs.CONTENT_TYPE, "").partition(";")[0]  # aiohttp's own parser raises for some values
    if kind.strip().lower() != JSON:  # which no form of a web page can send
        raise Failure(415, f"Content-Type: {kind[:50]!a}, expected {JSON}")
    if request.content_length is None:
        raise Failure(411, "a body in chunks, expected Content-Length")
    if request.content_length > MAX_BODY:
        raise Failure(413, f"a body of {request.content_length} bytes, expected no more than {MAX_BODY}")
    try:
        await asyncio.wait_for(request.content.wait_eof(), BODY_S)
        given = json.loads(request.content.read_nowait(), object_pairs_hook=_unique)  # msgspec allows repeated names
    except TimeoutError:
        raise Failure(408, f"the body has not arrived within {BODY_S:g} s") from None
    except json.JSONDecodeError as error:
        raise ValueError(f"the body is not JSON: {error}") from None
    if not isinstance(given, dict):
        raise ValueError("the body is not a JSON object")
    return given


def _unique(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for name, value in pairs:
        if name in found:
            raise ValueError(f"parameter {name[:40]!r} is repeated, expected it once")
        found[name] = value
    return found
