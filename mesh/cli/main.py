"""meshctl: the command line tool for a mesh, which talks to any of its nodes."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import click

from mesh import __version__
from mesh.cli.config import config
from mesh.cli.doctor import doctor
from mesh.cli.drain import drain, preload, switch, undrain
from mesh.cli.events import events
from mesh.cli.keygen import keygen
from mesh.cli.nodes import nodes
from mesh.cli.output import output_option, url_option
from mesh.cli.quality import quality
from mesh.cli.route import route
from mesh.cli.sessions import kick, sessions
from mesh.cli.streams import streams, tree
from mesh.cli.token import token
from mesh.cli.top import top
from mesh.cli.traffic import traffic
from mesh.errors import ConfigError

SHOWING = nodes, streams, tree, sessions, quality, traffic, route, events, top, doctor
CHANGING = drain, undrain, switch, preload, kick, token
OFFLINE = keygen, config
"""The commands that need no node, and so have no -u."""
EXAMPLES = """\b
Examples:
  meshctl nodes
  meshctl -u https://a.example.com streams -o json
  meshctl token publish live/demo --for 12h
  meshctl kick --address 203.0.113.14 --ban 10m
  meshctl drain b"""


class Meshctl(click.Group):
    """The commands, with a wrong command line or configuration as an error of one line."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the options before the command."""
        with _in_one_line():
            return super().parse_args(ctx, args or ["--help"] * (not ctx.resilient_parsing))

    def invoke(self, ctx: click.Context) -> Any:
        """Parse the command, and run it."""
        with _in_one_line():
            return super().invoke(ctx)


@contextmanager
def _in_one_line() -> Iterator[None]:
    try:
        yield
    except click.UsageError as error:
        command = error.ctx.command_path if error.ctx else "meshctl"
        raise click.UsageError(f"{' '.join(error.format_message().split())} (see {command} --help)") from None
    except ConfigError as error:
        raise click.ClickException(str(error)) from None


@click.group(cls=Meshctl, epilog=EXAMPLES, context_settings={"help_option_names": ["-h", "--help"]})
@url_option(envvar="MESHCTL_URL")
@output_option
@click.version_option(__version__, prog_name="meshctl", message="%(prog)s %(version)s")
def meshctl() -> None:
    """Show and control a mesh through any of its nodes."""


# The group has these options too, so users can write them before or after the command.
for command in *SHOWING, *CHANGING:
    url_option()(command)
for command in *SHOWING, *CHANGING, *OFFLINE:
    meshctl.add_command(output_option(command))
