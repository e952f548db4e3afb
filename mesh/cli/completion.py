"""Completion of arguments in the user's shell, with the nodes and streams that exist."""

import json
from collections.abc import Callable
from contextlib import suppress

import click

from mesh.cli.client import ApiError
from mesh.cli.output import asked

Complete = Callable[[click.Context, click.Parameter, str], list[str]]


def _names(path: str, field: str) -> Complete:
    """Complete with this field of each row in the reply to `path`; with nothing if the node does not answer."""

    def complete(context: click.Context, parameter: click.Parameter, begun: str) -> list[str]:
        with context, suppress(ApiError, ValueError, LookupError, TypeError):
            return [row[field] for row in json.loads(asked().ask("GET", path))[path] if row[field].startswith(begun)]
        return []

    return complete


node_names = _names("nodes", "name")
stream_names = _names("streams", "stream")
