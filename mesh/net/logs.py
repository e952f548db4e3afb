"""Logs: the lines that this process writes to standard error, as text or as JSON.

systemd's journal has a time and a priority of its own for each line. There the time is left out, and the priority is
given as `sd-daemon(3)` describes it, so that `journalctl -p warning` works.
"""

import json
import logging
import os
import re
import sys
from datetime import UTC, datetime
from time import monotonic

from mesh.config.section import LogConfig
from mesh.gossip.bucket import TokenBucket, TokenBuckets
from mesh.net.addresses import subscriber

TEXT = "%(levelname)s %(name)s{}: %(message)s"
"""The format of a line; the number of the worker replaces the braces."""
ESCAPES = {code: f"\\x{code:02x}" for code in (*range(32), *range(127, 160))} | {0x2028: "\\u2028", 0x2029: "\\u2029"}
"""Replaces control characters, because text from clients and other nodes must not begin a new line."""
TOKEN = re.compile(r"(token=)[^&\s\"'\\]+|\beyJ[\w-]+\.[\w-]+\.[\w-]*")
"""A token in a URL, or a JSON Web Token anywhere: libraries may put a client's request into their messages."""
PRIORITIES = {logging.DEBUG: 7, logging.INFO: 6, logging.WARNING: 4, logging.ERROR: 3, logging.CRITICAL: 2}
"""The syslog priority of each level."""
CLIENTS = {"mesh.http", "mesh.rtmp", "mesh.tls", "mesh.hls", "mesh.session", "mesh.stream"}
"""The loggers whose lines clients cause; those about one client begin with its address."""
CLIENT_LINES, ALL_LINES = (2, 200), (10, 1000)
"""Lines per second, and at once, about the clients of one address and about all clients: at most 10 MB per hour."""
MAX_LINE = 300
"""Most characters in a message about clients, because libraries quote what a client has sent."""
MAX_ADDRESSES = 10_000
"""Most addresses whose lines are counted."""
ADDRESS = re.compile(r"\[?([0-9a-f:]+:[0-9a-f:.]*|[0-9.]+)(]?:\d+)?")
"""An IP address, perhaps with a port."""


class LogRateLimit(logging.Filter):
    """Leaves out lines about clients if there are too many; the next one that is written contains their number."""

    def __init__(self) -> None:
        super().__init__()
        self._each = TokenBuckets(*CLIENT_LINES, MAX_ADDRESSES)
        self._all = TokenBucket(*ALL_LINES, monotonic())
        self._left_out = 0

    def filter(self, record: logging.LogRecord) -> bool:
        """Whether a line is written."""
        if record.name not in CLIENTS or record.levelno < logging.INFO:
            return True
        first = record.args[0] if isinstance(record.args, tuple) and record.args else ""
        client = ADDRESS.fullmatch(str(first))
        now = monotonic()
        if not (client is None or self._each.take(subscriber(client[1]), now)) or not self._all.take(now):
            self._left_out += 1
            return False
        message = record.getMessage()
        if len(message) > MAX_LINE:
            message = f"{message[:MAX_LINE]}..."
        if self._left_out:
            message += f" ({self._left_out} lines about clients were left out before)"
        record.msg, record.args, self._left_out = message, (), 0
        return True


class Text(logging.Formatter):
    """Writes each record as a line of text; the lines of a traceback follow, indented."""

    def formatMessage(self, record: logging.LogRecord) -> str:
        """The line itself."""
        return super().formatMessage(record).translate(ESCAPES)

    def format(self, record: logging.LogRecord) -> str:
        """The line, and the traceback below it."""
        return _masked(super().format(record)).replace("\n", "\n  ")


class Json(logging.Formatter):
    """Writes each record as one line with a JSON object, for programs."""

    def __init__(self, timed: bool, worker: int = 0) -> None:
        """`timed` says whether the object has a `time`; it also has the number of the `worker`, unless that is 0."""
        super().__init__()
        self._timed = timed
        self._worker = {"worker": worker} if worker else {}

    def format(self, record: logging.LogRecord) -> str:
        """The object; its `exception` is a whole traceback."""
        time = datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds")
        line: dict[str, object] = {"time": time} if self._timed else {}
        line |= {"level": record.levelname.lower(), "logger": record.name, "message": record.getMessage()}
        line |= self._worker | getattr(record, "fields", {})
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return _masked(json.dumps(line))


class Prefixed(logging.StreamHandler):  # type: ignore[type-arg]
    """Writes to the journal: each line begins with its priority."""

    def format(self, record: logging.LogRecord) -> str:
        """The record's lines."""
        prefix = f"<{PRIORITIES.get(record.levelno, 6)}>"
        return prefix + super().format(record).replace("\n", f"\n{prefix}")


def _masked(text: str) -> str:
    """The text without the tokens in it."""
    return TOKEN.sub(r"\1...", text)


def configure(config: LogConfig, worker: int = 0) -> None:
    """Set up the logging of this process; `worker` is its number if the host runs several, otherwise 0."""
    journal = to_journal()
    handler = Prefixed() if journal else logging.StreamHandler()
    text = ("" if journal else "%(asctime)s ") + TEXT.format(f"[{worker}]" if worker else "")
    handler.addFilter(LogRateLimit())
    handler.setFormatter(Json(timed=not journal, worker=worker) if config.format == "json" else Text(text))
    logging.basicConfig(level=config.level.upper(), handlers=[handler], force=True)


def to_journal() -> bool:
    """Whether standard error leads to systemd's journal."""
    try:
        file = os.fstat(sys.stderr.fileno())
    except (OSError, ValueError):
        return False
    return os.environ.get("JOURNAL_STREAM") == f"{file.st_dev}:{file.st_ino}"
