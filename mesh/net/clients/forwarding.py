"""Forwarding: reads what HTTP proxies say about a request, in all common spellings."""

from aiohttp import HttpVersion11, hdrs, web

from mesh.config import Address
from mesh.net.addresses import parse_ip

NAMING = "X-Real-IP", "CF-Connecting-IP", "True-Client-IP"
"""Headers with one address, that of the client."""
SIGNS = hdrs.FORWARDED, hdrs.X_FORWARDED_FOR, hdrs.X_FORWARDED_PROTO, hdrs.X_FORWARDED_HOST, hdrs.VIA, *NAMING
"""Headers that proxies add."""


def shows_proxy(request: web.Request) -> bool:
    """Whether a request has a header that proxies add."""
    return any(name in request.headers for name in SIGNS)


def may_be_proxied(request: web.Request) -> bool:
    """Like `shows_proxy`, and also for nginx, which adds no header unless it is told to, but then uses HTTP/1.0."""
    return request.version < HttpVersion11 or shows_proxy(request)


def paths(request: web.Request) -> list[list[str]]:
    """The addresses from the client to the last proxy but one, by each header that has any; the most usual is first.

    An address is "" if it is hidden or invalid.
    """
    lists = [_items(request, hdrs.X_FORWARDED_FOR), [it.get("for", "") for it in request.forwarded]]
    lists += [_items(request, name) for name in NAMING]
    return [[*map(_address, hops)] for hops in lists if any(hops)]


def is_secure(request: web.Request) -> bool:
    """Whether the client uses TLS with the first proxy."""
    schemes = _items(request, hdrs.X_FORWARDED_PROTO) or [it.get("proto", "") for it in request.forwarded]
    return bool(schemes) and schemes[0].lower() in ("https", "wss")


def _items(request: web.Request, name: str) -> list[str]:
    return [item.strip() for item in ",".join(request.headers.getall(name, ())).split(",") if item.strip()]


def _address(hop: str) -> str:
    """An address without its brackets and its port, which Azure and RFC 7239 add."""
    hop = hop.partition("%")[0][:64]
    try:
        return str(parse_ip(hop) or parse_ip(Address.parse(hop, 0).host) or "")
    except ValueError:
        return ""
