"""meshctl drain, undrain, switch, preload: move clients, publishers and replicas between nodes."""

import json
import time
from collections.abc import Iterator
from typing import Any

import click

from mesh.cli.client import ApiError, Client
from mesh.cli.completion import node_names, stream_names
from mesh.cli.output import api_options, as_json, asked, understood

POLL_S = 0.5
EMPTY_POLLS = 3
"""How often in a row a node must report no clients, because its reports are up to one second old."""


@click.command()
@click.argument("node", shell_complete=node_names)
@api_options()
def drain(node: str) -> None:
    """Move the clients of NODE to other nodes, and wait for that."""
    if _accepted(f"nodes/{node}/drain"):
        for line in _progress(asked(), node):
            click.echo(line)


@click.command()
@click.argument("node", shell_complete=node_names)
@api_options()
def undrain(node: str) -> None:
    """Let NODE accept clients again."""
    if _accepted(f"nodes/{node}/undrain"):
        click.echo(f"{node} accepts clients again")


@click.command()
@click.argument("stream", shell_complete=stream_names)
@click.argument("node", shell_complete=node_names)
@api_options()
def switch(stream: str, node: str) -> None:
    """Let the standby publisher of STREAM at NODE take over."""
    if _accepted(f"streams/{stream.strip('/')}/switch", node=node):
        click.echo(f"{node} leads {stream.strip('/')}")


@click.command()
@click.argument("stream", shell_complete=stream_names)
@click.option("--node", shell_complete=node_names, help="Hold the stream at this node.")
@click.option("--zone", help="Hold the stream at a node of this zone.")
@click.option("--seconds", default=60, show_default=True, help="For how many seconds.")
@api_options()
def preload(stream: str, node: str | None, zone: str | None, seconds: int) -> None:
    """Let a node hold STREAM before it has players for it."""
    if (node is None) == (zone is None):
        raise click.UsageError("expected either --node or --zone")
    where = {"node": node} if node is not None else {"zone": zone or ""}
    if reply := _accepted(f"streams/{stream.strip('/')}/preload", **where, seconds=str(seconds)):
        click.echo(f"{reply['node']} holds {stream.strip('/')} for {seconds} s")


def _accepted(path: str, **query: str) -> dict[str, Any]:
    """Send a command to the node, and print its warnings. Returns the reply; with `-o json`, prints it instead."""
    client = asked()
    body = client.post(path, **query)
    with understood(client):
        reply: dict[str, Any] = json.loads(body)
        reply["order"], reply["node"]
    if as_json():
        click.echo(body, nl=False)
        return {}
    for warning in reply.get("warnings", ()):
        click.echo(f"Warning: {warning}", err=True)
    return reply


def _progress(client: Client, name: str) -> Iterator[str]:
    """Yield a line whenever the number of clients at a node changes. Raises `ApiError` if the node stops draining."""
    said, own, empty = "", client.url, 0
    while empty < EMPTY_POLLS:
        try:
            with understood(client):
                nodes, streams = (json.loads(client.get(path))[path] for path in ("nodes", "streams"))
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
