import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from time import monotonic
from typing import Any
from unittest import mock

import pytest

from mesh.errors import NoRoom, StreamError, StreamNotFound
from mesh.gossip.member import LeadState
from mesh.leadership.timing import SWEEP_S
from mesh.media.flv import Tag
from mesh.node import Node
from mesh.rtmp.event import PlayEnded
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    AAC_HEADER,
    HEADERS,
    Client,
    Player,
    Poster,
    RTMPClient,
    gop,
    http,
    keyframe,
    meshed,
    payloads,
    picture,
    sending,
    session,
    sound,
    written,
)
from tests.net.streaming import follow

ASKS = "Transfer-Encoding: chunked", "Expect: 100-continue"


def leads(observer: Node, key: str, node: Node) -> Callable[[], bool]:
    """Whether one node knows that another leads a stream."""

    def known() -> bool:
        lead = observer.gossip.tables.leader(key)
        return lead is not None and (lead.node, lead.state) == (node.gossip.id, LeadState.LIVE)

    return known


def row(node: Node, key: str = "live/x") -> tuple[str | None, list[str]]:
    """The leader and the replicas of a stream, as a node knows them."""
    tables = node.gossip.tables
    lead, replicas = tables.leader(key), [tables.display_name(replica.node) for replica in tables.replicas(key)]
    return (tables.display_name(lead.node) if lead else None), sorted(replicas)


def media(tags: list[Tag]) -> list[Tag]:
    """Without headers."""
    return [tag for tag in tags if tag.payload not in payloads(HEADERS)]


async def publish(node: Node, protocol: str, *tags: Tag, key: str = "live/x") -> Any:
    """A publisher who is heard."""
    if protocol == "rtmp":
        publisher: Any = await RTMPClient.publish(node, key, *tags)
    else:
        publisher = await Poster.begin(node, f"/{key}", *tags, expect=True)
    await written(node, key, len(tags))
    return publisher


@pytest.mark.parametrize("leave", ["close", "abort"])
@pytest.mark.parametrize("protocol", ["http", "rtmp"])
@asynctest
async def test_players_wait_for_a_publisher_who_has_gone_and_are_served_when_he_returns(
    tmp_path: Path, protocol: str, leave: str
) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await publish(a, protocol, *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        players = [await Player.begin(a, "/live/x.flv"), await Player.begin(b, "/live/x.flv?redirect=0")]
        listeners = [await RTMPClient.play(a, "live/x"), await RTMPClient.play(b, "live/x")]
        before = [(await player.tags(8))[-1] for player in players + listeners]
        getattr(publisher, leave)()
        await until(lambda: row(a) == row(b) == (None, ["a", "b"]))
        await publish(a, protocol, *HEADERS, *gop(0))
        await until(lambda: row(a) == row(b) == ("a", ["b"]))
        assert a.gossip.tables.leader("live/x").epoch == 2
        for player, last in zip(players + listeners, before, strict=True):
            tags = media(await player.tags(8))
            assert payloads(tags) == payloads(gop(0))
            assert tags[0].timestamp > last.timestamp


@pytest.mark.parametrize("fetched", [True, False])
@asynctest
async def test_players_are_served_when_the_publisher_returns_to_another_node(tmp_path: Path, fetched: bool) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await publish(a, "rtmp", *HEADERS, *gop(0), *gop(100), *gop(200))
        await until(lambda: row(b) == ("a", []))
        players = [await Player.begin(a, "/live/x.flv")]
        if fetched:
            players.append(await Player.begin(b, "/live/x.flv?redirect=0"))
        before = [(await player.tags(8))[-1] for player in players]
        publisher.close()
        await until(lambda: row(b)[0] is None)
        await publish(b, "rtmp", *HEADERS, *gop(0))
        await until(lambda: row(a)[0] == "b")
        for player, last in zip(players, before, strict=True):
            tags = media(await player.tags(8))
            assert payloads(tags) == payloads(gop(0))
            assert tags[0].timestamp > last.timestamp


@asynctest
async def test_the_time_without_a_publisher_stays_as_a_gap(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        began = monotonic()
        publisher = await publish(a, "rtmp", *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        player = await Player.begin(b, "/live/x.flv?redirect=0")
        last = (await player.tags(8))[-1]
        await asyncio.sleep(0.3)
        publisher.close()
        await until(lambda: row(b)[0] is None)
        await asyncio.sleep(0.2)
        await publish(b, "rtmp", *HEADERS, *gop(0))
        first = media(await player.tags(8))[0]
        assert 500 <= first.timestamp - last.timestamp <= 1000 * (monotonic() - began)


@asynctest
async def test_when_nobody_returns_every_player_is_told_that_the_stream_ended(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__hold_s="1") as mesh:
        publisher = await publish(mesh[0], "rtmp", *HEADERS, *gop(0))
        await until(lambda: all(row(node) == ("a", []) for node in mesh))
        players = [await Player.begin(node, "/live/x.flv?redirect=0") for node in mesh]
        listeners = [await RTMPClient.play(node, "live/x") for node in mesh]
        for player in players + listeners:
            assert len(await player.tags(8)) == 8
        publisher.close()
        await until(lambda: row(mesh[0]) == (None, ["a", "b", "c"]))
        for player in players:
            assert await player.rest() == b""
        for listener in listeners:
            await listener.expect(PlayEnded)
            assert await listener.event() is None
        await until(lambda: not any("live/x" in node.gossip.tables.streams() for node in mesh))
        assert not any(len(node.streams) or len(node.fanout) or list(node.catalog) for node in mesh)


@pytest.mark.parametrize("dies", ["kill", "stop"])
@asynctest
async def test_players_of_replicas_outlive_the_leader_and_a_publisher_who_goes_to_another_node(
    tmp_path: Path, dies: str
) -> None:
    async with meshed(tmp_path, "a", "b", "c", "d") as mesh:
        a, b, c, d = mesh
        publisher = await publish(d, "rtmp", *HEADERS, *gop(0), *gop(1000))
        await until(lambda: row(a) == row(b) == row(c) == ("d", []))
        players = [await Player.begin(node, "/live/x.flv?redirect=0") for node in (b, c)]
        lasts = [(await player.tags(8))[-1] for player in players]
        await getattr(mesh, dies)(d)
        publisher.close()
        await until(lambda: row(a) == row(b) == row(c) == (None, ["b", "c"]))
        await publish(a, "http", *HEADERS, *gop(0))
        for player, last in zip(players, lasts, strict=True):
            tags = media(await player.tags(8))
            assert payloads(tags) == payloads(gop(0))
            assert tags[0].timestamp > last.timestamp
        await until(lambda: row(b) == ("a", ["b", "c"]))


@mock.patch.multiple("mesh.leadership.timing", ANSWER_S=30.0, CATCH_UP_S=30.0)
@asynctest
async def test_the_end_that_one_replica_lacks_is_not_lost_when_the_publisher_returns_to_it(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        a, b, c = mesh
        publisher = await publish(a, "http", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        players = [await follow(node, a) for node in (b, c)]
        for player in players:
            await player.tags(8)
        (link,) = [link for link in a.relay._upstream if link.peer == b.gossip.id]
        link.credit = 0
        publisher.feed(*gop(5))
        assert payloads(await players[1].tags(5)) == payloads(gop(5))
        await mesh.kill(a)
        await publish(b, "http", *HEADERS, *gop(50))
        await players[1].sees(*gop(50))
        assert payloads(await players[0].tags(13)) == payloads([*gop(5), *HEADERS, *gop(50)])


@pytest.mark.parametrize("protocol", ["http", "rtmp"])
@asynctest
async def test_when_a_publisher_ends_its_stream_every_player_is_told_soon(tmp_path: Path, protocol: str) -> None:
    async with meshed(tmp_path, "a", "b", stream__end_s="0.3") as mesh:
        publisher = await publish(mesh[0], protocol, *HEADERS, *gop(0))
        await until(lambda: row(mesh[1]) == ("a", []))
        players = [await Player.begin(node, "/live/x.flv?redirect=0") for node in mesh]
        for player in players:
            assert len(await player.tags(8)) == 8
        if protocol == "http":
            assert await publisher.end() == 200
        else:
            publisher.session.close()
            publisher.flush()
        for player in players:
            assert await player.rest() == b""


@pytest.mark.parametrize("dies", ["kill", "stop"])
@asynctest
async def test_players_of_replicas_are_told_when_nobody_takes_the_place_of_a_dead_leader(
    tmp_path: Path, dies: str
) -> None:
    async with meshed(tmp_path, "a", "b", "c", stream__hold_s="0.5") as mesh:
        a, b, c = mesh
        await publish(c, "rtmp", *HEADERS, *gop(0))
        await until(lambda: row(a) == row(b) == ("c", []))
        players = [await Player.begin(node, "/live/x.flv?redirect=0") for node in (a, b)]
        for player in players:
            await player.tags(8)
        await getattr(mesh, dies)(c)
        for player in players:
            assert await player.rest() == b""
        assert not len(a.streams) and not len(b.streams)


@asynctest
async def test_who_comes_while_a_stream_is_held_joins_at_its_last_entry(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__hold_s="600") as (a, b):
        publisher = await publish(a, "http", *HEADERS, *gop(0))
        publisher.close()
        await until(lambda: row(a) == row(b) == (None, ["a"]))
        for target in (a, "/live/x.flv"), (b, "/live/x.flv?redirect=0"):
            player = await Player.begin(*target)
            assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])


@asynctest
async def test_a_replica_lingers_and_goes_and_comes_again(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__linger_s="0.3") as (a, b):
        publisher = await publish(a, "http", *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        for turn in range(2):
            player = await Player.begin(b, "/live/x.flv?redirect=0")
            await player.tags(8)
            await until(lambda: row(a) == ("a", ["b"]))
            player.close()
            await until(lambda: row(a) == ("a", []))
            assert not len(b.streams) and not list(b.catalog) and b.catalog.budget.used == 0
            publisher.feed(*gop(10 * (turn + 1)))


@pytest.mark.parametrize("other", [False, True])
@asynctest
async def test_an_encoder_that_is_back_at_once_is_not_refused_because_of_its_own_old_connection(
    tmp_path: Path, other: bool
) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        old = await publish(a, "rtmp", *HEADERS, *gop(0))
        await until(leads(b, "live/x", a))
        player = await Player.begin(a, "/live/x.flv")
        await player.tags(8)
        node = b if other else a
        new = await publish(node, "http", *HEADERS, *gop(50))
        await until(leads(b, "live/x", node))
        await old.hung_up()
        new.feed(*gop(55))
        await player.sees(*gop(55))


@pytest.mark.parametrize("other", [False, True])
@asynctest
async def test_a_second_publisher_is_refused_while_the_first_sends(tmp_path: Path, other: bool) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        first = await publish(a, "rtmp", *HEADERS, *gop(0))
        await until(leads(b, "live/x", a))
        async with sending(first):
            second = await Client.ask(http(b if other else a), "POST /live/x", *ASKS)
            assert await second.status() == 409


@asynctest
async def test_a_publisher_who_was_only_silent_goes_on(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", stream__silence_s="0.2", stream__hold_s="0.3") as (a,):
        publisher = await publish(a, "rtmp", *HEADERS, *gop(0))
        player = await Player.begin(a, "/live/x.flv")
        await player.tags(8)
        await until(lambda: a.gossip.tables.leader("live/x").state == LeadState.STALLED)
        await asyncio.sleep(0.7)
        publisher.feed(*gop(5))
        assert payloads(await player.tags(5)) == payloads(gop(5))
        await until(leads(a, "live/x", a))


@mock.patch.multiple("mesh.leadership.timing", MIN_CLAIM_S=0.4, MAX_CLAIM_S=0.4)  # a busy machine delays the claims
@asynctest
async def test_of_two_publishers_at_the_same_moment_exactly_one_stays(tmp_path: Path) -> None:
    async def contest(node: Node, key: str) -> bool:
        try:
            poster = await Poster.begin(node, f"/{key}", *HEADERS, expect=True)
        except AssertionError:
            refused.append(key)
            return False
        async with sending(poster):
            await until(lambda: refused.count(key) == 3)
        return True

    refused: list[str] = []
    async with meshed(tmp_path, "a", "b") as mesh:
        for turn in range(3):
            outcomes = await asyncio.gather(*[contest(node, f"live/{turn}") for node in (*mesh, *mesh)])
            assert sum(outcomes) == 1, outcomes


@asynctest
async def test_a_play_and_a_publish_of_one_key_at_one_moment_both_succeed(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        for turn in range(10):
            key = f"live/{turn}"
            poster, *players = await asyncio.gather(
                Poster.begin(a, f"/{key}", *HEADERS, *gop(0), expect=bool(turn % 2)),
                *[Player.begin(node, f"/{key}.flv?wait=60&redirect=0") for node in (a, b, a, b)],
            )
            for player in players:
                assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(0)])
            poster.close()


@asynctest
async def test_an_upstream_that_has_lost_the_stream_is_not_found(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await publish(a, "http", *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        with mock.patch.object(a.gossip.membership, "delete"):
            next(iter(a.streams)).drop("nobody is told")
        with pytest.raises(StreamNotFound, match="live/x has ended"):
            await b.streams.reading(session("live/x"))
        assert not len(b.streams) and not list(b.catalog)


@asynctest
async def test_an_upstream_that_does_not_answer_is_not_waited_for_for_long(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__linger_s="0.2") as (a, b):
        await publish(a, "http", *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        with mock.patch("mesh.leadership.timing.OPEN_S", 0.2), mock.patch.object(b.gossip, "send", lambda *_: False):
            with pytest.raises(NoRoom, match=r"live/x did not open within 0.2 s"):
                await b.streams.reading(session("live/x"))
            await until(lambda: not len(b.streams))
        player = await Player.begin(b, "/live/x.flv?redirect=0")
        assert len(await player.tags(8)) == 8


@asynctest
async def test_a_stream_that_players_wait_for_is_not_let_go_however_short_it_may_linger(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__linger_s="0") as (a, b):
        await publish(a, "http", *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        with mock.patch.object(b.gossip, "send", lambda *_: False):
            playing = asyncio.create_task(b.streams.reading(session("live/x")))
            await asyncio.sleep(3 * SWEEP_S)
        assert (await playing).stream is b.streams.get("live/x")


@asynctest
async def test_a_stream_without_a_keyframe_yet_begins_with_one(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await publish(a, "rtmp", *HEADERS)
        publisher.feed(picture(0), picture(1))
        await until(lambda: row(b) == ("a", []))
        players = [await Player.begin(a, "/live/x.flv"), await Player.begin(b, "/live/x.flv?redirect=0")]
        players += [await RTMPClient.play(a, "live/x"), await RTMPClient.play(b, "live/x")]
        publisher.feed(picture(2), *gop(3))
        for player in players:
            assert payloads(await player.tags(8)) == payloads([*HEADERS, *gop(3)])


@asynctest
async def test_sound_alone_begins_anywhere(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        publisher = await publish(a, "rtmp", AAC_HEADER, *map(sound, range(10)))
        await until(lambda: row(b) == ("a", []))
        for player in await Player.begin(a, "/live/x.flv"), await RTMPClient.play(b, "live/x"):
            assert payloads(await player.tags(2)) == payloads([AAC_HEADER, sound(9)])
        publisher.feed(sound(10))
        assert payloads(await player.tags(1)) == payloads([sound(10)])
        await until(lambda: a.gossip.tables.leader("live/x").audio == "aac 48000x2")


@asynctest
async def test_a_player_who_is_behind_when_the_stream_is_dropped_gets_all_of_it_and_its_end(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", stream__hold_s="0.1") as (a,):
        big = keyframe(0)._replace(payload=keyframe(0).payload + bytes(9 << 20))
        publisher = await publish(a, "rtmp", *HEADERS, big)
        player = await Player.begin(a, "/live/x.flv")
        publisher.close()
        await until(lambda: not len(a.streams))
        assert len(a.fanout) == 1
        tags = await player.tags(4)
        assert payloads(tags) == payloads([*HEADERS, big]) and await player.rest() == b""
        await until(lambda: not len(a.fanout))


@asynctest
async def test_a_node_that_may_tell_no_more_refuses_publishers_and_goes_on(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", stream__silence_s="0.3", stream__hold_s="0.5") as (a, b):
        publisher = await publish(a, "http", *HEADERS, *gop(0))
        await until(lambda: row(b) == ("a", []))
        own_state = a.gossip.membership._members.own_state
        with mock.patch.object(own_state, "put", side_effect=StreamError("it does not fit")):
            client = await Client.ask(http(a), "POST /live/y", "Transfer-Encoding: chunked", "Expect: 100-continue")
            assert await client.status() in (400, 503)
            client.close()
            player = await Player.begin(b, "/live/x.flv?redirect=0")
            await player.tags(8)
            await asyncio.sleep(0.6)
            publisher.feed(*gop(10))
            assert len(await player.tags(5)) == 5
            publisher.close()
            assert await player.rest() == b""
        again = await Client.ask(http(a), "POST /live/y", "Transfer-Encoding: chunked", "Expect: 100-continue")
        assert await again.status() == 100


@asynctest
async def test_a_publisher_who_vanishes_after_he_was_let_in_leaves_no_claim(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        for leave in ("close", "abort"):
            client = await Client.ask(http(a), f"POST /live/{leave}", *ASKS)
            assert await client.status() == 100
            getattr(client, leave)()
            await until(lambda leave=leave: not a.gossip.tables.leads(f"live/{leave}"))
            await until(lambda leave=leave: not b.gossip.tables.leads(f"live/{leave}"))


@pytest.mark.parametrize("leave", ["close", "abort"])
@asynctest
async def test_a_publisher_who_vanishes_while_he_claims_leaves_no_claim(tmp_path: Path, leave: str) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        with mock.patch.multiple("mesh.leadership.timing", MIN_CLAIM_S=1.0, MAX_CLAIM_S=1.0):
            for expect in ([], ["Expect: 100-continue"]):
                client = await Client.ask(http(a), "POST /live/x", "Transfer-Encoding: chunked", *expect)
                await until(lambda: b.gossip.tables.leads("live/x"))
                getattr(client, leave)()
                await until(lambda: not b.gossip.tables.leads("live/x"))
                assert not a.streams.get("live/x")


@asynctest
async def test_a_node_that_begins_to_stop_while_a_publisher_claims_lets_him_go(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as mesh:
        a, b = mesh
        with mock.patch.multiple("mesh.leadership.timing", MIN_CLAIM_S=1.0, MAX_CLAIM_S=1.0):
            client = await Client.ask(http(a), "POST /live/x", *ASKS)
            await until(lambda: b.gossip.tables.leads("live/x"))
            await mesh.stop(a)
        with suppress(asyncio.IncompleteReadError):
            assert await client.status() == 503
        assert not len(a.streams)
        await until(lambda: not b.gossip.tables.leads("live/x"))


@pytest.mark.parametrize("goes", ["linger", "hold"])
@asynctest
async def test_a_stream_that_is_published_again_in_the_last_moment_goes_on(tmp_path: Path, goes: str) -> None:
    settings = {"stream__linger_s": "1"} if goes == "linger" else {"stream__hold_s": "1"}
    async with meshed(tmp_path, "a", "b", **settings) as (a, b):
        publisher = await publish(a, "rtmp", *HEADERS, *gop(0), *gop(100))
        await until(leads(b, "live/x", a))
        player = await Player.begin(a, "/live/x.flv")
        brief = await Player.begin(b, "/live/x.flv?redirect=0")
        await brief.tags(8)
        last = (await player.tags(8))[-1]
        publisher.close()
        brief.close()
        await until(lambda: row(b) == (None, ["a", "b"]))
        await asyncio.sleep(0.2)
        with mock.patch.multiple("mesh.leadership.timing", MIN_CLAIM_S=1, MAX_CLAIM_S=1):
            await publish(b, "rtmp", *HEADERS, *gop(0))
        tags = media(await player.tags(8))
        assert payloads(tags) == payloads(gop(0)) and tags[0].timestamp > last.timestamp


@asynctest
async def test_a_stream_that_ended_is_not_kept_alive_by_players_who_come_again(tmp_path: Path) -> None:
    """Nodes let go of it one after the other, and each could fetch it anew from the next."""
    # As nodes of several hosts, whose chores do not fall on the same moments.
    with mock.patch("mesh.net.loop.tick", asyncio.sleep):
        async with meshed(tmp_path, "a", "b", "c", stream__hold_s="0.6") as (a, b, c):
            publisher = await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
            await until(lambda: b.gossip.tables.leader("live/x") and c.gossip.tables.leader("live/x"))

            async def watch(node: Node) -> None:
                while True:
                    client = await Client.ask(http(node), "GET /live/x.flv?redirect=0")
                    if await client.status() == 404:
                        return
                    await client.reader.read()

            watching = [asyncio.create_task(watch(node)) for node in (a, b, c) * 2]
            await until(lambda: all(node.streams.get("live/x") and len(node.fanout) == 2 for node in (a, b, c)))
            publisher.close()
            await asyncio.gather(*watching)


@asynctest
async def test_where_nobody_can_feed_one_more_a_player_is_asked_to_come_later(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        a.relay._upstream._assign = lambda stream, follower: ""
        with pytest.raises(NoRoom, match="the nodes with live/x cannot serve another one"):
            await b.streams.reading(session("live/x"))


@asynctest
async def test_each_of_many_streams_gets_its_turn(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mesh.net.live.streams.CROWD", 1)
    async with meshed(tmp_path, "a") as (a,):
        keys = [f"live/{number}" for number in range(8)]
        for key in keys:
            await Poster.begin(a, f"/{key}", *HEADERS, *gop(0))
        await until(lambda: all((lead := a.gossip.tables.leader(key)) and lead.video for key in keys))


@asynctest
async def test_of_many_replicas_each_is_dropped_in_its_turn(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mesh.net.live.streams.CROWD", 1)
    async with meshed(tmp_path, "a", "b", stream__linger_s="0.1") as (a, b):
        players = []
        for key in [f"live/{number}" for number in range(4)]:
            await Poster.begin(a, f"/{key}", *HEADERS, *gop(0))
            players.append(await Player.begin(b, f"/{key}.flv?redirect=0&wait=60"))
            await players[-1].tags(8)
        await until(lambda: all(stream.steady for stream in b.streams))
        for player in players:
            player.close()
        await until(lambda: not len(b.streams))
