"""Greeting: what a client says when it asks for a stream, in any protocol, as the client has written it.

Backends compare and sign the query, so it is passed on as text, and never put together again from its parameters.
"""

from collections.abc import Container
from typing import NamedTuple
from urllib.parse import parse_qsl, unquote_plus, urlencode


class Greeting(NamedTuple):
    """What a client says when it asks for a stream. It may contain tokens, so it must not be logged."""

    query: str = ""
    """The query of its URL, without the question mark."""
    url: str = ""
    """Its URL up to the APP: the tcUrl of RTMP."""
    bearer: str = ""
    """The token in its Authorization header."""
    user: str = ""
    password: str = ""
    """With `user`, those of HTTP Basic, or those before the host in a URL."""
    agent: str = ""
    """The name of its program: User-Agent, or the flashVer of RTMP."""
    page: str = ""
    """The URL of the web page that shows it."""
    swf: str = ""
    """The swfUrl of RTMP."""
    type: str = "live"
    """The type in RTMP's command to publish."""
    playback: tuple[float, float, bool] = 0, 0, False
    """The start, duration and reset in RTMP's command to play."""
    proxied: bool = False
    """Whether its request shows that it has passed an HTTP proxy."""

    @property
    def parameters(self) -> dict[str, str]:
        """The parameters in the query. Of equal names, the last one counts."""
        return dict(parse_qsl(self.query, keep_blank_values=True))

    @property
    def token(self) -> str:
        """The token or stream key: in ?token=, as a bearer token, or as the password."""
        # Web forms write a space as +. No key has a space, and half of those in Base64 have a plus.
        return self.parameters.get("token", "").replace(" ", "+") or self.bearer or self.password

    def query_without(self, names: Container[str], **more: str) -> str:
        """The query without the parameters of these names, and then those of `more` that it lacks and have a value."""
        pairs = [(unquote_plus(pair.partition("=")[0]).strip(), pair) for pair in self.query.split("&") if self.query]
        kept = [(name, pair) for name, pair in pairs if name not in names]
        added = {name: value for name, value in more.items() if value and name not in dict(kept)}
        return "&".join([pair for _, pair in kept] + [urlencode(added)] * bool(added))
