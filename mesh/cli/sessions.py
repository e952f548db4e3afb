"""meshctl sessions, kick: lists and disconnects publishers and players."""

import time
from collections.abc import Iterable
from datetime import datetime
from typing import Any

import click
from rich.console import RenderableType

from mesh.cli.output import call, seconds, short, show, table, unless_empty


@click.command()
@click.option("--stream", help="Only clients of this stream.")
@click.option("--node", help="Only clients of this node.")
@click.option("--address", help="Only clients from this address.")
def sessions(**wanted: str | None) -> None:
    """List the publishers and players of the mesh."""
    show(_sessions, "sessions", **wanted)


@click.command()
@click.argument("id", required=False)
@click.option("--stream", help="Disconnect all clients of this stream.")
@click.option("--address", help="Disconnect all clients from this address.")
@click.option("--ban", callback=seconds, help="Also refuse these clients for a time, like 10m.")
def kick(id: str | None, stream: str | None, address: str | None, ban: int | None) -> None:
    """Disconnect session ID, or the clients of a stream or address."""
    if bool(id) == bool(stream or address):
        raise click.UsageError("expected either ID, or --stream or --address")
    call(_kicked, "DELETE", f"sessions/{id}" if id else "sessions", stream=stream, address=address, ban_s=ban)


def _kicked(reply: dict[str, Any]) -> None:
    for session in reply["sessions"]:
        click.echo(f"{session['address']} is disconnected from {session['stream']} ({session['action']})")
    if not reply["sessions"]:
        click.echo("there is no such client")
    if silent := reply.get("partial"):
        click.echo(f"no answer from {', '.join(silent)}, whose clients may still be connected", err=True)


def _sessions(reply: dict[str, Any]) -> Iterable[RenderableType]:
    shown, now = table("id", "action", "stream", "protocol", "address", "node", ">for", ">bytes", "user"), time.time()
    for it in reply["sessions"]:
        age = max(0, round(now - datetime.fromisoformat(it["started_at"]).timestamp()))
        names = [it[field] for field in ("id", "action", "stream", "protocol", "address", "node")]
        shown.add_row(*names, f"{age // 3600}:{age // 60 % 60:02}:{age % 60:02}", short(it["bytes"]), it["user"])
    yield unless_empty(shown, "no such client is connected")
