"""Finds the stream that a client means from its app, tcUrl and stream name, and parses rtmp:// URLs for clients.

Clients cut `rtmp://HOST/a/b/c/d.mp4?token=x` differently: ffmpeg into `a/b` and `mp4:c/d.mp4?token=x`, librtmp into
`a/b/c` and `mp4:d?token=x`, GStreamer into `a/b/c` and `d.mp4?token=x`; OBS has a field for each, in which users put
slashes and parameters as they like; and only librtmp resolves %20. So this module joins the path again. Its last
segment is the name, without a type in front or at the end, and parameters are collected from all places. Some encoders
send the whole URL as the stream's name: then only the path of that URL counts.
"""

import re
from typing import NamedTuple
from urllib.parse import SplitResult, unquote, urlsplit

from mesh.errors import RTMPError
from mesh.limits import STREAM_KEY

PORT = 1935
MAX_LENGTH = 255
"""Characters of APP/NAME."""

_ORIGIN = re.compile(r"^rtmps?://[^/]*")
"""The part of a URL before its path."""
_TYPE = re.compile(r"^(flv|mp4|f4v|mp3):|\.(flv|mp4|f4v|mp3)$")


class Target(NamedTuple):
    """The stream that a client asks for."""

    app: str
    name: str
    query: str
    """The queries from all places, as they were written."""


class URL(NamedTuple):
    """The parts of an rtmp:// URL that a client sends separately."""

    host: str
    port: int
    app: str
    name: str
    """The stream name with the query, where all servers accept it."""
    tc_url: str


def resolve(app: str, tc_url: str, name: str) -> Target:
    """The stream that follows from the app and tcUrl of a connect, and the name in a publish or play.

    Raises `RTMPError` if it is not a valid stream key.
    """
    url_query = tc_url.partition("?")[2]
    app, _, app_query = app.partition("?")
    if app_query and name and "/" in app.strip("/") and not _ORIGIN.match(name):
        # The app is a whole APP/NAME?QUERY: the client has cut its URL at a slash in the query, like one of Base64.
        url_query, app_query, name = "", f"{app_query}/{name}", ""
    name, _, name_query = name.partition("?")
    name, whole = _ORIGIN.subn("", name)
    name = _TYPE.sub("", name)
    path = unquote(name if whole else f"{app}/{name}")
    segments = [segment for segment in path.split("/") if segment]
    if len(segments) < 2 or not path.isprintable() or len(path) > MAX_LENGTH or {".", ".."} & set(segments):
        expected = f"APP/NAME like live/demo, printable and of up to {STREAM_KEY} bytes"
        raise RTMPError(f"stream {path[:MAX_LENGTH]!r}, expected {expected}")
    query = "&".join(dict.fromkeys(filter(None, (url_query, app_query, name_query))))
    return Target("/".join(segments[:-1]), segments[-1], query)


def login_of(tc_url: str) -> tuple[str, str]:
    """The user and password in rtmp://USER:PASSWORD@HOST, in which some clients send a token; "" for a missing one."""
    parts = split(tc_url)
    return unquote(parts.username or ""), unquote(parts.password or "")


def split(tc_url: str) -> SplitResult:
    """The parts of a client's tcUrl; all are empty if it is malformed."""
    try:
        return urlsplit(tc_url)
    except ValueError:
        return urlsplit("")


def parse(url: str) -> URL:
    """The parts of an rtmp:// URL. Raises `ValueError` for anything else."""
    parts = urlsplit(url)
    app, _, name = parts.path.strip("/").rpartition("/")
    if parts.scheme != "rtmp" or not parts.hostname or not app or not name:
        raise ValueError(f"{url!r} is not of the form rtmp://HOST[:PORT]/APP/NAME")
    host = f"[{parts.hostname}]" if ":" in parts.hostname else parts.hostname
    port = parts.port or PORT
    name = f"{name}?{parts.query}" if parts.query else name
    return URL(parts.hostname, port, app, name, f"rtmp://{host}:{port}/{app}")
