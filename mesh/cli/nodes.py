"""meshctl nodes: lists the nodes and their load."""

from collections.abc import Iterable
from functools import partial
from typing import Any

import click
from rich.console import RenderableType
from rich.text import Text

from mesh.cli.output import short, show, styled, table

UNHEALTHY = "unhealthy"
"""Shown instead of "alive" for an alive node that gets no clients because of a problem."""


@click.command()
@click.option("--workers", is_flag=True, help="List each worker of a host, with the share of one core that it uses.")
def nodes(workers: bool) -> None:
    """List the nodes of the mesh. Received and sent traffic is in bits per second."""
    if workers:
        show(partial(node_tables, cpu="cores"), "nodes", workers="1")
    else:
        show(node_tables, "nodes")


def node_tables(reply: dict[str, Any], cpu: str = "cpu") -> Iterable[RenderableType]:
    """The API's nodes as a table, and a line for each that is unhealthy. `cpu` is the field for the column CPU."""
    shown = table("node", "zone", "status", ">cpu", ">mem", ">in", ">out", ">players", ">streams", "address")
    for node in reply["nodes"]:
        shown.add_row(node["name"], node["zone"], styled(_status(node)), *_load(node, cpu), _address(node))
    yield shown
    for node in reply["nodes"]:
        if _status(node) == UNHEALTHY:
            yield Text(f"{node['name']} is unhealthy: {node['load']['ill']}")


def _status(node: dict[str, Any]) -> str:
    return UNHEALTHY if node["status"] == "alive" and node["load"].get("ill") else str(node["status"])


def _load(node: dict[str, Any], cpu: str) -> list[str]:
    if node["status"] in ("dead", "left"):
        return ["-"] * 6
    load = node["load"]
    shares = [f"{load[cpu]:.0%}", f"{load['mem']:.0%}"]
    return [*shares, short(load["rx_bps"]), short(load["tx_bps"]), str(load["players"]), str(load["streams"])]


def _address(node: dict[str, Any]) -> str:
    return str(node["urls"]["http"]).removeprefix("http://")
