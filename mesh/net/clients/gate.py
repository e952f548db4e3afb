"""Gate: stands between each HTTP connection and aiohttp, to apply `[limits]` and to answer repeated requests.

aiohttp limits the size of each header. It does not limit the connections of an address, the memory of all incomplete
requests together, or the time that they take.

An HLS player sends several requests a second that differ only in their target. Once aiohttp has parsed one, its route
can `offer` a shortcut for the next. The gate parses nothing: it compares bytes, and all that differs goes to aiohttp.
"""

import asyncio
import json
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from time import monotonic
from typing import Any, cast

from aiohttp import hdrs, web

from mesh.errors import TooMany
from mesh.net.addresses import written
from mesh.net.sessions.quota import Quotas
from mesh.net.until import Watched

REFUSAL = (
    "HTTP/1.1 429 Too Many Requests\r\nContent-Type: application/json\r\nRetry-After: 1\r\nConnection: close\r\n"
    "Cache-Control: no-store\r\nAccess-Control-Allow-Origin: *\r\nContent-Length: {}\r\n\r\n{}"
)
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
        cast(Gate, request.transport.get_protocol()).repeat(request, shortcut)


class Runner(web.AppRunner):
    """Runs an aiohttp application with a gate in front of each connection."""

    __slots__ = ("_quotas",)

    def __init__(self, quotas: Quotas, app: web.Application, **settings: Any) -> None:
        super().__init__(app, **settings)
        self._quotas = quotas

    @property
    def server(self) -> Any:
        """The factory that makes a protocol for each connection; None before `setup`."""
        server = super().server
        return server and partial(Gate, server, self._quotas)


def _free_traceback(task: asyncio.Task[None]) -> None:
    """Have a cancelled task forget its error.

    If a client leaves while aiohttp still reads the rest of a refused request, the traceback refers to the task. This
    cycle would keep the request in memory until the next full garbage collection.
    """
    if task.cancelled():
        with suppress(asyncio.CancelledError):
            task.exception()


class Gate(asyncio.Protocol):
    """One connection: forwards requests to aiohttp or a shortcut, and counts the bytes of unfinished ones."""

    def __init__(self, server: Callable[[], web.RequestHandler], quotas: Quotas) -> None:
        self._handler = server()
        self._quotas = quotas
        self._address = ""
        """The client's IP address; "" until the connection is counted."""
        self._transport: asyncio.Transport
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

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport = cast(asyncio.Transport, transport)
        peer = transport.get_extra_info("peername")
        if peer is None:  # the client reset the connection before this node took it
            transport.abort()
            return
        address = written(peer[0])
        try:
            self._quotas.take("connections", address)
        except TooMany as error:
            body = json.dumps({"error": str(error)}) + "\n"
            transport.write(REFUSAL.format(len(body), body).encode())
            transport.close()
            return
        self._address = address
        self._allocation = self._quotas.memory.open(self._close, self._quotas.config.message_s)
        self._handler.connection_made(transport)

    def data_received(self, data: bytes) -> None:
        if not self._address:
            return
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

    def eof_received(self) -> None:
        if self._address:
            self._handler.eof_received()

    def connection_lost(self, error: BaseException | None) -> None:
        if self._address:
            self._quotas.give_back("connections", self._address)
            self._allocation.release()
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
        handler = self._handler
        handler.data_received(data)
        begins = handler._current_request is None and not handler._messages
        self._allocation.resize(self._allocation.size + len(data) if begins else 0)

    def _close(self, reason: str) -> None:
        self._transport.abort()
