import asyncio
import json
from functools import partial
from pathlib import Path
from time import monotonic, time

import pytest

from mesh.access.rules import Rules
from mesh.access.token import Grant, sign
from mesh.balance.request import Action
from mesh.config import Config, Settings
from mesh.config.section import LimitsConfig, StreamConfig
from mesh.errors import NoRoom, NotAllowed, TooMany
from mesh.net.addresses import trusted
from mesh.net.logs import Json
from mesh.net.sessions.quota import Quotas
from mesh.net.sessions.session import RATE_S, SILENT_S, Session, Sessions
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, HOST, Client, Player, Poster, RTMPClient, get, gop, http, meshed, session

KEY = "live/x"
RULES = Rules(Settings(Config()), ["a secret of this mesh"], trusted)


def test_a_client_is_admitted_by_its_address_or_its_token_and_has_its_name_from_there():
    sessions = Sessions(RULES, Quotas(LimitsConfig()))
    sessions.admit(session(KEY, Action.PLAY, "8.8.8.8"))
    sessions.admit(session(KEY, Action.PUBLISH, "192.168.0.1"))
    with pytest.raises(NotAllowed, match=r"8\.8\.8\.8 is not private"):
        sessions.admit(session(KEY, Action.PUBLISH, "8.8.8.8"))
    publisher = session(KEY, Action.PUBLISH, "8.8.8.8")
    publisher.token = sign(Grant("publish", KEY, round(time()) + 60, user="ann"), RULES.mesh_keys[0])
    sessions.admit(publisher)
    assert publisher.user == "ann"


def test_players_are_counted_by_stream_until_they_end():
    sessions = Sessions(RULES, Quotas(LimitsConfig()))
    one, two, other = opened = [session(KEY), session(KEY), session("live/y")]
    for it in [*opened, session(KEY, Action.PUBLISH)]:
        sessions.open(it)
    assert (sessions.players(KEY), sessions.players(), len([*sessions])) == (2, 3, 4)
    assert sessions.get(one.id) is one and len({it.id for it in sessions}) == 4
    for it in one, one, other:
        sessions.end(it)
    assert (sessions.players(KEY), sessions.players("live/y"), sessions.players()) == (1, 0, 1)
    assert sessions.get(one.id) is None and sessions.get(two.id) is two


def test_what_waits_for_clients_is_told_when_they_come_and_go():
    sessions, client, counts = Sessions(RULES, Quotas(LimitsConfig())), session(KEY), []
    stop = sessions.watch(lambda: counts.append(sessions.players()))
    sessions.open(client)
    sessions.end(client)
    stop()
    sessions.open(session(KEY))
    assert counts == [1, 0]


def test_a_client_without_a_connection_counts_what_it_was_sent():
    viewer = session(KEY)
    viewer.touch(1000)
    viewer.touch(200)
    assert viewer.bytes == 1200


def test_an_ipv4_address_is_not_written_as_ipv6():
    assert [session(KEY, address=address).address for address in ("::ffff:10.0.0.1", "::1", "")] == [
        *("10.0.0.1", "::1", "")
    ]


@pytest.mark.parametrize(("action", "key"), [(Action.PLAY, "players"), (Action.PUBLISH, "publishers")])
def test_an_address_has_so_many_clients_and_no_more(action: Action, key: str) -> None:
    sessions = Sessions(RULES, Quotas(LimitsConfig(**{key: 2})))
    here = [session(KEY, action, "10.0.0.1") for _ in range(2)]
    for it in [*here, session(KEY, action, "10.0.0.2")]:
        sessions.open(it)
    with pytest.raises(TooMany, match=f"10.0.0.1 has 2 {key} at this node already, and limits.{key} allows no more"):
        sessions.open(session(KEY, action, "10.0.0.1"))
    sessions.end(here[0])
    sessions.end(here[0])
    sessions.open(session(KEY, action, "10.0.0.1"))
    assert len([*sessions]) == 3


def test_a_publisher_that_sends_nothing_or_too_much_is_closed() -> None:
    quotas = Quotas(LimitsConfig(publisher_rate=8000))
    sessions, closed = Sessions(RULES, quotas), {}
    sent = {"silent": 0, "modest": 900, "loud": 1100}
    for name, rate in sent.items():
        it = session(f"live/{name}", Action.PUBLISH)
        it.close = partial(closed.__setitem__, name)
        sessions.open(it)
        it.carried = partial(int, rate * RATE_S)
    sessions.look(monotonic() + RATE_S)
    assert closed == {"loud": "sends more than the 0.008 Mb/s that limits.publisher_rate allows"}
    sessions.look(monotonic() + SILENT_S)
    assert closed["silent"] == "sent no frame within 10 s" and "modest" not in closed
    assert quotas.hits == {"publisher_rate": 1, "silent": 1}


def test_a_pattern_limits_the_players_and_the_rate_of_single_streams() -> None:
    patterns = {"live/small": {"players": 1, "publisher_rate": 800}, "live/free": {"publisher_rate": 0}}
    rules, closed = Rules(Settings(Config(stream=StreamConfig(patterns=patterns))), [], trusted), {}
    sessions = Sessions(rules, Quotas(LimitsConfig(publisher_rate=8000)))
    for name in ("live/small", "live/free"):
        publisher = session(name, Action.PUBLISH)
        publisher.close = partial(closed.__setitem__, name)
        sessions.open(publisher)
        publisher.carried = partial(int, 10_000)
        sessions.open(session(name))
    sessions.open(session("live/free"))
    with pytest.raises(NoRoom, match=r"live/small has 1 players at this node, and stream\.patterns allows"):
        sessions.open(session("live/small"))
    sessions.look(monotonic() + RATE_S)
    assert closed == {"live/small": "sends more than the 0.0008 Mb/s that stream.patterns allows"}


@asynctest
async def test_a_session_without_a_connection_ends_when_it_is_not_touched() -> None:
    sessions = Sessions(RULES, Quotas(LimitsConfig()))
    gone, stays = session(KEY, expires_s=0.0), session(KEY)
    sessions.open(gone)
    sessions.open(stays)
    sweeping = asyncio.create_task(sessions.run())
    await until(lambda: [*sessions] == [stays])
    sweeping.cancel()


async def websocket(node, target: str) -> Client:
    """Begin to play over WebSocket."""
    upgrade = "Upgrade: websocket", "Connection: Upgrade", "Sec-WebSocket-Version: 13"
    client = await Client.ask(http(node), f"GET {target}", *upgrade, "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==")
    assert await client.status() == 101
    return client


@asynctest
async def test_every_client_has_a_session_for_as_long_as_it_is_there(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        clients: list[Client] = [
            await RTMPClient.publish(a, KEY, *HEADERS, *gop(0)),
            await Poster.begin(a, "/live/y?user=b", *HEADERS, *gop(0)),
        ]
        await until(lambda: all(map(a.gossip.tables.leader, (KEY, "live/y"))))
        clients += [
            await RTMPClient.play(a, f"{KEY}?user=c"),
            await Player.begin(a, "/live/x.flv?user=d"),
            await websocket(a, "/live/y.flv?user=e"),
        ]

        def known() -> set[tuple[str, ...]]:
            return {
                (*of(it), it.greeting.parameters.get("user", ""))
                for it in a.sessions
                if it.address == HOST and it.bytes
            }

        def of(it: Session) -> tuple[str, ...]:
            return it.action, it.protocol, it.stream

        await until(
            lambda: (
                known()
                == {
                    ("publish", "rtmp", KEY, ""),
                    ("publish", "flv", "live/y", "b"),
                    ("play", "rtmp", KEY, "c"),
                    ("play", "flv", KEY, "d"),
                    ("play", "ws", "live/y", "e"),
                }
            )
        )
        assert (a.sessions.players(KEY), a.sessions.players("live/y")) == (2, 1)
        for client in clients:
            client.close()
        await until(lambda: not [*a.sessions])


@asynctest
async def test_a_client_whose_session_is_closed_is_hung_up_on(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        clients: list[Client] = [await RTMPClient.publish(a, KEY, *HEADERS, *gop(0))]
        clients += [await Poster.begin(a, "/live/y", *HEADERS, *gop(0))]
        await until(lambda: all(map(a.gossip.tables.leader, (KEY, "live/y"))))
        clients += [await RTMPClient.play(a, KEY), await Player.begin(a, "/live/x.flv")]
        clients += [await websocket(a, "/live/x.flv")]
        await until(lambda: len([*a.sessions]) == len(clients))
        for it in a.sessions:
            it.close("an operator said so")
        for client in clients:
            await client.hung_up()
        await until(lambda: not [*a.sessions])


@asynctest
async def test_what_a_player_was_sent_is_counted_to_the_byte(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, KEY, *HEADERS, *gop(0))
        players = [await Player.begin(a, "/live/x.flv") for _ in range(3)]
        for first in range(5, 50, 5):
            publisher.feed(*gop(first))
            for player in players:
                await player.sees(gop(first)[-1])
        playing = [it for it in a.sessions if it.action is Action.PLAY]
        assert sum(it.bytes for it in playing) == a.fanout.sent
        assert len({it.bytes for it in playing}) == 1


@asynctest
async def test_each_session_has_one_line_with_its_seconds_and_bytes(tmp_path: Path, caplog) -> None:
    caplog.set_level("INFO", "mesh.session")
    async with meshed(tmp_path, "a") as (a,):
        publisher = await RTMPClient.publish(a, "live/x", *HEADERS, *gop(0))
        for player in await Player.begin(a, "/live/x.flv"), await RTMPClient.play(a, "live/x"):
            await player.tags(8)
            player.close()
        assert (await get(a, "/live/x", "Content-Length: 1", "Origin: http://far", method="POST"))[0] == 403
        publisher.close()
        await until(lambda: not [*a.sessions])
    lines = [json.loads(Json(timed=False).format(it)) for it in caplog.records if it.name == "mesh.session"]
    lines.sort(key=lambda line: (line["action"], line["protocol"]))
    assert [(it["action"], it["protocol"]) for it in lines] == [("play", "flv"), ("play", "rtmp"), ("publish", "rtmp")]
    assert all(line["bytes"] >= 70 for line in lines)
    assert lines[2]["message"].startswith(f"127.0.0.1 published live/x as rtmp for {lines[2]['seconds']} s, 70 bytes: ")
