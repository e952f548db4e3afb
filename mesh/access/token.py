"""Tokens: JSON Web Tokens (RFC 7519) that allow a client to publish, play, read or administer until they expire.

All nodes of a mesh derive the same key from the mesh's secret, so each node accepts the tokens of all others. While an
operator replaces the secret, there are several: nodes sign with the first one, and accept tokens of all.
"""

import hashlib
import json
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import lru_cache
from ipaddress import ip_network
from typing import Any, NamedTuple
from unicodedata import normalize

import jwt

from mesh.errors import ConfigError, NotAllowed
from mesh.limits import USER

ACTIONS = ("publish", "play", "read", "admin")
OPERATING = ("read", "admin")
"""The actions of the API. Only their tokens need not name streams, and are then for the whole mesh."""
DAY_S = 86_400
"""How long a token is valid by default, in seconds."""
NEVER = 1 << 53
"""The latest expiry, in seconds since 1970."""
MAX_LENGTH = 4096
"""The greatest length of a token, in characters."""
ALGORITHMS = ("HS256", "RS256", "ES256")
"""The algorithms of signatures. Each key is used with one of them only, whatever the header of a token says."""
OPTIONS: Any = dict.fromkeys([f"verify_{claim}" for claim in ("exp", "nbf", "iat", "aud", "sub", "jti")], False)
"""PyJWT's checks, all switched off: it would read the system's clock, so `verified` checks the times. The other claims
only concern the issuer."""
LEEWAY_S = 5
"""How much the clocks of the machines that sign and verify may differ, in seconds."""


@dataclass(frozen=True, slots=True)
class Grant:
    """The permission in a token."""

    action: str
    """One of `ACTIONS`."""
    stream: str
    """The stream APP/NAME, or a pattern like "live/*"."""
    expires: int
    """The time when the token expires, in seconds since 1970."""
    address: str = ""
    """The only IP address or network from which a client may use the token; "" for any."""
    user: str = ""
    """The user of the token, as its issuer has named them; "" without one."""
    session: str = ""
    """Only in a ticket: the id of the session that it continues. A ticket cannot begin another one."""

    def covers(self, streams: str) -> bool:
        """Whether it is for this stream, or certainly for all that match this pattern."""
        # Only a * of this grant can stand for a wildcard: its ? would match the character *, but not all that * means.
        comparable = not {*streams} & {*"*?["} or not {*self.stream} & {*"?["}
        return streams == self.stream or (comparable and fnmatchcase(normalize("NFC", streams), self.stream))

    def admits(self, addresses: str) -> bool:
        """Whether it is valid at this address, or at all of this network; "" stands for any."""
        try:
            return not self.address or ip_network(addresses).subnet_of(ip_network(self.address))  # type: ignore[arg-type]
        except (ValueError, TypeError):
            return False

    def check_signs(self, other: "Grant") -> None:
        """Raise `NotAllowed` if the other grant is for more streams, addresses or time than this one."""
        if not self.covers(other.stream):
            raise NotAllowed(f"a token for {self.stream} cannot sign one for {other.stream}")
        if not self.admits(other.address):
            raise NotAllowed(f"a token for {self.address} cannot sign one for {other.address or 'any address'}")
        if other.expires > self.expires:
            raise NotAllowed(f"a token cannot sign one that expires {other.expires - self.expires} s after it")


class Key(NamedTuple):
    """A key that verifies the tokens of one issuer."""

    algorithm: str
    secret: Any
    """The key itself, in PyJWT's form."""
    id: str = ""
    """The `kid` in the headers of the tokens that it verifies; "" for any."""


@lru_cache
def mesh_key(secret: str) -> Key:
    """The key that the nodes of a mesh derive from its secret.

    This takes about 0.1 s on purpose, because each client with a token can use it to test guesses of the secret.
    """
    salt = b"mediamesh token"
    return Key("HS256", hashlib.scrypt(secret.encode(), salt=salt, n=1 << 15, r=8, p=1, maxmem=64 << 20, dklen=32))


def host_key(admin_token: str) -> Key:
    """The key of one host of a mesh without a secret, from the random admin token that all its workers have."""
    return Key("HS256", hashlib.sha256(f"mediamesh host {admin_token}".encode()).digest())


def sign(grant: Grant, key: Key) -> str:
    """A token with this grant."""
    claims = {"action": grant.action, "stream": grant.stream, "exp": grant.expires}
    optional = {"address": grant.address, "sub": grant.user, "continues": grant.session}
    return jwt.encode(claims | {name: value for name, value in optional.items() if value}, key.secret, key.algorithm)


def streams_of(action: str, named: str | None) -> str:
    """The streams of a token for this action. Raises `NotAllowed` if it must name some, and does not."""
    if named is None and action in OPERATING:
        return "*"
    if not named:
        raise NotAllowed("the token names no stream, expected APP/NAME, a pattern like live/*, or * for all")
    return named


def is_jwt(token: str) -> bool:
    """Whether this has the form of a JSON Web Token, and not of a stream key."""
    return token.count(".") == 2 and token.startswith(("ey", "ew"))  # "{" and then a quote or white space, in Base64


def verified(token: str, keys: Iterable[Key], now: float) -> Grant:
    """The grant in a token that one of these keys has signed. `now` is in seconds since 1970.

    Raises `NotAllowed` if the token is invalid or not valid now. The error never contains the token.
    """
    claims = read_claims(token, keys)
    action, expires = claims.get("action"), claims.get("exp")
    address, user = claims.get("address", ""), claims.get("sub", "")
    if action not in ACTIONS:
        raise NotAllowed(f"the token names no action, expected {', '.join(ACTIONS)}")
    stream = streams_of(action, claims.get("stream"))
    if not isinstance(expires, int | float) or not all(type(text) is str for text in (stream, address, user)):
        raise NotAllowed("the token has invalid claims, expected stream, exp, and perhaps address and sub")
    user = user.encode(errors="replace").decode()  # JSON can hold half of a surrogate pair
    if len(user.encode()) > USER:
        raise NotAllowed(f"the token's sub has {len(user.encode())} bytes, expected at most {USER}")
    if not expires > now - LEEWAY_S:
        raise NotAllowed("the token has expired")
    if not isinstance(begins := claims.get("nbf", 0), int | float) or begins > now + LEEWAY_S:
        raise NotAllowed("the token is not valid yet")
    return Grant(action, stream, int(min(expires, NEVER)), address, user, str(claims.get("continues", "")))


def parse_jwks(text: str | bytes, source: str) -> tuple[Key, ...]:
    """The usable keys of a JSON Web Key Set (RFC 7517), which may be none.

    Raises `ConfigError`, which names the `source`, if the text is no such set.
    """
    with suppress(ValueError, LookupError, TypeError, RecursionError):
        if isinstance(rows := json.loads(text)["keys"], list):
            return tuple([key for row in rows if (key := _foreign_key(row))])
    raise ConfigError(f'{source} is not a set of JSON Web Keys, expected {{"keys": [...]}}')


def _foreign_key(row: Any) -> Key | None:
    """One key of a JSON Web Key Set; None if it is malformed, or for other algorithms or purposes (RFC 7517, 5)."""
    with suppress(ValueError, LookupError, TypeError, AttributeError, jwt.PyJWTError):
        algorithm = row.get("alg") or {"oct": "HS256", "RSA": "RS256", "EC": "ES256"}[row["kty"]]
        if algorithm in ALGORITHMS and row.get("use", "sig") == "sig" and row.get("crv", "P-256") == "P-256":
            return Key(algorithm, jwt.PyJWK(row, algorithm).key, str(row.get("kid", "")))
    return None


def read_claims(token: str, keys: Iterable[Key]) -> dict[str, Any]:
    """The claims of a token that one of these keys has signed. Raises `NotAllowed` if none has."""
    if len(token) > MAX_LENGTH:
        raise NotAllowed(f"a token of {len(token)} characters, expected no more than {MAX_LENGTH}")
    try:
        header = jwt.get_unverified_header(token)
        algorithm, id = header.get("alg"), header.get("kid", "")
        if algorithm not in ALGORITHMS:
            raise NotAllowed(f"the token is not signed by {', '.join(ALGORITHMS)}")
        for key in keys:
            if key.algorithm == algorithm and (not key.id or id in ("", key.id)):
                try:
                    return jwt.decode(token, key.secret, [key.algorithm], options=OPTIONS)
                except jwt.InvalidSignatureError:
                    continue
    except (jwt.PyJWTError, ValueError, TypeError, RecursionError):
        raise NotAllowed("the token is malformed") from None
    raise NotAllowed("the token is signed with a key that this mesh does not know")


def keys_of(secrets: Sequence[str]) -> tuple[Key, ...]:
    """The keys of a mesh's secrets. Nodes sign with the first one."""
    return tuple(map(mesh_key, secrets))
