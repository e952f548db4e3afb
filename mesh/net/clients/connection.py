"""Connection: stands between the socket of each client and its protocol, so that all protocols have the same limits.

A connection counts from the moment that it is accepted. It reads the PROXY protocol, does TLS, and limits what a client
sends. What the protocol writes goes through an `Output`.
"""

import asyncio
import logging
import socket
import ssl
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import partial
from time import monotonic
from typing import Any, NamedTuple, cast

from mesh.config import Address
from mesh.config.port import PORTS
from mesh.config.worker import OWN
from mesh.errors import ProtocolError, TooMany
from mesh.gossip.bucket import TokenBucket
from mesh.net.addresses import canonical
from mesh.net.clients import proxy
from mesh.net.clients.listeners import Listeners
from mesh.net.clients.output import Output
from mesh.net.clients.tls import Certificate, Tls
from mesh.net.descriptor import duplicate
from mesh.net.listen import BACKLOG, begin
from mesh.net.loop import Tasks
from mesh.net.service import Service
from mesh.net.sessions.quota import Quotas
from mesh.net.sessions.session import Session

logger = logging.getLogger("mesh.connection")

ACCEPTED = 64
"""How many waiting connections are accepted at once."""
OPENING_S = 10.0
"""Seconds in which a client must send its first bytes, and finish the handshake of TLS."""
SOCKET_BYTES, PROTOCOL_BYTES, TLS_BYTES = 4 << 10, 20 << 10, 96 << 10
"""The memory that a connection takes, and what its protocol and TLS add."""
CHATTER = 1 << 20, 4 << 20
"""Bytes that a client may send per second, and at once, while it does not publish. Each byte that it gets adds one."""
CHATTERS = f"sends more than {CHATTER[0]} bytes a second without publishing"


class PortProtocol(NamedTuple):
    """What is spoken at a port."""

    protocol: Callable[[], asyncio.Protocol]
    """Makes the protocol for a connection. Its transport is the `Connection`."""
    refusal: Callable[[str], bytes] = lambda reason: b""
    """The answer to a client with too many connections."""
    certificate: Certificate | None = None
    """Set by `Connections.serve` for a port with TLS."""


class Connections(Service):
    """Accepts the connections of clients."""

    def __init__(self, listeners: Listeners, quotas: Quotas) -> None:
        self.listeners = listeners
        self.quotas = quotas
        self.open: set[Connection] = set()
        self._servers: dict[str, asyncio.Server] = {}
        self._tasks = Tasks()

    async def serve(self, speaks: PortProtocol, *names: str) -> None:
        """Accept connections at those of these ports that are open, and not served yet. Raises `ConfigError`."""
        for name in names:
            if (name == OWN or name in self.listeners.ports) and name not in self._servers:
                port, listener = PORTS["http" if name == OWN else name], self.listeners.sockets[name]
                spoken = speaks._replace(certificate=self.listeners.certificate if port.tls else None)
                self._servers[name] = await asyncio.get_running_loop().create_server(
                    partial(self._accepted, listener, spoken), sock=begin(port.key, listener), backlog=BACKLOG
                )

    def close(self) -> None:
        """Accept no new connections."""
        for server in self._servers.values():
            server.close()

    async def stop(self) -> None:
        """Close all connections at once."""
        self.close()
        await self._tasks.close()
        for connection in [*self.open]:
            connection.abort()

    def _accepted(self, listener: socket.socket, speaks: PortProtocol) -> "Connection":
        """Make the protocol for a connection, and accept those that wait behind it.

        uvloop accepts only one in each turn of the event loop, so that a busy node would keep new clients waiting for
        many seconds (findings/uvloop-accepts-one-client-in-a-turn.sh).
        """
        with suppress(OSError):
            for _ in range(ACCEPTED):
                self._tasks.spawn(self._adopt(listener.accept()[0], speaks))
        return Connection(self, speaks)

    async def _adopt(self, sock: socket.socket, speaks: PortProtocol) -> None:
        with suppress(OSError):
            await asyncio.get_running_loop().connect_accepted_socket(partial(Connection, self, speaks), sock)


class Connection(asyncio.Protocol, asyncio.Transport):
    """One connection of a client: the protocol for its socket, and the transport for the protocol of its port."""

    def __init__(self, connections: Connections, speaks: PortProtocol) -> None:
        self.peer: Address
        """The client; behind a proxy that speaks the PROXY protocol, the one that it names."""
        self.owner = ""
        """The owner of its memory."""
        self.proxied = False
        """Whether a proxy has named the client."""
        self.publishes = False
        """Whether the client may send much; see `publish`."""
        self._received = 0
        """The bytes that the client has sent."""
        self._all = connections.open
        self._quotas = connections.quotas
        self._speaks = speaks
        self._socket: asyncio.Transport
        self._protocol: asyncio.Protocol | None = None
        self._tls: Tls | None = None
        self._header: bytes | None = None
        """The first bytes from a proxy, as long as they may be a header of the PROXY protocol."""
        self._chatter = TokenBucket(*CHATTER, monotonic())
        self._paused = False
        """Whether the protocol was told to pause writing."""
        self._taken = False
        """Whether only the fan-out writes to the socket."""
        self._error: Exception | None = None
        self._opening: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._socket = transport = cast(asyncio.Transport, transport)
        self._output = Output(transport, self._quotas, self.drop)
        self._allocation = self._quotas.memory.open(self.drop)
        peer = transport.get_extra_info("peername")
        if peer is None:  # the client reset the connection before this node took it
            transport.abort()
        elif self._count(Address(canonical(peer[0]), peer[1])):
            self._header = b"" if self._quotas.is_proxy(self.peer.host) else None
            reason = f"did not begin within {OPENING_S:g} s"
            self._opening = asyncio.get_running_loop().call_later(OPENING_S, self.drop, reason)
            self._account()

    def data_received(self, data: bytes | memoryview) -> None:
        """Handle bytes from the event loop, or a view from the socket reader, which the protocol has asked for."""
        self._received += len(data)
        if self.publishes:
            self._allocation.moved_at = monotonic()
        elif not self._chatter.take(monotonic(), len(data)):
            self._quotas.hits["chatter"] += 1
            self.drop(CHATTERS)
        if self.is_closing():
            return
        if self._protocol and not self._tls:
            self._protocol.data_received(cast(bytes, data))
            return
        try:
            self._open(bytes(data))
        except (ProtocolError, ssl.SSLError) as error:
            logger.debug("%s closed: %s", self.peer, error)
            self._output.send(self._tls.output() if self._tls else b"")
            self._socket.close()

    def eof_received(self) -> bool:
        self.close()
        return True

    def connection_lost(self, error: Exception | None) -> None:
        if self._opening:
            self._opening.cancel()
        self._release()
        self._uncount()
        protocol, self._protocol = self._protocol, None
        if protocol:
            protocol.connection_lost(self._error or error)

    def pause_writing(self) -> None:
        self._output.full = True

    def resume_writing(self) -> None:
        self._output.resume()
        self._pace()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        self.writelines((data,))

    def writelines(self, parts: Iterable[bytes | bytearray | memoryview]) -> None:
        if not (self._taken or self.is_closing()):
            parts = tuple(parts)
            self._chatter.give(sum(map(len, parts)))
            self._allocation.moved_at = monotonic()
            self._output.write(parts)
            self._pace()

    def close(self) -> None:
        """Close the connection when the client has got everything."""
        if not self.is_closing():
            self._output.close()

    def abort(self) -> None:
        self._socket.abort()

    def drop(self, reason: str) -> None:
        """Close the connection at once; the protocol gets the reason as an error."""
        self._error = ConnectionAbortedError(reason)
        self._release()
        self._socket.abort()

    def publish(self, session: Session) -> None:
        """Let the client send as much as the publisher of this session may. All bytes count, not only its frames."""
        before, self.publishes = self._received, True
        session.received = lambda: self._received - before

    def take(self) -> tuple[socket.socket, Tls | None]:
        """Let only the fan-out write from now on, to this socket and with this encryption. Raises `NoRoom`."""
        sock, self._taken = duplicate(self._socket), True
        self._release()  # a player counts in the load of the node
        return sock, self._tls

    def is_closing(self) -> bool:
        return self._output.closing or self._socket.is_closing()

    def get_write_buffer_size(self) -> int:
        return len(self._output)

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        if name == "sslcontext":
            return self._tls and self._tls.context
        return self.peer if name == "peername" else self._socket.get_extra_info(name, default)

    def get_protocol(self) -> Any:
        return self._protocol

    def pause_reading(self) -> None:
        self._socket.pause_reading()

    def resume_reading(self) -> None:
        self._socket.resume_reading()

    def _count(self, peer: Address) -> bool:
        """Count the connection for this client; refuse it, and return False, if the client has too many."""
        self._uncount()
        self.peer, self.owner = peer, self._quotas.owner(peer.host)
        self._allocation.owner = self._output.allocation.owner = self.owner
        try:
            self._quotas.take("connections", peer.host)
        except TooMany as error:
            self._output.send(b"" if self._speaks.certificate else self._speaks.refusal(str(error)))
            self._socket.close()
            return False
        self._all.add(self)
        return True

    def _uncount(self) -> None:
        if self in self._all:
            self._all.remove(self)
            self._quotas.give_back("connections", self.peer.host)

    def _open(self, data: bytes) -> None:
        """Handle bytes that are not simply for the protocol. Raises `ProtocolError` and `SSLError`."""
        if self._header is not None and not (data := self._behind_header(self._header + data)):
            return
        if self._speaks.certificate and not self._tls:
            self._tls = self._output.tls = Tls(self._speaks.certificate.context)
            self._account()
        if tls := self._tls:
            data = tls.decrypt(data)
            self._output.send(b"" if self._taken else tls.output())
        if not self._protocol and (not tls or tls.established):
            self._begin()
        if data and self._protocol and not self.is_closing():
            self._protocol.data_received(data)
        if tls and tls.ended:
            self.close()

    def _behind_header(self, data: bytes) -> bytes:
        """The bytes after the header of the PROXY protocol, if there is one; b"" as long as that is not known."""
        header = proxy.read(data)
        self._header = None if header else data
        if header and header.client:
            self.proxied = True
            if not self._count(header.client._replace(host=canonical(header.client.host))):
                return b""
        return data[header.size :] if header else b""

    def _begin(self) -> None:
        assert self._opening
        self._opening.cancel()
        self._protocol = self._speaks.protocol()
        self._protocol.connection_made(self)
        self._account()

    def _pace(self) -> None:
        """Let the protocol write only while the socket is not full."""
        if self._protocol and self._paused != self._output.full:
            self._paused = self._output.full
            (self._protocol.pause_writing if self._paused else self._protocol.resume_writing)()

    def _account(self) -> None:
        self._allocation.resize(SOCKET_BYTES + PROTOCOL_BYTES * bool(self._protocol) + TLS_BYTES * bool(self._tls))

    def _release(self) -> None:
        self._allocation.release()
        self._output.release()
