"""ConnectionLimiter: counts and limits the incoming connections of a socket.

libzmq accepts every connection, and for a failed one reports only the reason, but not the host. Its monitor reports the
file descriptor of each connection, and that leads to the host. So a host with too many connections gets no more, and
failed handshakes are logged with their host.
"""

import os
import socket
from collections import Counter
from collections.abc import Callable
from time import monotonic

import zmq

from mesh.control.cause import Cause
from mesh.net.addresses import canonical
from mesh.net.peers.monitor import cause_of
from mesh.net.peers.sockets import Socket

MAX_OPEN = 256
"""Most connections from one host to one socket."""
EVENTS = (
    zmq.EVENT_ACCEPTED
    | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
    | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
    | zmq.EVENT_DISCONNECTED
)
STRIKES = {Cause.HUNG_UP: 1, Cause.HUNG_UP_PLAIN: 1}
"""The weight of a failure; a disconnect counts less, because a port probe disconnects too."""
STRIKE = 4
OUT = 8
"""The sum at which a host is logged. One failure is not enough: its descriptor may have been reused by another host."""
FORGIVEN_S = 100.0
"""Seconds after which earlier failures no longer count."""
MAX_STRUCK = 1000


class ConnectionLimiter:
    """The incoming connections of one socket."""

    def __init__(
        self,
        listener: Socket,
        encrypted: bool,
        failed: Callable[[str, Cause], None],
        barred: Callable[[str], bool] = lambda host: False,
    ) -> None:
        """`encrypted` says whether this node has a secret; `failed` gets the host and reason of a failed handshake.

        `barred` says whether a host may not connect at the moment.
        """
        self._encrypted = encrypted
        self._failed = failed
        self._barred = barred
        self._hosts: dict[int, str] = {}
        self._open: Counter[str] = Counter()
        self._cause: Cause | None = None
        self._strikes: dict[str, tuple[int, float]] = {}
        listener.watch(EVENTS, self._on_event)

    def _on_event(self, event: int, value: int, endpoint: str) -> None:
        if event == zmq.EVENT_ACCEPTED:
            self._enter(value, int(endpoint.rpartition(":")[2]))
        elif event != zmq.EVENT_DISCONNECTED:
            self._cause = cause_of(event, value, self._encrypted)  # the next event is the end of the same connection
        else:
            cause, self._cause = self._cause, None
            host = self._leave(value)
            if cause and host:
                self._strike(host, cause)

    def _enter(self, descriptor: int, port: int) -> None:
        try:
            with socket.socket(fileno=os.dup(descriptor)) as connection:
                if connection.getsockname()[1] != port:
                    return
                host = canonical(connection.getpeername()[0])
                if self._open[host] >= MAX_OPEN or self._barred(host):
                    connection.shutdown(socket.SHUT_RDWR)
        except OSError:
            return  # it is closed already
        self._hosts[descriptor] = host
        self._open[host] += 1

    def _leave(self, descriptor: int) -> str | None:
        host = self._hosts.pop(descriptor, None)
        if host:
            self._open[host] -= 1
            if not self._open[host]:
                del self._open[host]
        return host

    def _strike(self, host: str, cause: Cause) -> None:
        now = monotonic()
        strikes, last = self._strikes.pop(host, (0, now))
        strikes = STRIKES.get(cause, STRIKE) + (strikes if now < last + FORGIVEN_S else 0)
        self._strikes[host] = strikes, now
        if len(self._strikes) > MAX_STRUCK:
            del self._strikes[next(iter(self._strikes))]
        if strikes >= OUT:
            self._failed(host, cause)
