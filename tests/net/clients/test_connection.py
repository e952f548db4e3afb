import asyncio
import re
import socket
import ssl
import tracemalloc
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from pathlib import Path
from unittest import mock

import pytest

from mesh.net.clients import connection, output
from mesh.net.sessions import session
from mesh.node import Node
from mesh.rtmp import chunk
from mesh.rtmp.event import Published
from tests.net.asynctest import asynctest, until
from tests.net.clients.hls.test_routes import LIST, until_ms
from tests.net.clients.test_tls import SETTINGS, port
from tests.net.nodes import HEADERS, HOST, Client, Player, Poster, RTMPClient, get, gop, http, meshed, rtmp, written
from tools.testbed.certificate import certify

PUBLIC = "93.184.216.34"
PROXY = f"PROXY TCP4 {PUBLIC} {HOST} 4000 80\r\n".encode()
LARGE = 4 << 20


@asynccontextmanager
async def with_a_large_segment(directory: Path, **settings: str) -> AsyncIterator[tuple[Node, str]]:
    """A node, and the path of a segment with more than `LARGE` bytes."""
    async with meshed(directory, "a", **SETTINGS, **certify(directory), **settings) as (a,):
        tags = until_ms(5000)
        at = next(at for at, tag in enumerate(tags) if tag.payload[:2] == b"\x27\x01")
        tags[at] = tags[at]._replace(payload=tags[at].payload + LARGE.to_bytes(4) + b"\x0c" * LARGE)
        await Poster.begin(a, "/live/x", *tags)
        await written(a, "live/x", len(tags))
        yield a, "/live/x.hls/" + re.findall(r"(?m)^\w.*m4s", (await get(a, LIST))[2].decode())[0]


async def connect(node: Node, scheme: str, first: bytes = b"", kind: type[Client] = Client) -> Client:
    """A client with small buffers, which sends these bytes before those of TLS."""
    sock = socket.socket()
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 10)
    sock.connect((HOST, {"http": http(node), "rtmp": rtmp(node)}.get(scheme) or port(node, scheme)))
    sock.sendall(first)
    tls = {"ssl": ssl.create_default_context(cafile=node.settings.config.tls.cert), "server_hostname": "localhost"}
    return kind(*await asyncio.open_connection(sock=sock, **(tls if scheme.endswith("s") else {})))


@pytest.mark.parametrize("scheme", ["http", "https"])
@asynctest
async def test_clients_that_do_not_read_share_a_segment_and_count(tmp_path: Path, scheme: str) -> None:
    async with with_a_large_segment(tmp_path) as (a, path):
        clients = [await connect(a, scheme) for _ in range(10)]
        tracemalloc.start()
        try:
            for client in clients:
                client.writer.transport.pause_reading()
                client.send(f"GET {path} HTTP/1.1\r\nHost: a\r\n\r\n".encode())
            await until(lambda: sum(it._output.full for it in a.connections.open) == 10)
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        assert peak < LARGE < a.quotas.memory.used < 3 * LARGE
        whole = (await get(a, path))[2]
        for client in clients:
            client.writer.transport.resume_reading()
            assert await client.status() == 200 and await client.reader.readexactly(len(whole)) == whole
        await until(lambda: a.quotas.memory.used < LARGE // 2)


@asynctest
async def test_a_client_that_takes_nothing_is_disconnected_and_a_slow_one_is_not(tmp_path: Path) -> None:
    with mock.patch.object(output, "LOOK_S", 0.05):
        async with with_a_large_segment(tmp_path, limits__player_lag_s="0.5") as (a, path):
            stuck, slow = await connect(a, "http"), await connect(a, "http")
            for client in stuck, slow:
                client.send(f"GET {path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n".encode())
            size = 0
            while not a.quotas.hits:
                size += len(await slow.reader.read(32 << 10))
                await asyncio.sleep(0.01)
            assert size + len(await slow.rest()) > LARGE and a.quotas.hits == {"player_lag_s": 1}


@asynctest
async def test_an_answer_that_fits_into_the_kernel_counts_and_must_be_taken_too(tmp_path: Path) -> None:
    with mock.patch.object(output, "LOOK_S", 0.05):
        async with with_a_large_segment(tmp_path, limits__player_lag_s="0.5") as (a, path):
            client, idle = await connect(a, "http"), a.quotas.memory.used
            client.writer.transport.pause_reading()
            client.send(f"GET {path} HTTP/1.1\r\nHost: a\r\nRange: bytes=0-200000\r\n\r\n".encode())
            await until(lambda: a.quotas.memory.used > idle + 100_000)
            await until(lambda: a.quotas.hits == {"player_lag_s": 1})


@asynctest
async def test_a_client_that_has_no_more_to_say_gets_its_whole_answer(tmp_path: Path) -> None:
    async with with_a_large_segment(tmp_path) as (a, path):
        client = await Client.ask(http(a), f"GET {path}")
        assert await client.status() == 200
        client.writer.write_eof()
        assert len(await client.rest()) > LARGE


@asynctest
async def test_a_player_with_tls_gets_a_large_frame_without_a_copy_of_its_own(tmp_path: Path) -> None:
    async with with_a_large_segment(tmp_path) as (a, _):
        poster, (key, *_) = await Poster.begin(a, "/live/y", *HEADERS, *gop(0)), gop(5)
        await written(a, "live/y", 8)
        players = [await connect(a, "https", kind=Player) for _ in range(5)]
        for player in players:
            player.send(b"GET /live/y.flv HTTP/1.1\r\nHost: a\r\n\r\n")
            assert await player.status() == 200 and await player.tags(8)
            player.writer.transport.pause_reading()
        poster.feed(key._replace(payload=key.payload + bytes(LARGE)))
        await until(lambda: sum(it.lagging for group in a.fanout._players.values() for it in group) == 5)
        await until(lambda: LARGE < a.quotas.memory.used < 2 * LARGE)
        for player in players:
            player.writer.transport.resume_reading()
            assert len((await player.tags(1))[0].payload) > LARGE


@pytest.mark.parametrize("scheme", ["https", "rtmps"])
@asynctest
async def test_a_connection_counts_before_its_handshake(tmp_path: Path, scheme: str) -> None:
    limits = {"limits__connections": "2", "http__proxies": ""}
    async with meshed(tmp_path, "a", **SETTINGS, **certify(tmp_path), **limits) as (a,):
        with mock.patch("mesh.net.sessions.quota.is_loopback", return_value=False):
            for _ in range(2):
                await Client.connect(port(a, scheme))
            await until(lambda: len(a.connections.open) == 2)
            await (await Client.connect(port(a, scheme))).hung_up()
            assert a.quotas.hits == {"connections": 1} and a.quotas.memory.used


@asynctest
async def test_clients_that_wait_together_are_accepted_in_a_few_turns_of_the_event_loop(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        with ExitStack() as clients:
            for _ in range(50):
                clients.enter_context(socket.create_connection((HOST, http(a))))
            for _ in range(10):
                await asyncio.sleep(0)
            assert len(a.connections.open) >= 50


@asynctest
async def test_a_client_that_does_not_begin_is_disconnected(tmp_path: Path) -> None:
    with mock.patch.object(connection, "OPENING_S", 0.1):
        async with meshed(tmp_path, "a", **SETTINGS, **certify(tmp_path)) as (a,):
            for number, first in (http(a), b""), (rtmp(a), b"PROXY "), (port(a, "https"), b"\x16\x03"):
                client = await Client.connect(number)
                client.send(first)
                await client.hung_up()


@pytest.mark.parametrize("kind", ["an idle client", "a player", "a publisher"])
@asynctest
async def test_all_bytes_count_that_a_client_sends(tmp_path: Path, kind: str) -> None:
    with mock.patch.multiple(session, RATE_S=0.1, SWEEP_S=0.1):
        async with meshed(tmp_path, "a", limits__publisher_rate="1Mb/s") as (a,):
            client = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
            junk = chunk.encode(3, 0, 0, bytes(4)) * 10_000  # acknowledgements
            if kind == "a player":
                client = await Player.begin(a, "/live/x.flv")
            elif kind == "an idle client":
                client, junk = await Client.ask(http(a), "POST /livez", "Content-Length: 9999999999"), bytes(1 << 20)
            hung_up = asyncio.create_task(client.hung_up())
            while not hung_up.done():
                client.send(junk)
                await asyncio.sleep(0.001)
            assert [*a.quotas.hits] == {"a publisher": ["publisher_rate"], "a player": []}.get(kind, ["chatter"])


@pytest.mark.parametrize("scheme", ["http", "https", "rtmp", "rtmps"])
@asynctest
async def test_a_listed_proxy_names_its_client_by_the_proxy_protocol(tmp_path: Path, scheme: str) -> None:
    async with meshed(tmp_path, "a", **SETTINGS, **certify(tmp_path), auth__publish="open") as (a,):
        client = await connect(a, scheme, PROXY, RTMPClient if "rtmp" in scheme else Client)
        if isinstance(client, RTMPClient):
            client.session.publish(f"rtmp://{HOST}/live/x")
            await client.expect(Published)
        else:
            client.send(b"POST /live/x HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n")
        await until(lambda: [it.address for it in a.sessions] == [PUBLIC])
        assert a.quotas._taken[PUBLIC, "connections"] == 1


@asynctest
async def test_other_hosts_cannot_name_a_client(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", **SETTINGS, **certify(tmp_path), http__proxies="10.0.0.0/8") as (a,):
        client = await connect(a, "http", PROXY + b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n")
        assert await client.status() == 400
