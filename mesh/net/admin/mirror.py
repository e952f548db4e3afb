"""Mirror: writes the state of this node to Redis, and restores some of it after a restart.

No part of the node waits for Redis, and there is no queue of changes. Each write contains the present state, and events
are read from those that the node keeps anyway. So after any failure of Redis, the next write completes its data.
"""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import msgpack
from msgspec import to_builtins

from mesh.config import Address, Config
from mesh.control.events import EventName, Position, Row
from mesh.control.holdings import Holding
from mesh.control.mirror import Hash, node_hash, stream_hashes
from mesh.control.url import for_others
from mesh.net.admin.archive import Archive
from mesh.net.admin.events import Events, now_ms
from mesh.net.admin.persisted import PersistedCommands
from mesh.net.loop import contained
from mesh.net.metrics import Metric, counter, gauge
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.state import addresses_in
from mesh.net.service import Service
from mesh.net.until import until

if TYPE_CHECKING:
    from redis.asyncio import Redis

logger = logging.getLogger("mesh.redis")

PERIOD_S, GAP_S = 2.5, 0.1
"""Seconds between two writes of the whole state, and between two writes of the streams that have events."""
EXPIRE_S = 6.0
"""Seconds after which the present state expires in Redis, unless it is written again."""
REMEMBER_S = 30 * 86_400
"""Seconds after which the data for a restart expires."""
ANSWER_S, RETRY_S = 1.5, 1.0
"""Seconds in which Redis must accept a connection or answer a command, and between two attempts."""
ROWS = 100
"""Hashes in one command, so that neither the event loop nor Redis is busy for long."""
MAX_EVENTS, MAX_SEEDS = 10_000, 100
SHARED = {EventName.LEFT, EventName.LOST, EventName.UNPUBLISHED}
"""Events about a node that may be gone, which the first node to notice writes. Others are written by their `node`."""
ONCE_S = 10
"""Seconds within which all nodes notice such an event."""

OWN = """
local function own(command, key, ...)
    local reply = redis.pcall(command, key, ...)
    if type(reply) ~= 'table' or not reply.err then return reply end
    if reply.err:find('WRONGTYPE') or reply.err:find('exhausted') then redis.call('DEL', key) end
    return redis.call(command, key, ...)
end
"""
"""Defines `own`, which runs a command for a key of the mesh, and first deletes content that the command cannot use."""

COMMAND = OWN + "return own(unpack(ARGV))"
"""Runs one command in this way."""

WRITE = f"""{OWN}
for key, fields in pairs(cmsgpack.unpack(ARGV[1])) do
    own('HSET', key, unpack(fields))
    redis.call('PEXPIRE', key, ARGV[2])
end
"""
"""Writes hashes and their expiry in one transaction. Otherwise a full Redis would renew the expiry of old values.

A single argument with all fields takes a tenth of the time of one command for each hash.
"""

WRITE_EVENT = f"""{OWN}
if ARGV[1] == '0' or redis.call('SET', KEYS[2], '', 'NX', 'EX', ARGV[1]) then
    own('XADD', KEYS[1], 'MAXLEN', '~', ARGV[2], '*', unpack(ARGV, 3))
end
"""
"""Writes an event, unless another node has written it within the seconds in the first argument."""


class Mirror(Service):
    """Writes the state of this node to Redis, for other tools and for a restart of the whole mesh."""

    def __init__(
        self,
        config: Config,
        gossip: Gossip,
        events: Events,
        held: Callable[[str], Collection[Holding]],
        commands: PersistedCommands,
        archive: Archive,
    ) -> None:
        """`held` returns this node's streams: the one with this key, or all for ""."""
        self.errors = 0
        """Number of failed attempts to write."""
        self._url = config.redis.url
        url = urlsplit(self._url)
        self._place = url.path if url.scheme == "unix" else url.netloc.rpartition("@")[2]
        """The URL without its password."""
        self._prefix = (config.redis.prefix or config.mesh.name) + ":"
        self._gossip = gossip
        self._events = events
        self._held = held
        self._commands = commands
        self._archive = archive
        self._copied: object = None
        """What the archive had saved when it was last copied to Redis."""
        self._recalled = False
        self._tried: set[Address] = set()
        """Addresses of other nodes that were found in Redis and tried."""
        self._handled: Position = (now_ms(), -1)
        """The last event that was handled: written here, or left to another node."""
        self._written = time.monotonic()
        self._works: bool | None = None

    def metrics(self) -> Iterator[Metric]:
        lag_s = time.monotonic() - self._written if self._url else 0.0
        yield gauge("mesh_redis_lag_seconds", "Age of this node's data in Redis.", lag_s)
        yield counter("mesh_redis_errors", "Failed attempts to write to Redis.", self.errors)

    async def run(self) -> None:
        """Write until cancelled, and reconnect after errors."""
        if not self._url:
            return
        from redis import RedisError, backoff  # noqa: PLC0415 - it is slow to load, and most nodes have no Redis
        from redis.asyncio import Redis, retry  # noqa: PLC0415

        while True:
            redis = Redis.from_url(
                self._url,
                single_connection_client=True,
                socket_timeout=None,  # `_answer` has the timeout: redis-py sometimes loses a cancellation
                socket_connect_timeout=ANSWER_S,
                retry=retry.Retry(backoff.NoBackoff(), 0),
                decode_responses=True,
                encoding_errors="replace",
            )
            with contained():
                try:
                    await self._serve(redis)
                except (RedisError, OSError, TimeoutError) as error:
                    self._failed(error)
                finally:
                    with suppress(RedisError, OSError, TimeoutError):
                        await redis.aclose()
            await asyncio.sleep(RETRY_S)

    async def _serve(self, redis: "Redis") -> None:
        """Write until there is an error. Raises the errors of the connection."""
        await self._recall(redis)
        while True:
            await self._write(redis, chain([node_hash(self._gossip.tables)], self._streams("")))
            await self._remember(redis)
            await self._write_events(redis)
            await self._copy_history(redis)
            self._worked()
            due = time.monotonic() + PERIOD_S
            while events := await self._news(due):
                streams = {event.stream for _, event in events if event.stream}
                await self._write(redis, chain.from_iterable(map(self._streams, streams)))
                await self._write_events(redis)
                await asyncio.sleep(GAP_S)

    async def _news(self, due: float) -> Sequence[Row]:
        """Wait for events, and return them; none if the whole state is due first."""
        log = self._events.log
        await until(lambda: bool(log.after(self._handled)), due - time.monotonic(), self._events)
        return log.after(self._handled) if time.monotonic() < due else ()

    def _streams(self, key: str) -> Iterator[Hash]:
        return stream_hashes(self._held(key), self._gossip.tables)

    async def _write(self, redis: "Redis", hashes: Iterator[Hash]) -> None:
        """Write hashes of the present state."""
        while rows := [*islice(hashes, ROWS)]:
            packed = msgpack.packb({self._prefix + key: [*chain.from_iterable(it.items())] for key, it in rows})
            await _answer(redis.eval(WRITE, 0, packed, round(1000 * EXPIRE_S)))

    async def _write_events(self, redis: "Redis") -> None:
        """Write the events for which this node is responsible."""
        for position, event in self._events.log.after(self._handled):
            once = ":".join([event.event, event.node, event.stream, str(event.epoch)])
            if event.event in SHARED or event.node == self._name:
                keys = [self._prefix + "events", self._prefix + "once:" + once]
                fields = [str(word) for item in to_builtins(event).items() if item[0] != "id" for word in item]
                seconds = ONCE_S if event.event in SHARED else 0
                await _answer(redis.eval(WRITE_EVENT, len(keys), *keys, seconds, MAX_EVENTS, *fields))
            self._handled = position

    async def _remember(self, redis: "Redis") -> None:
        """Write the data for a restart of the whole mesh, and try new addresses of other nodes."""
        seeds, commands = self._prefix + "seeds", self._prefix + "orders:" + self._name
        now = int(time.time())
        async with redis.pipeline() as together:
            for address in self._own_addresses():
                together.eval(COMMAND, 0, "ZADD", seeds, now, str(address))
            together.zremrangebyscore(seeds, 0, now - REMEMBER_S)
            together.zremrangebyscore(seeds, now + REMEMBER_S, "+inf")  # from a clock that was wrong
            together.expire(seeds, REMEMBER_S)
            together.delete(commands)
            standing: dict[Any, Any] = {**self._commands.standing()}
            if standing:
                together.hset(commands, mapping=standing)
                together.expire(commands, REMEMBER_S)
            together.zrevrange(seeds, 0, MAX_SEEDS - 1)
            *_, known = await _answer(together.execute())
        found = {*addresses_in(known)} - {*self._own_addresses()}
        self._gossip.dial(found - self._tried)
        self._tried = found

    async def _copy_history(self, redis: "Redis") -> None:
        """Write the archive if it has changed, or if Redis has lost it."""
        key, saved = self._prefix + "history:" + self._name, self._archive.saved
        if saved and (saved is not self._copied or not await _answer(redis.exists(key))):
            fields = [*chain.from_iterable(saved.items())]
            await _answer(redis.eval(WRITE, 0, msgpack.packb({key: fields}), 1000 * REMEMBER_S))
            self._copied = saved

    async def _recall(self, redis: "Redis") -> None:
        """After the start, carry out once the commands that are still valid, and restore a lost history."""
        if not self._recalled:
            commands, history = [await self._read(redis, f"{kind}:{self._name}") for kind in ("orders", "history")]
            self._recalled = True
            self._commands.restore(commands)
            await self._archive.recall(history)

    async def _read(self, redis: "Redis", key: str) -> dict[str, str]:
        words = await _answer(redis.eval(COMMAND, 0, "HGETALL", self._prefix + key))
        return dict(zip(words[::2], words[1::2], strict=True))

    @property
    def _name(self) -> str:
        return self._gossip.tables.display_name(self._gossip.id)

    def _own_addresses(self) -> list[Address]:
        metadata = self._gossip.metadata
        return [Address(host, metadata.control) for host in for_others(metadata.addresses)]

    def _worked(self) -> None:
        self._written = time.monotonic()
        if not self._works:
            logger.info("Redis at %s mirrors this node%s", self._place, "" if self._works is None else " again")
        self._works = True

    def _failed(self, error: Exception) -> None:
        self.errors += 1
        if self._works is not False:
            reason = str(error).partition(" script: ")[0] or "no answer"
            logger.warning("Redis at %s cannot be used, and the node continues without it: %s", self._place, reason)
        self._works = False


async def _answer(command: Awaitable[Any]) -> Any:
    """Wait for the answer of Redis. Raises `TimeoutError` after `ANSWER_S`."""
    async with asyncio.timeout(ANSWER_S):
        return await command
