"""The command line of a node: read a configuration, build a node, run it until told to stop."""

import asyncio
import gc
import logging
import os
import signal
import socket
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import click
import uvloop

from mesh import __version__, config, workers
from mesh.errors import ConfigError, IdentityTaken
from mesh.net import logs
from mesh.net.descriptor import complain
from mesh.net.heap import return_large_blocks
from mesh.net.loop import repeating
from mesh.net.sleep import sleep
from mesh.node import Node
from mesh.workers import Workers

GC_THRESHOLDS = (2_000, 0, 500)
"""Thresholds of the garbage collector: allocations before it checks the newest objects, and how often it checks others.

Each check pauses all streams, so few objects are checked at a time, and all of them only rarely.
"""

SIGNALS = signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1
EXIT_S = 10.0
"""Seconds that systemd gives a node to exit after it has drained."""

LoadConfig = Callable[[], tuple[config.Config, list[str]]]
"""Reads the configuration, and returns it with the warnings for the operator. Raises `ConfigError`."""


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@click.argument("file", required=False)
@click.option("-c", "--config", "path", metavar="FILE", help="A configuration; configs/reference.toml has every key.")
@click.option("-s", "--set", "overrides", metavar="SECTION.KEY=VALUE", multiple=True, help="Set a key; repeatable.")
@click.option("-v", "--verbose", is_flag=True, help="Log more: -s log.level=debug.")
@click.option("--next-port", is_flag=True, help="Where a default port is taken, listen on the next.")
@click.version_option(__version__, message="Mediamesh %(version)s")
def main(file: str | None, path: str | None, overrides: tuple[str, ...], verbose: bool, next_port: bool) -> None:
    """Run a Mediamesh node. FILE is short for -c FILE. MESH_SECTION_KEY=VALUE in the environment sets a key too."""
    if file and path:
        raise click.UsageError(f"{file} and {path}: expected one configuration")
    path = path or file
    return_large_blocks()
    worker = workers.present()

    def load() -> tuple[config.Config, list[str]]:
        settings, warnings = config.load(path, [*overrides, "log.level=debug"] if verbose else overrides, os.environ)
        settings = replace(settings, next_port=next_port)
        return (workers.share(settings, worker), []) if worker else (settings, warnings)

    try:
        settings, warnings = load()
        logs.configure(settings.log, worker.number if worker else 0)
        for warning in warnings:
            logging.warning(warning)
        if settings.node.workers == 1 or worker:
            work = serve(settings, load)
        else:
            gc.set_threshold(*GC_THRESHOLDS)
            work = Workers(settings).run(announce, partial(extend_timeout, settings.node.drain_s))
        uvloop.run(supervised(work, partial(workers.tell, workers.ALIVE) if worker else partial(notify, "WATCHDOG=1")))
    except ConfigError as error:
        if worker:
            workers.tell(workers.COPIED if isinstance(error, IdentityTaken) else workers.WRONG, str(error))
        else:
            print(f"{Path(sys.argv[0]).name}: {error}", file=sys.stderr)
        sys.exit(3 if isinstance(error, IdentityTaken) else 2)  # 3 means that a restart does not help


async def supervised(work: Awaitable[None], heartbeat: Callable[[], None]) -> None:
    """Await `work`, and send heartbeats from the event loop, so that a process that hangs is replaced."""
    with repeating(workers.HEARTBEAT_S, heartbeat):
        await work


async def serve(settings: config.Config, load: LoadConfig) -> None:
    """Open a node, and run it."""
    signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)  # until there is a node to handle them
    with repeating(workers.HEARTBEAT_S, sleep.check):
        async with Node.open(settings) as node:
            await run(node, load)


async def run(node: Node, load: LoadConfig) -> None:
    """Run a node.

    SIGTERM drains it, a second one or SIGINT stops it now, and at SIGHUP it reads its configuration again.
    """
    loop, settings = asyncio.get_running_loop(), node.settings.config
    loop.set_exception_handler(complain)

    def drain() -> None:
        node.drain()
        if not settings.worker:
            extend_timeout(settings.node.drain_s)

    actions = {signal.SIGTERM: drain, signal.SIGINT: node.stop}

    def act(number: int, frame: object) -> None:
        if not loop.is_closed():
            loop.call_soon_threadsafe(actions[signal.Signals(number)])

    for number in (signal.SIGHUP, signal.SIGUSR1):
        signal.signal(number, signal.SIG_IGN)  # or they would end the process
    for number in actions:
        # The event loop's signal handlers end with the loop, so a second Ctrl-C would kill the process as it exits.
        signal.signal(number, act)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, SIGNALS)

    def ready(greeting: str) -> None:
        if settings.worker:
            workers.tell(workers.READY, greeting)
        else:
            announce(greeting)
        actions[signal.SIGHUP] = partial(reload, node, load)
        signal.signal(signal.SIGHUP, act)
        # The logs hold hundreds of thousands of frames without cycles: a full collection would pause every stream.
        gc.freeze()
        gc.set_threshold(*GC_THRESHOLDS)

    if settings.worker:
        workers.when_alone(node.stop)
    await node.run(ready)


def announce(greeting: str) -> None:
    """Tell the operator, and systemd, that this node serves clients."""
    print(f"\n{greeting}\n", flush=True)
    notify("READY=1")


def extend_timeout(drain_s: float) -> None:
    """Ask systemd not to kill this process while it drains for this many seconds."""
    notify(f"EXTEND_TIMEOUT_USEC={(drain_s + EXIT_S) * 1e6:.0f}")


def notify(state: str) -> None:
    """Tell systemd about this process, as sd_notify(3) describes it, if systemd has started it with `Type=notify`."""
    if path := os.environ.get("NOTIFY_SOCKET"):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.setblocking(False)
            with suppress(OSError):  # the node does not depend on systemd
                manager.sendto(state.encode(), path.replace("@", "\0", 1) if path.startswith("@") else path)


def reload(node: Node, load: LoadConfig) -> None:
    """Read the configuration again. If it has an error, nothing changes."""
    try:
        settings, _ = load()
    except ConfigError as error:
        logging.error("the configuration stays as it was: %s", error)
        return
    logs.configure(settings.log, settings.worker.number if settings.worker else 0)
    node.settings.update(settings)
