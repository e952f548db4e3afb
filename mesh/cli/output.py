"""Options and output that all commands share."""

import json
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

import click
from rich.console import Console, RenderableType
from rich.table import Table
from rich.text import Text

from mesh.cli.client import ApiError, Client, local_url

PIPE_COLUMNS = 100_000
"""The width without a terminal, so that no line is cut or wrapped for a program that reads it."""
STYLES = {
    **dict.fromkeys(("alive", "live", "serve", "open", "joined", "published", "recovered", "reconnected"), "green"),
    **dict.fromkeys(
        ("joining", "unhealthy", "suspect", "draining", "stalled", "degraded", "redirect", "moved"), "yellow"
    ),
    **dict.fromkeys(("dead", "unreachable", "refuse", "refused", "silent", "lost", "isolated"), "red"),
    "left": "dim",
}
UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86_400}


def _remember(context: click.Context, parameter: click.Parameter, value: str | None) -> None:
    if value is not None:
        context.find_root().ensure_object(dict)[parameter.name] = value


url_option = partial(
    click.option, "-u", "--url", metavar="URL", expose_value=False, callback=_remember,
    help="The node to talk to, as HOST or HOST:PORT; by default MESHCTL_URL, or else one on this machine.",
)  # fmt: skip
output_option = click.option(
    "-o", "--output", type=click.Choice(["table", "json"]), expose_value=False, callback=_remember,
    help="Text for people, or JSON for programs.",
)  # fmt: skip


def asked() -> Client:
    """A client for the node that the options name."""
    return Client(options["url"] if "url" in (options := _options()) else local_url())


def as_json() -> bool:
    """Whether to print the JSON of the API."""
    return _options().get("output") == "json"


def _options() -> dict[str, str]:
    options: dict[str, str] = click.get_current_context().find_root().ensure_object(dict)
    return options


def seconds(context: click.Context, parameter: click.Parameter, text: str | None) -> int | None:
    """The callback of an option for a duration like 10m, which becomes seconds."""
    match = re.fullmatch(r"([1-9][0-9]{0,4})([smhd])", text or "")
    if text is not None and not match:
        raise click.BadParameter(f"{text!r}, expected a number with s, m, h or d, like 12h")
    return int(match[1]) * UNITS[match[2]] if match else None


def show(render: Callable[[Any], Iterable[RenderableType]], path: str, **query: str | int | None) -> None:
    """Print the node's reply to a GET request: as JSON, or as `render` shows the parsed JSON."""

    def write(reply: Any) -> None:
        terminal().print(*render(reply), sep="\n")
        if missing := reply.get("partial"):
            click.echo(f"no answer from {', '.join(missing)}, so their data is missing", err=True)

    call(write, "GET", path, **query)


def call(write: Callable[[Any], None], method: str, path: str, **query: str | int | None) -> None:
    """Send a request, and print the reply: as JSON, or by `write`, which gets the parsed JSON."""
    client = asked()
    body = client.ask(method, path, **query)
    with understood(client):
        reply = json.loads(body)
        if as_json():
            click.echo(body.rstrip("\n"))
        else:
            write(reply)


def terminal() -> Console:
    """Where tables are printed."""
    width = None if sys.stdout.isatty() else PIPE_COLUMNS
    return Console(highlight=False, markup=False, emoji=False, width=width)


@contextmanager
def understood(client: Client) -> Iterator[None]:
    """Turn errors while a reply is read into an `ApiError`: the URL may belong to another kind of server."""
    try:
        yield
    except (ValueError, LookupError, TypeError, AttributeError):
        raise ApiError(f"{client.url} does not answer like a Mediamesh node") from None


def table(*columns: str) -> Table:
    """An empty table. A title that begins with ">" aligns its column to the right, for numbers."""
    shown = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="bold")
    for column in columns:
        shown.add_column(column.lstrip(">").upper(), justify="right" if column.startswith(">") else "left")
    return shown


def unless_empty(shown: Table, instead: str) -> RenderableType:
    """A table, or this text if it has no rows."""
    return shown if shown.row_count else Text(instead)


def styled(word: str) -> Text:
    """A status, state or action in its colour."""
    return Text(word, STYLES.get(word, ""))


def short(number: float) -> str:
    """A number in three figures: 950, 2.1k, 35M."""
    for unit in ("", "k", "M", "G", "T"):
        if number < 999.5 or unit == "T":
            return f"{number:.1f}{unit}" if unit and number < 9.95 else f"{number:.0f}{unit}"
        number /= 1000
    raise AssertionError
