"""meshctl route: shows which node would serve a client, and why."""

from collections.abc import Iterable
from typing import Any

import click
from rich.console import RenderableType
from rich.table import Table
from rich.text import Text

from mesh.cli.completion import stream_names
from mesh.cli.output import show, styled, table


@click.command()
@click.argument("stream", shell_complete=stream_names)
@click.option(
    "--explain",
    is_flag=True,
    help="List the nodes that were considered, with their scores and why they were not chosen.",
)
@click.option("--action", type=click.Choice(["play", "publish"]), help="What the client wants to do; play by default.")
@click.option("--protocol", "--proto", metavar="NAME", help="The client's protocol, like rtmp or hls; flv by default.")
@click.option("--zone", metavar="ZONE", help="The zone of the client; by default that of the node.")
@click.option("--address", "--ip", metavar="IP", help="The client's address, for its zone; by default meshctl's.")
@click.option("--sid", metavar="SESSION", help="The session of the client; one session always gets the same node.")
def route(stream: str, explain: bool, **options: str | None) -> None:
    """Show which node would serve a client of STREAM."""
    show(_route, "route", stream=stream.strip("/"), **options, explain=1 if explain else None)


def _route(reply: dict[str, Any]) -> Iterable[RenderableType]:
    where = f"  {reply['node']}  {reply['url']}" if "node" in reply else f"  {reply.get('code', '')}".rstrip()
    yield Text.assemble(styled(reply["decision"]), where)
    for reason in reply["reasons"]:
        yield f"  {reason}"
    if "candidates" in reply:
        yield ""
        yield _candidates(reply["candidates"], reply["weights"])
    if others := reply.get("unconsidered"):
        yield f"{others} more nodes were not considered"


def _candidates(candidates: list[dict[str, Any]], weights: dict[str, float]) -> Table:
    """The candidates, the best first, without the terms that are 0 for all of them."""
    terms = [term for term in weights if any(candidate["terms"][term] for candidate in candidates)]
    shown = table("node", "in", "role", *(f">{term}" for term in terms), ">score", "verdict")
    shown.add_row("weight", "", "", *(f"{weights[term]:g}" for term in terms), style="dim")
    for candidate in sorted(candidates, key=lambda candidate: (candidate["lost"] != "", candidate["score"])):
        shown.add_row(
            candidate["node"],
            candidate["zone"],
            candidate["role"] or "-",
            *(f"{candidate['terms'][term]:.2f}" for term in terms),
            f"{candidate['score']:.2f}",
            candidate["lost"] or Text("chosen", "green"),
        )
    return shown
