import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from mesh.net.peers import files
from mesh.net.peers.files import Files
from tests.net.asynctest import asynctest
from tests.net.nodes import HOST

PARTS = [b"part %d " % number * 100 for number in range(20)]


async def slow(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Answer like a node at the other end of a slow link."""
    await reader.readuntil(b"\r\n\r\n")
    writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % sum(map(len, PARTS)))
    for part in PARTS:
        writer.write(part)
        await asyncio.sleep(0.1)
    writer.close()


async def silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Never answer."""
    await reader.read()
    writer.close()


def tables(*ports: int) -> Any:
    """Nodes that have the stream, and serve HTTP at these ports."""
    living, holders = SimpleNamespace(living=True), {f"{port}": None for port in ports}
    members = {
        f"{port}": SimpleNamespace(address=HOST, metadata=SimpleNamespace(http=port, own_http=0), status=living)
        for port in ports
    }
    return SimpleNamespace(me="me", members=members, leader=lambda _: None, holders=lambda _: holders)


@asynctest
async def test_a_file_comes_whole_over_a_slow_link_and_from_another_node_if_one_is_silent(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(files, "SILENCE_S", 1.5)  # less than the slow answer takes
    servers = [await asyncio.start_server(answer, HOST, 0) for answer in (silent, slow)]
    fetching = Files(tables(*(server.sockets[0].getsockname()[1] for server in servers)))
    assert await fetching.fetch("live/x", "a.m4s") == b"".join(PARTS)
    await fetching.close()
    for server in servers:
        server.close()


@asynctest
async def test_a_node_that_is_stopping_fetches_no_more_files() -> None:
    fetcher = Files(tables(1))
    await fetcher.fetch("live/x", "a.m4s")
    await fetcher.close()
    assert await fetcher.fetch("live/x", "b.m4s") is None
