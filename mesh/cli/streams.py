"""meshctl streams, tree: lists the streams, and shows the relay tree of one."""

from collections.abc import Iterable
from typing import Any

import click
from rich.console import RenderableType
from rich.text import Text
from rich.tree import Tree

from mesh.cli.completion import stream_names
from mesh.cli.output import show, styled, table, unless_empty


@click.command()
def streams() -> None:
    """List the streams of the mesh."""
    show(_streams, "streams")


@click.command()
@click.argument("stream", shell_complete=stream_names)
def tree(stream: str) -> None:
    """Show the nodes that hold STREAM, and where each one fetches it."""
    show(_tree, f"streams/{stream.strip('/')}")


def stream_table(reply: dict[str, Any]) -> Iterable[RenderableType]:
    """The API's streams as a table."""
    shown = table("stream", "state", "leader", "replicas", ">players", ">kbps", "tracks")
    for stream in reply["streams"]:
        replicas = " ".join(replica["node"] for replica in stream["replicas"])
        shown.add_row(
            stream["stream"],
            _state(stream),
            stream["leader"] or "-",
            replicas or "-",
            str(stream["players"]),
            str(stream["bps"] // 1000),
            _tracks(stream),
        )
    yield unless_empty(shown, "no stream is live")


def _streams(reply: dict[str, Any]) -> Iterable[RenderableType]:
    yield from stream_table(reply)
    for stream in reply["streams"]:
        yield from _warnings(stream)


def _warnings(stream: dict[str, Any]) -> Iterable[Text]:
    return [Text(f"{stream['stream']}: {warning}", "yellow") for warning in stream.get("warnings", ())]


def _tree(stream: dict[str, Any]) -> Iterable[Tree | Text]:
    rate, players = f"{stream['bps'] // 1000} kb/s", _count(stream["players"], "player")
    facts = [f"epoch {stream['epoch']}", rate, _tracks(stream), players]
    title = Text.assemble((stream["stream"], "bold"), "  ", _state(stream), "  ", ", ".join(facts))
    root = Tree(title, guide_style="dim")
    branches = stream["replicas"]
    trunk = root.add(Text.assemble((stream["leader"], "bold"), "  leads")) if stream["leader"] else root
    _grow(trunk, branches, stream["head"])
    yield root
    yield from _warnings(stream)


def _grow(trunk: Tree, branches: list[dict[str, Any]], head: int | None) -> None:
    for branch in branches:
        facts = "no answer"
        if branch["head"] is not None:
            facts = _count(branch["players"], "player")
            if head is not None:
                facts += f", {_count(max(0, head - branch['head']), 'frame')} behind"
        _grow(trunk.add(Text.assemble((branch["node"], "bold"), "  ", facts)), branch["replicas"], head)


def _state(stream: dict[str, Any]) -> Text:
    late = stream["state"] == "live" and stream.get("degraded")
    return styled("degraded" if late else stream["state"])


def _tracks(stream: dict[str, Any]) -> str:
    return ", ".join(filter(None, (stream["video"], stream["audio"]))) or ("no tracks yet" if stream["leader"] else "-")


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
