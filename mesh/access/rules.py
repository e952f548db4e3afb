"""Rules: decide by its token, stream key or address whether a client may publish, play or administer."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from hmac import compare_digest
from typing import NamedTuple

from mesh.access.token import NEVER, OPERATING, Grant, Key, is_jwt, keys_of, sign, verified
from mesh.config import Settings
from mesh.config.pattern import StreamPolicy, policy_for
from mesh.config.section import AuthConfig
from mesh.errors import NotAllowed, TokenNeeded

DOING = {"publish": "publishing", "play": "playing"}

TICKET_S = 86_400
"""How long a ticket is valid, in seconds. Until then an admitted client can continue at any node."""


class Visitor(NamedTuple):
    """A client that asks to publish or play, with its credentials."""

    action: str
    """"publish" or "play"."""
    stream: str
    """APP/NAME."""
    address: str
    """The client's IP address; "" if a proxy does not name it."""
    token: str = ""
    """The client's token or stream key; "" if it has sent none."""
    doubt: str = ""
    """Why the client does not count as private whatever its address is, like a page of another site; else ""."""
    continuing: bool = False
    """Whether it asks for a media playlist of HLS, for which a ticket is enough."""


class Rules:
    """The rules of access in a node's configuration."""

    def __init__(
        self,
        settings: Settings,
        secrets: Sequence[str],
        private: Callable[[str], bool],
        lan_of: Callable[[str], str] = lambda address: "",
    ) -> None:
        """`private` returns whether the rule "private" admits an address. `lan_of` returns the network of an address
        that is private except in a container, else "".
        """
        self._settings = settings
        self._private = private
        self._hooked = {action for action in DOING if getattr(settings.config.hooks, action)}
        """The actions about which the operator's backend decides, except for clients with a token of the mesh."""
        self._lan_of = lan_of
        self.mesh_keys = keys_of(secrets)
        """The keys of the mesh's secrets; the first one signs."""
        self.foreign_keys: tuple[Key, ...] = ()
        """The keys of other issuers of tokens (`auth.jwks`)."""
        self.host_keys: tuple[Key, ...] = ()
        """The key of tokens that only this host accepts, until it stops."""

    def admit(self, visitor: Visitor, now: float) -> str:
        """Admit a client. Returns the user that its token names, or "". `now` is in seconds since 1970.

        Raises `NotAllowed`, with the reason, for a client that may not do what it asks for. It does so for any wrong
        token, even if the client needs none: otherwise an open stream could seem protected.
        """
        key = self._stream_key(visitor)
        if key and compare_digest(visitor.token.encode(), key.encode()):
            return ""
        if visitor.token and key and not is_jwt(visitor.token):
            raise NotAllowed(f"this is not the stream key of {visitor.stream}")
        rule = "token" if key else self._rule(visitor)
        if visitor.action in self._hooked and not is_jwt(visitor.token) and (visitor.token or rule != "token"):
            return ""
        if visitor.token:
            return self._granted(visitor, now).user
        if rule == "token":
            raise TokenNeeded(f"{DOING[visitor.action]} {visitor.stream} needs a token: append ?token=...")
        if rule == "private" and not self._private(visitor.address):
            if lan := self._lan_of(visitor.address):
                raise NotAllowed(
                    f"this node runs in a container, where {visitor.address} may stand for any client: "
                    f"use a token, or set auth.private={lan} if it does not"
                )
            other = f"{visitor.address} is not private" if visitor.address else "the proxy does not name the client's"
            raise NotAllowed(
                f"{DOING[visitor.action]} is for private addresses, and {other}: "
                f"use a token, or change auth.{visitor.action}"
            )
        if rule == "private" and visitor.doubt:
            raise NotAllowed(f"{DOING[visitor.action]} needs a token, because {visitor.doubt}")
        return ""

    def is_open(self, stream: str) -> bool:
        """Whether every client may play a stream, without any rule or backend that could refuse it."""
        return "play" not in self._hooked and self._rule(Visitor("play", stream, "")) == "open"

    def ticket(self, visitor: Visitor, session: str, admitted_at: float) -> str:
        """A token with which a client continues this session at any node; "" if neither token nor hook admitted it.

        Without a secret of the mesh, it is the client's own token. `admitted_at` is in seconds since 1970.
        """
        if not self.mesh_keys or not (visitor.token or visitor.action in self._hooked):
            return visitor.token
        own = self._granted(visitor, admitted_at) if is_jwt(visitor.token) else Grant(visitor.action, "", 0)
        grant = replace(own, stream=visitor.stream, expires=round(admitted_at) + TICKET_S, session=session)
        return sign(grant, self.mesh_keys[0])

    def session_in(self, ticket: str, now: float) -> str:
        """The id of the session that a valid ticket continues; "" for any other token."""
        try:
            return verified(ticket, self.mesh_keys, now).session
        except NotAllowed:
            return ""

    def operator(self, token: str, own: str, address: str, now: float) -> Grant:
        """What a client with this token and address may do in the API, at `now` in seconds since 1970.

        `own` is the token that the node has written to a file for meshctl on its own machine. Raises `NotAllowed`.
        """
        known = [secret for secret in (own, self._auth.admin) if secret]
        if any([compare_digest(token.encode(), secret.encode()) for secret in known]):
            return Grant("admin", "*", NEVER)
        if not is_jwt(token):
            raise NotAllowed("it is not the one of this node or of auth.admin")
        grant = verified(token, self._keys, now)
        if grant.action not in OPERATING:
            raise NotAllowed(f"the token is to {grant.action}")
        if not grant.admits(address):
            raise NotAllowed(f"the token is not for {address}")
        return grant

    def may_read(self, private: bool) -> bool:
        """Whether a client without a token, at a `private` address or not, may read the API and the metrics."""
        return self._auth.read == "open" or (self._auth.read == "private" and private)

    @property
    def _auth(self) -> AuthConfig:
        return self._settings.config.auth

    @property
    def _keys(self) -> tuple[Key, ...]:
        return self.mesh_keys + self.host_keys + self.foreign_keys

    def policy(self, stream: str) -> StreamPolicy:
        """The settings of `stream.patterns` for a stream."""
        return policy_for(stream, self._settings.config.stream.patterns)

    def _rule(self, visitor: Visitor) -> str:
        """The rule for the client's action, from the stream's patterns or else from `[auth]`."""
        policy = self.policy(visitor.stream)
        return str(getattr(policy, visitor.action) or getattr(self._auth, visitor.action))

    def _stream_key(self, visitor: Visitor) -> str:
        """The stream key that the client needs to publish; "" if the stream has none, or for a client that plays."""
        keys = self._auth.keys.items() if visitor.action == "publish" else ()
        return next((key for pattern, key in keys if fnmatchcase(visitor.stream, pattern)), "")

    def _granted(self, visitor: Visitor, now: float) -> Grant:
        """The grant in the client's token. Raises `NotAllowed` if it does not allow what the client asks for."""
        grant = verified(visitor.token, self._keys, now)
        if grant.action != visitor.action:
            raise NotAllowed(f"the token is to {grant.action}, not to {visitor.action}")
        if grant.session and not visitor.continuing:
            raise NotAllowed("this ticket only continues an HLS session, expected a token")
        if not grant.covers(visitor.stream):
            raise NotAllowed(f"the token is not for {visitor.stream}")
        if not grant.admits(visitor.address):
            raise NotAllowed(f"the token is not for {visitor.address}")
        return grant
