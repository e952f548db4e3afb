import asyncio
import random
from pathlib import Path
from unittest import mock

from mesh.net.clients.hls.fetcher import AskFile, SegmentFetcher
from mesh.net.peers import transport
from mesh.node import Node
from tests.net.asynctest import asynctest
from tests.net.nodes import meshed

DATA = random.Random(0).randbytes(transport.HEARD[1] * 2)
"""More than a host may send unasked."""


def holding(node: Node, data: bytes | None) -> SegmentFetcher:
    return SegmentFetcher(
        node.gossip.tables, node.gossip.questions, lambda stream, name: data if name == "a.m4s" else None
    )


@asynctest
async def test_a_large_file_comes_whole_and_a_missing_one_not_at_all(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b") as (a, b):
        fetcher, _ = holding(a, None), holding(b, DATA)
        assert await fetcher.fetch("live/x", "a.m4s", bool, ended=True) == DATA
        assert await fetcher.fetch("live/x", "b.m4s", bool, ended=True) is None
        assert not a.gossip._transport.rejected
        await fetcher.close()
        assert await fetcher.fetch("live/x", "a.m4s", bool, ended=True) is None


@asynctest
async def test_another_node_is_asked_if_one_is_silent_or_sends_wrong_bytes(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", "d") as (a, silent, wrong, right):
        fetcher, *_ = holding(a, None), holding(wrong, b"wrong"), holding(right, b"right")
        silent.gossip.questions.answer(AskFile, lambda *_: asyncio.Event().wait())
        fetcher._holders = lambda *_: [node.gossip.id for node in (silent, wrong, right)]
        with mock.patch("mesh.net.clients.hls.fetcher.SILENCE_S", 0.5):
            assert await fetcher.fetch("live/x", "a.m4s", b"right".__eq__) == b"right"
