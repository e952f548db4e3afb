"""Pages: serves the dashboard, the watch page and their files, and leads browsers there from wrong addresses.

All links and redirects are relative, because a proxy may show this node under a path that the node does not know.
"""

import re
from importlib.resources import files
from io import BytesIO
from pathlib import PurePath
from time import monotonic
from urllib.parse import quote

import segno
from aiohttp import hdrs, web

from mesh.gossip.bucket import TokenBucket
from mesh.net.clients.errors import OWN, Failure
from mesh.net.service import Service
from mesh.stream.catalog import APP

FILES = files("mesh.net") / "web"
TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
POLICY = (
    "default-src 'self'; img-src * blob: data:; media-src * blob:; connect-src * ws: wss:; "
    "base-uri 'self'; form-action 'none'; object-src 'none'"
)
"""Scripts and styles come only from this node. Pictures, media and answers come from any node, even a future one."""
WATCH_PAGE = "watch.html"
"""The only page that other sites may embed: it has no buttons for operators."""
MAX_QR = 1000
"""The longest text of a QR code, in bytes. Phones cannot read finer codes from a screen."""
QR_RATE = 5, 5
"""How many QR codes all clients together get per second, and at once. Each takes the event loop 2 to 20 ms."""
ENDING = r"(/index)?\.(m3u8|html)$"
"""What people add to the address of a page. Other suffixes may be part of a stream's name."""


class Pages(Service):
    """The routes of the web pages."""

    def __init__(self) -> None:
        self._codes = TokenBucket(*QR_RATE, 0.0)

    def routes(self) -> list[web.RouteDef]:
        """The routes of the pages and their files."""
        return [
            web.get("/", self.dashboard),
            web.get("/watch/{stream:.*}", self.watch),
            web.get("/static/qr.svg", self.qr_code),
            web.get("/static/{name}", self.static),
        ]

    async def dashboard(self, request: web.Request) -> web.Response:
        """Return the dashboard."""
        return _file(request, "index.html")

    async def watch(self, request: web.Request) -> web.Response:
        """Return the watch page, or redirect to it if the stream's name lacks the APP or has too many slashes."""
        stream = request.match_info["stream"]
        parts = _parts(stream)
        if len(parts) > 1 and "/".join(parts) == stream:
            return _file(request, WATCH_PAGE)
        return _redirect(request, [APP, *parts] if len(parts) == 1 else parts)

    async def qr_code(self, request: web.Request) -> web.Response:
        """Return the `text` in the query as a QR code."""
        text = request.query.get("text", "").encode(errors="replace")
        if not 0 < len(text) <= MAX_QR:
            raise Failure(400, f"text of {len(text)} bytes, expected 1 to {MAX_QR}")
        if not self._codes.take(monotonic()):
            raise Failure(429, f"too many QR codes, expected no more than {QR_RATE[0]} a second")
        picture = BytesIO()
        # To choose the best of the eight masks would take four times as long.
        segno.make_qr(text, mode="byte", mask=2).save(picture, kind="svg", light="white", omitsize=True)
        return web.Response(body=picture.getvalue(), content_type=TYPES[".svg"], headers=OWN)

    async def static(self, request: web.Request) -> web.Response:
        """Return a script, a style sheet or a picture."""
        return _file(request, request.match_info["name"])


def directions(request: web.Request) -> web.Response | None:
    """The redirect for a path that names no page and no stream; None if the client is not a browser."""
    if "text/html" not in request.headers.get(hdrs.ACCEPT, ""):
        return None
    parts = _parts(request.path)
    return _redirect(request, [APP, *parts] if "token" in request.query and len(parts) == 1 else parts)


def _redirect(request: web.Request, parts: list[str]) -> web.Response:
    """A redirect to the watch page of the stream whose name has these parts; to the dashboard if they are too few."""
    query = request.rel_url.raw_query_string
    page = f"watch/{quote('/'.join(parts))}{query and '?'}{query}" if len(parts) > 1 else ""
    return web.Response(status=302, headers={hdrs.LOCATION: _root(request) + page, hdrs.CACHE_CONTROL: "no-store"})


def _file(request: web.Request, name: str) -> web.Response:
    """The file with this name, with `{root}` in a page replaced. Raises an HTTP error if there is none."""
    file, kind = next((file for file in FILES.iterdir() if file.name == name), None), TYPES.get(PurePath(name).suffix)
    if file is None or kind is None:
        raise Failure(404, f"no page {name[:100]}")
    text = file.read_text("utf-8")
    headers = {
        "Cache-Control": "no-cache",
        "Content-Security-Policy": POLICY if name == WATCH_PAGE else f"{POLICY}; frame-ancestors 'self'",
        "X-Content-Type-Options": "nosniff",
    }
    text = text.replace("{root}", _root(request)) if kind == "text/html" else text
    return web.Response(text=text, content_type=kind, headers=headers)


def _root(request: web.Request) -> str:
    """The relative URL of the dashboard."""
    return "../" * (request.rel_url.raw_path.count("/") - 1) or "./"


def _parts(path: str) -> list[str]:
    """The parts of the stream's name in a path."""
    return [part for part in re.sub(ENDING, "", path).split("/") if part.strip(".")]
