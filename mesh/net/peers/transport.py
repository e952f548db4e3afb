"""Transport: the sockets for messages between nodes.

Each node binds a ROUTER socket for messages to it alone, and a PUB socket for messages to all. Its only SUB socket
connects to the PUB sockets of all others. For messages to one node, it opens a DEALER socket when necessary, which
connects to that node's ROUTER. Answers do not return through the ROUTER, but use the answering node's own DEALER. A
message is one frame, which begins with the ids of its sender and instance.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Iterable
from time import monotonic
from typing import Any

import zmq

from mesh.config import Address
from mesh.control.cause import Cause
from mesh.control.url import is_ip
from mesh.errors import UnknownKind, WireError
from mesh.gossip.bucket import TokenBuckets
from mesh.gossip.message import Sender
from mesh.limits import MESSAGE_BYTES
from mesh.net import loop
from mesh.net.addresses import canonical, resolve
from mesh.net.peers.limiter import ConnectionLimiter
from mesh.net.peers.monitor import ConnectionMonitor
from mesh.net.peers.security import Options, Security
from mesh.net.peers.sockets import WATCHFUL, Socket
from mesh.wire import decode, encode

logger = logging.getLogger("mesh.gossip")

MAX_LOOKUPS = 8
"""Most simultaneous name lookups: each occupies a thread until the name server answers."""
ID = 16
ENVELOPE = 24
"""Bytes of the ids of the sender and its instance."""
IDLE_S = 30.0
"""Seconds after which an unused DEALER is closed."""
FLUSH_MS = 100
"""Milliseconds that a closed socket has to send its last messages."""
MAX_DEALERS = 512
"""Most DEALER sockets. A hello names the port for the answer, so hosts could make this node open any number of them."""
MAX_SOCKETS = 8192
"""Most sockets of the ZeroMQ context; a DEALER and its monitor need three."""
MAX_BLAMED = 1000
HEARD = 4 << 20, 8 << 20
"""Bytes of messages that are read from one host per second, and at once; more are dropped unread."""
MESSAGE_COST = 256
"""Bytes that each message counts in addition to its size."""
UNREAD = 1 << 20
"""Most bytes of unfinished messages from all hosts together, for each socket that is read."""
SUBSCRIPTIONS = 1 << 20
"""Most bytes of subscriptions from all hosts together."""
SILENT = 1 << 16
"""Most bytes from all hosts together on sockets that expect none."""
MAX_FAILING = 4096
RETRY_S = (0.1, 5.0)
"""The first and the longest pause between two attempts to subscribe to a node whose handshake fails, in seconds."""
OPTIONS: Options = {
    zmq.IPV6: 1,
    zmq.MAXMSGSIZE: MESSAGE_BYTES + 1024,  # includes the bytes that CURVE adds
    zmq.SNDHWM: 2000,
    zmq.RCVHWM: 100,  # for each connection; further messages wait at their sender
    zmq.HANDSHAKE_IVL: 2000,
    zmq.RECONNECT_IVL: 100,
    zmq.RECONNECT_IVL_MAX: 1000,
    zmq.CONNECT_TIMEOUT: 2000,
    **WATCHFUL,
}


class Transport:
    """The sockets of this node for messages from and to other nodes."""

    def __init__(
        self,
        context: zmq.Context[zmq.Socket[bytes]],
        security: Security,
        me: Sender,
        receive: Callable[[Any, Sender], None],
        disconnected: Callable[[Address], None],
        found: Callable[[list[Address]], None],
        spawn: loop.Spawn,
    ) -> None:
        """`receive` gets each message, and may raise `WireError`; `disconnected` gets the addresses of ended
        connections.

        `found` gets the addresses of a host name to which a message was to be sent. libzmq could resolve names itself,
        but would neither send nor receive anything meanwhile.
        """
        self.rejected: Counter[str] = Counter()
        """Number of invalid messages, by the host that sent them."""
        self.awaits: Callable[[str, Any], bool] = lambda node, message: False
        """Says whether this node has asked for a message from another one. It then does not count towards `HEARD`."""
        self._context = context
        self._security = security
        self._buckets = TokenBuckets(*HEARD, MAX_BLAMED)
        self._envelope = bytes.fromhex(me.id + me.instance)
        self._receive = receive
        context.set(zmq.MAX_SOCKETS, MAX_SOCKETS)
        self._authenticator = security.listen(context)
        bound = OPTIONS | security.binding
        self._router = Socket(context, zmq.ROUTER, lambda frames: self._take(frames[1:]), bound | security.serving())
        self._pub = Socket(context, zmq.PUB, None, bound | security.dialling())
        self._sub = Socket(context, zmq.SUB, self._take, OPTIONS | security.serving())
        self._sub.zmq.subscribe(b"")
        accounting = security.accounting
        for socket, most in ((self._router, UNREAD), (self._pub, SUBSCRIPTIONS), (self._sub, UNREAD)):
            accounting.watch(socket, most)
        for socket in (self._router, self._pub):
            ConnectionLimiter(socket, security.encrypted, security.problems.note, accounting.bars)
        self._monitor = ConnectionMonitor(security.encrypted, self._met, disconnected, self._failed, self._part)
        self._monitor.watch(self._sub)
        self._found = found
        self._spawn = spawn
        self._lookups: set[Address] = set()
        self._dealers: dict[Address, tuple[Socket, float]] = {}
        self._heard: set[Address] = set()
        self._parting: set[Address] = set()
        """Addresses from which this node must disconnect as soon as that is safe."""
        self._failures: Counter[Address] = Counter()
        """Failed handshakes by address; their number decides which secret is tried next."""

    def bind(self, host: str, control: int, gossip: int) -> tuple[int, int]:
        """Bind both sockets and return their ports; 0 uses a free port. Raises `zmq.ZMQError` if one is taken."""
        return self._router.bind(host, control), self._pub.bind(host, gossip)

    def publish(self, message: Any) -> None:
        """Send a message to all subscribers."""
        self._pub.send([self._envelope + encode(message)])

    def send(self, address: Address, message: Any, now: float) -> bool:
        """Send a message to the node at this address; return False if its queue is full, or it cannot be reached."""
        if not is_ip(address.host):
            self._look_up(address)
            return False
        if address not in self._dealers and not self._security.takes(address.host):
            return False
        try:
            dealer = self._dealers[address][0] if address in self._dealers else self._dial(address)
        except zmq.ZMQError as error:  # no free descriptor, or an impossible address
            logger.debug("cannot dial %s: %s", address, error)
            return False
        self._dealers[address] = dealer, now
        return dealer.send([self._envelope + encode(message)])

    def dialling(self, address: Address) -> Options:
        """The options with which other sockets of this node connect to the node at this address."""
        return self._security.dialling(self._failures[address])

    def subscribe(self, address: Address) -> None:
        """Subscribe to the node that publishes at this address."""
        self._heard.add(address)
        self._hear(address)

    def unsubscribe(self, address: Address) -> None:
        """Unsubscribe from this address."""
        self._heard.discard(address)
        self._leave(address)

    def redial(self) -> None:
        """Replace all connections, because those from an old address of this host would fail only after a long time."""
        self.renew([*self._dealers])
        for address in self._heard:
            self._leave(address)

    def renew(self, addresses: Iterable[Address]) -> None:
        """Close the sockets for messages to these addresses, so that the next message uses a new connection."""
        for address in addresses:
            if address in self._dealers:
                self._dealers.pop(address)[0].close()

    def close_idle(self, now: float) -> None:
        """Close the sockets that were not used for `IDLE_S`."""
        self.renew([address for address, (_, used) in self._dealers.items() if now > used + IDLE_S])

    def close(self) -> None:
        """Close all sockets after sending the last messages. May be called repeatedly."""
        if self._pub.zmq.closed:
            return
        talking = [self._pub, *(dealer for dealer, _ in self._dealers.values())]
        for socket in talking:
            socket.zmq.linger = FLUSH_MS
        for socket in (*talking, self._sub, self._router, self._authenticator):
            socket.close()

    def _take(self, frames: list[zmq.Frame]) -> None:
        host = _host(frames[0]) if frames else ""
        try:
            if len(frames) != 1 or len(frames[0]) <= ENVELOPE:
                raise WireError(f"message of {len(frames)} frames, expected one of more than {ENVELOPE} bytes")
            now, cost = monotonic(), MESSAGE_COST + len(frames[0])
            if not self._buckets.take(host, now, cost):
                raise WireError(f"too many messages from one host, expected no more than {HEARD[0]} bytes per second")
            data = frames[0].buffer
            sender = Sender(data[:ID].hex(), data[ID:ENVELOPE].hex(), host)
            if not self._security.proves(frames[0], sender.id):
                raise WireError(f"message in the name of {sender.id} with the key of another node")
            self._security.accounting.count(frames)
            message = decode(data[ENVELOPE:])
            if self.awaits(sender.id, message):
                self._buckets.give(host, cost)
            self._receive(message, sender)
        except UnknownKind as error:
            logger.debug("ignored from %s: %s", host, error)
        except WireError as error:
            self._blame(host, error)

    def _blame(self, host: str, error: WireError) -> None:
        """Count an invalid message, and log the first of each host."""
        if host not in self.rejected and len(self.rejected) < MAX_BLAMED:
            logger.warning("dropped a message from %s, perhaps the first of many: %s", host or "an unknown host", error)
        if host in self.rejected or len(self.rejected) < MAX_BLAMED:
            self.rejected[host] += 1

    def _dial(self, address: Address) -> Socket:
        if len(self._dealers) >= MAX_DEALERS:
            self.renew([min(self._dealers, key=lambda address: self._dealers[address][1])])
        dealer = Socket(self._context, zmq.DEALER, None, OPTIONS | self.dialling(address))
        self._monitor.watch(dealer)
        self._security.accounting.watch(dealer, SILENT)
        try:
            dealer.connect(_endpoint(address))
        except zmq.ZMQError:
            dealer.close()
            raise
        return dealer

    def _hear(self, address: Address) -> None:
        if address in self._heard and not self._sub.zmq.closed:
            for option, value in self._security.serving(self._failures[address]).items():
                self._sub.zmq.set(option, value)  # for new connections
            try:
                self._sub.connect(_endpoint(address))
            except zmq.ZMQError as error:
                logger.debug("cannot hear %s: %s", address, error)

    def _leave(self, address: Address) -> None:
        """Disconnect from a publisher, and connect again if this node still subscribes to it.

        If this happened while libzmq reconnects by itself, libzmq would write a request to a closed pipe, and abort the
        process. So it happens while the connection is established, or just after an attempt.
        """
        self._parting.add(address)
        if self._monitor.stands(address):
            self._part(address)

    def _part(self, address: Address) -> None:
        if address in self._parting:
            self._parting.discard(address)
            self._sub.disconnect(_endpoint(address))
            self._hear(address)

    def _look_up(self, address: Address) -> None:
        """Resolve a host name, unless too many lookups are running; then the sender must try again."""
        if address not in self._lookups and len(self._lookups) < MAX_LOOKUPS:
            self._lookups.add(address)
            self._spawn(self._resolve(address))

    async def _resolve(self, address: Address) -> None:
        try:
            self._found(await resolve(address))
        finally:
            self._lookups.discard(address)

    def _met(self, address: Address) -> None:
        """Note a successful handshake."""
        self._part(address)
        if address in self._failures:
            self._failures[address] %= self._security.key_count
        self._security.problems.clear(address)

    def _failed(self, address: Address, cause: Cause) -> None:
        """Disconnect after a failed handshake; the next attempt uses the next secret."""
        if len(self._failures) >= MAX_FAILING:
            self._failures.clear()
        self._failures[address] += 1
        if self._failures[address] >= 2 * self._security.key_count:  # a node that is ending may cause a single failure
            self._security.problems.note(address, cause)
        if address in self._dealers:
            self.renew([address])
        elif address in self._heard:
            least, most = RETRY_S
            self._sub.disconnect(_endpoint(address))
            pause = min(least * 2 ** min(self._failures[address], 8), most)
            asyncio.get_running_loop().call_later(pause, self._hear, address)


def _endpoint(address: Address) -> str:
    return f"tcp://{address}"


def _host(frame: zmq.Frame) -> str:
    """The address of the host that sent a message; "" if it is unknown."""
    try:
        host = str(frame.get("Peer-Address"))
        return host if "%" in host else canonical(host)
    except (zmq.ZMQError, ValueError):
        return ""
