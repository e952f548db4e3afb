import asyncio
import gc
from collections import Counter
from functools import partial
from pathlib import Path
from unittest import mock

import pytest

from mesh.media import flv
from mesh.net import loop
from mesh.net.clients.connection import Connection
from mesh.net.clients.http_server import HttpConnection
from mesh.net.sessions import memory as module
from mesh.net.sessions.memory import Allocation, Memory
from mesh.net.sessions.player import Player as Served
from mesh.rtmp import chunk
from tests.net.asynctest import asynctest, until, watched
from tests.net.clients.hls.test_routes import published
from tests.net.clock import Clock, clocked
from tests.net.nodes import (
    HEADERS,
    HOST,
    Client,
    Player,
    Poster,
    RTMPClient,
    get,
    gop,
    http,
    keyframe,
    meshed,
    rtmp,
    written,
)

KEY = "live/x"


def test_when_all_hold_too_much_those_that_hold_most_are_closed():
    met: Counter[str] = Counter()
    memory, closed = Memory(800, met), {}
    allocations = [memory.open(partial(closed.__setitem__, number)) for number in range(4)]
    for number, size in enumerate((100, 400, 200, 100)):
        allocations[number].resize(size)
    assert memory.used == 800 and not closed
    allocations[0].resize(101)
    assert closed == {1: "holds 400 bytes of the 800 that limits.memory allows all clients together"}
    assert memory.used == 401 and met == {"memory": 1}
    allocations[1].resize(500)
    assert memory.used == 401, "a connection that was closed does not count any more"
    for allocation in [*allocations, allocations[0]]:
        allocation.release()
    assert memory.used == 0


def test_a_buffer_for_which_many_wait_counts_once_and_as_long_as_any_part_of_it_waits():
    memory, segment = Memory(1000, Counter()), memoryview(bytes(600))
    allocations = [memory.open(pytest.fail) for _ in range(3)]
    for number, allocation in enumerate(allocations):
        allocation.keep([segment[100 * number :], segment[:1]])
    assert memory.used == 600
    allocations[0].release()
    allocations[1].keep([memoryview(bytes(7))])
    assert memory.used == 607
    allocations[2].keep([])
    assert memory.used == 7


def test_small_connections_that_stand_still_do_not_push_out_a_large_one_that_moves():
    memory, closed = Memory(1000, Counter()), {}
    for number in range(60):
        allocation = memory.open(partial(closed.__setitem__, number))
        allocation.resize(10)
        allocation.moved_at -= 5
    memory.open(pytest.fail).resize(500)
    assert len(closed) == 23 and memory.used == 870


@clocked(module, loop)
@watched
async def test_a_message_that_does_not_end_is_given_up_and_one_that_gets_less_is_not(clock: Clock) -> None:
    memory, closed = Memory(1000, Counter()), {}
    stuck, moves = (memory.open(partial(closed.__setitem__, name), ends_s=0.1) for name in ("stuck", "moves"))
    stuck.resize(1)
    moves.resize(2)
    sweeping = asyncio.create_task(memory.sweep())
    while not closed:
        moves.resize(3 - moves.size)
        stuck.resize(stuck.size + 1)
        await asyncio.sleep(0.01)
    sweeping.cancel()
    assert closed == {"stuck": "a message did not end within 0.1 s"}


@asynctest
async def test_what_clients_begin_and_do_not_end_counts_whatever_they_speak(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        memory, size = a.quotas.memory, 100_000
        large = keyframe(0)._replace(payload=keyframe(0).payload + bytes(2 * size))
        one, two = await RTMPClient.publish(a, KEY, *HEADERS), await Poster.begin(a, "/live/y", *HEADERS)
        three = await Client.ask(http(a), "GET /livez")
        await asyncio.gather(written(a, KEY, 3), written(a, "live/y", 3), three.status())
        idle = memory.used
        one.send(chunk.encode(large.kind, 0, 1, large.payload)[:size])
        await until(lambda: size <= memory.used - idle + 200 < size + 400)
        two.send_chunk(flv.encode(large)[:size])
        await until(lambda: 2 * size <= memory.used - idle + 400)
        idle = memory.used
        three.send(b"GET / HTTP/1.1\r\n" + b"a: %b\r\n" % bytes(b"x" * 5000) * 5)
        await until(lambda: 25_000 <= memory.used - idle < 26_000)
        for client in (one, two, three):
            client.close()
        await until(lambda: memory.used == 0)


@asynctest
async def test_of_a_player_that_does_not_read_the_kernel_holds_little_and_that_counts(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, KEY, *HEADERS, *gop(0))
        player = await Player.begin(a, "/live/x.flv")
        await player.tags(8)
        player.writer.transport.pause_reading()
        for number in range(5, 500):
            publisher.feed(keyframe(number)._replace(payload=keyframe(number).payload + bytes(50_000)))
            await asyncio.sleep(0)
        await until(lambda: a.quotas.memory.used > 100_000)
        assert a.quotas.memory.used < 4 << 20


@asynctest
async def test_what_a_closed_connection_held_is_free_at_once_and_not_when_garbage_is_collected(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        clients = [await RTMPClient.publish(a, KEY, *HEADERS, *gop(0)), await Player.begin(a, "/live/x.flv")]
        clients += [await Player.begin(a, "/live/x.flv"), await Client.ask(http(a), "GET /livez")]
        await clients[-1].status()
        await until(lambda: len(a.fanout) == 2)

        def held() -> Counter[str]:
            return Counter(
                type(it).__name__
                for it in gc.get_objects()
                if type(it) in (Connection, HttpConnection, Served, Allocation)
            )

        gc.collect()
        gc.disable()
        try:
            assert held().keys() == {"Connection", "HttpConnection", "Player", "Allocation"}
            for client in clients:
                client.close()
            await until(lambda: not held())
        finally:
            gc.enable()


def test_an_address_with_many_small_connections_that_move_pushes_out_no_other():
    memory, closed = Memory(1000, Counter()), {}
    for number in range(60):
        memory.open(partial(closed.__setitem__, number), owner="8.8.8.8").resize(10)
    memory.open(pytest.fail, owner="9.9.9.9").resize(450)
    assert closed


@asynctest
async def test_all_that_waits_behind_a_request_counts(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        memory, waits = a.quotas.memory, "GET /live/none.flv?wait=60"
        headers, bodies = await Client.ask(http(a), waits), await Client.ask(http(a), waits)
        headers.send((b"GET / HTTP/1.1\r\nHost: a\r\n" + b"a: b\r\n" * 100 + b"\r\n") * 20)
        await until(lambda: memory.used > 500_000)
        bodies.send((b"PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 200000\r\n\r\n" + bytes(200_000)) * 10)
        await until(lambda: memory.used > 2_500_000)
        publisher = await RTMPClient.connect(rtmp(a))
        with mock.patch.object(a.streams, "publishing", lambda _: asyncio.Event().wait()):
            publisher.session.publish(f"rtmp://{HOST}/{KEY}")
            while not publisher.session._stream_id:
                publisher.flush()
                publisher.session.receive_data(await publisher.reader.read(1 << 16))
            publisher.send(publisher.session.data_to_send() + chunk.encode(8, 0, 1, b"x") * 2000)
            await until(lambda: memory.used > 2_900_000)


@asynctest
async def test_a_session_counts_if_its_client_has_said_much(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await published(a)
        idle = a.quotas.memory.used
        for sid in range(10):
            assert (await get(a, f"/live/x.hls/live.m3u8?sid={sid}&x={'x' * 7000}"))[0] == 200
        await until(lambda: len(a.connections.open) == 1)
        assert a.quotas.memory.used > idle + 300_000
        a.sessions.close("test")
        await until(lambda: not a.quotas.memory.used)
