"""meshctl config: commands for configuration files, which need no running node."""

import os
from pathlib import Path

import click

from mesh.config import load, read_secrets
from mesh.errors import ConfigError


@click.group()
def config() -> None:
    """Check configuration files."""


@config.command()
@click.argument("file")
def check(file: str) -> None:
    """Check whether a node could start with the configuration in FILE."""
    try:
        settings, _ = load(file, [], os.environ)
        read_secrets(settings)
        if (database := settings.balance.geoip) and not Path(database).is_file():
            raise ConfigError(f"balance.geoip: {database}: no such file")
    except ConfigError as error:
        raise click.ClickException(str(error)) from None
    click.echo(f"{file} is valid; it sets {', '.join(sorted(settings.given)) or 'nothing'}")
