"""Security: decides which nodes may connect, and proves their identity.

Without a secret, only loopback and private addresses may connect. ZeroMQ asks this node about each incoming connection,
and the node itself connects to no other addresses.

With a secret, all connections use CURVE. A *serving* socket has the key of the mesh, which only nodes with the secret
know. A *dialling* socket has the key of its node, so each message arrives with its sender's public key. This is
independent of binding and connecting: a PUB socket binds but has the dialling role, so that its subscribers know the
publisher.

There may be several secrets while they are changed. A socket that binds uses the first one, and a node that connects
tries all of them. So a mesh can change its secret in three steps, and any two nodes always have one in common.
"""

import hashlib
import logging
from collections.abc import Sequence
from functools import lru_cache

import zmq
from zmq.utils import z85

from mesh.control.cause import Cause
from mesh.net.addresses import trusted
from mesh.net.peers.accounting import ByteAccounting
from mesh.net.peers.problems import PeerProblems
from mesh.net.peers.sockets import Socket
from mesh.net.peers.state import NodeState, id_of

logger = logging.getLogger("mesh.security")

ZAP = "inproc://zeromq.zap.01"
"""The address to which libzmq sends its requests (RFC 27)."""
DOMAIN = b"mesh"
Options = dict[int, int | bytes]


class Security:
    """The keys of this node, and its decisions about connections."""

    def __init__(self, state: NodeState, secrets: Sequence[str] = (), insecure: bool = False) -> None:
        self.problems = PeerProblems()
        """Problems with other nodes and hosts."""
        self._state = state
        self._keys = [(key, zmq.curve_public(key)) for key in map(_cluster_key, secrets)]
        self._open = insecure or bool(secrets)
        self.accounting = ByteAccounting(self.encrypted, self.problems.note)
        """Watches received data; must watch every socket that is connected to other nodes."""

    @property
    def encrypted(self) -> bool:
        """Whether the mesh has a secret."""
        return bool(self._keys)

    @property
    def key_count(self) -> int:
        """Number of keys to try."""
        return max(1, len(self._keys))

    @property
    def binding(self) -> Options:
        """More options for sockets that bind: without a secret, ZeroMQ asks this node about each connection.

        A socket that connects must not have this option. If it is closed while it reconnects, libzmq writes its request
        to a closed pipe, and aborts the process.
        """
        return {} if self._keys else {zmq.ZAP_DOMAIN: DOMAIN}

    def serving(self, key_index: int = 0) -> Options:
        """Options for sockets that check their senders (ROUTER, SUB, PULL), with the secret of number `key_index`."""
        if not self._keys:
            return {}
        key, _ = self._keys[key_index % len(self._keys)]
        return {zmq.ZAP_DOMAIN: DOMAIN, zmq.CURVE_SERVER: 1, zmq.CURVE_SECRETKEY: key}

    def dialling(self, key_index: int = 0) -> Options:
        """Options for sockets that prove their identity (DEALER, PUB, PUSH), with the secret of number `key_index`."""
        if not self._keys:
            return {}
        _, public = self._keys[key_index % len(self._keys)]
        return {
            zmq.CURVE_SERVERKEY: public,
            zmq.CURVE_PUBLICKEY: self._state.public_key,
            zmq.CURVE_SECRETKEY: self._state.secret_key,
        }

    def takes(self, host: str) -> bool:
        """Whether this node may connect to an address; if not, that is logged."""
        if self._open or trusted(host):
            return True
        self.problems.note(host, Cause.PUBLIC)
        return False

    def proves(self, frame: zmq.Frame, id: str) -> bool:
        """Whether this frame can come from the node with this id; always true without a secret."""
        if not self._keys:
            return True
        try:
            return str(frame.get("User-Id")) == id
        except zmq.ZMQError:
            return False

    def listen(self, context: zmq.Context[zmq.Socket[bytes]]) -> Socket:
        """Decide about the connections of all sockets of this context; must be called before any of them exists."""
        authenticator = Socket(
            context, zmq.ROUTER, lambda frames: self._authenticate(authenticator, [frame.bytes for frame in frames])
        )
        authenticator.zmq.bind(ZAP)
        if self._keys:
            logger.info("everything between nodes is encrypted")
        elif self._open:
            logger.warning("mesh.insecure: accepting nodes at any address, and nothing is encrypted")
        else:
            logger.info("without a secret, accepting only nodes at loopback and private addresses")
        return authenticator

    def _authenticate(self, authenticator: Socket, request: list[bytes]) -> None:
        """Answer one request: sender, "", version, request id, domain, address, identity, mechanism, credentials."""
        sender, empty, version, number, _, address, _, mechanism, *credentials = request
        user = self._user(address.decode(), mechanism, credentials)
        status = [b"200", b"OK", user.encode()] if user is not None else [b"400", b"not of this mesh", b""]
        authenticator.send([sender, empty, version, number, *status, b""])

    def _user(self, address: str, mechanism: bytes, credentials: list[bytes]) -> str | None:
        if self._keys:
            return id_of(z85.encode(credentials[0])) if mechanism == b"CURVE" and credentials else None
        return "" if self.takes(address) else None


@lru_cache
def _cluster_key(secret: str) -> bytes:
    """Derive the mesh's secret key, which may be any 32 bytes.

    This is slow on purpose (about 0.1 s), because an attacker with a recorded handshake can test guesses.
    """
    key = hashlib.scrypt(secret.encode(), salt=b"mediamesh curve", n=1 << 15, r=8, p=1, maxmem=64 << 20, dklen=32)
    return z85.encode(key)
