"""meshctl events: lists events of nodes, streams, operators and clients."""

import json
from typing import Any

import click
from rich.console import Console
from rich.text import Text

from mesh.cli.output import as_json, asked, styled, understood


@click.command()
@click.option("-f", "--follow", is_flag=True, help="Continue with new events as they happen.")
@click.option("--clients", is_flag=True, help="Also list players that come and go, and redirects.")
def events(follow: bool, clients: bool) -> None:
    """List the latest events of nodes, streams and operators."""
    client, console = asked(), Console(highlight=False, soft_wrap=True)
    for line in client.lines("events", follow=int(follow), clients=int(clients)):
        if not line.startswith("data: "):
            continue
        if as_json():
            click.echo(line.removeprefix("data: "))
            continue
        with understood(client):
            console.print(_event(json.loads(line.removeprefix("data: "))))


def _event(event: dict[str, Any]) -> Text:
    about = [event["stream"], f"at {event['node']}"] if "stream" in event else [event["node"]]
    if "previous" in event:
        about.append(f"from {event['previous']}")
    if "address" in event:
        about.append(f"for {event['address']}")
    if "detail" in event:
        about.append(f"to {event['detail']}" if event["event"] == "redirected" else f"({event['detail']})")
    padding = " " * (11 - len(event["event"]))
    return Text.assemble((event["time"], "dim"), "  ", styled(event["event"]), padding, " ", " ".join(about))
