"""Publishers and players that reconnect to the next node when they are disconnected, as real programs do."""

import asyncio
import time
from collections.abc import Iterable, Sequence
from itertools import cycle, pairwise, takewhile

from tools.testbed.compare import Comparison, compare
from tools.testbed.flv import Tag
from tools.testbed.player import Arrival, Player
from tools.testbed.publisher import HTTPIngest, Ingest, RTMPIngest
from tools.testbed.rtmp import Refused

RETRY_INTERVAL_S = 0.2
"""Seconds between two attempts to connect."""
SILENT_S = 5.0
"""Seconds without any data after which a connection is closed."""
FAILURES = (Refused, OSError, asyncio.IncompleteReadError, TimeoutError)


class RoamingPublisher:
    """An encoder that never stops. While no node accepts it, its frames are lost; it continues with a keyframe."""

    def __init__(self, urls: Sequence[str], tags: Iterable[Tag], pace: float = 1.0) -> None:
        """`pace` is the speed: 1 is real time."""
        self._pace = pace
        self.sent: list[Tag] = []
        """All tags that were sent; the last ones before each new connection may not have arrived."""
        self.connections = 0
        self._urls = cycle(urls)
        self._tags = tags
        self._headers: list[Tag] = []
        self._began = time.perf_counter()

    async def run(self) -> None:
        """Publish until there are no more frames. Publishers created together send the same at the same time."""
        ingest: Ingest | None = None
        opening = asyncio.create_task(self._open())
        try:
            for tag in self._tags:
                await asyncio.sleep(self._began + tag.timestamp / 1000 / self._pace - time.perf_counter())
                if tag.config:
                    self._headers.append(tag)
                elif ingest is None and tag.keyframe and opening.done():
                    ingest = opening.result()
                    await self._send(ingest, *self._headers, tag)
                elif ingest and not await self._send(ingest, tag):
                    ingest.close()
                    ingest, opening = None, asyncio.create_task(self._open())
        finally:
            opening.cancel()
            if ingest:
                ingest.close()

    async def _open(self) -> Ingest:
        """Connect to the next node that accepts the stream."""
        for url in self._urls:
            try:
                kind = RTMPIngest if url.startswith("rtmp:") else HTTPIngest
                async with asyncio.timeout(SILENT_S):
                    ingest: Ingest = await kind.open(url)
                self.connections += 1
                return ingest
            except FAILURES:
                await asyncio.sleep(RETRY_INTERVAL_S)
        raise AssertionError("no URL")

    async def _send(self, ingest: Ingest, *tags: Tag) -> bool:
        try:
            for tag in tags:
                async with asyncio.timeout(SILENT_S):
                    await ingest.send(tag)
                self.sent.append(tag)
        except FAILURES:
            return False
        return True


def sent_by(publishers: Iterable[RoamingPublisher], tags: Iterable[Tag]) -> list[Tag]:
    """Those of these tags that at least one of the publishers has sent."""
    known = {tag for publisher in publishers for tag in publisher.sent}
    last = max(tag.timestamp for tag in known)
    return [tag for tag in takewhile(lambda tag: tag.timestamp <= last, tags) if tag in known]


class RoamingPlayer:
    """A player that connects to the next node when it is disconnected or receives nothing."""

    def __init__(self, urls: Sequence[str]) -> None:
        self.sessions: list[Player] = []
        """One player for each connection."""
        self._urls = cycle(urls)

    @property
    def arrivals(self) -> list[Arrival]:
        """All received tags."""
        return [arrival for session in self.sessions for arrival in session.arrivals]

    @property
    def disconnects(self) -> int:
        """How often its connection has ended."""
        return sum(session.ended for session in self.sessions)

    def longest_stall_s(self, since: float = 0.0) -> float:
        """The longest time without any tag, with the time for reconnecting."""
        times = [arrival.at for arrival in self.arrivals if arrival.at >= since]
        return max((later - earlier for earlier, later in pairwise(times)), default=0.0)

    def reports(self, sent: Sequence[Tag]) -> list[Comparison]:
        """For each connection, compare the received frames with the sent ones, from its first frame to its last."""
        places = {tag.payload: place for place, tag in enumerate(sent)}
        headers = [(place, tag) for place, tag in enumerate(sent) if tag.config]
        reports = []
        for session in filter(lambda session: session.frames, self.sessions):
            first = places.get(session.frames[0].payload, 0)
            last = places.get(session.frames[-1].payload, len(sent))
            before = [tag for place, tag in headers if place < first]
            # Hours of frames may have been sent: compare only those of this connection.
            reports.append(compare([*before, *sent[first : last + 1]], session))
        return reports

    async def run(self) -> None:
        """Play until cancelled."""
        for url in self._urls:
            session = Player(url)
            self.sessions.append(session)
            running = asyncio.create_task(session.run())
            try:
                while not running.done():
                    received = len(session.arrivals)
                    await asyncio.wait([running], timeout=SILENT_S)
                    if len(session.arrivals) == received:
                        break
            finally:
                running.cancel()
                await asyncio.wait([running])
            await asyncio.sleep(RETRY_INTERVAL_S)
