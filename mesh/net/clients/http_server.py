"""HttpServer: runs aiohttp, and stands between it and each connection, for `[limits]` and for repeated requests.

aiohttp limits the size of each header. It does not limit all of them together, the memory of the requests of all
clients, or the time that they take to arrive.

An HLS player sends several requests a second that differ only in their target. Once aiohttp has parsed one, its route
can `offer` a shortcut for the next. Then nothing is parsed: bytes are compared, and all that differs goes to aiohttp.
"""

import asyncio
import logging
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from time import monotonic
from typing import Any, cast

import aiohttp
from aiohttp import hdrs, web
from aiohttp.http import HttpProcessingError
from aiohttp.streams import EMPTY_PAYLOAD, StreamReader
from aiohttp.typedefs import Handler

from mesh.config.worker import OWN
from mesh.net.clients.connection import Connection, Connections, PortProtocol
from mesh.net.clients.errors import CORS, JSON, problem, refusals
from mesh.net.clients.listeners import answers
from mesh.net.service import Check, Service
from mesh.net.sessions.player import PIECE
from mesh.net.sessions.quota import Quotas
from mesh.net.until import Watched

logger = logging.getLogger("mesh.http")

IDLE_S = 75.0
"""Seconds without a request after which a connection is closed."""
LINGER_S = 1.0
"""Seconds in which a refused client that still sends can read the reason."""
STOP_S = 0.75
"""Seconds that the node waits at its end for clients that do not read their response; aiohttp does so twice."""
REFUSAL = (
    "HTTP/1.1 {0.value} {0.phrase}\r\nContent-Type: application/json\r\nRetry-After: 1\r\nConnection: close\r\n"
    "Cache-Control: no-store\r\nAccess-Control-Allow-Origin: *\r\nContent-Length: {1}\r\n\r\n"
)
MAX_HEAD = 32 << 10
"""The most bytes of a request besides its body."""
PARSED, HEADER_BYTES, REQUEST_BYTES = 3, 256, 1024
"""The memory that aiohttp takes for each byte of a request's head, and besides for each header and request."""
MAX_REPEATED = 4096
"""The longest request that can take a shortcut, in bytes."""
SHORTCUT_S = 30.0
"""Seconds after which aiohttp gets a request again, because it closes connections that seem idle."""
HOLD_S = 2.0
"""Seconds for which a request that waits for its answer is held, or twice that; then aiohttp takes it over."""

Reply = tuple[bytes, bytes | memoryview]
"""The head and the body of a response."""
Shortcut = Callable[[bytes], Reply | Watched | None]
"""Gets the unchecked target of a GET. Returns the response, or what must change before there is one, or else None."""


def offer(request: web.Request, shortcut: Shortcut) -> None:
    """Let `shortcut` answer the next requests on this connection, as long as they have exactly the same headers."""
    if request.transport and request.keep_alive and not request.body_exists and hdrs.UPGRADE not in request.headers:
        cast(HttpConnection, request.transport.get_protocol()).repeat(request, shortcut)


def refusal(reason: str, status: HTTPStatus = HTTPStatus.TOO_MANY_REQUESTS) -> bytes:
    """The response to a request that aiohttp does not get."""
    body = problem(status, reason)
    return REFUSAL.format(status, len(body)).encode() + body


class ServerLog(logging.LoggerAdapter[logging.Logger]):
    """The logger for aiohttp: invalid requests are logged in one line, and clients that disconnected not at all."""

    def exception(self, msg: object, *args: Any, exc_info: Any = True, **more: Any) -> None:
        if isinstance(exc_info, HttpProcessingError):
            fault = re.split(r"""\bb['"]|bytearray""", exc_info.message)[0]  # what it quotes may hold a token
            self.warning("%s closed: %s", *args, " ".join(fault.split()).rstrip(":"))
        elif not isinstance(exc_info, aiohttp.ClientConnectionResetError):  # the client left before the response
            super().exception(msg, *args, exc_info=exc_info, **more)


class HttpServer(Service):
    """Serves the routes of all services: at this node's own port at once, and at the others when it has joined."""

    def __init__(
        self,
        connections: Connections,
        routes: Callable[[], Iterable[web.RouteDef]],
        guard: Callable[[web.Application], None],
        joined: asyncio.Event,
    ) -> None:
        """`guard` adds its checks to the application. The start of this service ends when `joined` is set."""
        self.app = web.Application()
        guard(self.app)
        self.app.on_response_prepare.extend([_free_error, _keep_no_error])
        self._connections = connections
        self._routes = routes
        self._joined = joined
        self._own = OWN if OWN in connections.listeners.sockets else "http"
        self._runner = web.AppRunner(
            self.app,
            auto_decompress=False,
            access_log=None,
            handler_cancellation=True,
            keepalive_timeout=IDLE_S,
            lingering_time=LINGER_S,
            logger=ServerLog(logger),
            shutdown_timeout=STOP_S,
        )

    def checks(self) -> list[Check]:
        listener = self._connections.listeners.sockets[self._own]
        return [Check(answers("http.listen", listener, b"GET /livez HTTP/1.0\r\n\r\n"))]

    async def start(self) -> None:
        self.app.add_routes(self._routes())
        await self._runner.setup()
        server = cast(Any, self._runner.server)  # a middleware would come after the router and the header Expect
        server.request_handler = partial(_answering, server.request_handler)
        speaks = PortProtocol(self._connection, refusal)
        await self._connections.serve(speaks, self._own)
        await self._joined.wait()
        await self._connections.serve(speaks, "http", "https")

    async def stop(self) -> None:
        await self._runner.cleanup()

    def _connection(self) -> "HttpConnection":
        assert self._runner.server
        return HttpConnection(self._runner.server(), self._connections.quotas)


async def _free_error(request: web.Request, response: web.StreamResponse) -> None:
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


async def _answering(handler: Handler, request: web.Request) -> web.StreamResponse:
    """Answer with JSON for a `StreamError` and for aiohttp's refusals. Tell the connection when that is done."""
    connection = request.transport and request.transport.get_protocol()
    try:
        if (expected := request.headers.get(hdrs.EXPECT, "")).lower() not in ("", "100-continue"):
            body = problem(417, f"Expect: {expected[:20]}, expected 100-continue")
            return web.Response(status=417, body=body, content_type=JSON, headers=CORS)
        with refusals():
            response = await handler(request)
        # Or aiohttp would copy a large body behind its head.
        response._send_headers_immediately |= (response.content_length or 0) > PIECE
        return response
    except (web.HTTPNotFound, web.HTTPMethodNotAllowed) as error:  # of the router
        reason = f"{request.method} {request.path[:200]}: {error.reason.lower()}"
        error.body, error.content_type = problem(error.status, reason, "unknown_call"), JSON
        raise
    finally:
        if isinstance(connection, HttpConnection):
            connection.answered()


def _unread(body: StreamReader) -> int:
    return 0 if body is EMPTY_PAYLOAD else body._size


def _free_traceback(task: asyncio.Task[None]) -> None:
    """Have a cancelled task forget its error.

    If a client leaves while aiohttp still reads the rest of a refused request, the traceback refers to the task. This
    cycle would keep the request in memory until the next full garbage collection.
    """
    if task.cancelled():
        with suppress(asyncio.CancelledError):
            task.exception()


class HttpConnection(asyncio.Protocol):
    """One connection: forwards requests to aiohttp or a shortcut, and counts their bytes until they are answered."""

    def __init__(self, handler: web.RequestHandler, quotas: Quotas) -> None:
        self._handler = handler
        self._quotas = quotas
        self._transport: Connection
        self._heads = 0
        """The memory for the heads of the requests that are not answered."""
        self._body: StreamReader = EMPTY_PAYLOAD
        """The body of the newest request."""
        self._forwarded = b""
        """The bytes that aiohttp got last, unless they were many."""
        self._shortcut: Shortcut | None = None
        self._shortcut_until = 0.0
        self._tail = b""
        """What follows the target in requests that can take the shortcut."""
        self._held: tuple[bytes, Callable[[], None]] | None = None
        """A request that waits for its answer, and the function that ends the wait."""
        self._timed = False
        """Whether `_expire` will be called. A timer for each request would cost as much as its answer."""

    def repeat(self, request: web.Request, shortcut: Shortcut) -> None:
        """See `offer`. The request must have come alone and be the last, or responses could overtake each other."""
        tail = b" HTTP/1.1\r\n%b\r\n" % b"".join([b"%b: %b\r\n" % header for header in request.raw_headers])
        whole = b"GET " + request.raw_path.encode(errors="replace") + tail
        if self._forwarded == whole and not self._handler._messages:
            self._shortcut, self._shortcut_until, self._tail = shortcut, monotonic() + SHORTCUT_S, tail

    def answered(self) -> None:
        """Note that a handler has returned."""
        if not self._handler._messages:
            self._heads = 0
            self._unanswered.resize(_unread(self._body))

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(Connection, transport)
        owner = self._transport.owner
        self._unfinished = self._quotas.memory.open(self._transport.drop, self._quotas.config.message_s, owner)
        self._unanswered = self._quotas.memory.open(self._transport.drop, owner=owner)
        self._handler.connection_made(transport)

    def data_received(self, data: bytes) -> None:
        if self._held:
            self._forward(self._release() + data)
        elif (reply := self._ask(data)) is None:
            self._forward(data)
        elif isinstance(reply, tuple):
            self._transport.writelines(reply)
        else:
            self._held = data, reply.watch(self._ask_again)
            if not self._timed:
                self._expire(b"")

    def connection_lost(self, error: BaseException | None) -> None:
        self._unfinished.release()
        self._unanswered.release()
        self._release()
        task = self._handler._task_handler
        self._handler.connection_lost(error)
        if task:
            task.add_done_callback(_free_traceback)

    def pause_writing(self) -> None:
        self._handler.pause_writing()

    def resume_writing(self) -> None:
        self._handler.resume_writing()

    def _ask(self, data: bytes) -> Reply | Watched | None:
        """The shortcut's answer to a request; None if the request does not qualify, or a response is pending."""
        if not (self._shortcut and data.endswith(self._tail) and data[:4] == b"GET " and len(data) <= MAX_REPEATED):
            return None
        transport = self._transport
        idle = not (self._handler._request_in_progress or transport.is_closing() or transport.get_write_buffer_size())
        return self._shortcut(data[4 : -len(self._tail)]) if idle and monotonic() < self._shortcut_until else None

    def _ask_again(self) -> None:
        if data := self._release():
            self.data_received(data)

    def _expire(self, seen: bytes) -> None:
        """Give aiohttp the held request if it is the one `seen` at the last call; otherwise look again later."""
        if self._held and self._held[0] is seen:
            self._forward(self._release())
        self._timed = self._held is not None
        if self._held:
            asyncio.get_running_loop().call_later(HOLD_S, self._expire, self._held[0])

    def _release(self) -> bytes:
        """Stop holding a request, and return it; b"" if there is none."""
        if self._held is None:
            return b""
        (data, unwatch), self._held = self._held, None
        unwatch()
        return data

    def _forward(self, data: bytes) -> None:
        self._shortcut, self._forwarded = None, data if len(data) <= MAX_REPEATED else b""
        while data and not self._transport.is_closing():
            room = MAX_HEAD - self._unfinished.size
            self._parse(data[:room])
            data = data[room:]
            if self._unfinished.size == MAX_HEAD:
                self._quotas.hits["head"] += 1
                reason = f"the request has more than {MAX_HEAD} bytes besides its body"
                self._transport.write(refusal(reason, HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE))
                self._transport.close()

    def _parse(self, data: bytes) -> None:
        """Give aiohttp some bytes. They are part of a head, unless a body or a WebSocket has taken any of them."""
        handler, unfinished = self._handler, self._unfinished.size + len(data)
        requests, body = handler._request_count, self._body.total_bytes
        handler.data_received(data)
        if handler._request_count > requests:
            new = [*handler._messages][requests - handler._request_count :]
            headers = sum([len(getattr(message, "raw_headers", ())) for message, _ in new])
            self._heads += PARSED * unfinished + HEADER_BYTES * headers + REQUEST_BYTES * len(new)
            # The bodies before the newest one stay until their requests are answered.
            self._heads += _unread(self._body) + sum([_unread(body) for _, body in new[:-1]])
            (_, self._body), unfinished = new[-1], 0
        elif self._body.total_bytes > body or handler._reading_paused or handler._payload_parser:
            unfinished = 0
        self._unfinished.resize(unfinished)
        self._unanswered.resize(self._heads + _unread(self._body))
