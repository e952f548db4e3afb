"""Listening sockets: opened before anything else starts, so that a port in use causes one clear error."""

import errno
import logging
import socket

from mesh.config import Address
from mesh.errors import ConfigError

logger = logging.getLogger("mesh.listen")

BACKLOG = 4096
GONE_S, PROBE_S = 20, 5
"""Seconds without an acknowledgement after which a client is disconnected, and seconds between two keepalive probes.
Without these, a client that has lost its power or network would stay connected for ever if nothing is sent to it."""
MAX_UNSENT = 256 << 10
"""Most unsent bytes that the kernel stores for a client; without a limit, it stores megabytes for a slow one."""
TCP_NOTSENT_LOWAT = 25
"""Linux's option for that limit. The module `socket` lacks it if Python was built with old headers, as conda's is."""
NEXT = 20
"""Number of ports that are tried if the next free one may be used."""


def listen(key: str, address: str, roam: bool = False, patience_s: float = 0, udp: bool = False) -> socket.socket:
    """Open a socket that listens on `address` (HOST:PORT); if `roam`, use one of the next ports if that one is taken.

    Clients are disconnected after 20 s without an acknowledgement, or twice `patience_s` if that is longer.

    Clients can connect at once, and wait until the node accepts connections. Raises `ConfigError` with the port and
    the configuration's `key`.
    """
    host, port = Address.parse(address)
    for candidate in range(port, port + (NEXT if roam and port else 1)):
        try:
            listener = _open(Address(host, candidate), patience_s, udp, listening=not udp)
            if candidate != port:
                logger.warning("%s: port %d is taken, listening on %d", key, port, candidate)
            return listener
        except OSError as error:
            reason = error
            if error.errno != errno.EADDRINUSE:
                break
    raise _error(key, address, reason)


def bind(key: str, address: str, patience_s: float, shared: bool, udp: bool = False) -> socket.socket:
    """Like `listen`, but the socket gets no clients before `begin`, and another program can take its port until then.

    Several sockets can have a `shared` port. The kernel gives each new connection to one of those that listen.
    """
    try:
        return _open(Address.parse(address), patience_s, udp, shared=shared)
    except OSError as error:
        raise _error(key, address, error) from None


def begin(key: str, listener: socket.socket) -> socket.socket:
    """Let a socket listen, if it does not already, and return it. Raises `ConfigError` if its port has been taken.

    A server of uvloop would listen too, but ignore that error (findings/uvloop-serves-a-port-that-it-has-lost.sh).
    """
    try:
        listener.listen(BACKLOG)
    except OSError as error:
        raise _error(key, str(Address(*listener.getsockname()[:2])), error) from None
    return listener


def _error(key: str, address: str, reason: OSError) -> ConfigError:
    port = Address.parse(address).port
    return ConfigError(f"{key}: cannot listen on port {port} ({address}): {reason.strerror or reason}")


def _open(
    address: Address, patience_s: float, udp: bool, shared: bool = False, listening: bool = False
) -> socket.socket:
    ipv6 = ":" in address.host or (not address.host and socket.has_dualstack_ipv6())
    listener = socket.socket(
        socket.AF_INET6 if ipv6 else socket.AF_INET, socket.SOCK_DGRAM if udp else socket.SOCK_STREAM
    )
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, not udp)  # with UDP, that would share the port
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, shared)
        if ipv6:
            listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, bool(address.host))
        if not udp:
            _hold(listener, max(GONE_S, 2 * patience_s))
        listener.bind(address)
        if listening:
            listener.listen(BACKLOG)
    except OSError:
        listener.close()
        raise
    return listener


def _hold(listener: socket.socket, gone_s: float) -> None:
    """Make the kernel detect lost clients. Accepted connections have the options of their listener."""
    listener.setsockopt(socket.IPPROTO_TCP, TCP_NOTSENT_LOWAT, MAX_UNSENT)
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 2 * PROBE_S)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, PROBE_S)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, round(1000 * gone_s))


def port_of(listener: socket.socket) -> int:
    """The port that a socket listens on."""
    port: int = listener.getsockname()[1]
    return port
