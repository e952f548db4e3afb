"""meshctl drain, undrain, switch, preload: move clients, publishers and replicas between nodes."""

import json
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import click

from mesh.cli.client import ApiError, Client
from mesh.cli.completion import node_names, stream_names
from mesh.cli.output import asked, call, understood

POLL_S = 0.5
EMPTY_POLLS = 3
"""How often in a row a node must report no clients, because its reports are up to one second old."""


@click.command()
@click.argument("node", shell_complete=node_names)
def drain(node: str) -> None:
    """Move the clients of NODE to other nodes, and wait for that."""
    _command(lambda _: _progress(asked(), node), f"nodes/{node}/drain")


@click.command()
@click.argument("node", shell_complete=node_names)
def undrain(node: str) -> None:
    """Let NODE accept clients again."""
    _command(lambda at: [f"{at} accepts clients again"], f"nodes/{node}/undrain")


@click.command()
@click.argument("stream", shell_complete=stream_names)
@click.argument("node", shell_complete=node_names)
def switch(stream: str, node: str) -> None:
    """Let the standby publisher of STREAM at NODE take over."""
    key = stream.strip("/")
    _command(lambda at: [f"{at} leads {key}"], f"streams/{key}/switch", node=node)


@click.command()
@click.argument("stream", shell_complete=stream_names)
@click.option("--node", shell_complete=node_names, help="Hold the stream at this node.")
@click.option("--zone", help="Hold the stream at a node of this zone.")
@click.option("--seconds", default=60, show_default=True, help="For how many seconds.")
def preload(stream: str, node: str | None, zone: str | None, seconds: int) -> None:
    """Let a node hold STREAM before it has players for it."""
    if (node is None) == (zone is None):
        raise click.UsageError("expected either --node or --zone")
    key, query = stream.strip("/"), {"node": node, "zone": zone, "duration_s": seconds}
    _command(lambda at: [f"{at} holds {key} for {seconds} s"], f"streams/{key}/preload", **query)


def _command(lines: Callable[[str], Iterable[str]], path: str, **query: str | int | None) -> None:
    """Send a command, and print its warnings, and then the `lines` for the name of the node that has accepted it."""

    def write(reply: dict[str, Any]) -> None:
        for warning in reply.get("warnings", ()):
            click.echo(f"Warning: {warning}", err=True)
        for line in lines(reply["node"]):
            click.echo(line)

    call(write, "POST", path, **query)


def _progress(client: Client, name: str) -> Iterator[str]:
    """Yield a line whenever the number of clients at a node changes. Raises `ApiError` if the node stops draining."""
    said, own, empty = "", client.url, 0
    while empty < EMPTY_POLLS:
        try:
            with understood(client):
                nodes, streams = (json.loads(client.ask("GET", path))[path] for path in ("nodes", "streams"))
                node = next((node for node in nodes if node["name"] == name), None)
                status, own = (node["status"], node["urls"]["http"]) if node else ("gone", own)
        except ApiError:
            if client.url == own:
                status = "gone"
            else:
                client = Client(own)  # the node that was asked has stopped, but the draining one may still answer
                continue
        if node is None or status in ("gone", "left", "dead"):
            yield f"{name} is {status}"
            return
        if status != "draining":
            raise ApiError(f"{name} is {status} and no longer draining")
        names = {name, *node.get("workers", ())}
        players, leads = node["load"]["players"], sum(stream["leader"] in names for stream in streams)
        empty = 0 if players or leads else empty + 1
        if not empty and (line := f"{name}: {players} players, {leads} streams published") != said:
            yield line
            said = line
        time.sleep(POLL_S)
    yield f"{name} has no clients left"
