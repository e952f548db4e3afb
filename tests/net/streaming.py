"""What tests of streams on whole nodes share: encoders, replicas, and who leads."""

import asyncio
from typing import Any

from mesh.gossip.member import LeadState
from mesh.leadership.leadership import Leadership
from mesh.media.flv import Tag
from mesh.node import Node
from tests.net.asynctest import until
from tests.net.nodes import FRAME_MS, HEADERS, METADATA, Player, Poster, RTMPClient, gop, payloads, sound

KEY = "live/x"


def leadership(node: Node, key: str = KEY) -> Leadership:
    """The `Leadership` of a stream at a node."""
    stream = node.streams.get(key)
    assert stream
    return stream._leadership


def leads(observer: Node, node: Node) -> bool:
    """Whether one node knows that another leads the stream."""
    lead = observer.gossip.tables.leader(KEY)
    return lead is not None and (lead.node, lead.state) == (node.gossip.id, LeadState.LIVE)


def waits(observer: Node, node: Node) -> bool:
    """Whether one node knows that another has a standby of the stream."""
    return any(
        lead.node == node.gossip.id and lead.state == LeadState.STANDBY for lead in observer.gossip.tables.leads(KEY)
    )


class Encoder:
    """One encoder that pushes to several nodes: five pictures and as many sounds in each GOP of 200 ms."""

    def __init__(self, *outputs: Any) -> None:
        self.outputs = list(outputs)
        self.sent: list[Tag] = []
        self._running: asyncio.Task[None] | None = None

    async def run(self) -> None:
        for first in range(0, 1 << 20, 5):
            for picture in gop(first):
                pair = picture, sound(picture.timestamp // 40)
                self.sent += pair
                for output in self.outputs:
                    output.feed(*pair)
                await asyncio.sleep(0.02)

    async def __aenter__(self) -> "Encoder":
        self._running = asyncio.create_task(self.run())
        return self

    async def __aexit__(self, *_: object) -> None:
        assert self._running
        self._running.cancel()


async def pair(a: Node, b: Node) -> tuple[Any, Any]:
    """A leading publisher and a standby."""
    first = await RTMPClient.publish(a, KEY, *HEADERS)
    await until(lambda: leads(b, a))
    second = asyncio.create_task(Poster.begin(b, f"/{KEY}", *HEADERS, expect=True))

    def waiting() -> bool:
        first.feed(METADATA)  # or it would be taken for stale
        return waits(a, b)

    await until(waiting)
    return first, await second


async def seamless(player: Player, encoder: Encoder, until_tag: Tag) -> None:
    """Check that a player gets every frame once and at its time, up to this one."""
    tags = [tag for tag in await player.tags(8) if tag.payload not in payloads(HEADERS)]
    while until_tag.payload not in payloads(tags):
        tags += [tag for tag in await player.tags(1) if tag.payload not in payloads(HEADERS)]
    sent = encoder.sent[encoder.sent.index(tags[0]) :]
    assert tags == sent[: len(tags)]


async def aligned(node: Node) -> None:
    """Wait until a node's standby could go on with the next frame."""
    await until(lambda: leadership(node).publishers.standby.aligned)


async def follow(node: Node, upstream: Node, key: str = "live/x") -> Player:
    """A player at a node that fetches the stream from a given upstream."""
    await until(lambda: node.gossip.tables.leader(key))
    player = await Player.begin(node, f"/{key}.flv?redirect=0")
    fetch = node.streams.get(key)._fetch
    fetch.switch(upstream.gossip.id)
    await until(lambda: upstream.relay.followers(key) and fetch.path[-1:] == (upstream.gossip.id,))
    return player


def source(node: Node, key: str = "live/x") -> str:
    """The name of a node's upstream."""
    return node.gossip.tables.display_name(leadership(node, key).selector.following.upstream)


class Show:
    """A publisher who goes on in real time, with sound at every other frame's time."""

    def __init__(self, publisher: Poster) -> None:
        self._publisher = publisher
        self.sent: list[Tag] = []

    async def run(self, gops: int) -> None:
        for first in range(0, gops * 5, 5):
            for n, tag in enumerate(gop(first), first):
                tags = [tag, sound(n)] if n % 2 else [tag]
                self._publisher.feed(*tags)
                self.sent += tags
                await asyncio.sleep(FRAME_MS / 1000)


async def rest(player: Player, show: Show) -> None:
    """What a player gets until the show is over: all frames since it joined."""
    got: list[Tag] = []
    while not got or got[-1].payload != show.sent[-1].payload:
        got += await player.tags(1)
    sent = payloads(show.sent)
    media = [payload for payload in payloads(got) if payload in sent]
    assert media == sent[sent.index(media[0]) :]
