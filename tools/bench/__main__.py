"""Measure nodes, or load any server: `python3 tools/bench COMMAND`, from any directory."""

import sys
from pathlib import Path

sys.path[0] = str(Path(__file__).resolve().parents[2])

from mesh import venv

venv.enter()

import signal

import click

from tools.bench.decide import decide
from tools.bench.fanout import fanout
from tools.bench.hls import hls
from tools.bench.idle import idle
from tools.bench.ingest import ingest
from tools.bench.isolation import isolation
from tools.bench.join import join
from tools.bench.load.command import play, publish
from tools.bench.memory import churn, memory
from tools.bench.mirror import mirror
from tools.bench.pages import dashboard, latency
from tools.bench.peers import peers
from tools.bench.relay import relay
from tools.bench.route import route
from tools.bench.streams import streams
from tools.bench.tiers import tiers
from tools.bench.tls import tls
from tools.bench.workers import transports, workers

COMMANDS = (
    play,
    publish,
    join,
    route,
    fanout,
    ingest,
    peers,
    workers,
    transports,
    streams,
    relay,
    tiers,
    isolation,
    idle,
    memory,
    churn,
    mirror,
    decide,
    tls,
    hls,
    latency,
    dashboard,
)


@click.group(context_settings={"help_option_names": ["-h", "--help"]}, invoke_without_command=True)
def bench() -> None:
    """Load any server, or measure a mesh of real nodes on this machine. Each command answers one question."""
    context = click.get_current_context()
    if not context.invoked_subcommand:
        click.echo(context.get_help())


for command in COMMANDS:
    command.short_help = (command.help or "").partition("\n")[0]  # or click would cut the question off
    bench.add_command(command)

signal.signal(signal.SIGINT, signal.default_int_handler)  # lets measurements stop their processes
bench(prog_name="tools/bench")
