"""HLS over HTTP: serves playlists, segments and parts.

The first playlist chooses the node for a player, and opens its session. All URLs in it are relative and the same on
every node, so the player can ask any node next, and any cache can store the files.
"""

import gzip
import re
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import replace
from email.utils import formatdate
from functools import lru_cache, partial
from time import time
from typing import NamedTuple
from urllib.parse import quote, urlencode

from aiohttp import hdrs, web

from mesh.balance.request import Action
from mesh.control.url import node_url, reaches, redirect_target
from mesh.errors import StreamError
from mesh.formats.hls import BROWSERS, HLS
from mesh.gossip.member import Status
from mesh.hls.cache import File
from mesh.hls.playlist import YOUNG, multivariant_playlist
from mesh.hls.reload import BlockedRequest, awaited
from mesh.hls.steering import steering_manifest, steering_tag
from mesh.hls.window import Window
from mesh.net.clients.errors import CORS, OWN, Failure, require_track, stream_key
from mesh.net.clients.forwarding import shows_proxy
from mesh.net.clients.hls.packager import Packager
from mesh.net.clients.hls.sessions import Credentials, Device, HlsSessions
from mesh.net.clients.hls.stream import Edition, HlsStream
from mesh.net.clients.http_server import Reply, offer
from mesh.net.clients.http_sessions import HttpSessions, authorization_of, greeting_of
from mesh.net.clients.pages import directions
from mesh.net.clients.query import wait_s
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.service import Service
from mesh.net.sessions.session import Session, Sessions
from mesh.net.until import until
from mesh.stream.catalog import FOLDER

PLAYLIST = "live.m3u8"
"""The media playlist, in the folder of a stream's files."""
STEERING = "steering"
"""The steering manifest, in the same folder."""
FILE = re.compile(r"[0-9a-f]{16}(-[0-9]{1,15}(\.[0-9]{1,5})?\.m4s|\.mp4)")
"""The names of segments, parts and initialization segments."""
PLAIN_TARGET = re.compile(rb"([\w.-]+)(?:\?(\w+=[\w.-]*(?:&\w+=[\w.-]*)*))?")
"""A name and a query that need no decoding."""
MAX_PLAIN = 768
"""The longest target that can take the shortcut, in bytes. The newest ones are kept."""
SKIP = "YES", "v2"
"""The values of `_HLS_skip` that ask for a delta update."""
EXPIRES_S = 30.0
"""Seconds without a request for a playlist after which a player has left."""
BEGIN_S = 15.0
"""Seconds that the first playlist waits for the first segment."""
KEPT = CORS | {
    hdrs.CONTENT_TYPE: "video/mp4",
    hdrs.CACHE_CONTROL: "public, max-age=31536000, immutable",
    hdrs.ACCEPT_RANGES: "bytes",
}
"""Headers of files, whose names always stand for the same bytes."""
PLAYLIST_TYPE = {hdrs.CONTENT_TYPE: HLS.content_type, hdrs.VARY: hdrs.ACCEPT_ENCODING}
CURRENT = CORS | PLAYLIST_TYPE | {hdrs.CACHE_CONTROL: "public, max-age=0, s-maxage=1"}
"""Headers of a playlist: players that wait for a part behind a cache share one answer, which is valid for 1 s."""
PROTECTED = OWN | PLAYLIST_TYPE
"""Headers of a playlist that not every client may get."""
DIRECTIVES = "_HLS_", "CMCD", "sid", "token", "muted", "undated"
"""The beginnings of the names that this node and players put into the query of a media playlist."""
GZIPPED = {hdrs.CONTENT_ENCODING: "gzip"}
TAKES_GZIP = re.compile(r"\bgzip\b(?!\s*;\s*q=0(\.0*)?(?![.\d]))", re.IGNORECASE)


class Browser(NamedTuple):
    """What the request for a first playlist shows of a browser. Browsers need what other players do not."""

    any: bool
    native: bool
    """Whether it is Chromium's own player, which alone asks for a range of a playlist."""
    picky: bool
    """Whether it would refuse a stream for its sound, and has not asked for all tracks."""

    @classmethod
    def of(cls, request: web.Request) -> "Browser":
        """The browser that has sent this request; all is false for other programs."""
        agent = request.headers.get(hdrs.USER_AGENT, "")
        browser, picky = agent.startswith("Mozilla/"), any(f"{name}/" in agent for name in BROWSERS)
        return cls(browser, browser and hdrs.RANGE in request.headers, picky and not request.query.get("tracks"))


class HlsRoutes(Service):
    """The HTTP routes for HLS."""

    def __init__(self, streams: Streams, sessions: Sessions, http_sessions: HttpSessions, packager: Packager) -> None:
        self._streams = streams
        self._sessions = sessions
        self._http_sessions = http_sessions
        self._packager = packager
        self._viewers = HlsSessions(sessions)

    def routes(self) -> list[web.RouteDef]:
        """The routes for the HTTP application."""
        folder = f"/{{key:.+}}{FOLDER}"
        return [
            web.get(f"{folder}/{PLAYLIST}", self.playlist),
            web.get(f"{folder}/{STEERING}", self.steering),
            web.get(f"{folder}/{{name:[^/]+}}", self.file),
            web.get(f"/{{key:.+}}{HLS.suffix}", self.first),
        ]

    async def first(self, request: web.Request) -> web.Response:
        """Return the first playlist, which names the media playlist, or redirect the player to another node."""
        key = request.match_info["key"]
        if key.endswith("/index") and (page := directions(request)) is not None:  # as in the addresses of MediaMTX
            return page
        session = self._session(request, stream_key(key))
        with self._http_sessions.redirecting(request, session), ExitStack() as ending:
            if request.method == hdrs.METH_HEAD:
                await self._streams.find(session, wait_s(request.query))
                return web.Response(headers=PROTECTED)
            cursor = ending.enter_context(await self._streams.reading(session, wait_s(request.query)))
            response = await self._multivariant(request, session, cursor.stream)
            ending.pop_all()  # the session ends when the player no longer asks for playlists
            return response

    async def _multivariant(self, request: web.Request, session: Session, stream: Stream) -> web.Response:
        await require_track(stream, HLS)
        hls = self._hls(stream.key)
        browser, window = Browser.of(request), await self._begun(hls)
        if browser.native:
            await until(lambda: hls.ended or hls.segments >= YOUNG, YOUNG * window.target_ms / 1000, hls)
            window = hls.window or window
            session.touch()
        proxied = shows_proxy(request)
        self._sessions.check_bans(stream.key, session.address)
        shared = proxied and self._sessions.is_open(stream.key)
        own = {"sid": "" if shared else session.id, "token": self._sessions.ticket(session)}
        device = self._device(request, stream.key)
        self._viewers.add(_credentials(device, own, own["token"], self._sessions.is_open(stream.key)), session)
        if browser.picky and window.inits[-1].muted is not window.inits[-1]:
            window, own["muted"] = window.muted, "1"
        own["undated"] = "1" * browser.native
        query = urlencode({name: value for name, value in own.items() if value})
        uri = f"{quote(stream.key.rpartition('/')[2])}{FOLDER}/{PLAYLIST}{'?' * bool(query)}{query}"
        steering, pathway = "", self._streams.tables.display_name(self._streams.tables.me)
        folders, uris = self._urls(request, f"{quote(stream.key)}{FOLDER}"), {pathway: uri}
        others = [name for name in folders if name != pathway]
        if request.query.get("steering") == "1" and others and not proxied:
            # If the node that serves the player dies, only another one can tell the player where to continue.
            other = others[int(session.id, 16) % len(others)]
            steering = steering_tag(f"{folders[other]}/{STEERING}?pathway={pathway}&second={other}&{query}", pathway)
            uris[other] = f"{folders[other]}/{PLAYLIST}?{query}"
        text = multivariant_playlist(window, uris, steering, browser.any).encode()
        if _takes_gzip(request):
            return web.Response(body=gzip.compress(text, mtime=0), headers=PROTECTED | GZIPPED)
        return web.Response(body=text, headers=PROTECTED)

    async def playlist(self, request: web.Request) -> web.Response:
        """Return the media playlist, as soon as it contains the part that the player waits for."""
        key = stream_key(request.match_info["key"])
        wait = awaited(request.query.get("_HLS_msn", ""), request.query.get("_HLS_part", ""))
        if request.method == hdrs.METH_HEAD:
            await self._streams.find(self._continuing(request, key))
            return web.Response(headers=_headers(self._sessions.is_open(key), False))
        device, token = self._device(request, key), greeting_of(request).token
        credentials = _credentials(device, request.query, token, self._sessions.is_open(key))
        hls = await self._heard(request, credentials)
        window = await self._begun(hls)
        if wait:
            if wait.too_far_ahead(window):
                last = window.segments[-1]
                raise Failure(400, f"segment {wait.segment} of {key}, whose last is {last.number}")
            # After the timeout, a player gets the playlist as it is and asks again, however long the publisher is away.
            await until(lambda: hls.ended or wait.satisfied(hls.window or window), window.target_ms / 1000, hls)
        if not self._viewers.touch(credentials):  # an operator may have ended its session meanwhile
            self._sessions.check(self._continuing(request, key))
        self._offer(request, key)
        edition = _edition(request.query, _takes_gzip(request))
        return web.Response(body=hls.playlist(edition), headers=_headers(self._sessions.is_open(key), edition.gzipped))

    async def steering(self, request: web.Request) -> web.Response:
        """Tell a player, which another node serves, at which nodes it can find the stream."""
        key, query, tables = stream_key(request.match_info["key"]), request.query, self._streams.tables
        own = urlencode({name: query[name] for name in ("sid", "token", "muted", "undated") if name in query})
        urls = self._urls(request, f"{quote(key)}{FOLDER}/{PLAYLIST}?{own}")
        serving = query.get("_HLS_pathway", "").strip('"') or query.get("pathway", "")
        session = self._session(request, key)
        session.continuing = True
        self._sessions.check(session)
        # A backend is not asked every few seconds, so the client must not learn whether the stream exists.
        known = self._sessions.is_open(key) or session.ticketed
        placed = self._streams.balance.elsewhere(session.request) if known else None
        best = tables.display_name(placed.node if placed else tables.me)
        first = [name for name in (serving, best) if name in urls]
        text = steering_manifest(urls, first, (query.get("pathway", ""), query.get("second", "")))
        return web.Response(text=text, content_type="application/json", headers=OWN)

    def _urls(self, request: web.Request, path: str) -> dict[str, str]:
        """The URL of this path at each node that can serve the client, by the name of the node."""
        tables, way = self._streams.tables, self._http_sessions.way(request)
        able = [member for member in tables.members.values() if member.status is Status.ALIVE]
        return {
            tables.display_name(member.id): f"{node_url(member, HLS.scheme, tables, way)}/{path}"
            for member in able
            if member.id == tables.me or reaches(member, tables, way)
        }

    async def file(self, request: web.Request) -> web.Response:
        """Return an initialization segment, a segment or a part. To know its name proves that a client was admitted."""
        key, name = stream_key(request.match_info["key"]), request.match_info["name"]
        if not FILE.fullmatch(name):
            raise Failure(404, f"{key} has no {name[:40]}")
        device = self._device(request, key)
        data = await self._found(device, name)
        self._sessions.check_bans(key, device.address)
        if data is None:
            raise Failure(404, f"{key} has no {name} now")
        status, headers = 200, KEPT
        if wanted := _range(request, len(data)):
            status, headers = 206, KEPT | {hdrs.CONTENT_RANGE: f"bytes {wanted[0]}-{wanted[-1]}/{len(data)}"}
            data = memoryview(data)[wanted.start : wanted.stop]
        if request.method == hdrs.METH_GET:
            self._count(device, len(data))
        self._offer(request, key)
        return web.Response(status=status, body=data, headers=headers)

    async def _found(self, device: Device, name: str) -> File | None:
        """A file, as soon as it is made or fetched; None if there is none. Raises `StreamError`."""
        key, hls = device.stream, self._packager.get(device.stream)
        self._sessions.check_bans(key, device.address)
        if hls and hls.hint == name:
            await until(lambda: hls.ended or hls.hint != name, BEGIN_S, hls)
            if hls.window and (now := hls.window.renamed(name)) != name:
                raise web.HTTPFound(now, headers=OWN)
        data = hls.cache.get(name) if hls else None
        if data is None and (hls is None or hls.ended):
            self._sessions.count_join(device.address)
        return data or await self._packager.fetch(key, name)

    def _count(self, device: Device, size: int) -> None:
        self._streams.count(size)
        self._viewers.count(device, size)

    def _offer(self, request: web.Request, key: str) -> None:
        if hdrs.RANGE not in request.headers:
            folder = request.rel_url.raw_path.rpartition("/")[0].encode(errors="replace") + b"/"
            sender = self._device(request, key), authorization_of(request), _takes_gzip(request)
            offer(request, partial(self._shortcut, folder, *sender))

    def _shortcut(
        self, folder: bytes, device: Device, token: str, gzipped: bool, target: bytes
    ) -> Reply | HlsStream | None:
        """Answer like `playlist` and `file` if the status is sure to be 200; see `mesh.net.clients.http_server`."""
        asked = _plain(folder, target, gzipped) if len(target) <= MAX_PLAIN and target.count(b"&") < 8 else None
        if not asked or not (hls := self._packager.get(device.stream)) or hls.ended:
            return None
        name, query, wait, edition = asked
        if name == PLAYLIST:
            public = self._sessions.is_open(device.stream)
            admitted = self._viewers.touch(_credentials(device, query, query.get("token") or token, public))
            return _playlist(hls, wait, edition, public) if admitted and not self._streams.balance.leaving else None
        if self._sessions.is_banned(device.stream, device.address):
            return None
        if (data := hls.cache.get(name)) is None:
            return hls if name == hls.hint else None
        self._count(device, len(data))
        return _head(None, False, len(data), int(time())), data

    async def _heard(self, request: web.Request, credentials: Credentials) -> HlsStream:
        """The HLS stream for a request. Opens a session if another node or a cache has served the player so far."""
        key = credentials.device.stream
        if not self._elsewhere(key) and (session := self._viewers.touch(credentials)):
            self._move(request, session)
        else:
            self._viewers.add(credentials, await self._continued(request, key))
            self._viewers.touch(credentials)
        return self._hls(key)

    def _hls(self, key: str) -> HlsStream:
        if (hls := self._packager.find(key)) is None:
            raise Failure(404, f"{key} has ended")
        return hls

    def _session(self, request: web.Request, key: str) -> Session:
        return self._http_sessions.session(request, key, Action.PLAY, HLS.name, self._streams, EXPIRES_S)

    def _continuing(self, request: web.Request, key: str) -> Session:
        """The session of a player that has its first playlist already, and so stays at this node."""
        session = self._session(request, key)
        session.continuing, session.request = True, replace(session.request, redirect=False)
        return session

    async def _continued(self, request: web.Request, key: str) -> Session:
        """Open a session for a request for the media playlist. Raises `StreamError`."""
        session = self._continuing(request, key)
        if self._streams.get(key) is None and self._packager.get(key) and not self._elsewhere(key):
            await self._streams.replay(session)
        else:
            self._move(request, session)
            await self._streams.reading(session)
        return session

    def _elsewhere(self, key: str) -> bool:
        """Whether a stream has a leader, but this node does not hold it. A leftover playlist does not count."""
        return self._streams.get(key) is None and self._streams.tables.leader(key) is not None

    def _device(self, request: web.Request, key: str) -> Device:
        agent = request.headers.get(hdrs.USER_AGENT, "")[:200]
        return Device(key, self._http_sessions.address_of(request), agent, self._http_sessions.doubt(request))

    def _move(self, request: web.Request, session: Session) -> None:
        """Redirect a player if this node is draining; the other node has the same playlist."""
        balance = self._streams.balance
        if balance.leaving and (placed := balance.onward(replace(session.request, redirect=True))):
            self._sessions.end(session, "the node is draining")
            tables, way = self._streams.tables, self._http_sessions.way(request)
            node = node_url(redirect_target(tables.members[placed.node], way), HLS.scheme, tables, way)
            raise web.HTTPFound(f"{node}{request.rel_url}", headers=OWN)

    async def _begun(self, hls: HlsStream) -> Window:
        """Wait for the first segment, and return the playlist's window."""
        if not hls.playable and (stream := self._streams.get(hls.log.key)):
            await require_track(stream, HLS)
        await until(lambda: hls.ended or hls.playable, BEGIN_S, hls)
        if not hls.playable or hls.window is None:
            raise Failure(404, f"the stream has had no segment for {BEGIN_S:g} s")
        return hls.window


def _credentials(device: Device, query: Mapping[str, str], token: str, public: bool) -> Credentials:
    more = None if public else urlencode([pair for pair in query.items() if not pair[0].startswith(DIRECTIVES)])
    return Credentials(device, query.get("sid", ""), token, more)


def _headers(public: bool, gzipped: bool) -> dict[str, str]:
    """The headers of a media playlist."""
    return (CURRENT if public else PROTECTED) | (GZIPPED if gzipped else {})


def _edition(query: Mapping[str, str], gzipped: bool) -> Edition:
    return Edition(query.get("_HLS_skip") in SKIP, bool(query.get("muted")), bool(query.get("undated")), gzipped)


def _takes_gzip(request: web.Request) -> bool:
    return TAKES_GZIP.search(request.headers.get(hdrs.ACCEPT_ENCODING, "")) is not None


def _range(request: web.Request, size: int) -> range | None:
    """The bytes of a file that a request asks for; None for all. Raises an HTTP error if they are beyond its end.

    Several ranges, invalid ones and conditional ones get the whole file (RFC 9110, 14.2 and 13.1.5).
    """
    try:
        wanted = request.http_range
    except ValueError:
        return None
    if wanted.start is None or hdrs.IF_RANGE in request.headers:
        return None
    if wanted.start >= size or request.headers[hdrs.RANGE] == "bytes=-0":
        error = Failure(416, f"bytes from {wanted.start} on, of a file with {size}")
        error.headers[hdrs.CONTENT_RANGE] = f"bytes */{size}"
        raise error
    return range(size)[wanted]


@lru_cache(2048)
def _plain(
    folder: bytes, target: bytes, gzipped: bool
) -> tuple[str, dict[str, str], BlockedRequest | None, Edition] | None:
    """The name, query, awaited part and edition of a target in this folder; None unless plain and valid."""
    if not target.startswith(folder) or not (match := PLAIN_TARGET.fullmatch(target, len(folder))):
        return None
    pairs = match[2].decode().split("&") if match[2] else []
    query = dict([pair.split("=") for pair in reversed(pairs)])  # of equal names, aiohttp takes the first too
    try:
        wait = awaited(query.get("_HLS_msn", ""), query.get("_HLS_part", ""))
    except StreamError:
        return None
    return match[1].decode(), query, wait, _edition(query, gzipped)


def _playlist(hls: HlsStream, wait: BlockedRequest | None, edition: Edition, public: bool) -> Reply | HlsStream | None:
    window = hls.window
    if window is None or not hls.playable:
        return None
    if wait and not wait.satisfied(window):
        return None if wait.too_far_ahead(window) else hls
    text = hls.playlist(edition)
    return _head(public, edition.gzipped, len(text), int(time())), text


@lru_cache(1024)
def _head(public: bool | None, gzipped: bool, size: int, second: int) -> bytes:
    """The head of a response with a playlist or, if `public` is None, a file. It is made once for all players."""
    own = {hdrs.CONTENT_LENGTH: str(size), hdrs.DATE: formatdate(second, usegmt=True)}
    headers = KEPT if public is None else _headers(public, gzipped)
    lines = [f"{name}: {value}" for name, value in (headers | own).items()]
    return "\r\n".join(["HTTP/1.1 200 OK", *lines, "", ""]).encode()
