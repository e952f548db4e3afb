"""meshctl token: creates a token, and prints addresses that contain it."""

import json
import os
from time import time

import click

from mesh.access.token import ACTIONS, DAY_S, Grant, mesh_key, streams_of
from mesh.cli.output import api_options, as_json, asked, seconds, understood
from mesh.config import load, read_secrets
from mesh.control import reply
from mesh.control.token import issue
from mesh.errors import ConfigError, NotAllowed

ANY_NODE = reply.Urls("rtmp://HOST", "http://HOST:8080")


@click.command()
@click.argument("action", type=click.Choice(ACTIONS))
@click.argument("stream", required=False)
@click.option("--for", "valid_s", callback=seconds, help="How long the token is valid, like 12h; one day by default.")
@click.option("--address", default="", help="The only address or network from which the token is valid.")
@click.option("--user", default="", help="The user of the token, shown in the list of sessions.")
@click.option("--secret-file", help="Sign with the mesh secret in this file, without a node.")
@api_options()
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
        body = reply.body(issue(grant, mesh_key(_secret(secret_file)), ANY_NODE)).decode()
    else:
        query = {"action": action, "stream": stream, "seconds": str(valid_s or ""), "address": address, "user": user}
        body = asked().post("tokens", **{name: text for name, text in query.items() if text})
    if as_json():
        click.echo(body.rstrip())
        return
    with understood(asked()):
        shown = json.loads(body)["urls"]
        width = max(map(len, shown))
        for name, url in shown.items():
            click.echo(f"{name:{width}}  {url}")


def _secret(file: str | None) -> str:
    """The mesh's secret, from a file or from MESH_SECRET."""
    try:
        environ = {} if file else {"MESH_SECRET": os.environ["MESH_SECRET"]}
        return read_secrets(load(None, [f"mesh.secret_file={file}"] if file else [], environ)[0])[0]
    except ConfigError as error:
        raise click.ClickException(str(error)) from None
