"""ZeroMQ sockets on the event loop, which are read in short turns.

Such a socket takes a tenth of the time of `zmq.asyncio` for each message. Its file descriptor is edge-triggered: it
only signals new messages. So the node reads until the socket is empty or its turn is over, and then plans the next
turn. It also checks for messages after each send, because sending can clear the signal.
"""

import asyncio
import errno
import logging
from collections.abc import Callable, Sequence
from itertools import count
from threading import Thread
from time import monotonic

import zmq
from zmq.utils.monitor import parse_monitor_message

from mesh.net import loop

logger = logging.getLogger("mesh.net")

TURN = 256
"""Most messages that are read from one socket in one turn."""
TURN_S = 0.005
"""Seconds after which a turn ends in any case."""
WATCHFUL: dict[int, int | bytes] = {
    zmq.TCP_MAXRT: 4000,
    zmq.TCP_KEEPALIVE: 1,
    zmq.TCP_KEEPALIVE_IDLE: 3,
    zmq.TCP_KEEPALIVE_INTVL: 1,
    zmq.TCP_KEEPALIVE_CNT: 1,
}
"""Close a broken connection after about 4 s, by timers of the kernel, which cost less than ZeroMQ's heartbeats."""
MORE, READABLE, WRITABLE = int(zmq.NOBLOCK | zmq.SNDMORE), int(zmq.POLLIN), int(zmq.POLLOUT)
"""Flags as plain numbers. `send_multipart` combines enumerations for each part, which takes longer than sending it."""
MAX_PARTS = 2048
"""Most parts of one message; a longer one is dropped, over several turns."""
WATCHED = (
    zmq.EVENT_ACCEPTED
    | zmq.EVENT_CONNECTED
    | zmq.EVENT_CONNECT_RETRIED
    | zmq.EVENT_DISCONNECTED
    | zmq.EVENT_HANDSHAKE_SUCCEEDED
    | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
    | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
    | zmq.EVENT_HANDSHAKE_FAILED_AUTH
)
"""All events that can be watched."""
END_S = 1.0
"""Seconds that a context may take to end."""

_watches = count()


class Socket:
    """One ZeroMQ socket, which passes its messages to a callback on the running event loop."""

    def __init__(
        self,
        context: zmq.Context[zmq.Socket[bytes]],
        kind: int,
        receive: Callable[[list[zmq.Frame]], None] | None = None,
        options: dict[int, int | bytes] | None = None,
    ) -> None:
        """`receive` gets the frames of each message; the options are set before the socket binds or connects."""
        self.zmq = context.socket(kind)
        self.zmq.linger = 0
        for option, value in (options or {}).items():
            self.zmq.set(option, value)
        self._receive = receive
        self._loop = asyncio.get_running_loop()
        self._turn: asyncio.Handle | None = None
        self._context = context
        self.overlong: Callable[[zmq.Frame], None] | None = None
        """Called with one part of each message that is dropped because it has too many."""
        self._torn = False
        """Whether the next part belongs to a message that is being dropped."""
        self._watch: Socket | None = None
        self._watchers: list[tuple[int, Callable[[int, int, str], None]]] = []
        if receive:
            self._loop.add_reader(self.zmq.fileno(), self.drain)

    def watch(self, events: int, callback: Callable[[int, int, str], None]) -> None:
        """Call `callback` with events of this socket's connections: the event, its value (see libzmq) and the endpoint.

        Must be called before the socket has any connection.
        """
        self._watchers.append((events, callback))
        if not self._watch:
            endpoint = f"inproc://watch-{next(_watches)}"
            self.zmq.monitor(endpoint, WATCHED)
            # The queue must have no limit: if it were full, libzmq's thread would wait, and with it all connections.
            self._watch = Socket(self._context, zmq.PAIR, self._tell, {zmq.RCVHWM: 0})
            self._watch.connect(endpoint)

    def hear(self) -> None:
        """Report events that have already happened, at once."""
        if self._watch and not self.zmq.closed:
            self._watch.drain()

    def bind(self, host: str, port: int) -> int:
        """Listen on `host` and `port` (0 takes a free one); return the port. Raises `zmq.ZMQError` if it is taken."""
        host = f"[{host}]" if ":" in host else host or "*"
        self.zmq.bind(f"tcp://{host}:{port or '*'}")
        return int(self.zmq.get_string(zmq.LAST_ENDPOINT).rpartition(":")[2])

    def connect(self, endpoint: str) -> None:
        """Connect to `tcp://host:port`, and reconnect whenever necessary."""
        self.zmq.connect(endpoint)
        self._look_again()

    def disconnect(self, endpoint: str) -> None:
        """Disconnect from an endpoint; ignore one that was never connected."""
        # A check for messages makes libzmq read the first part of the next one. If its connection then disappears,
        # libzmq waits in vain for the second part, and aborts (zeromq/libzmq#2163). So that message is read first.
        if self._receive and (message := self._next()):
            self._loop.call_soon(self._receive, message)
        try:
            self.zmq.disconnect(endpoint)
        except zmq.ZMQError as error:
            if error.errno != errno.ENOENT:
                raise

    @property
    def readable(self) -> bool:
        """Whether a message waits to be read."""
        return bool(int(self.zmq.get(zmq.EVENTS)) & READABLE)

    @property
    def writable(self) -> bool:
        """Whether the socket has a peer, and room for one more message."""
        return bool(int(self.zmq.get(zmq.EVENTS)) & WRITABLE)

    def send(self, parts: Sequence[bytes | bytearray]) -> bool:
        """Send one message without waiting; return False if the socket is full or has no peer."""
        try:
            for part in parts[:-1]:
                self.zmq.send(part, MORE)
            self.zmq.send(parts[-1], zmq.NOBLOCK)
        except zmq.ZMQError as error:
            if error.errno not in (zmq.EAGAIN, zmq.EHOSTUNREACH):
                raise
            return False
        finally:
            self._look_again()
        return True

    def close(self) -> None:
        """Close the socket. May be called repeatedly."""
        if self.zmq.closed:
            return
        if self._receive:
            self._loop.remove_reader(self.zmq.fileno())
        if self._turn:
            self._turn.cancel()
        if self._watch:
            self.zmq.disable_monitor()
            self._watch.close()
        self.zmq.close()

    def _look_again(self) -> None:
        if self._receive and not self._turn and not self.zmq.closed and self.readable:
            self._turn = self._loop.call_soon(self.drain)

    def drain(self) -> None:
        """Pass the messages that have arrived to the callback, as many as one turn allows."""
        if self._turn:
            self._turn.cancel()
            self._turn = None
        over = monotonic() + TURN_S
        for _ in range(TURN):
            if self.zmq.closed or not self._take() or monotonic() > over:
                break
        self._look_again()

    def _take(self) -> bool:
        """Pass one message to the callback; return False if there is none."""
        assert self._receive
        message = self._next()
        if message:
            try:
                self._receive(message)
            except Exception as error:
                loop.report(error)
        return bool(message)

    def _next(self) -> list[zmq.Frame]:
        """The next message; empty if there is none, or if it has too many parts."""
        parts: list[zmq.Frame] = []
        try:
            while len(parts) < MAX_PARTS:
                parts.append(self.zmq.recv(zmq.NOBLOCK, copy=False))
                if not parts[-1].more:
                    whole, self._torn = not self._torn, False
                    return parts if whole else []
        except zmq.ZMQError as error:
            if error.errno != zmq.EAGAIN:
                raise
            return []
        if self.overlong and not self._torn:
            self.overlong(parts[-1])
        self._torn = True
        return []

    def _tell(self, frames: list[zmq.Frame]) -> None:
        event = parse_monitor_message([frame.bytes for frame in frames])
        for events, watcher in self._watchers:
            if events & event["event"]:
                watcher(event["event"], event["value"], event["endpoint"].decode(errors="replace"))


def end(context: zmq.Context[zmq.Socket[bytes]]) -> None:
    """Close a context after its sockets are closed. Give up after `END_S`, because libzmq sometimes hangs."""
    closing = Thread(target=context.destroy, kwargs={"linger": 0}, daemon=True)
    closing.start()
    closing.join(END_S)
    if closing.is_alive():
        logger.info("libzmq did not end in time")
