import asyncio
import gzip
import hashlib
import io
import json
import re
from dataclasses import replace
from itertools import product
from pathlib import Path
from time import time
from urllib.parse import urlsplit

import av
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from mesh.access.token import Grant, sign
from mesh.control.sessions import Selection
from mesh.media.flv import Tag
from mesh.media.frame import Kind
from mesh.node import Node
from tests.media.clip import H264, MP3, clip, tags
from tests.net.asynctest import asynctest, until
from tests.net.nodes import Client, Poster, get, http, meshed, written

LIST = "/live/x.hls/live.m3u8"
TAGS = tags(clip(seconds=12))


async def published(node: Node, end: int = 5000) -> Poster:
    """Publish the first so many ms to a node, which has taken them all."""
    poster = await Poster.begin(node, "/live/x.flv", *until_ms(end))
    await written(node, "live/x", len(until_ms(end)))
    return poster


def until_ms(end: int, start: int = -1) -> list[Tag]:
    """The clip from one time up to another."""
    return [tag for tag in TAGS if start <= tag.timestamp < end]


async def playlist(node: Node, query: str = "") -> str:
    """The media playlist."""
    status, _, body = await get(node, LIST + query)
    assert status == 200, body
    return body.decode()


async def files(node: Node, text: str) -> dict[str, bytes]:
    """All that a playlist names, fetched from this node."""
    names = re.findall(r'(?:MAP|DURATION).*URI="([^"]+)"', text) + re.findall(r"^[^#].*", text, re.MULTILINE)
    answers = {name: await get(node, f"/live/x.hls/{name}") for name in names}
    assert {status for status, _, _ in answers.values()} == {200}
    return {name: body for name, (_, _, body) in answers.items()}


async def pictures(node: Node) -> int:
    """How many pictures FFmpeg finds in the complete segments of the playlist."""
    whole = [data for name, data in (await files(node, await playlist(node))).items() if name.count(".") == 1]
    with av.open(io.BytesIO(b"".join(whole))) as container:
        return sum(bool(packet.size) for packet in container.demux(video=0))


def hint(text: str) -> str:
    """The name of the part that comes next."""
    return re.findall(r'PRELOAD-HINT:TYPE=PART,URI="([^"]+)"', text)[0]


@asynctest
async def test_a_player_finds_the_whole_stream_by_its_first_playlist(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node, 12_000)
        status, headers, first = await get(node, "/live/x.m3u8")
        assert (status, headers["cache-control"]) == (200, "private, no-store")
        assert b'RESOLUTION=160x90,CODECS="avc1.64000b, mp4a.40.2"' in first
        uri = first.decode().splitlines()[-1]
        text = (await get(node, f"/live/{uri}"))[2].decode()
        segments = {name: data for name, data in (await files(node, text)).items() if name.count(".") == 1}
        assert len(segments) >= 6
        with av.open(io.BytesIO(b"".join(segments.values()))) as container:
            times = [packet.dts for packet in container.demux(video=0) if packet.size]
        assert times == [*range(0, 40 * len(times), 40)]
        assert len(times) >= 250


@asynctest
async def test_every_node_gives_the_same_playlist_and_the_same_bytes(tmp_path: Path):
    """Also one that comes so late that it has to fetch what it lacks."""
    async with meshed(tmp_path, "a", "b") as mesh:
        poster = await published(mesh[0], 6000)
        await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        for node in mesh:
            assert "#EXTINF" in await playlist(node)
        await mesh.start("late")
        await mesh.settled()
        await until(lambda: mesh[2].gossip.tables.leader("live/x"))
        poster.feed(*until_ms(12_000, 6000))
        await until(lambda: mesh[0].streams.get("live/x").log.last_dts.get(Kind.VIDEO, 0) > 11_900)
        text = await playlist(mesh[0])
        digests = []
        for node in mesh:
            number, part = re.findall(r"-(\d+)\.(\d+)", hint(text))[0]
            assert await playlist(node, f"?_HLS_msn={number}&_HLS_part={int(part) - 1}") == text
            digests.append({name: hashlib.sha256(data).digest() for name, data in (await files(node, text)).items()})
        assert digests[0] == digests[1] == digests[2]


@asynctest
async def test_a_playlist_and_a_part_that_are_asked_for_early_come_when_they_are_there(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        poster = await published(node)
        text = await playlist(node)
        number, part = re.findall(r"-(\d+)\.(\d+)", hint(text))[0]
        async with asyncio.TaskGroup() as tasks:
            later = tasks.create_task(playlist(node, f"?_HLS_msn={number}&_HLS_part={part}"))
            data = tasks.create_task(get(node, f"/live/x.hls/{hint(text)}"))
            await until(lambda: len(node.streams.get("live/x").log._listeners) and node.sessions.players())
            poster.feed(*until_ms(6000, 5000))
        assert hint(text) in later.result().replace(hint(later.result()), "")
        assert data.result()[0] == 200


@asynctest
async def test_who_waits_for_a_part_gets_it_though_another_publisher_goes_on_at_another_node(tmp_path: Path):
    """Its segment gets another name then, because nobody knows what the dead node called by the old one."""
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        a, b, c = mesh
        await published(a)
        await until(lambda: b.gossip.tables.leader("live/x"))
        old = hint(await playlist(b))
        hls = b.packager.get("live/x")
        await until(lambda: hls.window.segments[0].name in hls.cache._files)
        asked = asyncio.create_task(get(b, f"/live/x.hls/{old}"))
        await mesh.kill(a)
        await Poster.begin(c, "/live/x.flv", *until_ms(5000))
        status, headers, _ = await asked
        assert (status, headers["location"]) == (302, old.replace(old[:16], headers["location"][:16]))
        assert (await get(b, f"/live/x.hls/{headers['location']}"))[0] == 200
        text = await playlist(c)
        assert await files(b, text) == await files(c, text)


@pytest.mark.parametrize(
    ("target", "status"),
    [
        ("/live/x.hls/0123456789abcdef-1.m4s", 404),
        ("/live/x.hls/nothing", 404),
        ("/live/none.m3u8", 404),
        (f"{LIST}?_HLS_msn=99999999999", 400),
        (f"{LIST}?_HLS_part=1", 400),
        (f"{LIST}?_HLS_msn=x", 400),
    ],
)
@asynctest
async def test_what_makes_no_sense_is_refused_at_once(tmp_path: Path, target: str, status: int):
    async with meshed(tmp_path, "a") as (node,):
        await published(node)
        await playlist(node)
        assert (await get(node, target))[0] == status


@asynctest
async def test_a_codec_that_hls_does_not_carry_is_415_on_every_node(tmp_path: Path):
    async with meshed(tmp_path, "a", "b") as mesh:
        vp6 = [Tag(Kind.VIDEO, 40 * number, b"\x14\0picture") for number in range(100)]
        await Poster.begin(mesh[0], "/live/x.flv", *vp6)
        await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        await written(mesh[0], "live/x", 100)
        for node in mesh:
            status, _, body = await get(node, "/live/x.m3u8?redirect=0")
            assert (status, b"vp6" in body) == (415, True)


@asynctest
async def test_a_player_is_one_session_whatever_it_asks_for(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node)
        uri = (await get(node, "/live/x.m3u8"))[2].decode().splitlines()[-1]
        for _ in range(3):
            await get(node, f"/live/{uri}")
        assert node.sessions.players("live/x") == 1
        (session,) = [session for session in node.sessions if session.protocol == "hls"]
        data = await files(node, await playlist(node, f"?sid={session.id}"))
        assert session.bytes == sum(map(len, data.values()))
        await get(node, "/live/x.m3u8")
        assert node.sessions.players("live/x") == 2


@asynctest
async def test_a_session_is_good_for_its_own_stream_only(tmp_path: Path):
    file = tmp_path / "secret"
    file.write_text("a secret of this mesh")
    file.chmod(0o600)
    async with meshed(tmp_path, "a", mesh__secret_file=str(file), auth__play="token") as (node,):
        await published(node)
        token = sign(Grant("play", "live/x", round(time()) + 60), node.rules.mesh_keys[0])
        assert (await get(node, "/live/x.m3u8"))[0] == 401
        uri = (await get(node, f"/live/x.m3u8?token={token}"))[2].decode().splitlines()[-1]
        ticket = uri.partition("token=")[2]
        assert (await get(node, f"/live/{uri}"))[0] == 200
        assert (await get(node, f"{LIST}?token={ticket}"))[0] == 200
        assert (await get(node, LIST))[0] == 401
        sid = re.findall("sid=([0-9a-f]+)", uri)[0]
        assert (await get(node, f"/live/y.hls/live.m3u8?sid={sid}&token={ticket}"))[0] == 403
        assert (await get(node, f"{LIST}?sid={sid}"))[0] == 401
        assert (await get(node, f"/live/x.m3u8?token={ticket}"))[0] == 403


@asynctest
async def test_a_node_that_drains_sends_its_players_on(tmp_path: Path):
    async with meshed(tmp_path, "a", "b", node__drain_s="30") as mesh:
        await published(mesh[1])
        await until(lambda: mesh[0].gossip.tables.leader("live/x"))
        await playlist(mesh[0])
        mesh[0].drain()
        await until(lambda: mesh[0].gossip.tables.members[mesh[0].gossip.id].status == "draining")
        status, headers, _ = await get(mesh[0], f"{LIST}?_HLS_skip=YES")
        assert status == 302
        assert headers["location"].endswith(f":{http(mesh[1])}{LIST}?_HLS_skip=YES")
        await until(lambda: not mesh[0].sessions.players())


@asynctest
async def test_a_player_that_is_steered_learns_of_a_death_from_another_node(tmp_path: Path):
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        await published(mesh[0])
        await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        first = (await get(mesh[1], "/live/x.m3u8?steering=1&redirect=0"))[2].decode()
        url = urlsplit(re.findall('SERVER-URI="([^"]+)"', first)[0])
        asked = next(node for node in mesh if http(node) == url.port)
        assert asked is not mesh[1]
        told = json.loads((await get(asked, f"{url.path}?{url.query}"))[2])
        assert told["PATHWAY-PRIORITY"][0] == "b"
        gone = mesh[1].gossip.id
        await mesh.stop(mesh[1])
        await until(lambda: asked.gossip.tables.members[gone].status != "alive")
        told = json.loads((await get(asked, f"{url.path}?{url.query}"))[2])
        assert sorted(told["PATHWAY-PRIORITY"]) == ["a", "c"]
        urls = [clone["URI-REPLACEMENT"]["PER-VARIANT-URIS"]["live"] for clone in told["PATHWAY-CLONES"]]
        assert sorted(urlsplit(url).port for url in [*urls, first.splitlines()[-1]]) == sorted(map(http, mesh))


@asynctest
async def test_a_cache_gets_a_playlist_that_suits_all_behind_it(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node)
        body = (await get(node, "/live/x.m3u8", "Via: 1.1 cache"))[2]
        assert body.endswith(b"\nx.hls/live.m3u8\n")


@asynctest
async def test_a_stream_that_its_publisher_has_ended_says_so_on_every_node(tmp_path: Path):
    """Though a lost one would be held for long."""
    async with meshed(tmp_path, "a", "b", stream__end_s="0", stream__hold_s="600") as mesh:
        poster = await published(mesh[0])
        await until(lambda: mesh[1].gossip.tables.leader("live/x"))
        for node in mesh:
            assert "ENDLIST" not in await playlist(node)
        await poster.end()
        for node in mesh:
            await until(lambda node=node: node.streams.get("live/x") is None)
            assert (await playlist(node)).endswith(".m4s\n#EXT-X-ENDLIST\n")
            assert await pictures(node) == sum(tag.kind == Kind.VIDEO for tag in until_ms(5000)) - 1


@asynctest
async def test_the_nodes_that_outlive_the_leader_end_the_stream_alike_with_all_its_frames(tmp_path: Path):
    async with meshed(tmp_path, "a", "b", "c", stream__hold_s="1") as mesh:
        a, b, c = mesh
        await published(a)
        for node in b, c:
            await until(lambda node=node: node.gossip.tables.leader("live/x"))
            await playlist(node)
            hls = node.packager.get("live/x")
            await until(lambda hls=hls: not hls.cache.missing(hls.window))
        await until(lambda: len({node.streams.get("live/x").log.head for node in mesh}) == 1)
        await mesh.kill(a)
        await until(lambda: not len(b.streams) and not len(c.streams))
        assert await playlist(b) == await playlist(c)
        assert await pictures(b) == await pictures(c) == sum(tag.kind == Kind.VIDEO for tag in until_ms(5000)) - 1


@asynctest
async def test_playlists_are_gzipped_where_that_is_asked(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node)
        for target, (accepted, zipped) in product(
            ("/live/x.m3u8", LIST), {"br, gzip": True, "gzip;q=0": False}.items()
        ):
            _, headers, body = await get(node, target, f"Accept-Encoding: {accepted}")
            assert (headers.get("content-encoding"), headers["vary"]) == ("gzip" if zipped else None, "Accept-Encoding")
            assert (gzip.decompress(body) if zipped else body).startswith(b"#EXTM3U")


@asynctest
async def test_files_answer_ranges(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node)
        for name, data in (await files(node, await playlist(node))).items():
            for wanted, part in ("0-9", data[:10]), ("10-", data[10:]), ("-7", data[-7:]), ("5-99999999", data[5:]):
                status, headers, body = await get(node, f"/live/x.hls/{name}", f"Range: bytes={wanted}")
                first = len(data) - len(part) if wanted != "0-9" else 0
                assert (status, body) == (206, part)
                assert headers["content-range"] == f"bytes {first}-{first + len(part) - 1}/{len(data)}"
        assert (await get(node, f"/live/x.hls/{name}", "Range: bytes=0-1,5-6"))[::2] == (200, data)
        status, headers, _ = await get(node, f"/live/x.hls/{name}", f"Range: bytes={len(data)}-")
        assert (status, headers["content-range"], headers["cache-control"]) == (416, f"bytes */{len(data)}", "no-store")


@asynctest
async def test_no_cache_may_keep_an_error(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        endings = ".m3u8", ".flv", ".jpg", ".hls/live.m3u8", ".hls/0123456789abcdef-1.m4s", ""
        for target in *(f"/live/x{ending}" for ending in endings), "/api/v1/streams/live/x", "/static/none.js":
            status, headers, _ = await get(node, target)
            assert (status, headers["cache-control"]) == (404, "no-store"), target


@asynctest
async def test_browsers_that_would_refuse_the_sound_get_the_picture_alone(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await Poster.begin(node, "/live/x.flv", *tags(clip(H264, MP3, 5)))
        for agent, query, sound in ("Chrome/156", "", False), ("Chrome/156", "&tracks=all", True), ("VLC/3", "", True):
            first = (await get(node, f"/live/x.m3u8?wait=60{query}", f"User-Agent: {agent}"))[2].decode()
            text = (await get(node, f"/live/{first.split()[-1]}", f"User-Agent: {agent}"))[2].decode()
            init, *_ = (await files(node, text)).values()
            assert ("mp4a" in first, b"soun" in init) == (sound, sound)


@asynctest
async def test_chromiums_own_player_waits_for_three_segments_and_has_no_dates(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        poster = await published(node)
        asked = asyncio.create_task(get(node, "/live/x.m3u8", "User-Agent: Mozilla/5.0", "Range: bytes=0-"))
        await until(node.sessions.players)
        assert (await playlist(node)).count("#EXTINF") == 2 and not asked.done()
        poster.feed(*until_ms(7000, 5000))
        uri = (await asked)[2].decode().split()[-1]
        assert b"DATE-TIME" not in (await get(node, f"/live/{uri}"))[2] and "DATE-TIME" in await playlist(node)


@asynctest
async def test_the_name_of_a_stream_is_encoded_in_playlists(tmp_path: Path):
    """Otherwise players take "cam:" for the scheme of a URL."""
    async with meshed(tmp_path, "a") as (node,):
        await Poster.begin(node, "/live/cam:%20%C3%BC.flv", *until_ms(5000))
        uri = (await get(node, "/live/cam:%20%C3%BC.m3u8?wait=60"))[2].decode().splitlines()[-1]
        assert uri.startswith("cam%3A%20%C3%BC.hls/") and (await get(node, f"/live/{uri}"))[0] == 200


@asynctest
async def test_head_for_a_media_playlist_fetches_no_stream_and_opens_no_session(tmp_path: Path):
    async with meshed(tmp_path, "a", "b") as (a, b):
        assert (await get(b, LIST, method="HEAD"))[0] == 404
        await published(a)
        await until(lambda: b.gossip.tables.leader("live/x"))
        assert (await get(b, LIST, method="HEAD"))[0] == 200
        assert len(b.streams) == b.sessions.players() == 0


@asynctest
async def test_no_name_of_a_file_gives_away_another(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node, 12_000)
        await Poster.begin(node, "/live/y.flv", *TAGS)
        await written(node, "live/y", len(TAGS))
        names = [*await files(node, await playlist(node))]
        digests = {name[:16] for name in names}
        assert len(digests) == len(names) > 10
        assert not digests & {*re.findall("[0-9a-f]{16}", (await get(node, "/live/y.hls/live.m3u8"))[2].decode())}


@asynctest
async def test_a_ban_applies_to_files_and_steering_and_to_requests_that_wait(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        poster = await published(node)
        text, proxy = await playlist(node), "X-Forwarded-For: 2001:db8::1"
        number = int(re.findall(r"-(\d+)\.", hint(text))[0]) + 1
        targets = [f"/live/x.hls/{name}" for name in (hint(text), f"live.m3u8?_HLS_msn={number}")]
        waiting = [asyncio.create_task(get(node, target, proxy)) for target in targets]
        await until(lambda: len(node.packager.get("live/x")._listeners) == 2)
        node.sessions.kick(Selection(address="2001:db8::2", ban_s=600))
        poster.feed(*until_ms(12_000, 5000))
        assert [status for status, _, _ in await asyncio.gather(*waiting)] == [403, 403]
        for name in (*await files(node, text), "steering"):
            assert (await get(node, f"/live/x.hls/{name}", proxy))[0] == 403


@asynctest
async def test_protected_streams_have_no_public_playlist_and_no_steering_for_strangers(tmp_path: Path):
    async with meshed(tmp_path, "a", auth__play="private", auth__private="10.0.0.0/8") as (node,):
        await published(node)
        near, far = "X-Forwarded-For: 10.0.0.7", "X-Forwarded-For: 93.184.216.34"
        assert "sid=" in (await get(node, "/live/x.m3u8", near))[2].decode()
        player = await Client.connect(http(node))
        for _ in range(2):  # the second one takes the shortcut
            player.send(f"GET {LIST} HTTP/1.1\r\nHost: a\r\n{near}\r\n\r\n".encode())
            head = await player.head()
            await player.reader.readexactly(int(re.findall(r"Length: (\d+)", head)[0]))
            assert "Cache-Control: private, no-store" in head
        assert (await get(node, LIST, near, "Origin: http://other.example"))[0] == 403
        assert [(await get(node, f"/live/{name}.hls/steering", far))[0] for name in "xy"] == [403, 403]


@asynctest
async def test_a_client_that_looks_like_an_admitted_viewer_must_pass_the_backend_too(tmp_path: Path):
    async def decide(request: web.Request) -> web.Response:
        return web.Response(text="0" if "sign=good" in (await request.json())["param"] else "1")

    backend = web.Application()
    backend.router.add_post("/", decide)
    async with TestServer(backend) as server, meshed(tmp_path, "a", hooks__play=str(server.make_url("/"))) as (node,):
        await published(node)
        proxy = "X-Forwarded-For: 93.184.216.34"
        uri = (await get(node, "/live/x.m3u8?sign=good", proxy))[2].decode().splitlines()[-1]
        for target in f"/live/{uri}", f"{LIST}?sign=good", f"{LIST}?sid=1&sign=good":
            assert (await get(node, target, proxy))[0] == 200
        for target in LIST, f"{LIST}?sid=1", f"{LIST}?sign=bad":
            assert (await get(node, target, proxy))[0] == 403


@asynctest
async def test_a_stream_that_is_protected_while_it_runs_admits_no_client_by_an_open_session(tmp_path: Path):
    async with meshed(tmp_path, "a") as (node,):
        await published(node)
        await playlist(node)
        node.settings.update(replace(node.settings.config, auth=replace(node.settings.config.auth, play="token")))
        assert (await get(node, LIST))[0] == 401


@asynctest
async def test_a_node_that_served_an_earlier_run_of_a_stream_has_the_files_of_the_next_one(tmp_path: Path):
    async with meshed(tmp_path, "a", "b", stream__end_s="0") as (a, b):
        poster = await published(a)
        await until(lambda: b.gossip.tables.leader("live/x"))
        await playlist(b)
        await poster.end()
        await until(lambda: not len(a.streams) + len(b.streams))
        await published(a)
        text = await playlist(a)
        assert await files(b, text) == await files(a, text)
