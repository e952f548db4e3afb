import asyncio
import logging
import socket
import struct
from collections.abc import Callable
from pathlib import Path
from time import monotonic
from unittest import mock

import pytest

from mesh.gossip.member import LeadState
from mesh.media.amf0 import Value
from mesh.node import Node
from mesh.rtmp import chunk
from mesh.rtmp.command import Command
from mesh.rtmp.event import PlayEnded, Playing, Published, PublishEnded, Rejected
from mesh.rtmp.message import Type, UserControl, user_control
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    HEADERS,
    HOST,
    LEAVES,
    Client,
    Player,
    Poster,
    RTMPClient,
    footprint,
    gop,
    http,
    keyframe,
    meshed,
    payloads,
    rtmp,
    sending,
    written,
)


async def asked(node: Node, action: str, target: str) -> RTMPClient:
    """A client that has asked, and not waited for the answer."""
    client = await RTMPClient.connect(rtmp(node))
    getattr(client.session, action)(f"rtmp://{HOST}/{target}")
    client.flush()
    return client


def call(client: RTMPClient, name: str, transaction: float, *arguments: Value) -> None:
    """Say something that our own client never says."""
    client.session._connection.call(Command(name, transaction, None, arguments), 1)


@asynctest
async def test_a_player_gets_what_a_publisher_sends(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0), *gop(5))
        await written(a, "live/x", 13)
        await until(lambda: b.gossip.tables.leader("live/x"))
        players = [await RTMPClient.play(node, "live/x") for node in (a, b)]
        joined = [await player.tags(8) for player in players]
        publisher.feed(*gop(10))
        for player, tags in zip(players, joined, strict=True):
            tags += await player.tags(5)
            assert payloads(tags) == payloads([*HEADERS, *gop(5), *gop(10)])
            assert [tag.timestamp for tag in tags[3:]] == [40 * n for n in range(5, 15)]


@asynctest
async def test_a_publisher_need_not_wait_for_the_answer(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        client = await RTMPClient.connect(rtmp(a))
        client.session.publish(f"rtmp://{HOST}/live/x")
        # Until it asks to publish it has to listen; then everything comes in one packet.
        with mock.patch.object(client, "send", side_effect=client.send) as sent:
            while not client.session._stream_id:
                client.flush()
                client.session.receive_data(await client.reader.read(1 << 16))
        for tag in (*HEADERS, *gop(0)):
            client.session.send(*tag)
        client.flush()
        assert sent.called
        player = await Player.begin(a, "/live/x.flv?wait=60")
        assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])


@asynctest
async def test_what_follows_a_publish_in_its_packet_is_heeded_in_order(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        client = await RTMPClient.connect(rtmp(a))
        client.session.publish(f"rtmp://{HOST}/live/x")
        while not client.session._stream_id:
            client.flush()
            client.session.receive_data(await client.reader.read(1 << 16))
        for tag in (*HEADERS, *gop(0)):
            client.session.send(*tag)
        client.session.close()
        client.flush()
        assert {type(await client.event()) for _ in range(2)} == {Published, PublishEnded}
        await until(lambda: a.streams.get("live/x") and not a.streams.get("live/x").publication)
        assert a.streams.get("live/x").log.head & 0xFFFF == 8


@pytest.mark.parametrize("name", ["y", "x"])
@asynctest
async def test_a_publisher_may_end_and_publish_again_on_one_connection(tmp_path: Path, name: str) -> None:
    async with meshed(tmp_path, "a") as (a,):
        client = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        client.session.close()
        await client.expect(PublishEnded)
        call(client, "publish", 6, name, "live")
        await client.expect(Published)
        client.feed(*HEADERS, *gop(0))
        await written(a, f"live/{name}", 8)


REFUSED = [
    ("publish", "live/taken", "NetStream.Publish.BadName", "live/taken is live on a"),
    ("publish", "live/t%00ken", "NetStream.Publish.BadName", "expected APP/NAME"),
    ("play", "live/none", "NetStream.Play.StreamNotFound", "no node has live/none"),
    ("play", "live/none?wait=0.05", "NetStream.Play.StreamNotFound", "no node has live/none"),
    ("play", "live/none?wait=soon", "NetStream.Play.Failed", "wait=soon, expected seconds"),
]


@asynctest
async def test_who_is_refused_is_told_why_and_hung_up_on(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await RTMPClient.publish(a, "live/taken", *HEADERS)
        await until(lambda: b.gossip.tables.leader("live/taken"))
        async with sending(publisher):
            for node in (a, b):
                for action, target, code, words in REFUSED:
                    client = await asked(node, action, target)
                    rejected = await client.expect(Rejected)
                    assert rejected.code == code and words in rejected.description
                    assert await client.event() is None


@asynctest
async def test_a_node_without_room_and_strangers_are_refused_too(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        with mock.patch.object(a.rules, "_private", return_value=False):
            rejected = await (await asked(a, "publish", "live/x")).expect(Rejected)
            assert rejected.code == "NetStream.Publish.Denied" and "for private addresses" in rejected.description
        await RTMPClient.publish(a, "live/x", *HEADERS)
        await written(a, "live/x", 3)
        a.gossip.drain(True)
        for action, target, code in (
            ("play", "live/x", "NetConnection.Connect.Rejected"),
            ("publish", "live/y", "NetStream.Publish.Denied"),  # OBS logs no other reason
        ):
            rejected = await (await asked(a, action, target)).expect(Rejected)
            assert rejected.code == code


async def waiting(node: Node, target: str) -> RTMPClient:
    """A player that waits for its stream."""
    client = await asked(node, "play", target)
    asking = asyncio.create_task(client.event())
    await until(lambda: node.streams.waiting)
    asking.cancel()
    await asyncio.wait([asking])
    return client


@asynctest
async def test_a_player_may_wait_for_a_stream(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        players = [await asked(node, "play", "live/x?wait=60") for node in (a, b)]
        accepted = asyncio.gather(*[player.event() for player in players])
        await until(lambda: a.streams.waiting and b.streams.waiting)
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await accepted
        for player in players:
            assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])


@pytest.mark.parametrize("leave", LEAVES)
@pytest.mark.parametrize("doing", ["play", "publish", "wait", "greet"])
@mock.patch("mesh.net.clients.query.MAX_WAIT_S", 600)
@asynctest
async def test_however_a_client_leaves_nothing_of_him_stays(
    tmp_path: Path, doing: str, leave: Callable[[Client], None]
) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        before = footprint()
        match doing:
            case "play":
                client = await RTMPClient.play(a, "live/x")
            case "publish":
                client = await RTMPClient.publish(a, "live/y", *HEADERS)
                await written(a, "live/y", 3)
            case "wait":
                client = await waiting(a, "live/z?wait=600")
            case "greet":
                client = await RTMPClient.connect(rtmp(a))
                client.send(b"\x03" + bytes(100))
        await until(lambda: a.rtmp.clients)
        leave(client)
        await client.hung_up()
        client.close()
        await until(lambda: footprint() == before)
        assert not len(a.fanout) and not a.rtmp.clients
        assert not a.gossip.tables.leads("live/y")


@asynctest
async def test_a_client_that_does_not_connect_in_time_is_hung_up_on(tmp_path: Path) -> None:
    with mock.patch("mesh.net.clients.rtmp.CONNECT_S", 1):
        async with meshed(tmp_path, "a") as (a,):
            connected = await RTMPClient.connect(rtmp(a))
            connected.session.play(f"rtmp://{HOST}/live/x?wait=60")
            while not connected.session._stream_id:
                connected.flush()
                connected.session.receive_data(await connected.reader.read(1 << 16))
            silent = await Client.connect(rtmp(a))
            silent.send(b"\x03")
            await silent.hung_up()
            assert len(a.rtmp.clients) == 1


@asynctest
async def test_a_client_that_neither_publishes_nor_plays_for_too_long_is_hung_up_on(tmp_path: Path) -> None:
    with mock.patch("mesh.net.clients.rtmp.IDLE_S", 1):
        async with meshed(tmp_path, "a") as (a,):
            client = await RTMPClient.publish(a, "live/x", *HEADERS)
            idle = await Client.connect(rtmp(a))
            idle.send(b"\x03")
            await idle.hung_up()
            client.feed(*gop(0))
            await written(a, "live/x", 8)
            client.session.close()
            await client.expect(PublishEnded)
            assert await client.event() is None, "who has ended has to say again what he wants"


@asynctest
async def test_what_makes_no_sense_ends_that_connection_and_what_it_published(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with meshed(tmp_path, "a") as (a,):
        caplog.set_level(logging.INFO)
        client = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        client.feed(keyframe(1)._replace(payload=b"\x17"))
        await client.hung_up()
        await until(lambda: not a.gossip.tables.leads("live/x"))
        (line,) = [record.getMessage() for record in caplog.records if record.levelno == logging.WARNING]
        assert "closed: video of 1 bytes (17) ends within its header" in line


@asynctest
async def test_a_failure_of_our_own_hangs_up_on_the_client_it_concerns(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with meshed(tmp_path, "a") as (a,):
        before = footprint()
        with mock.patch.object(a.streams, "reading", side_effect=ZeroDivisionError):
            client = await asked(a, "play", "live/x")
            assert await client.event() is None
        client.close()
        await until(lambda: footprint() == before)
        assert [record.exc_info[0] for record in caplog.records if record.exc_info] == [ZeroDivisionError]


@asynctest
async def test_a_player_who_ends_is_let_go(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await RTMPClient.play(a, "live/x")
        await player.tags(8)
        player.session.close()
        player.flush()
        await player.hung_up()
        await until(lambda: not len(a.fanout))


@asynctest
async def test_a_paused_player_gets_nothing_and_goes_on_at_the_newest_keyframe(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await RTMPClient.play(a, "live/x")
        await player.tags(8)
        call(player, "pause", 0, True, 0.0)
        player.flush()
        await until(lambda: [it.paused for players in a.fanout._players.values() for it in players] == [True])
        publisher.feed(*gop(5), *gop(10))
        await written(a, "live/x", 18)
        call(player, "pause", 0, False, 0.0)
        player.flush()
        assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(10)])
        publisher.feed(*gop(15))
        assert payloads(await player.tags(5)) == payloads(gop(15))


@asynctest
async def test_a_connection_that_was_reset_before_it_was_taken_is_no_error(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for port in [rtmp(a), http(a)] * 15:
            with socket.create_connection((HOST, port)) as client:
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        await RTMPClient.publish(a, "live/x", *HEADERS)
        assert not [record for record in caplog.records if record.levelname in ("ERROR", "WARNING")]


@asynctest
async def test_players_are_told_that_the_stream_ended(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", stream__hold_s="0") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await RTMPClient.play(a, "live/x")
        await player.tags(8)
        publisher.close()
        assert (await player.expect(PlayEnded)).reason == "the stream has ended at this node"
        assert await player.event() is None


@asynctest
async def test_a_stream_is_stalled_while_its_publisher_is_silent_and_held_when_he_has_gone(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", stream__silence_s="0.2") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await until(lambda: (lead := a.gossip.tables.leader("live/x")) and lead.state == LeadState.STALLED)
        publisher.close()
        await until(lambda: a.gossip.tables.leader("live/x") is None)
        assert [replica.upstream for replica in a.gossip.tables.replicas("live/x")] == [""]


@asynctest
async def test_frames_and_answers_to_a_player_do_not_cut_each_other(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await RTMPClient.play(a, "live/x")
        for turn in range(1, 30):
            call(player, "getStreamLength", 9.0 * turn, "x")
            player.flush()
            publisher.feed(*(tag._replace(payload=tag.payload + bytes(9000)) for tag in gop(5 * turn)))
        tags = await player.tags(8 + 29 * 5)
        assert [tag.timestamp for tag in tags[3:]] == [40 * n for n in range(30 * 5)]


@asynctest
async def test_a_failure_of_this_node_costs_one_publisher(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with meshed(tmp_path, "a") as (a,):
        healthy = await RTMPClient.publish(a, "live/healthy", *HEADERS, *gop(0))
        await written(a, "live/healthy", 8)
        with mock.patch("mesh.stream.leader.Leader.write", side_effect=ZeroDivisionError):
            for number in range(2):
                client = await asked(a, "publish", f"live/{number}")
                while not client.session._stream_id:
                    client.session.receive_data(await client.reader.read(1 << 16))
                    client.flush()
                for tag in HEADERS:
                    client.session.send(*tag)
                client.flush()
                while await client.reader.read(1 << 16):
                    pass
        assert caplog.text.count("cannot handle the data of") == 2
        healthy.feed(*gop(5))
        await written(a, "live/healthy", 13)


@asynctest
async def test_who_asks_and_reads_no_answer_is_closed(tmp_path: Path) -> None:
    ping = user_control(UserControl.PING_REQUEST, 1)
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        publisher.writer.transport.pause_reading()
        publisher.send(chunk.encode(Type.USER_CONTROL, 0, 0, ping))
        for _ in range(500):
            if not a.rtmp.clients:
                break
            publisher.send((b"\xc2" + ping) * 10_000)
            await asyncio.sleep(0.01)
        await until(lambda: not a.rtmp.clients and a.streams.get("live/x").publication is None)


@asynctest
async def test_a_publisher_is_read_in_larger_batches_while_no_player_waits_and_no_frame_is_lost(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS)
        publication, unwatched = a.streams.get("live/x").publication, a.rtmp.readers[False]
        await until(lambda: not publication.watched)
        publisher.feed(*gop(0))
        await written(a, "live/x", 8)
        assert len(unwatched._receivers) == 1
        player = await RTMPClient.play(a, "live/x")
        await player.tags(8)
        await until(lambda: publication.watched)
        for first in 5, 10:
            publisher.feed(*gop(first))
            assert payloads(await player.tags(5)) == payloads(gop(first))
        assert not unwatched._receivers


@asynctest
async def test_the_commands_of_a_waiting_player_do_not_pile_up(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        client = await waiting(a, "live/x?wait=60")
        (connection,) = a.rtmp.clients
        assert connection._transport._socket.is_reading()
        client.session._connection.call(Command("pause", 0, None, (True,)), 1)
        client.flush()
        await until(lambda: not connection._transport._socket.is_reading())


@asynctest
async def test_a_waiting_player_may_give_up_and_play_another_stream(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        client = await waiting(a, "live/z?wait=60")
        client.session.close()
        client.session._connection.call(Command("play", 0, None, ("x",)), 1)
        await client.expect(PlayEnded)
        await client.expect(Playing)
        assert payloads(await client.tags(8)) == payloads([*HEADERS, *gop(0)])
        assert not a.streams.waiting


@mock.patch("mesh.net.clients.reader.MAX_WAIT_S", 3600)
@asynctest
async def test_followers_do_not_wait_for_the_next_pass_over_the_players_of_the_leader(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        assert not a.relay.has_followers()
        player = await RTMPClient.play(b, "live/x?wait=60")
        await player.tags(8)
        await until(lambda: a.streams.get("live/x").publication.watched)
        for first in 5, 10:
            publisher.feed(*gop(first))
            assert payloads(await player.tags(5)) == payloads(gop(first))
            a.fanout.awaits_at = monotonic() + 3600
