"""Files: fetches finished HLS parts and segments by name from other nodes.

A node fetches the files that it cannot make itself, because it began later or lacks a frame. Files with equal names
have equal bytes, so any node can deliver them.
"""

import asyncio
import logging
from contextlib import suppress

import aiohttp
from aiohttp import hdrs

from mesh.config import Address
from mesh.gossip.tables import Tables
from mesh.net.loop import Tasks

logger = logging.getLogger("mesh.hls")

SILENCE_S = 2.0
"""Seconds in which a node must connect, answer and send more of a file before another one is asked."""
FILE_S = 10.0
"""Seconds that a whole file may take over a slow link. Players do not wait longer for a segment."""
HELD = "only-if-cached"
"""Asks only for files that a node has itself (RFC 9111, 5.2.1.7), so that no request goes round in circles."""


class Files:
    """Fetches files, and each file only once at a time."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._fetches: dict[str, asyncio.Task[bytes | None]] = {}
        self._tasks = Tasks()
        self._session: aiohttp.ClientSession | None = None
        self._closed = False

    async def fetch(self, stream: str, name: str, ended: bool = False) -> bytes | None:
        """Fetch a file of a stream; return None if no other node has it, or this one is stopping.

        If the stream has `ended`, the tables no longer say which nodes had it, and all are asked.
        """
        if self._closed:
            return None
        path = f"{stream}.hls/{name}"
        if path not in self._fetches:
            task = self._fetches[path] = self._tasks.spawn(self._fetch(path, self._holders(stream, ended)))
            task.add_done_callback(lambda _: self._fetches.pop(path))
        return await asyncio.shield(self._fetches[path])

    async def close(self) -> None:
        """Cancel all requests."""
        self._closed = True
        await self._tasks.close()
        if self._session:
            await self._session.close()

    async def _fetch(self, path: str, nodes: list[str]) -> bytes | None:
        if self._session is None:
            patience = aiohttp.ClientTimeout(total=FILE_S, sock_connect=SILENCE_S, sock_read=SILENCE_S)
            self._session = aiohttp.ClientSession(timeout=patience)
        for member in filter(None, map(self._tables.members.get, nodes)):
            url = f"http://{Address(member.address, member.metadata.own_http or member.metadata.http)}/{path}"
            with suppress(aiohttp.ClientError, TimeoutError):
                async with self._session.get(url, headers={hdrs.CACHE_CONTROL: HELD}, allow_redirects=False) as reply:
                    if reply.status == 200:
                        return await reply.read()
        logger.info("no node has %s", path)
        return None

    def _holders(self, stream: str, ended: bool) -> list[str]:
        """The other nodes that have a stream, its leader first."""
        tables = self._tables
        leader = tables.leader(stream)
        nodes = dict.fromkeys(
            [*([leader.node] if leader else []), *(tables.members if ended else tables.holders(stream))]
        )
        return [node for node in nodes if node != tables.me and tables.members[node].status.living]
