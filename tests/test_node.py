import asyncio
import logging
import re
import socket
from pathlib import Path
from unittest import mock

import aiohttp
import pytest

from mesh.access.rules import Visitor
from mesh.errors import ConfigError, NotAllowed
from mesh.net import loop
from mesh.net.admin.console import greeting
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    HEADERS,
    HOST,
    Client,
    Mesh,
    Player,
    Poster,
    RTMPClient,
    footprint,
    get,
    gop,
    http,
    keepsakes,
    keyframe,
    meshed,
    rtmp,
    written,
)
from tools.testbed.certificate import certify


async def crowd(mesh: Mesh) -> None:
    """Clients of every kind, in every state."""
    a, b = mesh
    big = keyframe(6)._replace(payload=keyframe(6).payload + bytes(9 << 20))
    await Poster.begin(a, "/live/x", *HEADERS, *gop(0), expect=True)
    await RTMPClient.publish(b, "live/y", *HEADERS, *gop(0), big)
    await written(a, "live/x", 8)
    await written(b, "live/y", 9)
    await until(lambda: a.gossip.tables.leader("live/y") and b.gossip.tables.leader("live/x"))
    for node in mesh:
        for key in ("live/x", "live/y"):
            await Player.begin(node, f"/{key}.flv?redirect=0")
            await RTMPClient.play(node, key)
        for request in ("GET /live/none.flv?wait=60", "GET /livez"):
            await Client.ask(http(node), request)
        await Client.ask(http(node), "POST /live/x", "Transfer-Encoding: chunked")
        waiting = await RTMPClient.connect(rtmp(node))
        waiting.session.play(f"rtmp://{HOST}/live/none?wait=60")
        await until(lambda waiting=waiting: pumped(waiting))
        for port in (http(node), rtmp(node)):
            await Client.connect(port)
            (await Client.connect(port)).send(b"GET")
    await asyncio.sleep(0.1)
    assert len(a.fanout) == len(b.fanout) == 4


def pumped(client: RTMPClient) -> bool:
    """Whether it has asked to play."""
    client.session.receive_data(bytes(client.reader._buffer))
    client.reader._buffer.clear()
    client.flush()
    return bool(client.session._stream_id)


@asynctest
async def test_a_node_that_is_stopped_leaves_nothing_behind_whoever_is_connected(tmp_path: Path) -> None:
    await keepsakes()
    before = footprint()
    async with meshed(tmp_path, "a", "b") as mesh, aiohttp.ClientSession() as session:
        await crowd(mesh)
        await session.ws_connect(f"ws://{HOST}:{http(mesh[0])}/live/x.flv")
        await mesh.stop(*mesh)
    await until(lambda: footprint() == before)


@asynctest
async def test_a_node_that_drains_without_clients_does_not_wait_for_any(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", node__drain_s="3600") as (a, b):
        a.drain()
        await until(lambda: b.gossip.tables.members[a.gossip.id].status == "left")


@pytest.mark.parametrize("twice", [False, True])
@asynctest
async def test_a_node_that_drains_lets_players_have_the_rest_unless_it_is_told_again(
    tmp_path: Path, twice: bool
) -> None:
    async with meshed(tmp_path, "a", "b", node__drain_s="5") as mesh:
        a, b = mesh
        big = keyframe(1)._replace(payload=keyframe(1).payload + bytes(9 << 20))
        await Poster.begin(a, "/live/x", *HEADERS, big)
        await written(a, "live/x", 4)
        player = await Player.begin(a, "/live/x.flv")
        a.drain()
        await until(lambda: b.gossip.tables.members[a.gossip.id].status == "draining")
        if twice:
            a.drain()
            await until(lambda: b.gossip.tables.members[a.gossip.id].status == "left")
        else:
            *tags, leaving = await player.tags(5)
            assert len(tags) == 4 and b"onRedirect" in leaving.payload
        await mesh.stop(a)


@asynctest
async def test_others_are_told_who_leaves(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        a, b, c = mesh
        await mesh.stop(b)
        await mesh.kill(c)
        await until(lambda: a.gossip.tables.members[b.gossip.id].status == "left")
        await until(lambda: a.gossip.tables.members[c.gossip.id].status == "dead")
        lines = [record.getMessage() for record in caplog.records if record.name == "mesh.node"]
        assert f"b at {HOST} is left" in lines and f"c at {HOST} is dead" in lines


@asynctest
async def test_two_nodes_of_one_name_both_warn_and_say_by_what_names_they_go(tmp_path: Path, caplog) -> None:
    async with meshed(tmp_path, "a") as mesh:
        (a,) = mesh
        b = await mesh.start("b", node__name="a")
        unique = f"a-{b.gossip.id[:6]}"
        says = [f"for meshctl it is {there}, and this one {here};" for here, there in (("a", unique), (unique, "a"))]
        await until(lambda: all(said in caplog.text for said in says))
        for node in (a, b):
            assert [it.id for it in node.gossip.tables.by_name(unique)] == [b.gossip.id]


@asynctest
async def test_a_node_that_returns_is_taken_for_who_it_was(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as mesh:
        a, b = mesh
        await mesh.stop(b)
        again = await mesh.start("b")
        await mesh.settled()
        assert again.gossip.id == b.gossip.id
        assert again.gossip.metadata.incarnation == b.gossip.metadata.incarnation + 1
        assert a.gossip.tables.display_name(again.gossip.id) == "b"


@pytest.mark.parametrize("key", ["rtmp.listen", "http.listen", "mesh.listen"])
@asynctest
async def test_a_taken_port_is_named_and_leaves_nothing_behind(tmp_path: Path, key: str) -> None:
    async with meshed(tmp_path, "a") as mesh:
        before = footprint()
        with socket.create_server((HOST, 0)) as taken:
            port = taken.getsockname()[1]
            with pytest.raises(ConfigError, match=f"^{key}: cannot listen on port {port}"):
                await mesh.start("b", **{key.replace(".", "__"): f"{HOST}:{port}"})
        assert footprint() == before


@asynctest
async def test_a_directory_is_one_nodes_alone(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as mesh:
        before = footprint()
        with pytest.raises(ConfigError, match=r"^node\.data_dir: .* is in use by another node"):
            await mesh.start("a")
        assert footprint() == before


@asynctest
async def test_a_stream_whose_upkeep_fails_harms_neither_the_node_nor_other_streams(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for key in ("live/x", "live/y"):
            await RTMPClient.publish(a, key, *HEADERS)
        broken, tended = mock.Mock(side_effect=ZeroDivisionError), mock.Mock()
        a.streams.get("live/x").tend, a.streams.get("live/y").tend = broken, tended
        await until(lambda: broken.call_count > 1 and tended.call_count > 1)
        a.streams.get("live/x").tend = tended
        metrics = (await get(a, "/metrics"))[2].decode()
        assert f"mesh_errors_total {float(broken.call_count)}" in metrics
        loop.failures.clear()


@asynctest
async def test_the_greeting_says_where_to_go(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        lines = greeting_of(b).splitlines()
        assert lines[0].startswith("b is a node of 'test-")
        assert f"rtmp://{HOST}:{rtmp(b)}/live/NAME" in lines[1]
        assert f"http://{HOST}:{http(b)}/watch/live/NAME" in lines[2]
        assert re.search(r"has met a\)$", lines[3]) and greeting_of(a).endswith("has met b)")


@asynctest
async def test_the_greeting_has_the_urls_with_tls_and_says_if_publishers_need_a_token(tmp_path: Path) -> None:
    settings = {"https__listen": f"{HOST}:0", "rtmps__listen": f"{HOST}:0", **certify(tmp_path, "a.example")}
    async with meshed(tmp_path, "a", auth__keys='{"live/*" = "a-long-word"}', **settings) as (a,):
        assert re.search(r"rtmps://a.example:.*\n +but publishing live/NAME needs a token", greeting_of(a))
        assert re.search(r"HLS: https://a.example:\d+/live/NAME.m3u8", greeting_of(a))


@pytest.mark.parametrize("part", ["Streams", "Archive"])
@asynctest
async def test_an_unexpected_error_at_the_start_is_raised_after_the_sockets_are_closed(
    tmp_path: Path, part: str
) -> None:
    async with meshed(tmp_path, "a") as mesh:
        with mock.patch(f"mesh.node.{part}", side_effect=ZeroDivisionError), pytest.raises(ZeroDivisionError):
            await mesh.start("b")
        await mesh.start("b")  # its directory is free again


@asynctest
async def test_in_a_container_a_publisher_from_the_lan_is_told_what_to_set(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    async with meshed(tmp_path, "a") as (a,):
        for address, reason in ("192.168.77.14", "container.*auth.private=192.168.77.0/24"), ("8.8.8.8", "not private"):
            with pytest.raises(NotAllowed, match=reason):
                a.rules.admit(Visitor("publish", "live/x", address), 0)


def greeting_of(node: Node) -> str:
    return greeting(node.settings.config.mesh.name, node.gossip.tables, node.rules)
