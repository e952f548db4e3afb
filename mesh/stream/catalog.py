"""Catalog: the logs that this node holds, by stream key, with a common limit on their memory."""

import unicodedata
from collections.abc import Callable, Iterator
from functools import lru_cache

from mesh.config.section import CacheConfig
from mesh.errors import StreamError
from mesh.limits import STREAM_KEY
from mesh.stream.log import Budget, StreamLog

APP = "live"
"""The APP that a user has probably left out of a name with one part."""
FORBIDDEN = frozenset('\\"<>?#%*[]')
"""Characters with a special meaning in URLs, in pages or in the patterns that match streams."""
TAKEN = {"api", "static", "watch"}
"""First parts of the paths of the node's own pages."""
FOLDER = ".hls"
"""The suffix of the folder that contains a stream's HLS playlists and segments."""
RESERVED = {"whip", "whep", "recordings"}
"""Names below a stream that are reserved for WebRTC and recordings."""


@lru_cache(1024)
def checked_key(app: str, name: str) -> str:
    """The stream key "APP/NAME", in Unicode's form NFC, so that equal letters with accents are equal characters.

    Raises `StreamError` if the key is not allowed, for example because a URL could not contain it.
    """
    key = unicodedata.normalize("NFC", f"{app}/{name}")
    if problem := _problem(key):
        hint = "" if name or _problem(f"{APP}/{app}") else f"; did you mean {APP}/{app}?"
        raise StreamError(f"stream {key[:STREAM_KEY]!r} {problem}{hint}")
    if (first := key.partition("/")[0]) in TAKEN:  # the app of RTMP may have several parts
        raise StreamError(f"stream {key!r}: expected another APP than {first}, where the node's own pages are")
    return key


def _problem(key: str) -> str:
    """The problem of an invalid key, as the end of a sentence that begins with the key; "" if it is valid."""
    if strange := next((letter for letter in key if letter in FORBIDDEN or not letter.isprintable()), ""):
        return f"has the character {strange!r}, which is not allowed in the names of streams"
    if any(part.strip(". ") == "" or part != part.strip() for part in key.split("/")):
        return "has a part that is empty, only dots, or begins or ends with a space, expected APP/NAME"
    if reserved := next((part for part in key.split("/") if part.endswith(FOLDER) or part in RESERVED), ""):
        return f"has the part {reserved!r}, which is reserved for files and calls below a stream"
    size = len(key.encode())
    return f"is {size} bytes long, expected no more than {STREAM_KEY}" if size > STREAM_KEY else ""


class Catalog:
    """The logs of a node, by stream key."""

    def __init__(self, cache: CacheConfig) -> None:
        self.budget = Budget(cache.total)
        self._cache = cache
        self._logs: dict[str, StreamLog] = {}

    def __iter__(self) -> Iterator[StreamLog]:
        return iter(list(self._logs.values()))

    def get(self, key: str) -> StreamLog | None:
        """The log of a stream, if this node holds one."""
        return self._logs.get(key)

    def open(self, key: str) -> StreamLog:
        """The log of a stream, which is created if this node holds none."""
        if key not in self._logs:
            self._logs[key] = StreamLog(key, self._cache.seconds, self._cache.bytes, self.budget)
        return self._logs[key]

    def apart(self, key: str, grown: Callable[[], None]) -> StreamLog:
        """A new log that is not in the catalog, for a standby's frames; it calls `grown` when frames were added.

        The caller must close it.
        """
        log = StreamLog(key, self._cache.seconds, self._cache.bytes, self.budget)
        log.watch(grown)
        return log

    def drop(self, key: str) -> None:
        """Remove the log of a stream. It counts in the budget until the caller clears it."""
        del self._logs[key]
