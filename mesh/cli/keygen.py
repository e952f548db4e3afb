"""meshctl keygen: creates a secret for a mesh."""

import json
import os
import secrets
from contextlib import suppress

import click

from mesh.cli.output import as_json

BYTES = 32


@click.command()
@click.argument("file", required=False, type=click.Path())
def keygen(file: str | None) -> None:
    """Create a secret for a mesh, and print it or write it to FILE."""
    secret = secrets.token_urlsafe(BYTES)
    if file is None:
        click.echo(json.dumps({"secret": secret}) if as_json() else secret)
        return
    with suppress(OSError):  # opening the file reports the reason
        os.makedirs(os.path.dirname(file))
    try:
        with open(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as new:
            print(secret, file=new)
    except FileExistsError:
        raise click.ClickException(f"{file} exists already, and nodes may be using it") from None
    except OSError as error:
        raise click.ClickException(f"{file}: {(error.strerror or str(error)).lower()}") from None
    if as_json():
        click.echo(json.dumps({"file": file}))
    click.echo(f"{file} has a new secret; copy it to every node with mode 0600, and set mesh.secret_file", err=True)
