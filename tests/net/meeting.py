"""Gossips on loopback, each with a context and a directory of its own, as separate processes would have."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import zmq

from mesh import config
from mesh.config import Config
from mesh.gossip.event import Event
from mesh.gossip.member import Status
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.state import NodeState
from tests.net.asynctest import until


def settings(directory: Path, *overrides: str, seeds: Sequence[Gossip] = (), secret: Path | str = "") -> Config:
    """A configuration of a node that finds others by these seeds only."""
    addresses = ",".join(f"127.0.0.1:{gossip.metadata.control}" for gossip in seeds)
    fixed = [f"node.data_dir={directory}", f"node.name={directory.name}", "mesh.mdns=false", "mesh.listen=127.0.0.1:0"]
    return config.load(None, [*fixed, f"mesh.seeds={addresses}", f"mesh.secret_file={secret}", *overrides], {})[0]


class Meeting:
    """Starts and stops the nodes of a test."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.gossips: list[Gossip] = []
        self.contexts: dict[Gossip, zmq.Context[zmq.Socket[bytes]]] = {}

    async def start(self, name: str, *overrides: str, seeds: Sequence[Gossip] = (), secret: Path | str = "") -> Gossip:
        """Start a node of this name; a second time it is the same node."""
        configured = settings(self.directory / name, *overrides, seeds=seeds, secret=secret)
        context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        gossip = Gossip(configured, NodeState(configured), context, {"rtmp": 1935, "http": 8080})
        self.contexts[gossip] = context
        await gossip.start()
        self.gossips.append(gossip)
        return gossip

    async def three(self) -> list[Gossip]:
        """Start three nodes, and wait until they have met."""
        first = await self.start("a")
        gossips = [first, await self.start("b", seeds=[first]), await self.start("c", seeds=[first])]
        await self.met(*gossips)
        return gossips

    async def met(self, *gossips: Gossip) -> None:
        """Wait until each of these nodes considers all others alive."""
        await until(lambda: all(status(one, other) == "alive" for one in gossips for other in gossips))

    async def kill(self, gossip: Gossip) -> None:
        """End a node without a goodbye."""
        self.gossips.remove(gossip)
        await gossip._tasks.close()
        gossip._alarm.cancel()
        gossip._flushing = True  # nothing leaves any more
        gossip._transport.close()
        gossip._state.close()
        await self._end(gossip)

    async def stop(self, gossip: Gossip) -> None:
        """Stop a node cleanly."""
        self.gossips.remove(gossip)
        await gossip.stop()
        await self._end(gossip)

    async def _end(self, gossip: Gossip) -> None:
        """End a context in a thread. If the event loop were blocked, all nodes would discard their observations."""
        await asyncio.to_thread(self.contexts.pop(gossip).destroy, linger=0)


@asynccontextmanager
async def meeting(directory: Path) -> AsyncIterator[Meeting]:
    """A `Meeting` that ends all its nodes after the block."""
    place = Meeting(directory)
    try:
        yield place
    finally:
        for gossip in [*place.gossips]:
            await place.stop(gossip)


def status(one: Gossip, other: Gossip) -> Status | None:
    """The status of a node, as another one sees it."""
    member = one.tables.members.get(other.id)
    return member.status if member else None


def heard(gossip: Gossip, kind: type[Event]) -> list[Event]:
    """The events of one kind that a node will tell from now on."""
    events: list[Event] = []
    gossip.watch(lambda event: events.append(event) if isinstance(event, kind) else None)
    return events
