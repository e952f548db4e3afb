"""Hooks: the HTTP requests that ask or tell the operator's backend about a client, in the forms of three other servers.

The forms are those of SRS (https://ossrs.io/lts/en-us/docs/v6/doc/http-callback), of MediaMTX (`authMethod: http`), and
of nginx-rtmp (`on_publish`, `on_play`, `on_publish_done` and `on_play_done`).
"""

import json
from collections.abc import Callable, Container
from math import isfinite
from typing import NamedTuple
from urllib.parse import quote, urlencode, urlsplit

from mesh.access.greeting import Greeting
from mesh.errors import NotAllowed, TokenNeeded

ADDED = {"via"}
"""The parameter that a redirect adds to a client's query, and that backends do not get."""
UNESCAPED = "!$'()*,/:=@[]"
"""The punctuation that nginx does not escape in the values of a form."""


class Visit(NamedTuple):
    """What a request says about a client."""

    event: str
    """"publish" or "play" when the client begins, "unpublish" or "stop" when it ends."""
    id: str
    """The id of the client's session."""
    node: str
    """The name of the node that serves the client."""
    address: str
    protocol: str
    stream: str
    """APP/NAME, as the client has asked for it."""
    greeting: Greeting
    bytes: int = 0
    """The bytes of media that the client has sent or received so far."""
    seconds: int = 0
    """The duration of the session so far."""


class Form(NamedTuple):
    """The form of the requests and answers for one kind of backend."""

    content_type: str
    write: Callable[[Visit], str]
    """Returns the body of a request."""
    lets_in: Callable[[int, bytes], bool]
    """Returns whether an answer with this HTTP status and body admits the client."""
    refusal: type[NotAllowed] = NotAllowed
    """The error for a client that the backend refuses; `TokenNeeded` makes HTTP clients send their password."""
    renames: bool = False
    """Whether the backend may answer with a redirect, which admits a publisher under another name."""


def redirected(stream: str, location: str, own: Container[str]) -> str:
    """The stream to which a redirect leads a client of `stream`; "" if it is not at one of the `own` hosts."""
    if "://" not in location:
        return f"{stream.rpartition('/')[0]}/{location}"
    try:
        parts = urlsplit(location)
    except ValueError:
        return ""
    return parts.path.removeprefix("/") if parts.scheme == "rtmp" and parts.hostname in own else ""


def _srs(visit: Visit) -> str:
    (app, _, name), said = visit.stream.rpartition("/"), visit.greeting
    query = said.query_without(ADDED, token=said.token)  # this form has no other place for a token from a header
    fields = {
        "server_id": visit.node,
        "service_id": visit.node,
        "action": f"on_{visit.event}",
        "client_id": visit.id,
        "ip": visit.address,
        "vhost": "__defaultVhost__",
        "app": app,
        "tcUrl": said.url,
        "stream": name,
        "param": query and f"?{query}",
        "stream_url": f"/{visit.stream}",
        "stream_id": visit.stream,
    }
    return json.dumps(fields | ({"pageUrl": said.page} if visit.event == "play" else {}) | _totals(visit))


def _srs_lets_in(status: int, body: bytes) -> bool:
    try:
        answer = json.loads(body)
    except (ValueError, RecursionError):
        return False
    code = answer.get("code") if isinstance(answer, dict) else answer
    return status == 200 and type(code) is int and code == 0


def _mediamtx(visit: Visit) -> str:
    said = visit.greeting
    user, password = said.user or said.parameters.get("user", ""), said.password or said.parameters.get("pass", "")
    fields = {
        "user": user,
        "password": password,
        "token": password or said.token,
        "ip": visit.address,
        "action": "read" if visit.event == "play" else visit.event,
        "path": visit.stream,
        "protocol": visit.protocol,
        "id": visit.id,
        "query": said.query_without(ADDED),
        "userAgent": said.agent,
    }
    return json.dumps(fields | _totals(visit))


def _nginx(visit: Visit) -> str:
    (app, _, name), said = visit.stream.rpartition("/"), visit.greeting
    call = {"unpublish": "publish_done", "stop": "play_done"}.get(visit.event, visit.event)
    claimed = {"flashver": said.agent[:31], "swfurl": said.swf, "tcurl": said.url, "pageurl": said.page}
    known = {"addr": visit.address, "clientid": visit.id, "call": call, "name": name, **_totals(visit)}
    numbers = [int(number) % 2**32 if isfinite(number) else 0 for number in said.playback]
    arguments: dict[str, dict[str, str] | dict[str, int]] = {
        "publish": {"type": said.type},
        "play": dict(zip(("start", "duration", "reset"), numbers, strict=True)),
    }
    fields = urlencode({"app": app, **claimed, **known, **arguments.get(call, {})}, safe=UNESCAPED, quote_via=quote)
    # Unlike nginx-rtmp, leave out the parameters with which a client could pass for another one.
    query = said.query_without({"app", *known, *ADDED}, token=said.token)
    return f"{fields}&{query}" if query else fields


def _totals(visit: Visit) -> dict[str, int]:
    """The total bytes and seconds of a session, which only the requests at its end have."""
    return {"bytes": visit.bytes, "seconds": visit.seconds} if visit.event in ("unpublish", "stop") else {}


FORMS = {
    "srs": Form("application/json", _srs, _srs_lets_in),
    "mediamtx": Form("application/json", _mediamtx, lambda status, _: 200 <= status < 300, TokenNeeded),
    "nginx": Form("application/x-www-form-urlencoded", _nginx, lambda status, _: 200 <= status < 400, renames=True),
}
