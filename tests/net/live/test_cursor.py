import asyncio
from pathlib import Path

import pytest

from mesh.balance.request import Action
from mesh.control.sessions import Selection
from mesh.net.live.cursor import Cursor
from mesh.net.sessions.session import Session
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Poster, gop, meshed, payloads, session, written

KEY = "live/x"


async def read(cursor: Cursor, got: list[bytes]) -> None:
    with cursor:
        async for span in cursor:
            got += [frame.payload for frame in (*span.headers, *span.frames)]
            cursor.count(1000)


@pytest.mark.parametrize("end", ["stream", "kick", "drain"])
@asynctest
async def test_a_cursor_at_another_node_ends_with_the_stream_a_kick_or_a_drain(tmp_path: Path, end: str) -> None:
    async with meshed(tmp_path, "a", "b", auth__play="private", stream__end_s="0", node__drain_s="600") as (a, b):
        poster, got, reasons = await Poster.begin(a, f"/{KEY}", *HEADERS, *gop(0)), [], []
        cursor = await b.streams.reading(Session.of_job("record", KEY, Action.PLAY, reasons.append), wait_s=5)
        reading = asyncio.create_task(read(cursor, got))
        await until(lambda: got[-5:] == payloads(gop(0)))
        assert b.sessions.players(KEY) == 1 and b.fanout.sent == cursor.session.bytes > 0
        if end == "stream":
            await poster.end()
        elif end == "kick":
            b.sessions.kick(Selection(stream=KEY))
        else:
            drained = b._drain.start()
            await until(lambda: cursor.stream._dismissed)
            poster.feed(*gop(5))  # at which another node would continue
            await drained
        await reading
        assert got == payloads([*HEADERS, *gop(0)])
        assert (b.sessions.players(), reasons) == (0, ["disconnected by an operator"] * (end == "kick"))


@asynctest
async def test_a_slow_reader_skips_to_the_newest_keyframe_and_gets_its_headers(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", cache__seconds="1") as (a,):
        poster = await Poster.begin(a, f"/{KEY}", *HEADERS, *gop(0))
        await written(a, KEY, len(HEADERS) + 5)
        with await a.streams.reading(session(KEY)) as cursor:
            spans = aiter(cursor)
            await anext(spans)
            poster.feed(*[tag for first in range(5, 100, 5) for tag in gop(first)])
            await written(a, KEY, len(HEADERS) + 100)
            span = await anext(spans)
            assert [frame.payload for frame in (*span.headers, *span.frames)] == payloads([*HEADERS, *gop(95)])
            cursor.stream.drop("the test ends it")
            assert [span async for span in spans] == []
