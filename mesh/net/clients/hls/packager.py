"""Packager: makes HLS from the streams that need it.

This begins when a player asks any node for the stream as HLS. That node asks the leader to write cuts into the log,
which are the ends of segments. Every node with such a log makes segments from it.
"""

import asyncio
from functools import partial
from time import monotonic

from mesh.config import HlsConfig
from mesh.hls.cache import File
from mesh.hls.window import AskWindow
from mesh.media.frame import CUT
from mesh.net import loop
from mesh.net.clients.hls.fetcher import SegmentFetcher
from mesh.net.clients.hls.stream import HlsStream
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.stream.log import Budget

RETRY_S = 0.2
"""Seconds after which the node asks again for cuts or segments that it lacks."""
ENDED_S = 60.0
"""Seconds for which the playlist of an ended stream is kept."""


class Packager:
    """The HLS streams of this node."""

    def __init__(self, config: HlsConfig, budget: Budget, streams: Streams, gossip: Gossip) -> None:
        self._config = config
        self._budget = budget
        self._streams = streams
        self._gossip = gossip
        self._files = SegmentFetcher(gossip.tables, gossip.questions, self.held)
        self._live: dict[str, HlsStream] = {}
        self._ended: dict[str, HlsStream] = {}
        """Streams that this node has dropped."""
        gossip.on(AskWindow, self._asked)
        streams.observe(self._await_cuts)

    def open(self, stream: Stream) -> HlsStream:
        """The HLS of a stream that this node holds; begins to make it if necessary."""
        hls = self._live.get(stream.key)
        if hls is None or hls.log is not stream.log:
            self._end(stream.key)
            hls = self._live[stream.key] = HlsStream(stream.log, self._config, self._budget, lambda: stream.publication)
            self._ask(stream, hls)
        return hls

    def find(self, key: str) -> HlsStream | None:
        """The HLS of a stream that this node holds, or held until a moment ago; None for others."""
        stream = self._streams.get(key)
        return self.open(stream) if stream else self.get(key)

    def get(self, key: str) -> HlsStream | None:
        """The HLS of a stream; None if this node has not made any."""
        if self._streams.get(key) is None:
            self._end(key)
        return self._live.get(key) or self._ended.get(key)

    def held(self, key: str, name: str) -> File | None:
        """A file of a stream; None if this node does not hold it."""
        hls = self.get(key)
        return hls.cache.get(name) if hls else None

    async def fetch(self, key: str, name: str) -> bytes | None:
        """Get a file of a stream from another node; None if none has it.

        A node that makes the stream's HLS only asks for files that it knows, and checks and keeps them.
        """
        hls = self.get(key)
        if hls is None:
            return await self._files.fetch(key, name, bool)
        if not hls.cache.parts(name):
            return None
        if data := await self._files.fetch(key, name, partial(hls.cache.matches, name), hls.ended):
            hls.put(name, data)
        return data

    async def close(self) -> None:
        """Fetch no more files."""
        await self._files.close()

    async def run(self) -> None:
        """Ask other nodes for what is missing, and forget ended streams, until cancelled."""
        await loop.together(loop.every(RETRY_S, self._tend), self._complete())

    async def _complete(self) -> None:
        """Fetch older segments from other nodes, which may die, until cancelled."""
        while True:
            for hls in [*self._live.values()]:
                with loop.contained():
                    for name in hls.missing():
                        with loop.contained():
                            await self.fetch(hls.log.key, name)
            await loop.tick(RETRY_S)

    def _await_cuts(self, stream: Stream) -> None:
        """Begin to make HLS from a stream as soon as its log has a cut, and complete it when its publisher leaves."""
        key, kinds = stream.key, stream.log.kinds

        def grown() -> None:
            if CUT in kinds and key not in self._live:
                asyncio.get_running_loop().call_soon(self.find, key)

        def leaving() -> None:
            if hls := self._live.get(key):
                hls.complete()

        stream.log.watch(grown)
        stream.before_leaving = leaving

    def _tend(self) -> None:
        for key in [*self._live]:
            with loop.contained():
                if stream := self._streams.get(key):
                    self._ask(stream, self.open(stream))
                else:
                    self._end(key)
        for key in [key for key, hls in self._ended.items() if hls.ended_at < monotonic() - ENDED_S]:
            self._ended.pop(key).close()

    def _end(self, key: str) -> None:
        """End the HLS of a dropped stream, but keep it for players that have not seen the end."""
        if hls := self._live.pop(key, None):
            hls.end()
            if old := self._ended.pop(key, None):
                old.close()
            self._ended[key] = hls

    def _ask(self, stream: Stream, hls: HlsStream) -> None:
        """Ask the leader for the cuts, unless this node knows them or is the leader."""
        lead = self._gossip.tables.leader(stream.key)
        if lead and lead.node != self._gossip.id and not hls.current:
            self._gossip.send(lead.node, AskWindow(stream.key))

    def _asked(self, _: str, question: AskWindow) -> None:
        stream = self._streams.get(question.stream)
        if stream and stream.publication:
            self.open(stream).renew()
