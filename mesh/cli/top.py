"""meshctl top: the nodes and streams of the mesh, live."""

import json
import time

import click
from rich.console import Group, RenderableType
from rich.live import Live
from rich.text import Text

from mesh.cli.client import ApiError, Client
from mesh.cli.nodes import node_tables
from mesh.cli.output import asked, terminal, understood
from mesh.cli.streams import stream_table

EVERY_S = 1.0


@click.command()
def top() -> None:
    """Show the nodes and the busiest streams, live until Ctrl-C."""
    client, console = asked(), terminal()
    if not console.is_terminal:
        console.print(_screen(client, console.height))
        return
    with Live(_screen(client, console.height), console=console, screen=True, auto_refresh=False) as live:
        while True:
            time.sleep(EVERY_S)
            try:
                shown = _screen(client, console.height)
            except ApiError as error:  # the node may be back soon
                shown = Text(str(error), "red")
            live.update(shown, refresh=True)


def _screen(client: Client, lines: int) -> RenderableType:
    """As many of the streams as there is room for below the nodes."""
    with understood(client):
        nodes, streams = (json.loads(client.ask("GET", path)) for path in ("nodes", "streams"))
        streams["streams"].sort(key=lambda stream: -stream["players"])
        del streams["streams"][max(1, lines - len(nodes["nodes"]) - 4) :]
        return Group(*node_tables(nodes), "", *stream_table(streams))
