"""ConnectionMonitor: reports whether the connections that this node makes succeed, fail or end.

After a failed handshake, libzmq never tries again on one side, and tries seven times a second on the other, both
without any message. So the node watches the events of libzmq's monitor, disconnects after a failure, and connects again
later.
"""

import errno
from collections.abc import Callable

import zmq

from mesh.config import Address
from mesh.control.cause import Cause
from mesh.net.addresses import canonical
from mesh.net.peers.sockets import Socket
from mesh.net.sleep import sleep

EVENTS = (
    zmq.EVENT_HANDSHAKE_SUCCEEDED
    | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL
    | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
    | zmq.EVENT_HANDSHAKE_FAILED_AUTH
    | zmq.EVENT_DISCONNECTED
    | zmq.EVENT_CONNECT_RETRIED
)


class ConnectionMonitor:
    """Watches the outgoing connections of some sockets, by their addresses."""

    def __init__(
        self,
        encrypted: bool,
        met: Callable[[Address], None],
        lost: Callable[[Address], None],
        failed: Callable[[Address, Cause], None],
        idle: Callable[[Address], None] = lambda address: None,
    ) -> None:
        """`encrypted` says whether this node has a secret; the other arguments are callbacks.

        `met` gets the address of each established connection, and `lost` gets it when that connection ends. `failed`
        gets the address and the reason if a handshake fails. `idle` gets the address when libzmq begins to wait before
        its next attempt.
        """
        self._encrypted = encrypted
        self._met = met
        self._lost = lost
        self._failed = failed
        self._idle = idle
        self._standing: set[Address] = set()
        self._causes: dict[Address, Cause | None] = {}

    def watch(self, socket: Socket) -> None:
        """Watch this socket too; must be called before it connects."""
        socket.watch(EVENTS, self._on_event)

    def stands(self, address: Address) -> bool:
        """Whether a connection to this address is established."""
        return address in self._standing

    def _on_event(self, event: int, value: int, endpoint: str) -> None:
        try:
            address = _dialled(endpoint)
        except ValueError:
            return
        if event == zmq.EVENT_HANDSHAKE_SUCCEEDED:
            self._standing.add(address)
            self._met(address)
        elif event == zmq.EVENT_CONNECT_RETRIED:
            self._idle(address)
        elif event != zmq.EVENT_DISCONNECTED:
            self._causes[address] = cause_of(event, value, self._encrypted)
        elif address in self._standing:
            self._standing.remove(address)
            self._lost(address)
        elif cause := self._causes.pop(address, Cause.FOREIGN):
            self._failed(address, cause)


def _dialled(endpoint: str) -> Address:
    """The address in the form that was used to connect; libzmq may write an IPv4 address as IPv6 later."""
    host, port = Address.parse(endpoint.removeprefix("tcp://"))
    return Address(canonical(host) if host.startswith("::ffff:") else host, port)


def cause_of(event: int, value: int, encrypted: bool) -> Cause | None:
    """Why a handshake failed; None if the other node may only be slow or ending, or if this one has slept."""
    if event == zmq.EVENT_HANDSHAKE_FAILED_AUTH:
        return Cause.PUBLIC
    if event == zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL:
        hung_up = Cause.HUNG_UP if encrypted else Cause.HUNG_UP_PLAIN
        return hung_up if value in (errno.EPIPE, errno.ECONNRESET) and not sleep.recent else None
    if value == zmq.PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH:
        return Cause.NO_SECRET if encrypted else Cause.ENCRYPTED
    return Cause.SECRET if value == zmq.PROTOCOL_ERROR_ZMTP_CRYPTOGRAPHIC else Cause.FOREIGN
