"""meshctl token: creates a token, and prints addresses that contain it."""

import os
from time import time

import click

from mesh.access.token import ACTIONS, DAY_S, Grant, mesh_key, streams_of
from mesh.cli.output import as_json, call, seconds
from mesh.config import load, read_secrets
from mesh.control import reply
from mesh.control.token import RENAMED, issue
from mesh.errors import NotAllowed

ANY_NODE = reply.Urls("rtmp://HOST", "http://HOST:8080")


@click.command()
@click.argument("action", type=click.Choice(ACTIONS))
@click.argument("stream", required=False)
@click.option("--for", "valid_s", callback=seconds, help="How long the token is valid, like 12h; one day by default.")
@click.option("--address", default="", help="The only address or network from which the token is valid.")
@click.option("--user", default="", help="The user of the token, shown in the list of sessions.")
@click.option("--secret-file", help="Sign with the mesh secret in this file, without a node.")
def token(
    action: str, stream: str | None, valid_s: int | None, address: str, user: str, secret_file: str | None
) -> None:
    """Create a token to publish, play, read the API or administer.

    STREAM is APP/NAME, a pattern like "live/*", or "*" for all. Only tokens to read and administer need none.
    """
    try:
        stream = streams_of(action, stream and stream.strip("/"))
    except NotAllowed as error:
        raise click.UsageError(str(error)) from None
    if secret_file or "MESH_SECRET" in os.environ:
        grant = Grant(action, stream, round(time()) + (valid_s or DAY_S), address, user)
        issued = issue(grant, mesh_key(_secret(secret_file)), ANY_NODE)
        click.echo(reply.body(issued).decode().rstrip() if as_json() else _listed(action, issued.urls))
    else:
        query = {"action": action, "stream": stream, "address": address or None, "user": user or None}
        call(lambda it: click.echo(_listed(action, it["urls"])), "POST", "tokens", **query, duration_s=valid_s)


def _listed(action: str, urls: dict[str, str]) -> str:
    urls = {name: url for name, url in urls.items() if RENAMED.get(action, {}).get(name) not in urls}
    width = max(map(len, urls))
    return "\n".join(f"{name:{width}}  {url}" for name, url in urls.items())


def _secret(file: str | None) -> str:
    """The mesh's secret, from a file or from MESH_SECRET. Raises `ConfigError`."""
    environ = {} if file else {"MESH_SECRET": os.environ["MESH_SECRET"]}
    return read_secrets(load(None, [f"mesh.secret_file={file}"] if file else [], environ)[0])[0]
