"""Packager: makes HLS from the streams that need it.

This begins when a player asks any node for the stream as HLS. That node asks the leader to write cuts into the log,
which are the ends of segments. Every node with such a log makes segments from it.
"""

import asyncio
from functools import partial
from time import monotonic
from weakref import ref

from mesh.config.section import HlsConfig
from mesh.hls.cache import File
from mesh.hls.window import AskWindow
from mesh.media.frame import CUT
from mesh.net import loop
from mesh.net.clients.hls.fetcher import SegmentFetcher
from mesh.net.clients.hls.stream import HlsStream
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service
from mesh.stream.log import Budget

RETRY_S = 0.2
"""Seconds after which the node asks again for cuts that it lacks."""
ENDED_S = 60.0
"""Seconds for which the playlist of an ended stream is kept."""


class Packager(Service):
    """The HLS streams of this node."""

    def __init__(self, config: HlsConfig, budget: Budget, streams: Streams, gossip: Gossip) -> None:
        self._config = config
        self._budget = budget
        self._streams = streams
        self._gossip = gossip
        self._files = SegmentFetcher(gossip.tables, gossip.questions, self.held)
        self._made: dict[str, HlsStream] = {}
        """The newest HLS of each stream, also for a while after this node has dropped the stream."""
        self._changed: dict[HlsStream, None] = {}
        """Those whose playlists may have segments that this node lacks."""
        self._wake = asyncio.Event()
        gossip.on(AskWindow, self._asked)
        streams.observe(self._observe)

    def find(self, key: str) -> HlsStream | None:
        """The HLS of a stream that this node holds, which it begins to make if necessary; or else like `get`."""
        if stream := self._streams.get(key):
            self._ask(stream.derived(self._make))
        return self.get(key)

    def get(self, key: str) -> HlsStream | None:
        """The HLS of a stream; None if this node has not made any, or the stream has ended long ago."""
        return self._made.get(key)

    def held(self, key: str, name: str) -> File | None:
        """A file of a stream; None if this node does not hold it."""
        hls = self.get(key)
        return hls.cache.get(name) if hls else None

    async def fetch(self, key: str, name: str) -> bytes | None:
        """Get a file of a stream from another node; None if none has it.

        A node that makes the stream's HLS only asks for files that it knows, and checks and keeps them.
        """
        hls = self.get(key)
        if hls is None or (hls.ended and not hls.cache.parts(name)):  # the stream may have begun again elsewhere
            return await self._files.fetch(key, name, bool)
        if not hls.cache.parts(name):
            return None
        data = await self._files.fetch(key, name, partial(hls.cache.matches, name), hls.ended)
        if data and self.get(key) is hls:
            hls.put(name, data)
        return data

    async def run(self) -> None:
        """Fetch older segments from other nodes, which may die, until cancelled."""
        try:
            while await self._wake.wait():
                self._wake.clear()
                changed, self._changed = self._changed, {}
                for hls in changed:
                    with loop.contained():
                        for name in hls.missing():
                            await self.fetch(hls.log.key, name)
        finally:
            await self._files.close()

    def _observe(self, stream: Stream) -> None:
        """Make HLS from a stream as soon as its log has a cut, and ask for cuts while frames come without them."""
        key, log = stream.key, stream.log

        def grown() -> None:
            hls = self._made.get(key)
            if hls and hls.log is log:
                self._ask(hls)
            elif CUT in log.kinds:
                asyncio.get_running_loop().call_soon(self.find, key)

        log.watch(grown)

    def _make(self, stream: Stream) -> HlsStream:
        if old := self._made.get(stream.key):
            old.close()
        hls = self._made[stream.key] = HlsStream(stream, self._config, self._budget, self._on_change)
        return hls

    def _on_change(self, hls: HlsStream) -> None:
        if hls.ended:
            self._changed.pop(hls, None)
            asyncio.get_running_loop().call_later(ENDED_S if hls.window else 0, self._forget, hls.log.key, ref(hls))
        else:
            self._changed[hls] = None
            self._wake.set()

    def _forget(self, key: str, hls: "ref[HlsStream]") -> None:
        if key in self._made and self._made[key] is hls():
            self._made.pop(key).close()

    def _ask(self, hls: HlsStream) -> None:
        """Ask the leader for the cuts, unless this node knows them, is the leader, or has just asked."""
        if not hls.current and monotonic() > hls.asked_at + RETRY_S:
            lead = self._gossip.tables.leader(hls.log.key)
            if lead and lead.node != self._gossip.id:
                hls.asked_at = monotonic()
                self._gossip.send(lead.node, AskWindow(hls.log.key))

    def _asked(self, _: str, question: AskWindow) -> None:
        stream = self._streams.get(question.stream)
        if stream and stream.publication:
            stream.derived(self._make).renew()
