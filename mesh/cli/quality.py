"""meshctl quality: shows how well streams travel between nodes."""

from collections.abc import Iterable
from typing import Any

import click
from rich.console import RenderableType

from mesh.cli.output import show, table, unless_empty


@click.command()
def quality() -> None:
    """List the delay, skips and losses of streams between nodes."""
    show(_quality, "quality")


def _quality(reply: dict[str, Any]) -> Iterable[RenderableType]:
    shown = table("stream", "node", "from", ">lag ms", ">skips", ">losses", ">rtt ms", ">jitter ms", ">loss")
    for hop in reply["hops"]:
        counts = [_known(hop[name], "d") for name in ("lag_ms", "skips", "losses")]
        way = [_known(hop["rtt_ms"], ".1f"), _known(hop["jitter_ms"], ".1f"), _known(hop["loss"], ".1%")]
        shown.add_row(hop["stream"], hop["node"], hop["supplier"], *counts, *way)
    yield unless_empty(shown, "no node fetches a stream from another one")


def _known(number: float | None, form: str) -> str:
    return "-" if number is None else format(number, form)
