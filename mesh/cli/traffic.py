"""meshctl traffic: how much the mesh has carried."""

from collections.abc import Iterable
from math import ceil
from typing import Any

import click
from rich.console import RenderableType

from mesh.cli.output import short, show, table, unless_empty
from mesh.control.traffic import GROUPS, SPANS


@click.command()
@click.option("--by", type=click.Choice(GROUPS), default="node", show_default=True, help="What the rows stand for.")
@click.option(
    "--span", type=click.Choice([*SPANS]), default="hour", show_default=True, help="The last hour, day, or all."
)
@click.option("--stream", help="Only the traffic of this stream.")
def traffic(by: str, span: str, stream: str | None) -> None:
    """Show the bytes that the mesh has carried, and the time watched."""
    show(_traffic, "traffic", by=by, span=span, stream=stream)


def _traffic(reply: dict[str, Any]) -> Iterable[RenderableType]:
    shown = table(reply["by"], ">in", ">out", ">relayed", ">watched", ">players")
    for row in reply["rows"]:
        sizes = [f"{short(row[name])}B" for name in ("received", "sent", "relayed")]
        shown.add_row(row["name"] or "others", *sizes, _duration(row["watched_s"]), str(ceil(row["peak_players"])))
    yield unless_empty(shown, "no traffic in this time")


def _duration(seconds: float) -> str:
    if seconds >= 3600:
        return f"{seconds / 3600:.1f} h"
    return f"{seconds // 60:.0f} min" if seconds >= 60 else f"{seconds:.0f} s"
