"""Snapshots: returns the newest keyframe of a stream as a JPEG, from any node.

A node that has the stream decodes the keyframe in a sandbox. Any other node asks a node that has it, and does not fetch
the stream.
"""

import asyncio
from collections.abc import Callable, Iterable
from time import monotonic

from aiohttp import web

from mesh.balance.request import Action
from mesh.errors import MediaError, NoRoom, StreamNotFound
from mesh.formats.jpg import JPG
from mesh.net import loop
from mesh.net.clients.errors import OWN, Failure, stream_key
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.codecs.sandbox import Sandbox
from mesh.net.live.streams import Streams
from mesh.net.peers.questions import Questions
from mesh.net.service import Service
from mesh.stream.log import StreamLog
from mesh.stream.tracks import keyframe
from mesh.wire import Message, Record

KEPT_S = 2.0
"""Seconds for which a picture is cached, unless it was expensive."""
REST = 5
"""A picture is cached for at least this many times as long as its decoding took, to leave time for other streams."""
WAIT_S = 5.0
"""Seconds that a picture may take, including those before it in the queue and the start of a sandbox."""
SANDBOXES = 2
"""Pictures that are decoded at once; never two of one stream."""
RENEW_S = 60.0
"""Seconds between two times at which idle sandboxes are closed, which frees their memory."""


class AskSnapshot(Message, tag=85, frozen=True):
    """Asks a node that has a stream for a picture."""

    stream: str


class Snapshot(Record, frozen=True):
    """A picture of a stream, and the answer to `AskSnapshot`."""

    jpeg: bytes
    fault: str = ""
    """The reason if there is no picture."""


class Snapshots(Service):
    """Makes pictures of this node's streams, and gets those of others from other nodes."""

    def __init__(
        self,
        streams: Streams,
        http_sessions: HttpSessions,
        questions: Questions,
        upstreams: Callable[[str], Iterable[str]],
    ) -> None:
        """`upstreams` returns the nodes that have a stream, best first."""
        self._streams = streams
        self._http_sessions = http_sessions
        self._questions = questions
        self._upstreams = upstreams
        self._tasks = loop.Tasks()
        self._idle = [Sandbox("mesh.net.codecs.jpeg") for _ in range(SANDBOXES)]
        self._turn = asyncio.Semaphore(SANDBOXES)
        self._newest: dict[str, asyncio.Task[Snapshot | None]] = {}
        """The pictures that are cached or being made, by stream. They are finished even if their clients leave."""
        questions.answer(AskSnapshot, self._answer)

    async def run(self) -> None:
        """Close idle sandboxes regularly, and all when cancelled."""
        try:
            await loop.every(RENEW_S, self._close_idle)
        finally:
            await self._tasks.close()
            self._close_idle()

    def routes(self) -> list[web.RouteDef]:
        """The routes for the HTTP application."""
        return [web.get(f"/{{key:.+}}{JPG.suffix}", self.get)]

    async def get(self, request: web.Request) -> web.Response:
        """Return the newest picture, if the client may play the stream."""
        key = stream_key(request.match_info["key"])
        session = self._http_sessions.session(request, key, Action.PLAY, JPG.name, self._streams)
        async with self._streams.visit(session):
            taken = await self._take(key)
            session.touch(len(taken.jpeg))
        if taken.fault:
            raise Failure(415, f"there is no picture of {key}: {taken.fault}")
        return web.Response(body=taken.jpeg, content_type=JPG.content_type, headers=OWN)

    async def _take(self, key: str) -> Snapshot:
        """The newest picture. Raises `StreamError` if no node has the stream, or the picture takes too long."""
        if key not in self._newest:
            self._newest[key] = self._tasks.spawn(self._make(key))
        await asyncio.wait([making := self._newest[key]], timeout=WAIT_S)
        if not making.done():
            raise NoRoom(f"no picture of {key} within {WAIT_S:g} s")
        if (snapshot := making.result()) is None:
            raise StreamNotFound(f"no node has a picture of {key}")
        return snapshot

    async def _make(self, key: str) -> Snapshot | None:
        """Make or fetch the picture, and remove it from the cache later; None if no node has it."""
        snapshot, spent_s = None, 0.0
        try:
            if log := self._log(key):
                async with self._turn:
                    began = monotonic()
                    snapshot = await self._decode(log)
                    spent_s = monotonic() - began
            else:
                snapshot = await self._ask(key)
            return snapshot
        finally:
            kept_s = max(KEPT_S, REST * spent_s) if snapshot else 0
            asyncio.get_running_loop().call_later(kept_s, self._newest.pop, key)

    async def _decode(self, log: StreamLog) -> Snapshot:
        sandbox = self._idle.pop()
        try:
            return Snapshot(await sandbox.ask(keyframe(log)))
        except MediaError as error:
            return Snapshot(b"", str(error))
        finally:
            self._idle.append(sandbox)

    def _close_idle(self) -> None:
        for sandbox in self._idle:
            sandbox.close()

    def _log(self, key: str) -> StreamLog | None:
        """The log of a stream; None if this node has no frames of it."""
        stream = self._streams.get(key)
        return stream.log if stream and stream.log.access_point else None

    async def _ask(self, key: str) -> Snapshot | None:
        """Ask other nodes for the picture."""
        for node in self._upstreams(key):
            answers = await self._questions.ask(AskSnapshot(key), Snapshot, [node], WAIT_S / 2)
            if node in answers.given:
                return answers.given[node]
        return None

    async def _answer(self, _: str, asked: AskSnapshot) -> Snapshot | None:
        return None if self._log(asked.stream) is None else await self._take(asked.stream)
