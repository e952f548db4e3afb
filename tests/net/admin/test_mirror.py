import asyncio
import logging
import signal
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from itertools import pairwise
from pathlib import Path
from typing import Any
from unittest import mock

import pytest
import redis.asyncio as redis

from mesh.net.admin import mirror
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Mesh, Player, Poster, gop, http, meshed, rtmp
from tools.testbed.certificate import certify
from tools.testbed.ports import free_ports
from tools.testbed.redis import RedisServer


@pytest.fixture(autouse=True)
def quick() -> Iterator[None]:
    """A mirror that is written ten times as often."""
    with mock.patch.multiple(mirror, PERIOD_S=0.2, GAP_S=0.01, EXPIRE_S=2.0, RETRY_S=0.1):
        yield


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RedisServer]:
    with RedisServer(tmp_path_factory.mktemp("redis")) as server:
        yield server


class Reader:
    """What another tool reads."""

    def __init__(self, client: Any, prefix: str) -> None:
        self.client = client
        self.prefix = prefix

    async def until(self, holds: Callable[[], Awaitable[object]]) -> None:
        """Ask again and again until the answer is yes."""
        async with asyncio.timeout(60):
            while not await holds():  # noqa: ASYNC110 - Redis tells nobody
                await asyncio.sleep(0.02)

    async def hash(self, key: str) -> dict[str, str]:
        return dict(await self.client.hgetall(f"{self.prefix}:{key}"))

    async def has(self, key: str, **fields: str) -> None:
        """Wait until a hash has these fields."""

        async def holds() -> bool:
            return (await self.hash(key)).items() >= fields.items()

        await self.until(holds)

    async def lacks(self, key: str, field: str) -> None:
        """Wait until a hash lacks a field, or is not there."""

        async def holds() -> bool:
            return field not in await self.hash(key)

        await self.until(holds)

    async def tells(self, *events: tuple[str, str, str]) -> None:
        """Wait until there are these events, each of them once, in any order."""

        told: list[tuple[str, str, str]] = []

        async def holds() -> bool:
            told[:] = [event for event in await self.events() if event[0] != "draining"]
            return sorted(events) == sorted(told)

        try:
            await self.until(holds)
        finally:
            assert sorted(told) == sorted(events)

    async def events(self) -> list[tuple[str, str, str]]:
        """Name, node and stream of each event."""
        rows = [row for _, row in await self.client.xrange(f"{self.prefix}:events")]
        return [(row["event"], row["node"], row.get("stream", "")) for row in rows]


@asynccontextmanager
async def reading(server: RedisServer, mesh: Mesh) -> AsyncIterator[Reader]:
    async with redis.from_url(server.url, decode_responses=True) as client:
        yield Reader(client, mesh[0].settings.config.mesh.name)


@asynctest
async def test_what_is_true_now_is_in_redis_and_expires_with_its_node(tmp_path: Path, server: RedisServer) -> None:
    async with meshed(tmp_path, "a", "b", redis__url=server.url) as mesh, reading(server, mesh) as reader:
        a, b = mesh
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        player = await Player.begin(b, "/live/x.flv?redirect=0&wait=60")
        await player.sees(*gop(0))
        urls = {"urls.http": f"http://127.0.0.1:{http(a)}", "urls.rtmp": f"rtmp://127.0.0.1:{rtmp(a)}"}
        await reader.has("node:a", status="alive", **urls)
        await reader.has("stream:live/x", leader="a", state="live", replicas="b")
        await reader.has("held:b:live/x", supplier="a", depth="1", players="1")
        await reader.has("held:a:live/x", supplier="", players="0")
        await mesh.kill(b)
        await reader.lacks("node:b", "name")
        await reader.lacks("held:b:live/x", "stream")
        await reader.has("node:a", status="alive")


@asynctest
async def test_every_event_is_written_once_whoever_notices_it(tmp_path: Path, server: RedisServer) -> None:
    async with meshed(tmp_path, "a", "b", "c", redis__url=server.url) as mesh, reading(server, mesh) as reader:
        _, b, c = mesh
        await Poster.begin(c, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        joined = [("joined", name, "") for name in "abc"]
        await reader.tells(*joined, ("published", "c", "live/x"))
        with mock.patch.object(c.mirror, "_write_events"):  # a process that is killed writes no more
            await mesh.kill(c)
        await mesh.stop(b)
        published = ("published", "c", "live/x"), ("unpublished", "c", "live/x")
        await reader.tells(*joined, *published, ("lost", "c", ""), ("left", "b", ""))


def frozen(server: RedisServer) -> None:
    server.signal(signal.SIGSTOP)


def thawed(server: RedisServer) -> None:
    server.signal(signal.SIGCONT)


def said(*words: str) -> Callable[[RedisServer], None]:
    """Tell it something."""

    def tell(server: RedisServer) -> None:
        assert server.cli(*words) == ["OK"]

    return tell


def locked(server: RedisServer) -> None:
    assert server.cli("config", "set", "requirepass", "other") == ["OK"]
    server.cli("-a", "other", "client", "kill", "type", "normal")


FAULTS = {
    "killed": (RedisServer.kill, RedisServer.start, ""),
    "frozen": (frozen, thawed, ""),
    "full": (said("config", "set", "maxmemory", "1"), said("config", "set", "maxmemory", "0"), "memory"),
    "read-only": (said("replicaof", "127.0.0.1", "1"), said("replicaof", "no", "one"), "read only"),
    "locked": (locked, said("-a", "other", "config", "set", "requirepass", ""), ""),
}


@pytest.mark.parametrize(("begin", "end", "reason"), FAULTS.values(), ids=FAULTS)
@asynctest
async def test_a_fault_of_redis_is_logged_once_and_then_the_mirror_is_whole_again(
    tmp_path: Path,
    server: RedisServer,
    caplog: pytest.LogCaptureFixture,
    begin: Callable[[RedisServer], None],
    end: Callable[[RedisServer], None],
    reason: str,
) -> None:
    caplog.set_level(logging.INFO, "mesh.redis")
    async with meshed(tmp_path, "a", redis__url=server.url) as mesh:
        (a,) = mesh
        async with reading(server, mesh) as reader:
            await reader.tells(("joined", "a", ""))
        await until(lambda: a.mirror._works)
        await asyncio.to_thread(begin, server)
        failed = a.mirror.errors
        await until(lambda: a.mirror.errors > failed)
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await asyncio.to_thread(end, server)
        async with reading(server, mesh) as reader:
            await reader.has("stream:live/x", leader="a")
            kept = [("joined", "a", "")] if begin is not RedisServer.kill else []
            await reader.tells(*kept, ("published", "a", "live/x"))
        await until(lambda: a.mirror._works)
        told = [record.getMessage() for record in caplog.records if record.name == "mesh.redis"]
        assert all(one != other for one, other in pairwise(told)), "each fault and each end of it is logged once"
        first, lost, *_, back = told  # on a busy machine Redis may be late once more
        assert first.endswith("mirrors this node") and back.endswith("mirrors this node again")
        assert "cannot be used" in lost and reason in lost.lower() and "127.0.0.1" in lost


@asynctest
async def test_what_was_flushed_is_written_again(tmp_path: Path, server: RedisServer) -> None:
    async with meshed(tmp_path, "a", redis__url=server.url) as mesh, reading(server, mesh) as reader:
        await reader.has("node:a", status="alive")
        server.cli("flushall")
        await reader.has("node:a", status="alive")
        await reader.until(lambda: reader.client.zrange(f"{reader.prefix}:seeds", 0, -1))


@asynctest
async def test_addresses_that_make_no_sense_do_not_end_the_mirror(tmp_path: Path, server: RedisServer) -> None:
    async with meshed(tmp_path, "a", redis__url=server.url) as mesh, reading(server, mesh) as reader:
        await reader.client.zadd(f"{reader.prefix}:seeds", {"what another program wrote": time.time()})
        for _ in range(2):  # the first write may come before the addresses are read
            await reader.client.delete(f"{reader.prefix}:node:a")
            await reader.has("node:a", status="alive")


JUNK = {
    "other types": [("SET", key, "x") for key in ("node:a", "orders:a", "history:a", "seeds", "events")],
    "other values": [
        ("HSET", "orders:a", b"\xff", b"\xff", "preload live/x", "9" * 5000, "preload ..", round(time.time()) + 9999),
        ("HSET", "history:a", "traffic", b"\xff", "events", "[" * 100_000),
        ("ZADD", "seeds", time.time(), b"\xff"),
        ("XADD", "events", f"{(1 << 64) - 1}-{(1 << 64) - 1}", "event", "last"),
    ],
}


@pytest.mark.parametrize("junk", JUNK)
@asynctest
async def test_no_content_of_redis_stops_the_mirror(tmp_path: Path, server: RedisServer, junk: str) -> None:
    async with redis.from_url(server.url) as client:
        for command, key, *words in JUNK[junk]:
            await client.execute_command(command, f"{tmp_path.name}:{key}", *words)
    async with meshed(tmp_path, "a", redis__url=server.url, redis__prefix=tmp_path.name) as (a,):
        await until(lambda: a.mirror._works)
        assert server.cli("xrange", f"{tmp_path.name}:events", "-", "+").count("joined") == 1
        assert not a.replicator.pinned


@asynctest
async def test_a_mirror_is_written_over_tls_to_a_server_whose_certificate_is_trusted(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    files, server, port = certify(tmp_path), RedisServer(tmp_path), free_ports()
    cert, key = files["tls__cert"], files["tls__key"]
    tls = "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert, "--tls-auth-clients", "no"
    server.start("--tls-port", str(port), *tls)
    try:
        url = f"rediss://localhost:{port}/0"
        async with (
            meshed(tmp_path, "a", redis__url=f"{url}?ssl_ca_certs={cert}") as mesh,
            reading(server, mesh) as reader,
        ):
            await reader.has("node:a", status="alive")
        async with meshed(tmp_path, "b", redis__url=url) as (b,):
            await until(lambda: b.mirror.errors)
            assert "certificate verify failed" in caplog.text
    finally:
        server.kill()


@asynctest
async def test_the_password_is_never_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    async with meshed(tmp_path, "a", redis__url="redis://user:hidden@127.0.0.1:1/0") as (a,):
        await until(lambda: a.mirror.errors)
        assert "127.0.0.1:1 cannot be used" in caplog.text and "hidden" not in caplog.text


@asynctest
async def test_orders_hold_after_a_restart_until_they_are_taken_back(
    tmp_path: Path, server: RedisServer, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "mesh.drain")
    async with meshed(tmp_path, "a", "b", redis__url=server.url) as mesh, reading(server, mesh) as reader:
        _, b = mesh
        b._drain.order()
        with mock.patch("time.time", return_value=time.time() + 365 * 86_400):  # a wrong clock leaves no trace
            b.replicator.pin("live/x", 60)
        await reader.has("orders:b", drain="")
        await mesh.stop(b)
        again = await mesh.start("b")
        await until(lambda: again._drain.ordered and "live/x" in again.replicator.pinned)
        assert "because an operator ordered it before the restart" in caplog.text
        await again._drain._commands.send(again.gossip.id, "undrain")
        await reader.lacks("orders:b", "drain")
        await mesh.stop(again)
        again = await mesh.start("b")
        await until(lambda: "live/x" in again.replicator.pinned)
        assert not again._drain.ordered
