"""HTTP: serves players and publishers over HTTP and WebSocket; the API is in `mesh.net.admin.api`.

aiohttp parses requests and speaks WebSocket. Then the fan-out gets a player's socket, and sends everything from there
on, including the head of the response. aiohttp still reads from WebSocket clients. Other players have nothing more to
send; the socket reader reads their sockets only to notice when they disconnect.
"""

import asyncio
import socket
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from time import monotonic, thread_time
from typing import cast

import aiohttp
from aiohttp import WSMsgType, hdrs, web

from mesh.balance.request import Action
from mesh.control.url import ClientPath
from mesh.errors import MediaError, StreamNotFound
from mesh.formats import FORMATS
from mesh.formats.flv import FLV
from mesh.formats.format import Muxer
from mesh.formats.websocket import NORMAL_CLOSURE
from mesh.gossip.bucket import TokenBucket
from mesh.media.frame import AccessPoint
from mesh.net.clients.connection import CHATTER, CHATTERS, Connection
from mesh.net.clients.errors import CORS, PREFLIGHT, Failure, require_track, stream_key
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.clients.pages import directions
from mesh.net.clients.query import variant, wait_s
from mesh.net.clients.reader import SocketReader
from mesh.net.clients.tls import Tls
from mesh.net.live.cursor import Cursor
from mesh.net.live.ingest import Ingest
from mesh.net.live.streams import Streams
from mesh.net.service import Service
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.quota import Quotas
from mesh.stream import resume

MAX_MESSAGE = 1024
"""Longest WebSocket message from a player, in bytes."""
LIVE = CORS | {"Cache-Control": "no-store", "X-Accel-Buffering": "no"}
"""Headers of a live stream. Without X-Accel-Buffering, nginx stores minutes of it for slow players."""
INGEST = web.RequestKey("ingest", Ingest)
PLAYED = {(each.scheme, each.suffix): each for each in FORMATS.values() if each.suffix}
PUBLISHED = {each.suffix: each for each in FORMATS.values() if each.demuxer}
CONTAINERS = {suffix for _, suffix in PLAYED} | {".mkv"}
"""Suffixes of a path that are not part of the stream's name. Matroska is among them, for a clear refusal."""
PIECE, TURN_S = 16 << 10, 0.010
"""A publisher's bytes are parsed in such pieces. Publishers for whose bytes of one read that takes more CPU time than
this rest in turn, so that all of them together get at most half of the time."""
PONG = b"\x8a"


class DisconnectWatcher:
    """Reads a player's socket for the socket reader, only to notice when the player disconnects."""

    def __init__(self, cursor: Cursor) -> None:
        self.close: Callable[[str], None] = cursor.close
        self._chatter = TokenBucket(*CHATTER, monotonic())

    def receive(self, data: memoryview) -> None:
        """Ignore the data, unless it is much."""
        if not self._chatter.take(monotonic(), len(data)):
            self.close(CHATTERS)


class MediaRoutes(Service):
    """The HTTP routes for playing and publishing streams."""

    def __init__(
        self, streams: Streams, quotas: Quotas, fanout: Fanout, socket_reader: SocketReader, http_sessions: HttpSessions
    ) -> None:
        self._http_sessions = http_sessions
        self._streams = streams
        self._quotas = quotas
        self._fanout = fanout
        self._socket_reader = socket_reader
        self._rest_until = 0.0

    def routes(self) -> list[web.RouteDef]:
        """The routes, which match every path, so that this service must be added after all others with routes."""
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
        if not isinstance(form, Muxer):
            if (redirect := directions(request)) is not None:
                return redirect
            wanted = " or ".join(known for other, known in PLAYED if other == scheme)
            raise Failure(404, f"{path}{suffix}: expected {wanted} at the end")
        session = self._http_sessions.session(request, stream_key(path), Action.PLAY, form.name, self._streams)
        with self._http_sessions.redirecting(request, session):
            if request.method == hdrs.METH_HEAD:
                await self._streams.find(session, wait_s(request.query))
                return web.Response(content_type=form.content_type, headers=LIVE)
            cursor = await self._streams.reading(session, wait_s(request.query))
        with ExitStack() as ending:
            ending.enter_context(cursor)
            place = await cursor.stream.resumed(request.query.get("offset"))
            form = variant(form, request.query)
            await require_track(cursor.stream, form)
            if scheme == "ws":
                return await self._play_websocket(request, cursor, form, place)
            self._play_http(request, cursor, form, place)
            ending.pop_all()  # now the session ends when the fan-out closes the socket
        assert request.transport
        request.transport.abort()
        await asyncio.get_running_loop().create_future()
        raise AssertionError("cancelled, because its transport is gone")

    async def expect(self, request: web.Request) -> None:
        """Decide about a publisher that has sent `Expect: 100-continue`, while it can still be redirected."""
        request[INGEST] = ingest = await self._publishing(request)
        task = asyncio.current_task()
        assert task and request.transport
        task.add_done_callback(lambda _: ingest.close("the client left"))  # perhaps before `publish` has begun
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")

    async def publish(self, request: web.Request) -> web.Response:
        """Publish the stream in the body of a request."""
        ingest = request.get(INGEST) or await self._publishing(request)
        try:
            with ingest:
                await self._receive(request, ingest)
        except (MediaError, aiohttp.ClientPayloadError) as error:
            raise Failure(400, str(error)) from None
        done = {"stream": ingest.session.stream, "messages": ingest.publication.leader.frames}
        return web.json_response(done, headers=CORS)

    async def _publishing(self, request: web.Request) -> Ingest:
        path, suffix = _split(request.match_info["path"])
        form = PUBLISHED.get(suffix or FLV.suffix)
        if form is None:
            raise Failure(415, f"{path}{suffix}: expected {' or '.join(PUBLISHED)} at the end")
        key = stream_key(path)
        if not request.body_exists:
            raise Failure(411, "no body, expected Transfer-Encoding: chunked or Content-Length")
        if encoding := request.headers.get(hdrs.CONTENT_ENCODING):
            raise Failure(415, f"Content-Encoding: {encoding[:20]}, expected none")
        session = self._http_sessions.session(request, key, Action.PUBLISH, form.name, self._streams)
        session.close = cast(Connection, request.transport).drop
        if hdrs.EXPECT not in request.headers:
            session.request = replace(session.request, redirect=False)
        with self._http_sessions.redirecting(request, session):
            return await self._streams.publishing(session)

    async def _receive(self, request: web.Request, ingest: Ingest) -> None:
        """Write the body of a request into a stream. Raises `MediaError`."""
        connection, form = cast(Connection, request.transport), FORMATS[ingest.session.protocol]
        assert form.demuxer
        demuxer, write = form.demuxer(), ingest.write_tags if form is FLV else ingest.write
        connection.publish(ingest.session)
        allocation = self._quotas.memory.open(ingest.session.close, self._quotas.config.message_s, connection.owner)
        try:
            async for data in request.content.iter_any():
                began = thread_time()
                for at in range(0, len(data), PIECE):
                    write(demuxer.feed(data[at : at + PIECE]))
                    allocation.resize(len(demuxer))
                    allocation.moved_at = max(allocation.moved_at, ingest.publication.leader.heard_at)
                    if (spent_s := thread_time() - began) > TURN_S:
                        self._rest_until = max(self._rest_until, monotonic()) + 2 * spent_s
                        await asyncio.sleep(self._rest_until - monotonic())
                        began = thread_time()
            write(demuxer.flush())
        finally:
            connection.publishes = False
            del demuxer  # a traceback would keep its buffer for a while
            allocation.release()

    def _play_http(self, request: web.Request, cursor: Cursor, form: Muxer, place: AccessPoint | None) -> None:
        """Take the socket of a request from aiohttp, and let the fan-out serve the player."""
        headers = {"Content-Type": form.content_type, "Connection": "close"} | LIVE
        lines = [f"{name}: {value}" for name, value in (headers | resume.headers(cursor.stream.log, place)).items()]
        head = "\r\n".join(["HTTP/1.1 200 OK", *lines, "", ""]).encode()
        ending = partial(self._ending, self._http_sessions.way(request), cursor, form)
        muxed = cursor.stream.muxed(form)
        sock, encryption = _taken(request)
        reader, fd = self._socket_reader, sock.fileno()
        reader.add(fd, DisconnectWatcher(cursor))
        cursor.serve(sock, encryption, muxed, lambda reason: reader.remove(fd), ending, head, place)

    async def _play_websocket(
        self, request: web.Request, cursor: Cursor, form: Muxer, place: AccessPoint | None
    ) -> web.StreamResponse:
        websocket = web.WebSocketResponse(autoping=False, autoclose=False, compress=False, max_msg_size=MAX_MESSAGE)
        websocket.headers.update(LIVE | resume.headers(cursor.stream.log, place))
        await websocket.prepare(request)
        ending = partial(self._ending, self._http_sessions.way(request), cursor, form)
        try:
            muxed = cursor.stream.muxed(form)
        except StreamNotFound:
            await websocket.close()
            return websocket
        transport = cast(Connection, request.transport)
        cursor.serve(*_taken(request), muxed, lambda reason: transport.close(), ending, b"", place)
        assert cursor.player
        try:
            async for message in websocket:
                # The fan-out sends pongs too, so that they do not interrupt a message.
                if message.type == WSMsgType.PING:
                    self._fanout.control(cursor.player, PONG + bytes([len(message.data)]) + message.data)
            self._fanout.control(cursor.player, NORMAL_CLOSURE)
        finally:
            cursor.close("the client left")
        return websocket

    def _ending(self, way: ClientPath, cursor: Cursor, form: Muxer) -> bytes:
        """The bytes that end the stream for a player; if this node is draining, they name the next node."""
        placed = self._streams.balance.onward(cursor.session.request) if form.names_successor else None
        url = self._http_sessions.location(way, cursor.session, placed.node) if placed else ""
        return form.ending(url, max(cursor.stream.log.last_dts.values(), default=0))


def _taken(request: web.Request) -> tuple[socket.socket, Tls | None]:
    """The socket of a request's connection, and its encryption if there is any, for the fan-out."""
    transport = cast(Connection, request.transport)
    if transport.get_write_buffer_size():
        raise Failure(400, "the response to the request before this one has not been read")
    return transport.take()


def _split(path: str) -> tuple[str, str]:
    """The name of a stream, and the suffix for its format, or "" if there is none."""
    name, dot, ending = path.rpartition(".")
    return (name, dot + ending) if dot + ending in CONTAINERS else (path, "")
