"""Signed commands: a node that sends a command to another node proves that it has checked the operator's permission.

Both nodes derive the key from the mesh's secret or, in a mesh without one, from `auth.admin`, which must then be the
same on both.
"""

from collections.abc import Sequence

import jwt

from mesh.access.token import LEEWAY_S, Key, keys_of, read_claims
from mesh.errors import NotAllowed

VALID_S = 300
"""How long a command is valid, in seconds. It allows for clocks of two nodes that differ."""


class Signer:
    """Signs the commands that this node sends, and checks those that it receives."""

    def __init__(self, secrets: Sequence[str], admin: str) -> None:
        """Use the keys of these `secrets` of the mesh or, if there are none, of `admin`."""
        self._keys: tuple[Key, ...] = keys_of(secrets or [admin] if secrets or admin else ())
        self._done: dict[int, float] = {}
        """The nonces of the commands that were carried out, and when each command expires."""

    def sign(self, node: str, verb: str, argument: str, nonce: int, now: float) -> str:
        """The proof for a command to the node with the id `node`; "" without a key. `now` is in seconds since 1970."""
        if not self._keys:
            return ""
        claims = {"node": node, "order": verb, "stream": argument, "nonce": nonce, "exp": int(now) + VALID_S}
        return jwt.encode(claims, self._keys[0].secret, self._keys[0].algorithm)

    def check(self, proof: str, node: str, verb: str, argument: str, nonce: int, now: float) -> None:
        """Check the proof of a command to the node with the id `node`, at `now` in seconds since 1970.

        Raises `NotAllowed` if the proof is wrong or too old, or if the command was carried out already.
        """
        if not self._keys or not proof:
            raise NotAllowed(
                "the node accepts commands from other nodes only if the mesh has a secret: make one with "
                "`meshctl keygen FILE`, set auth.admin on all nodes, or run meshctl on the node's own machine"
            )
        claims = read_claims(proof, self._keys)
        expires = claims.get("exp")
        if type(expires) is not int or not now - LEEWAY_S < expires:
            raise NotAllowed("the command is too old: do the clocks of the two nodes differ?")
        if claims != {"node": node, "order": verb, "stream": argument, "nonce": nonce, "exp": expires}:
            raise NotAllowed("the signature belongs to another order")
        self._done = {done: until for done, until in self._done.items() if until > now - LEEWAY_S}
        if nonce in self._done:
            raise NotAllowed("the command was carried out already")
        self._done[nonce] = expires
