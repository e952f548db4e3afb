"""meshctl config: commands for configuration files, which need no running node."""

import json
import os
from pathlib import Path

import click

from mesh.cli.output import as_json, output_option
from mesh.config import load, read_secrets
from mesh.errors import ConfigError


@click.group(no_args_is_help=False)
def config() -> None:
    """Check configuration files."""


@config.command()
@click.argument("file")
@output_option
def check(file: str) -> None:
    """Check whether a node could start with the configuration in FILE."""
    settings, _ = load(file, [], os.environ)
    read_secrets(settings)
    if (database := settings.balance.geoip) and not Path(database).is_file():
        raise ConfigError(f"balance.geoip: {database}: no such file")
    keys = sorted(settings.given)
    text = f"{file} is valid; it sets {', '.join(keys) or 'nothing'}"
    click.echo(json.dumps({"file": file, "keys": keys}) if as_json() else text)
