"""A backend cannot tell a node from nginx-rtmp, and real clients can send every stream key."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import web

from mesh.rtmp.event import Published
from mesh.rtmp.message import Message
from tests.net.asynctest import asynctest, until
from tests.net.nodes import AAC_HEADER, HEADERS, HOST, RTMPClient, gop, http, meshed, rtmp, sending
from tests.net.sessions.test_hooks import served
from tools.bench.opponents.servers import nginx
from tools.testbed.programs import run

SILENCE = "ffmpeg", "-nostdin", "-v", "error", "-f", "lavfi", "-i", "anullsrc", "-t", "0.1", "-c:a", "aac", "-f", "flv"
PAGE, SWF = "https://example.com/a?b=c&d", "https://example.com/player.swf"
QUERY = "abc123&sign=a+b:c=="
HOOKS = "on_publish", "on_play", "on_publish_done", "on_play_done"


@asynccontextmanager
async def both(directory: Path) -> AsyncIterator[tuple[list[int], list[str]]]:
    """The RTMP ports of nginx-rtmp and of a node, and the requests that their backend gets.

    The backend answers with the `status` and `location` in the client's query.
    """
    heard: list[str] = []

    async def on(request: web.Request) -> web.Response:
        heard.append(await request.text())
        said = await request.post()
        headers = {"Location": str(said["location"])} if "location" in said else {}
        return web.Response(status=int(str(said.get("status", 200))), headers=headers)

    async with served(on) as url:
        hooks = "".join(f"{hook} {url};" for hook in HOOKS)
        settings = {f"hooks__{hook}": url for hook in ("publish", "play", "events")}
        with nginx(directory, f"application live {{ live on; {hooks} }} application hls {{ live on; }}") as server:
            async with meshed(directory, "a", hooks__form="nginx", **settings) as (a,):
                yield [int(server.url.split(":")[2].removesuffix("/live")), rtmp(a)], heard


async def publisher(port: int, target: str) -> RTMPClient | None:
    """A publisher that has sent a GOP; None if it is refused."""
    client = await RTMPClient.connect(port)
    client.session.publish(f"rtmp://{HOST}:{port}/{target}")
    if not isinstance(await client.event(), Published):
        return None
    client.feed(*HEADERS, AAC_HEADER, *gop(0))
    return client


@asynctest
async def test_a_backend_gets_the_requests_of_nginx_rtmp(tmp_path: Path) -> None:
    async with both(tmp_path) as (ports, heard):
        requests = []
        for port in ports:
            url = f"rtmp://{HOST}:{port}/live"
            await run(*SILENCE, "-rtmp_swfurl", SWF, f"{url}/s3cret?{QUERY}&status=302&location=ann")
            await until(lambda: len(heard) == 2)
            source = await publisher(port, "live/x")
            await run("rtmpdump", "-q", "-v", "-p", PAGE, "-s", SWF, "-r", f"{url}/x?{QUERY}&status=403")
            player = await RTMPClient.connect(port)
            player.session.play(f"{url}/x?{QUERY}")
            await player.event()
            player.close()
            await until(lambda: "call=play_done" in heard[-1])
            own = rf"(?<=clientid=)\w+|&bytes=\d+&seconds=\d+|(?<=:){port}"
            requests.append([re.sub(own, "", body) for body in heard])
            assert source
            source.close()
            await until(lambda: "call=publish_done" in heard[-1])
            heard.clear()
        assert requests[1] == requests[0]


@asynctest
async def test_the_answers_of_a_backend_mean_what_they_mean_to_nginx_rtmp(tmp_path: Path) -> None:
    answers = {
        "status=204": "live/0",
        "status=304": "live/1",
        "status=302&location=ann": "live/ann",
        "status=300&location=rtmp://127.0.0.1:{port}/hls/bob": "hls/bob",
        "status=404": "",
    }
    async with both(tmp_path) as (ports, _):
        for port in ports:
            for number, (answer, stream) in enumerate(answers.items()):
                source = await publisher(port, f"live/{number}?{answer.format(port=port).replace('/', '%2F')}")
                assert bool(source) == bool(stream), (port, answer)
                if source:
                    async with sending(source):
                        player = await RTMPClient.connect(port)
                        player.session.play(f"rtmp://{HOST}:{port}/{stream}")
                        while not isinstance(event := await player.event(), Message):
                            assert event, (port, answer)


@asynctest
async def test_ffmpeg_publishes_with_a_key_in_base64(tmp_path: Path) -> None:
    key = "q+8/Zk+w/3Jd0A=="
    async with meshed(tmp_path, "a", auth__keys=f'{{"live/*" = "{key}"}}') as (a,):
        for url in f"rtmp://{HOST}:{rtmp(a)}/live/a", f"http://{HOST}:{http(a)}/live/b.flv":
            for sent in key, key.replace("+", "-"):
                code, output = await run(*SILENCE, "-send_expect_100", "1", f"{url}?token={sent}")
                assert (code == 0) == (sent == key), output
