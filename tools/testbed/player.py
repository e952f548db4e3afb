"""Players that store every frame with the time of its arrival."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import NamedTuple

import aiohttp

from tools.testbed import http, rtmp
from tools.testbed.cluster import PATIENCE_S, Cluster, eventually
from tools.testbed.flv import Reader, Tag
from tools.testbed.tasks import running


class Arrival(NamedTuple):
    """A tag that a player has received, and the time of its arrival."""

    tag: Tag
    at: float


class Player:
    """Plays a URL of HTTP, HTTPS, WebSocket or RTMP, until it is cancelled or the node ends the connection."""

    def __init__(self, url: str, source: str = "") -> None:
        """`source` is the local address for HTTP connections."""
        self.url = url
        self.source = source
        self.hops: list[str] = [url]
        """All requested URLs, after redirects; the last one serves the stream."""
        self.status: int | str = 0
        """The HTTP status, or the code of RTMP, like `NetStream.Play.Start`."""
        self.arrivals: list[Arrival] = []
        self.began_at = 0.0
        """When it began to connect."""
        self.promised: tuple[bool, bool] | None = None
        """Whether the FLV header announces audio, and video."""
        self.ended = False
        """Whether the connection has ended."""
        self._payloads: set[bytes] = set()
        self._more, self._over = asyncio.Event(), asyncio.Event()

    @property
    def tags(self) -> list[Tag]:
        """All received tags."""
        return [arrival.tag for arrival in self.arrivals]

    @property
    def frames(self) -> list[Tag]:
        """All received tags except headers and metadata."""
        return [tag for tag in self.tags if not tag.config and not tag.end]

    @property
    def first_media_s(self) -> float:
        """Seconds from the start of the player to its first frame, with redirects and handshakes."""
        return next(at for tag, at in self.arrivals if not tag.config) - self.began_at

    async def until(self, done: Callable[["Player"], bool], what: str, patience_s: float = PATIENCE_S) -> None:
        """Wait until `done` is true, which is checked after each frame. Fails if the stream ends."""
        deadline = time.perf_counter() + patience_s
        while not done(self):
            assert not self.ended, f"{self.url} was ended ({self.status}) after {len(self.arrivals)} tags, {what}"
            left = deadline - time.perf_counter()
            assert left > 0, f"{self.url} ({self.status}) has {len(self.frames)} frames after {patience_s} s, {what}"
            self._more.clear()
            try:
                await asyncio.wait_for(self._more.wait(), min(left, 1.0))
            except TimeoutError:
                continue

    async def receives(self, tag: Tag) -> None:
        """Wait for the frame with this payload."""
        await self.until(lambda player: tag.payload in player._payloads, "not the one expected")

    async def has(self, frames: int) -> None:
        """Wait until this many frames have arrived."""
        await self.until(lambda player: len(player.frames) >= frames, f"expected {frames}")

    async def over(self) -> None:
        """Wait until the node has refused the player or ended the connection."""
        await asyncio.wait_for(self._over.wait(), PATIENCE_S)

    async def run(self) -> None:
        """Play until the connection ends."""
        self.began_at = time.perf_counter()
        play = {"http": self._play_http, "https": self._play_http, "ws": self._play_websocket, "rtmp": self._play_rtmp}
        try:
            await play[self.url.partition(":")[0]]()
        except (OSError, asyncio.IncompleteReadError, rtmp.Refused) as error:
            self.status = self.status or str(error)
        finally:
            self.ended = True
            self._over.set()
            self._more.set()

    def _arrived(self, tags: list[Tag]) -> None:
        now = time.perf_counter()
        self.arrivals += [Arrival(tag, now) for tag in tags]
        self._payloads.update(tag.payload for tag in tags)
        self._more.set()

    async def _play_http(self) -> None:
        reply = await http.get(self.url, source=self.source)
        self.hops, self.status = reply.hops, reply.status
        self._more.set()
        try:
            if reply.status != 200:
                return
            flv = Reader()
            async for data in reply.chunks():
                self._arrived(flv.feed(data))
                self.promised = flv.audio, flv.video
        finally:
            reply.close()

    async def _play_websocket(self) -> None:
        try:
            async with aiohttp.ClientSession() as session, session.ws_connect(self.url, max_msg_size=0) as socket:
                self.status = 101
                flv = Reader()
                async for message in socket:
                    assert message.type == aiohttp.WSMsgType.BINARY, message
                    self._arrived(flv.feed(message.data))
        except aiohttp.WSServerHandshakeError as error:
            self.status = error.status

    async def _play_rtmp(self) -> None:
        async with rtmp.playing(self.url) as stream:
            self.status = stream.status
            self._more.set()
            async for tag in stream.tags():
                self._arrived([tag])


@asynccontextmanager
async def playing(*urls: str, source: str = "") -> AsyncIterator[list[Player]]:
    """Play each URL during the block."""
    players = [Player(url, source) for url in urls]
    async with running(*(player.run() for player in players)):
        yield players


@asynccontextmanager
async def waiting(cluster: Cluster, *urls: str) -> AsyncIterator[list[Player]]:
    """Like `playing`, for a stream that is not published yet; the block begins when all players wait for it."""
    nodes = cluster.nodes.values()
    async with playing(*urls) as players:
        await eventually(lambda: sum(it.metric("mesh_waiting_players") for it in nodes) >= len(urls), "they wait")
        yield players
