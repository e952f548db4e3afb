"""HTTP: serves players and publishers over HTTP and WebSocket; the API is in `mesh.net.admin.api`.

aiohttp parses requests and speaks WebSocket. Then the fan-out gets a player's socket, and sends everything from there
on, including the head of the response. aiohttp still reads from WebSocket clients. Other players have nothing more to
send; the socket reader reads their sockets only to notice when they disconnect.
"""

import asyncio
import logging
import re
import socket
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from math import inf
from time import monotonic
from typing import Any, cast

import aiohttp
from aiohttp import WSMsgType, hdrs, web
from aiohttp.http import HttpProcessingError

from mesh.access.token import is_jwt
from mesh.balance.placement import Redirect
from mesh.balance.request import Action
from mesh.control.url import ClientPath, redirect_target, stream_url
from mesh.errors import MediaError, StreamNotFound
from mesh.formats import FORMATS
from mesh.formats.flv import FLV
from mesh.formats.format import Muxer
from mesh.formats.hls import HLS
from mesh.formats.websocket import NORMAL_CLOSURE
from mesh.gossip.bucket import TokenBucket
from mesh.leadership.publication import Publication
from mesh.media import flv
from mesh.media.frame import AccessPoint
from mesh.net.clients.connection import CHATTER, CHATTERS, Connection
from mesh.net.clients.errors import CORS, PREFLIGHT, failure, refusals, require_track, stream_key
from mesh.net.clients.hls.routes import EXPIRES_S, HlsRoutes
from mesh.net.clients.http_server import Runner
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.clients.pages import directions
from mesh.net.clients.query import variant, wait_s
from mesh.net.clients.reader import SocketReader
from mesh.net.clients.tls import Tls
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.player import Player
from mesh.net.sessions.quota import Quotas
from mesh.net.sessions.session import Session, Sessions
from mesh.stream import resume
from mesh.stream.muxed import MuxedStream

logger = logging.getLogger("mesh.http")

IDLE_S = 75.0
"""Seconds without a request after which a connection is closed."""
LINGER_S = 1.0
"""Seconds in which a refused client that still sends can read the reason."""
STOP_S = 0.75
"""Seconds that the node waits at its end for clients that do not read their response; aiohttp does so twice."""
MAX_MESSAGE = 1024
"""Longest WebSocket message from a player, in bytes."""
LIVE = CORS | {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
"""Headers of a live stream. Without X-Accel-Buffering, nginx stores minutes of it for slow players."""
REDIRECT = CORS | {hdrs.CACHE_CONTROL: "no-store"}
PUBLICATION = web.RequestKey("publication", tuple[Session, Publication])
PLAYED = {(each.scheme, each.suffix): each for each in FORMATS.values() if each.suffix}
CONTAINERS = {suffix for _, suffix in PLAYED} | {".mkv"}
"""Suffixes of a path that are not part of the stream's name. Matroska is among them, for a clear refusal."""
PONG = b"\x8a"


class DisconnectWatcher:
    """Reads a player's socket for the socket reader, only to notice when the player disconnects."""

    def __init__(self, fanout: Fanout, player: Player) -> None:
        self._fanout = fanout
        self._player = player
        self._chatter = TokenBucket(*CHATTER, monotonic())

    def receive(self, data: memoryview) -> None:
        """Ignore the data, unless it is much."""
        if not self._chatter.take(monotonic(), len(data)):
            self.close(CHATTERS)

    def close(self, reason: str) -> None:
        """Remove the player, which has disconnected."""
        self._fanout.remove(self._player, reason)


class ServerLog(logging.LoggerAdapter[logging.Logger]):
    """The logger for aiohttp: invalid requests are logged in one line, and clients that disconnected not at all."""

    def exception(self, msg: object, *args: Any, exc_info: Any = True, **more: Any) -> None:
        if isinstance(exc_info, HttpProcessingError):
            problem = re.split(r"""\bb['"]|bytearray""", exc_info.message)[0]  # what it quotes may hold a token
            self.warning("%s closed: %s", *args, " ".join(problem.split()).rstrip(":"))
        elif not isinstance(exc_info, aiohttp.ClientConnectionResetError):  # the client left before the response
            super().exception(msg, *args, exc_info=exc_info, **more)


def runner(routes: Iterable[web.RouteDef], quotas: Quotas, guard: Callable[[web.Application], None]) -> Runner:
    """A server for these routes, with `[limits]` on its requests. `guard` adds its checks to the application."""
    site = web.Application()
    guard(site)
    site.on_response_prepare.extend([_free_traceback, _keep_no_error])
    site.add_routes(routes)
    return Runner(
        quotas,
        site,
        auto_decompress=False,
        access_log=None,
        handler_cancellation=True,
        keepalive_timeout=IDLE_S,
        lingering_time=LINGER_S,
        logger=ServerLog(logger),
        shutdown_timeout=STOP_S,
    )


class MediaRoutes:
    """The HTTP routes for playing and publishing streams."""

    def __init__(
        self,
        streams: Streams,
        sessions: Sessions,
        quotas: Quotas,
        fanout: Fanout,
        socket_reader: SocketReader,
        http_sessions: HttpSessions,
        playlists: HlsRoutes,
    ) -> None:
        self._http_sessions = http_sessions
        self._streams = streams
        self._sessions = sessions
        self._quotas = quotas
        self._fanout = fanout
        self._socket_reader = socket_reader
        self._playlists = playlists

    def routes(self) -> list[web.RouteDef]:
        """The routes, which must come last because they match every path."""
        path = "/{path:.+}"
        return [
            web.get(path, self.play),
            web.options(path, self.preflight),
            *(web.route(method, path, self.publish, expect_handler=self.expect) for method in ("POST", "PUT")),
        ]

    async def preflight(self, request: web.Request) -> web.Response:
        """Answer the preflight request of a web page from another site."""
        return web.Response(status=204, headers=PREFLIGHT)

    async def play(self, request: web.Request) -> web.StreamResponse:
        """Send a stream to a player, or redirect the player to another node."""
        scheme = "ws" if request.headers.get(hdrs.UPGRADE, "").lower() == "websocket" else "http"
        path, suffix = _split(request.match_info["path"])
        form = PLAYED.get((scheme, suffix))
        if form is None:
            if (redirect := directions(request)) is not None:
                return redirect
            wanted = " or ".join(known for other, known in PLAYED if other == scheme)
            raise failure(404, f"{path}{suffix}: expected {wanted} at the end")
        key = stream_key(path)
        with refusals():
            expires_s = EXPIRES_S if form is HLS else inf
            session = self._http_sessions.session(request, key, Action.PLAY, form.name, self._streams, expires_s)
            play = self._streams.find if request.method == hdrs.METH_HEAD else self._streams.play
            placed = await play(session, wait_s(request.query))
        if isinstance(placed, Redirect):
            location = self._location(self._http_sessions.way(request), session, placed)
            return web.Response(status=302, headers=REDIRECT | {hdrs.LOCATION: location})
        if placed is None:
            return web.Response(content_type=form.content_type, headers=LIVE)
        with ExitStack() as ending:
            ending.callback(self._sessions.end, session)
            with refusals():
                place = await placed.resumed(request.query.get("offset"))
            form = variant(form, request.query) if isinstance(form, Muxer) else form
            await require_track(placed, form)
            if not isinstance(form, Muxer):
                response = await self._playlists.first(request, session, placed)
                ending.pop_all()  # the session ends when the player no longer asks for playlists
                return response
            if scheme == "ws":
                return await self._play_websocket(request, session, placed, form, place)
            self._play_http(request, session, placed, form, place)
            ending.pop_all()  # now the session ends when the fan-out closes the socket
        assert request.transport
        request.transport.abort()
        await asyncio.get_running_loop().create_future()
        raise AssertionError("cancelled, because its transport is gone")

    async def expect(self, request: web.Request) -> None:
        """Decide about a publisher that has sent `Expect: 100-continue`, while it can still be redirected."""
        request[PUBLICATION] = await self._published(request)
        assert request.transport
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")

    async def publish(self, request: web.Request) -> web.Response:
        """Publish the stream in the body of a request."""
        session, publication = request.get(PUBLICATION) or await self._published(request)
        address, key, reader = session.address, session.stream, flv.Reader()
        connection = cast(Connection, request.transport)
        connection.publish(session)
        allocation = self._quotas.memory.open(connection.drop, self._quotas.config.message_s, connection.owner)
        logger.info("%s publishes %s as %s", address, key, request.scheme)
        reason, ended = "the connection was closed", False
        try:
            async for data in request.content.iter_any():
                publication.leader.write(reader.feed(data), monotonic())
                allocation.resize(len(reader))
            reason, ended = "it ended", True
        except MediaError as error:
            # A stream that never had a frame need not wait for its publisher to return.
            reason, ended = str(error), publication.lead.epoch == 1 and not publication.leader.frames
            raise failure(400, reason) from None
        except aiohttp.ClientPayloadError as error:
            raise failure(400, str(error)) from None
        finally:
            connection.publishes = False
            del reader  # a traceback would keep its buffer for a while
            allocation.release()
            self._streams.unpublish(session, publication, reason, ended)
        return web.json_response({"stream": key, "messages": publication.leader.frames}, headers=CORS)

    async def _published(self, request: web.Request) -> tuple[Session, Publication]:
        path, suffix = _split(request.match_info["path"])
        if suffix not in (FLV.suffix, ""):
            raise failure(415, f"{path}{suffix}: expected {FLV.suffix} at the end")
        key = stream_key(path)
        if not request.body_exists:
            raise failure(411, "no body, expected Transfer-Encoding: chunked or Content-Length")
        if encoding := request.headers.get(hdrs.CONTENT_ENCODING):
            raise failure(415, f"Content-Encoding: {encoding[:20]}, expected none")
        with refusals():
            session = self._http_sessions.session(request, key, Action.PUBLISH, "flv", self._streams)
            if hdrs.EXPECT not in request.headers:
                session.request = replace(session.request, redirect=False)
            placed = await self._streams.publish(session)
        if isinstance(placed, Redirect):
            location = self._location(self._http_sessions.way(request), session, placed)
            moved = web.HTTPTemporaryRedirect(location, headers=REDIRECT)
            moved.headers[hdrs.LOCATION] = location  # aiohttp has written the query anew
            raise moved
        return session, placed

    def _location(self, way: ClientPath, session: Session, redirect: Redirect) -> str:
        """The URL of the stream at another node, with the query, this node's name, and the session in the cookie."""
        tables, wanted, said = self._streams.tables, session.request, session.greeting
        # Clients do not send their Authorization header to another host. A password, unlike a token, needs its user.
        login = {"user": said.user, "pass": said.password} if said.user and not is_jwt(said.token) else {}
        query = said.query_without(
            {"via"}, token=said.token, **login, via=tables.display_name(tables.me), sid=wanted.sid
        )
        target = redirect_target(tables.members[redirect.node], way)
        return f"{stream_url(target, wanted.stream, wanted.proto, tables, way)}?{query}"

    def _play_http(
        self, request: web.Request, session: Session, stream: Stream, form: Muxer, place: AccessPoint | None
    ) -> None:
        """Take the socket of a request from aiohttp, and let the fan-out serve the player."""
        headers = {"Content-Type": form.content_type, "Connection": "close"} | LIVE | resume.headers(stream.log, place)
        lines = ["HTTP/1.1 200 OK", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        ending = partial(self._ending, self._http_sessions.way(request), session, stream, form)
        with refusals():
            muxed = stream.muxed(form)
        sock, encryption = _taken(request)
        leave = partial(self._socket_reader.remove, sock.fileno())
        head = "\r\n".join(lines).encode()
        player = self._player(session, sock, encryption, muxed, leave, ending, head, place)
        self._socket_reader.add(sock.fileno(), DisconnectWatcher(self._fanout, player))
        self._fanout.add(player, session.opened_at)

    async def _play_websocket(
        self, request: web.Request, session: Session, stream: Stream, form: Muxer, place: AccessPoint | None
    ) -> web.StreamResponse:
        websocket = web.WebSocketResponse(autoping=False, autoclose=False, compress=False, max_msg_size=MAX_MESSAGE)
        websocket.headers.update(LIVE | resume.headers(stream.log, place))
        await websocket.prepare(request)
        ending = partial(self._ending, self._http_sessions.way(request), session, stream, form)
        try:
            muxed = stream.muxed(form)
        except StreamNotFound:
            await websocket.close()
            return websocket
        (sock, encryption), transport = _taken(request), request.transport
        assert transport
        player = self._player(session, sock, encryption, muxed, transport.close, ending, b"", place)
        self._fanout.add(player, session.opened_at)
        try:
            async for message in websocket:
                # The fan-out sends pongs too, so that they do not interrupt a message.
                if message.type == WSMsgType.PING:
                    self._fanout.control(player, PONG + bytes([len(message.data)]) + message.data)
            self._fanout.control(player, NORMAL_CLOSURE)
        finally:
            self._fanout.remove(player, "the client left")
        return websocket

    def _player(
        self, session: Session, sock: socket.socket, encryption: Tls | None, muxed: MuxedStream,
        leave: Callable[[], None], ending: Callable[[], bytes], head: bytes, place: AccessPoint | None,
    ) -> Player:  # fmt: skip
        """A player that begins at `place`; `leave` is called when its socket is closed."""

        def closed(reason: str) -> None:
            self._sessions.end(session, reason)
            leave()

        player = Player(sock, muxed, closed, ending, encryption)
        player.control, player.owner = head, self._quotas.owner(session.address)
        if place:
            player.control, player.offset = head + muxed.opening(place), place.offset
        session.close, session.carried = partial(self._fanout.remove, player), lambda: player.sent
        words = "%s plays %s as %s", session.address, session.stream, session.protocol
        asyncio.get_running_loop().call_soon(logger.info, *words)  # after the first frame
        return player

    def _ending(self, way: ClientPath, session: Session, stream: Stream, form: Muxer) -> bytes:
        """The bytes that end the stream for a player; if this node is draining, they name the next node."""
        placed = self._streams.balance.onward(session.request) if form.names_successor else None
        url = self._location(way, session, placed) if placed else ""
        return form.ending(url, max(stream.log.last_dts.values(), default=0))


async def _free_traceback(request: web.Request, response: web.StreamResponse) -> None:
    """Remove the traceback of an error that is sent as the response.

    aiohttp keeps that error in a variable of a function that the traceback refers to. This cycle would keep the request
    in memory until the next full garbage collection.
    """
    if isinstance(response, web.HTTPException):
        response.__traceback__ = None


async def _keep_no_error(request: web.Request, response: web.StreamResponse) -> None:
    """Forbid caches to keep an error. By default they keep a 404 for minutes, and some player always comes early."""
    if response.status >= 400:
        response.headers[hdrs.CACHE_CONTROL] = "no-store"


def _taken(request: web.Request) -> tuple[socket.socket, Tls | None]:
    """The socket of a request's connection, and its encryption if there is any, for the fan-out."""
    transport = cast(Connection, request.transport)
    if transport.get_write_buffer_size():
        raise failure(400, "the response to the request before this one has not been read")
    with refusals():
        return transport.take()


def _split(path: str) -> tuple[str, str]:
    """The name of a stream, and the suffix for its format, or "" if there is none."""
    name, dot, ending = path.rpartition(".")
    return (name, dot + ending) if dot + ending in CONTAINERS else (path, "")
