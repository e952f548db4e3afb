"""Gate: stands between each HTTP connection and aiohttp, to apply `[limits]` and to answer repeated requests.

aiohttp limits the size of each header. It does not limit all of them together, the memory of the requests of all
clients, or the time that they take to arrive.

An HLS player sends several requests a second that differ only in their target. Once aiohttp has parsed one, its route
can `offer` a shortcut for the next. The gate parses nothing: it compares bytes, and all that differs goes to aiohttp.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from time import monotonic
from typing import Any, cast

from aiohttp import hdrs, web
from aiohttp.streams import EMPTY_PAYLOAD, StreamReader
from aiohttp.typedefs import Handler

from mesh.net.clients.connection import Connection
from mesh.net.clients.errors import problem
from mesh.net.sessions.player import PIECE
from mesh.net.sessions.quota import Quotas
from mesh.net.until import Watched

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
"""Seconds for which the gate holds a request that waits for its answer, or twice that; then aiohttp takes it over."""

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


class Runner(web.AppRunner):
    """Runs an aiohttp application with a gate in front of each connection."""

    __slots__ = ("_quotas",)

    def __init__(self, quotas: Quotas, app: web.Application, **settings: Any) -> None:
        app.middlewares.insert(0, _counted)
        super().__init__(app, **settings)
        self._quotas = quotas

    def protocol(self) -> "HttpConnection":
        """Make the protocol object for a new connection, after `setup`."""
        assert self.server
        return HttpConnection(self.server(), self._quotas)


@web.middleware
async def _counted(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Tell the gate when a request is answered, and do not let aiohttp copy a large body to join it with the head."""
    gate = request.transport and request.transport.get_protocol()
    try:
        response = await handler(request)
        response._send_headers_immediately |= (response.content_length or 0) > PIECE
        return response
    finally:
        if isinstance(gate, HttpConnection):
            gate.answered()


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
