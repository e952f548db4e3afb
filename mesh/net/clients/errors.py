"""HTTP errors: turns errors about streams, and invalid stream keys, into HTTP responses."""

from collections.abc import Iterator
from contextlib import contextmanager

from aiohttp import hdrs, web

from mesh.control.reply import Code, Problem, body
from mesh.errors import NoRoom, NotAllowed, StreamError, StreamNotFound, StreamTaken, TokenNeeded, TooMany
from mesh.formats.format import Format
from mesh.net.live.stream import Stream
from mesh.stream.catalog import checked_key

JSON = "application/json"
CORS = {"Access-Control-Allow-Origin": "*"}
PREFLIGHT = CORS | {
    hdrs.ACCESS_CONTROL_ALLOW_METHODS: "GET, POST, PUT, DELETE",
    hdrs.ACCESS_CONTROL_ALLOW_HEADERS: "Authorization, *",  # the star does not include that header
}
"""Headers of the answer to a browser that asks what a page of another site may send."""
OWN = CORS | {hdrs.CACHE_CONTROL: "private, no-store"}
"""Headers of an answer that is only for one client."""
TEMPORARY = {429, 503}
"""Statuses after which a client can try again."""
STATUS = {StreamNotFound: 404, StreamTaken: 409, NoRoom: 503, NotAllowed: 403, TokenNeeded: 401, TooMany: 429}
CODES: dict[int, Code] = {
    401: "token_needed", 403: "not_allowed", 404: "not_found", 408: "request_timeout", 409: "stream_taken",
    411: "length_required", 413: "too_large", 415: "unsupported_type", 416: "invalid_range", 429: "too_many",
    431: "too_large", 503: "no_room", 504: "no_answer",
}  # fmt: skip
CHALLENGE = {hdrs.WWW_AUTHENTICATE: 'Basic realm="Mediamesh: the password is your token"'}
"""Makes clients send the password in their URL, which they do only when asked."""


@contextmanager
def refusals() -> Iterator[None]:
    """Turn each `StreamError` in the block into an HTTP error."""
    try:
        yield
    except StreamError as error:
        raise Failure(STATUS.get(type(error), 400), str(error)) from None


class Failure(web.HTTPError):
    """An HTTP error with this reason, as JSON. Without a `code`, it has the usual one of its status."""

    def __init__(self, status: int, reason: str, code: Code | None = None) -> None:
        self.status_code = status
        headers = CORS | ({hdrs.RETRY_AFTER: "1"} if status in TEMPORARY else CHALLENGE if status == 401 else {})
        super().__init__(headers=headers, text=problem(status, reason, code).decode(), content_type=JSON)
        if status in TEMPORARY:
            self.force_close()  # an open connection would use memory


def problem(status: int, reason: str, code: Code | None = None) -> bytes:
    """The body of an error. The reason may quote bytes of the request that are not UTF-8."""
    return body(Problem(reason.encode(errors="replace").decode(), code or CODES.get(status, "invalid_request")))


async def require_track(stream: Stream, form: Format) -> None:
    """Raise an HTTP error if the format carries none of the stream's tracks. Each track is decided by itself."""
    if form.codecs is None:
        return
    tracks = await stream.tracks(form)
    if tracks and not any(track.coding and track.codec in form.codecs for track in tracks):
        names, carried = ", ".join(track.codec for track in tracks), ", ".join(sorted(form.codecs))
        problems = " ".join(track.problem for track in tracks if track.problem)
        raise Failure(415, problems or f"{stream.key} has {names}, and {form.suffix} carries only {carried}")


def stream_key(path: str) -> str:
    """The stream key in a path of the form APP/NAME. Raises an HTTP error if it is invalid."""
    app, _, name = path.partition("/")
    with refusals():
        return checked_key(app, name)
