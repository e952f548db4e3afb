"""Queries: reads what a client wants from the query of its URL, for all protocols."""

import re
from collections.abc import Mapping

from mesh.balance.request import Action, Request
from mesh.config.rule import WORD
from mesh.errors import StreamError
from mesh.formats.format import Muxer

MAX_WAIT_S = 60.0
COOKIE = "mesh_sid"
"""The cookie that replaces `sid` if the query has none."""
WORDS = {
    "zone": (WORD, "a word of up to 63 letters, digits and . _ -"),
    "sid": (r"[!-~]{1,64}", "up to 64 ASCII characters without spaces"),
    "redirect": (r"[01]", "0 or 1"),
    "tracks": ("all", "all"),
}
"""The values that a query may have, as a pattern and as text for errors. An empty value counts as none."""


def request_of(key: str, action: Action, proto: str, query: Mapping[str, str], zone: str = "") -> Request:
    """Make a request for the balancer from a client's query; `zone` is the client's zone if the query has none.

    Raises `StreamError` if the query is invalid.
    """
    said = {name: _word(name, query) for name in WORDS}
    return Request(
        key,
        action,
        proto,
        zone=said["zone"] or zone,
        via=query.get("via", ""),
        redirect=said["redirect"] != "0",
        sid=said["sid"],
    )


def variant(form: Muxer, query: Mapping[str, str]) -> Muxer:
    """The format for a player: with all tracks and frames if its URL has `tracks` or `offset`."""
    return form.complete if query.get("tracks") or "offset" in query else form


def wait_s(query: Mapping[str, str]) -> float:
    """Seconds that a player wants to wait for a missing stream. Raises `StreamError` if the value is invalid."""
    text = query.get("wait", "0")
    if not re.fullmatch(r"[0-9]{1,3}(\.[0-9]{1,3})?", text) or float(text) > MAX_WAIT_S:
        raise StreamError(f"wait={text[:20]}, expected seconds from 0 to {MAX_WAIT_S:g}")
    return float(text)


def _word(name: str, query: Mapping[str, str]) -> str:
    pattern, expected = WORDS[name]
    text = query.get(name, "")
    if text and not re.fullmatch(pattern, text):
        raise StreamError(f"{name}={text[:20]}, expected {expected}")
    return text
