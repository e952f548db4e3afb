"""SegmentFetcher: fetches finished HLS parts and segments by name from other nodes, and gives them those of this one.

A node fetches the files that it cannot make itself, because it began later or lacks a frame. Files with equal names
have equal bytes, so any node can deliver them. They travel as answers to questions, and so are encrypted if the mesh
has a secret. Probes use the same connection, so a node only asks for as much at a time as arrives quickly.
"""

import asyncio
import logging
from collections.abc import Callable
from time import monotonic

from mesh.gossip.tables import Tables
from mesh.net.loop import Tasks
from mesh.net.peers.questions import Questions
from mesh.wire import Message, Record

logger = logging.getLogger("mesh.hls")

SILENCE_S = 2.0
"""Seconds in which a node must send what it was asked for before another one is asked."""
FILE_S = 10.0
"""Seconds that a whole file may take over a slow link. Players do not wait longer for a segment."""
QUICK_S = 0.25
"""After an answer within so many seconds, the next question is for twice as much; otherwise for half."""
MIN_ASKED, MAX_ASKED = 32 << 10, 1 << 20
"""The fewest and the most bytes for which one question asks."""
MAX_FILE = 256 << 20
"""The largest file: 10 s of 200 Mb/s."""
MAX_FETCHES = 32
"""The most files that are fetched at the same time."""

Held = Callable[[str, str], bytes | memoryview | None]
"""Returns the file of a stream with a name; None if this node does not hold it."""


class AskFile(Message, tag=54, frozen=True):
    """Asks for `size` bytes of a file, from the byte `start` on."""

    stream: str
    name: str
    start: int
    size: int


class FileRange(Record, frozen=True):
    """The answer to `AskFile`."""

    data: bytes
    total: int
    """The size of the whole file."""


class SegmentFetcher:
    """Fetches files, and each file only once at a time."""

    def __init__(self, tables: Tables, questions: Questions, held: Held) -> None:
        self._tables = tables
        self._questions = questions
        self._held = held
        self._fetches: dict[tuple[str, str], asyncio.Task[bytes | None]] = {}
        self._tasks = Tasks()
        self._closed = False
        questions.answer(AskFile, self._answer)

    async def fetch(self, stream: str, name: str, right: Callable[[bytes], bool], ended: bool = False) -> bytes | None:
        """Fetch a file of a stream whose bytes are `right`; None if no other node has it, or this one cannot ask now.

        If the stream has `ended`, the tables no longer say which nodes had it, and all are asked.
        """
        key = stream, name
        if key not in self._fetches:
            if self._closed or len(self._fetches) >= MAX_FETCHES:
                return None
            task = self._fetches[key] = self._tasks.spawn(self._fetch(stream, name, right, ended))
            task.add_done_callback(lambda _: self._fetches.pop(key))
        return await asyncio.shield(self._fetches[key])

    async def close(self) -> None:
        """Cancel all requests."""
        self._closed = True
        await self._tasks.close()

    async def _fetch(self, stream: str, name: str, right: Callable[[bytes], bool], ended: bool) -> bytes | None:
        for node in self._holders(stream, ended):
            if data := await self._download(node, stream, name):
                if right(data):
                    return data
                logger.warning("%s has sent wrong bytes for a segment of %s", self._tables.display_name(node), stream)
        logger.debug("no node has a segment of %s", stream)
        return None

    async def _download(self, node: str, stream: str, name: str) -> bytes | None:
        data, size, deadline = bytearray(), MIN_ASKED, monotonic() + FILE_S
        while (asked_at := monotonic()) < deadline:
            answers = await self._questions.ask(AskFile(stream, name, len(data), size), FileRange, [node], SILENCE_S)
            given = answers.given.get(node)
            if not given or not given.data or given.total > MAX_FILE:
                break
            data += given.data
            if len(data) >= given.total:
                return bytes(data)
            size = min(2 * size, MAX_ASKED) if monotonic() < asked_at + QUICK_S else max(size // 2, MIN_ASKED)
        return None

    async def _answer(self, _: str, asked: AskFile) -> FileRange:
        data = self._held(asked.stream, asked.name) or b""
        wanted = memoryview(data)[asked.start :][: max(0, min(asked.size, MAX_ASKED))]
        return FileRange(bytes(wanted), len(data))

    def _holders(self, stream: str, ended: bool) -> list[str]:
        """The other nodes that have a stream, its leader first."""
        tables = self._tables
        leader = tables.leader(stream)
        holders = tables.members if ended else tables.holders(stream)
        nodes = dict.fromkeys([leader.node, *holders] if leader else holders)
        return [node for node in nodes if node != tables.me and tables.members[node].status.living]
