"""Parameters: each call of the API names those that it takes, and a request with any other is refused.

An ignored parameter would turn a typing error into a default: a token for longer, or a kick of more clients.
"""

from collections.abc import Callable
from typing import TypeVar

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from mesh.net.clients.errors import failure

Call = TypeVar("Call", bound=Callable[..., object])


def takes(*names: str) -> Callable[[Call], Call]:
    """Name the query parameters of an API call. A call without this takes none."""

    def named(call: Call) -> Call:
        vars(call)["parameters"] = names
        return call

    return named


@web.middleware
async def known_parameters(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuse a call of the API that has a parameter which it does not take, has one twice, or has a body."""
    if request.path.startswith("/api/") and request.match_info.route.method != hdrs.METH_ANY:
        known = _taken(request)
        for name in request.query:
            if name not in known:
                raise failure(400, f"unknown parameter {name[:40]!r}, expected {', '.join(known) or 'none'}")
            if len(request.query.getall(name)) > 1:
                raise failure(400, f"parameter {name!r} is repeated, expected it once")
        if request.body_exists:
            raise failure(400, "the request has a body, expected all parameters in the query of its URL")
    return await handler(request)


def streams_in(request: web.Request) -> str:
    """The stream or pattern to which a call is limited, by its path or a parameter; "*" if it is about all."""
    named = request.query.get("stream") if "stream" in _taken(request) else ""
    return request.match_info.get("stream") or named or "*"


def _taken(request: web.Request) -> tuple[str, ...]:
    return getattr(request.match_info.handler, "parameters", ())
