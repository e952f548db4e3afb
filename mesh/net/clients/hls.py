"""HLS over HTTP: serves playlists, segments and parts.

The first playlist chooses the node for a player, and opens its session. All URLs in it are relative and the same on
every node, so the player can ask any node next, and any cache can store the files.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from hashlib import blake2b
from typing import NamedTuple
from urllib.parse import quote, urlencode

from aiohttp import hdrs, web

from mesh.balance.request import Action
from mesh.control.url import node_url, reaches
from mesh.errors import StreamError
from mesh.formats.hls import HLS
from mesh.gossip.member import Status
from mesh.hls.playlist import multivariant_playlist
from mesh.hls.steering import steering_manifest, steering_tag
from mesh.hls.window import Window
from mesh.net.clients.entrance import FORWARDED, Entrance, token_of
from mesh.net.clients.errors import CORS, OWN, failure, refusals, stream_key
from mesh.net.clients.fanout import Fanout
from mesh.net.clients.session import Session, Sessions
from mesh.net.live.hls import HlsLog
from mesh.net.live.packager import Packager
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.peers.files import HELD, Files
from mesh.net.until import until
from mesh.stream.catalog import FOLDER

PLAYLIST = "live.m3u8"
"""The media playlist, in the folder of a stream's files."""
STEERING = "steering"
"""The steering manifest, in the same folder."""
FILE = re.compile(r"[0-9a-f]{16}(-[0-9]{1,15}(\.[0-9]{1,5})?\.m4s|\.mp4)")
"""The names of segments, parts and initialization segments."""
EXPIRES_S = 30.0
"""Seconds without a request for a playlist after which a player has left."""
BEGIN_S = 15.0
"""Seconds that the first playlist waits for the first segment."""
KEPT = CORS | {hdrs.CACHE_CONTROL: "public, max-age=31536000, immutable"}
"""Headers of files, whose names always stand for the same bytes."""
CURRENT = CORS | {hdrs.CACHE_CONTROL: "public, max-age=0, s-maxage=1"}
"""Headers of a playlist: players that wait for a part behind a cache share one answer, which is valid for 1 s."""
AHEAD = 2
"""Segments after the last one that a player may wait for (RFC 8216bis, 6.2.5.2)."""


class BlockedRequest(NamedTuple):
    """The segment or part that a playlist must contain before it is sent."""

    segment: int
    part: int | None
    """None for the whole segment."""

    def over(self, window: Window) -> bool:
        """Whether the playlist contains it."""
        last = window.segments[-1]
        if last.number != self.segment or last.whole:
            return last.number >= self.segment
        return self.part is not None and len(last.parts) > self.part

    def vain(self, window: Window) -> bool:
        """Whether it is too far ahead to wait for."""
        last = window.segments[-1]
        return self.segment > last.number - (not last.whole) + AHEAD


class Playlists:
    """The HTTP routes for HLS."""

    def __init__(
        self,
        streams: Streams,
        sessions: Sessions,
        fanout: Fanout,
        entrance: Entrance,
        packager: Packager,
        files: Files,
    ) -> None:
        """`fanout` counts the bytes that players get."""
        self._streams = streams
        self._sessions = sessions
        self._fanout = fanout
        self._entrance = entrance
        self._packager = packager
        self._files = files
        self._ids: dict[str, str] = {}
        """The newest session of each client address and program, because the URLs of files contain no session."""

    def routes(self) -> list[web.RouteDef]:
        """The routes for the HTTP application."""
        folder = f"/{{key:.+}}{FOLDER}"
        return [
            web.get(f"{folder}/{PLAYLIST}", self.playlist),
            web.get(f"{folder}/{STEERING}", self.steering),
            web.get(f"{folder}/{{name:[^/]+}}", self.file),
        ]

    async def first(self, request: web.Request, session: Session, stream: Stream) -> web.Response:
        """Return the first playlist, which names the media playlist."""
        session.close = partial(self._sessions.end, session)
        hls = self._packager.open(stream)
        window = await self._begun(hls)
        cached = any(header in request.headers for header in FORWARDED)
        own = {"sid": "" if cached else session.id, "token": self._sessions.ticket(session)}
        query = urlencode({name: value for name, value in own.items() if value})
        uri = f"{quote(stream.key.rpartition('/')[2])}{FOLDER}/{PLAYLIST}{'?' * bool(query)}{query}"
        steering, pathway = "", self._streams.tables.display_name(self._streams.tables.me)
        urls = self._urls(request, f"{quote(stream.key)}{FOLDER}/{STEERING}?pathway={pathway}&{query}")
        others = [url for name, url in urls.items() if name != pathway]
        if request.query.get("steering") == "1" and others and not cached:
            # If the node that serves the player dies, only another one can tell the player where to continue.
            steering = steering_tag(others[int(session.id, 16) % len(others)], pathway)
        text = multivariant_playlist(window, uri, steering, pathway)
        return web.Response(text=text, content_type=HLS.content_type, headers=OWN)

    async def playlist(self, request: web.Request) -> web.Response:
        """Return the media playlist, as soon as it contains the part that the player waits for."""
        key = stream_key(request.match_info["key"])
        with refusals():
            wait = _wait(request.query)
        hls = await self._heard(request, key)
        window = await self._begun(hls)
        if wait:
            if wait.vain(window):
                last = window.segments[-1]
                raise failure(400, f"segment {wait.segment} of {key}, whose last is {last.number}")
            await until(lambda: hls.ended or wait.over(hls.window or window), window.target_ms / 1000, hls)
        skip = request.query.get("_HLS_skip") in ("YES", "v2")
        return web.Response(body=hls.playlist(skip), content_type=HLS.content_type, headers=CURRENT)

    async def steering(self, request: web.Request) -> web.Response:
        """Tell a player, which another node serves, at which nodes it can find the stream."""
        key, query, tables = stream_key(request.match_info["key"]), request.query, self._streams.tables
        own = urlencode({name: query[name] for name in ("sid", "token") if name in query})
        urls = self._urls(request, f"{quote(key)}{FOLDER}/{PLAYLIST}?{own}")
        serving = query.get("_HLS_pathway", "").strip('"') or query.get("pathway", "")
        with refusals():
            session = self._entrance.session(request, key, Action.PLAY, HLS.name, self._streams, EXPIRES_S)
            placed = self._streams.balance.elsewhere(session.request)
        best = tables.display_name(placed.node if placed else tables.me)
        first = [name for name in (serving, best) if name in urls]
        text = steering_manifest(urls, first, query.get("pathway", ""))
        return web.Response(text=text, content_type="application/json", headers=OWN)

    def _urls(self, request: web.Request, path: str) -> dict[str, str]:
        """The URL of this path at each node that can serve the client, by the name of the node."""
        tables, way = self._streams.tables, self._entrance.way(request)
        able = [member for member in tables.members.values() if member.status is Status.ALIVE]
        return {
            tables.display_name(member.id): f"{node_url(member, HLS.scheme, tables, way)}/{path}"
            for member in able
            if member.id == tables.me or reaches(member, tables, way)
        }

    async def file(self, request: web.Request) -> web.Response:
        """Return an initialization segment, a segment or a part."""
        key, name = stream_key(request.match_info["key"]), request.match_info["name"]
        if not FILE.fullmatch(name):
            raise failure(404, f"{key} has no {name[:40]}")
        hls = self._packager.get(key)
        if hls and hls.hint == name:
            await until(lambda: hls.ended or hls.hint != name, BEGIN_S, hls)
            if hls.window and (now := hls.window.renamed(name)) != name:
                raise web.HTTPFound(now, headers=OWN)
        data = hls.shelf.get(name) if hls else None
        if data is None and (hls is None or hls.shelf.knows(name)) and request.headers.get(hdrs.CACHE_CONTROL) != HELD:
            data = await self._files.fetch(key, name)
            if data and hls:
                hls.put(name, data)
        if data is None:
            raise failure(404, f"{key} has no {name} now")
        self._fanout.sent += len(data)
        if session := self._sessions.get(self._ids.get(_source(request, key), "")):
            session.touch(len(data))
        return web.Response(body=data, content_type="video/mp4", headers=KEPT)

    async def _heard(self, request: web.Request, key: str) -> HlsLog:
        """The HLS stream for a request. Opens a session if another node or a cache has served the player so far."""
        sid = request.query.get("sid", "")
        id = sid if re.fullmatch("[0-9a-f]{16}", sid) else _source(request, key, token_of(request))
        hls, session = self._packager.find(key), self._sessions.get(id)
        if session and (session.stream, session.protocol) != (key, HLS.name):
            raise failure(403, f"sid={sid} is no player of {key}")
        if session is None:
            with refusals():
                session = self._entrance.session(request, key, Action.PLAY, HLS.name, self._streams, EXPIRES_S)
                session.id, session.request = id, replace(session.request, redirect=False)
                session.close = partial(self._sessions.end, session)
                if hls and hls.ended:
                    self._sessions.admit(session)
                    return hls
                self._move(request, session)
                await self._streams.play(session)
            hls = self._packager.find(key)
            self._ids = {source: id for source, id in self._ids.items() if self._sessions.get(id)}
        self._ids[_source(request, key)] = id
        self._move(request, session)
        session.touch()
        if hls is None:
            raise failure(404, f"{key} has ended")
        return hls

    def _move(self, request: web.Request, session: Session) -> None:
        """Redirect a player if this node is draining; the other node has the same playlist."""
        balance = self._streams.balance
        if balance.leaving and (placed := balance.onward(replace(session.request, redirect=True))):
            self._sessions.end(session, "the node is draining")
            tables = self._streams.tables
            node = node_url(tables.members[placed.node], HLS.scheme, tables, self._entrance.way(request))
            raise web.HTTPFound(f"{node}{request.rel_url}", headers=OWN)

    async def _begun(self, hls: HlsLog) -> Window:
        """Wait for the first segment, and return the playlist's window."""
        await until(lambda: hls.ended or bool(hls.refused) or hls.playable, BEGIN_S, hls)
        if hls.refused:
            raise failure(415, f"the stream has {hls.refused}, which HLS does not carry")
        if not hls.playable or hls.window is None:
            raise failure(404, f"the stream has had no segment for {BEGIN_S:g} s")
        return hls.window


def _wait(query: Mapping[str, str]) -> BlockedRequest | None:
    """The segment or part for which a query asks the node to wait. Raises `StreamError` if it is invalid."""
    segment, part = query.get("_HLS_msn", ""), query.get("_HLS_part", "")
    if not segment and not part:
        return None
    if not re.fullmatch(r"\d{1,15}", segment, re.ASCII) or not re.fullmatch(r"\d{0,4}", part, re.ASCII):
        raise StreamError(
            f"_HLS_msn={segment[:20]}&_HLS_part={part[:20]}, expected the numbers of a segment and a part"
        )
    return BlockedRequest(int(segment), int(part) if part else None)


def _source(request: web.Request, key: str, token: str = "") -> str:
    """An id for the player or cache that sends a request, from its address, program and token."""
    source = f"{request.remote} {request.headers.get(hdrs.USER_AGENT, '')} {key} {token}"
    return blake2b(source.encode(errors="replace"), digest_size=8).hexdigest()
