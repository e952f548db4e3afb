"""Clients that cost a node as much as they can, in a process of their own: `python -m tests.e2e.hogs TARGET WAY ...`.

Each way makes the node hold something that it cannot use yet, or that the client does not read. TARGET is JSON. A
disconnected client reconnects, until the time is over.
"""

import asyncio
import json
import random
import re
import socket
import sys
import time
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from urllib.parse import urlsplit

from mesh.limits import FRAME_BYTES, HEADERS_BYTES
from mesh.media import nal
from mesh.net.descriptor import raise_limit
from mesh.rtmp import chunk
from tools.testbed import flv, http, rtmp, synthetic
from tools.testbed.flv import META, VIDEO, Tag
from tools.testbed.tasks import running

PAUSE_S = 0.05
"""Seconds before a disconnected or refused client reconnects."""
LIFE_S = 60
"""Seconds after which a client leaves that the node has not disconnected."""
LARGE = "hogs/large"
PORTION = 64 << 10
MESSAGE = chunk.encode(VIDEO, 0, 1, bytes(FRAME_BYTES))[:-1]
"""Nearly all of an RTMP message."""
TAG = b"ffffff\r\n" + flv.HEADER + Tag(VIDEO, 0, bytes(FRAME_BYTES)).encode()[:-100]
"""Nearly all of an FLV tag, in HTTP's chunked form."""


@dataclass(frozen=True)
class Target:
    """The node to attack, one of its streams, and the size of the attack."""

    urls: list[str]
    """Those of HTTP and HTTPS."""
    rtmp: str
    stream: str
    seconds: float
    crowd: int
    """Clients of each way; of those in `CROWDS`, more or fewer."""

    @property
    def http(self) -> str:
        """One of the `urls`."""
        return random.choice(self.urls)


async def messages(target: Target, name: str) -> None:
    """Publish over RTMP, and send nearly all of a message."""
    stream = await rtmp.Stream.open(f"{target.rtmp}/hogs/{name}", publish=True)
    await _insist(stream._writer, MESSAGE, stream._reader)


async def tags(target: Target, name: str) -> None:
    """Publish over HTTP, and send nearly all of a tag."""
    reply = await http.connect("POST", f"{target.http}/hogs/{name}", {"Transfer-Encoding": "chunked"})
    await _insist(reply.writer, TAG, reply.reader)


async def headers(target: Target, name: str) -> None:
    """Publish, with as much metadata as there may be, and a keyframe now and then."""
    stream = await rtmp.Stream.open(f"{target.rtmp}/hogs/{name}", publish=True)
    script = synthetic.metadata().payload[:-3] + b"\0\1x\x0c" + (HEADERS_BYTES - 1000).to_bytes(4, "big")
    await stream.send(Tag(META, 0, script + bytes(HEADERS_BYTES - 1000) + b"\0\0\x09"))
    await _publish(stream, lambda number: [])


async def tracks(target: Target, name: str) -> None:
    """Publish, with another track before each keyframe: each place to start needs the headers of all of them."""
    stream = await rtmp.Stream.open(f"{target.rtmp}/hogs/{name}", publish=True)

    def track(number: int) -> list[Tag]:
        body = b"avc1" + bytes([number % 256]) + synthetic.AVC_HEADER[5:]
        return [Tag(VIDEO, 40 * number, b"\x96\x00" + body)]

    await _publish(stream, track)


async def frames(target: Target, name: str) -> None:
    """Play by WebSocket, and send nearly all of a frame."""
    upgrade = {"Upgrade": "websocket", "Connection": "Upgrade", "Sec-WebSocket-Version": "13"}
    upgrade["Sec-WebSocket-Key"] = "dGhlIHNhbXBsZSBub25jZQ=="
    reply = await http.ask("GET", f"{target.http}/{target.stream}.flv?redirect=0", upgrade)
    await _insist(reply.writer, b"\x82\xff" + (4 << 20).to_bytes(8, "big") + bytes(4 << 20), reply.reader)


async def heads(target: Target, name: str) -> None:
    """Send nearly all of a request's head."""
    reader, writer = await http.dial(target.http)
    lines = b"".join(b"a%d: %b\r\n" % (number, b"x" * 8000) for number in range(random.choice([4, 120])))
    await _insist(writer, b"GET / HTTP/1.1\r\n" + lines, reader)


async def readers(target: Target, name: str) -> None:
    """Play, and read so little that it is hardly worth a packet."""
    parts = urlsplit(target.urls[0])
    with socket.create_connection((parts.hostname, parts.port)) as connection:
        connection.setblocking(False)
        connection.send(f"GET /{target.stream}.flv?redirect=0 HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        while await asyncio.get_running_loop().sock_recv(connection, 3000):  # noqa: ASYNC110 - it reads slowly
            await asyncio.sleep(1)


async def pipelines(target: Target, name: str) -> None:
    """Ask for page after page, and read none."""
    _, writer = await http.dial(target.http, limit=1)
    while not writer.is_closing():
        writer.write(b"GET /api/v1/nodes HTTP/1.1\r\nHost: x\r\n\r\n" * 100)
        await writer.drain()
        await asyncio.sleep(PAUSE_S)


async def noise(target: Target, name: str) -> None:
    """Send what makes no sense, and hang up in the middle of it."""
    parts = urlsplit(random.choice([target.http, target.rtmp]))
    reader, writer = await asyncio.open_connection(parts.hostname, parts.port)
    writer.write(random.choice([b"\x03" + bytes(1536), b"GET /\x1b[2J\n", b""]) + random.randbytes(3000))
    await asyncio.wait_for(reader.read(1000), 1)
    writer.transport.abort()


async def pages(target: Target, name: str) -> None:
    """Ask for streams that nobody has, by names that look like lines of a log."""
    reply = await http.ask("GET", f"{target.http}/live/x%0AERROR%20{name}.flv?wait=0&sid=%1b[2J%0aERROR")
    reply.close()


async def large(target: Target, name: str) -> None:
    """Publish 6 Mb/s, for those that ask for segments."""
    stream = await rtmp.Stream.open(f"{target.rtmp}/{LARGE}", publish=True)
    await _pictures(stream, synthetic.AVC_HEADER, ((40 * n, [b"x" * 30_000]) for n in count()), 1, 0.04)


async def segments(target: Target, name: str) -> None:
    """Ask for a large segment, and do not read it."""
    playlist = await http.ask("GET", f"{target.urls[0]}/{LARGE}.hls/live.m3u8")
    names = re.findall(r"(?m)^\w.*m4s", (await playlist.read()).decode())
    playlist.close()
    if names:
        await _hold(f"{target.http}/{LARGE}.hls/{random.choice(names)}")


async def waiters(target: Target, name: str) -> None:
    """Send many requests with large heads that each wait for a minute."""
    reader, writer = await http.dial(target.http)
    head = b"GET /live/none.m3u8?wait=60 HTTP/1.1\r\nHost: x\r\n" + b"a: %b\r\n" % (b"x" * 250) * 120 + b"\r\n"
    await _insist(writer, head * 30, reader)


async def handshakes(target: Target, name: str) -> None:
    """Begin a handshake of TLS, and say no more."""
    reader, writer = await http.dial(target.urls[1].replace("https", "http"))
    await _insist(writer, b"\x16\x03\x01\x3f\x00\x01\x00\xff\xff" + bytes(16_000), reader)


async def zones(target: Target, name: str) -> None:
    """Play for a moment, from a zone that does not exist."""
    (await http.ask("GET", f"{target.http}/{target.stream}.flv?zone={name}")).close()


async def growers(target: Target, name: str) -> None:
    """Publish bytes of which the node makes more, and ask for them in all formats."""
    sequence, picture = nal.configuration("h264", synthetic.AVC_HEADER[5:]).sets
    padded = nal.join([sequence], 2) + b"\2" + nal.join([picture, b"\x06" * random.choice([7000, 60_000])], 2)
    header, pictures, burst = random.choice([
        (synthetic.AVC_HEADER[:11] + padded, ((n, []) for n in count()), 20),  # parameter sets for each tiny keyframe
        (synthetic.AVC_HEADER, ((0, [b"x" * 20_000]) for _ in count()), 2),  # a timestamp that stands still
        (synthetic.AVC_HEADER, ((n, [b"\x06"] * 100_000) for n in count()), 0.1),  # tiny units
        (synthetic.AVC_HEADER, ((1000 * n, []) for n in count()), 5),  # hours in a few bytes
    ])  # fmt: skip
    stream = await rtmp.Stream.open(f"{target.rtmp}/hogs/{name}", publish=True)
    ways = [f"{target.http}/hogs/{name}.{suffix}?wait=5" for suffix in ("mp4", "ts", "m3u8", "jpg")]
    async with running(*map(_hold, ways)), asyncio.timeout(LIFE_S):
        await _pictures(stream, header, pictures, max(1, burst), 0.1 / min(1, burst))


WAYS: dict[str, Callable[[Target, str], Awaitable[None]]] = {
    way.__name__: way
    for way in (messages, tags, headers, tracks, frames, heads, readers, pipelines, noise, pages, large, segments,
                waiters, handshakes, zones, growers)
}  # fmt: skip
CROWDS = {"large": 0, "segments": 50, "handshakes": 30, "growers": 0.4}
"""How many times as many clients these ways have as the others; each has at least one."""


async def _hold(url: str) -> None:
    """Send a request, and read nothing for a while."""
    with suppress(OSError):
        reply = await http.connect("GET", url)
        try:
            reply.writer.transport.pause_reading()
            await asyncio.sleep(LIFE_S * random.random())
        finally:
            reply.writer.transport.abort()


async def _pictures(
    stream: rtmp.Stream, header: bytes, pictures: Iterable[tuple[int, list[bytes]]], burst: float, pause_s: float
) -> None:
    """Publish keyframes, each with a timestamp and further NAL units, and pause after each `burst` of them."""
    try:
        await stream.send(Tag(VIDEO, 0, header))
        for number, (timestamp, units) in enumerate(pictures):
            await stream.send(Tag(VIDEO, timestamp, b"\x17\x01\0\0\0" + nal.join([b"\x65\x88", *units])))
            await asyncio.sleep(0 if number % burst else pause_s)
    finally:
        stream.close()


async def _insist(writer: asyncio.StreamWriter, data: bytes, reader: asyncio.StreamReader) -> None:
    """Send data in portions, to save memory here, and wait until the node closes the connection."""
    try:
        for at in range(0, len(data), PORTION):
            writer.write(data[at : at + PORTION])
            await writer.drain()
        while await reader.read(1 << 16):
            pass
    finally:
        writer.transport.abort()


async def _publish(stream: rtmp.Stream, before: Callable[[int], list[Tag]]) -> None:
    try:
        for number in count():
            key = Tag(VIDEO, 40 * number, b"\x17\x01\0\0\0\0\0\0\2\x65\x88")
            for tag in (*before(number), *([Tag(VIDEO, 0, synthetic.AVC_HEADER)] if not number else []), key):
                await stream.send(tag)
            await asyncio.sleep(0.01)
    finally:
        stream.close()


async def _again(way: Callable[[Target, str], Awaitable[None]], target: Target, number: int) -> int:
    """Run one client, and restart it whenever it is disconnected."""
    for times in count(1):
        with suppress(OSError, EOFError, TimeoutError, rtmp.Refused):
            await way(target, f"{way.__name__}-{number}-{times}")
        await asyncio.sleep(PAUSE_S)
    raise AssertionError


async def main(target: Target, ways: list[str]) -> None:
    """Run the clients until the time is over."""
    began = time.monotonic()
    clients = [(way, n) for way in ways for n in range(max(1, round(target.crowd * CROWDS.get(way, 1))))]
    works = [asyncio.create_task(_again(WAYS[way], target, number)) for way, number in clients]
    await asyncio.wait(works, timeout=target.seconds - (time.monotonic() - began), return_when="FIRST_EXCEPTION")
    for work in works:
        if work.done():
            work.result()
        work.cancel()


if __name__ == "__main__":
    raise_limit()
    asyncio.run(main(Target(**json.loads(sys.argv[1])), sys.argv[2:]))
