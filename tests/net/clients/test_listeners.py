import asyncio
import socket

import pytest

from mesh.net.clients import listeners
from mesh.net.clients.listeners import answers
from tests.net.asynctest import asynctest


@pytest.fixture(autouse=True)
def haste(monkeypatch):
    monkeypatch.setattr(listeners, "REST_S", 0.01)


async def silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.read()


async def speaks(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.write(await reader.read(1))


async def hangs_up(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.close()


@pytest.mark.parametrize("host", ["127.0.0.1", "", "::1", "::", "0.0.0.0"])
@pytest.mark.parametrize(
    ("client", "said"), [(speaks, ""), (hangs_up, ""), (silent, "http.listen does not answer itself")]
)
def test_a_listener_is_asked_as_a_client_asks(monkeypatch, host, client, said):
    monkeypatch.setattr(listeners, "ANSWER_S", 0.2 if client is silent else 60)

    @asynctest
    async def asked() -> None:
        listener = health_listener(host)
        async with await asyncio.start_server(client, sock=listener):
            assert await answers("http.listen", listener, b"hello")() == said

    asked()


def health_listener(host: str) -> socket.socket:
    if not host:
        return socket.create_server(("", 0), family=socket.AF_INET6, dualstack_ipv6=True)
    return socket.create_server((host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET)


@asynctest
async def test_a_listener_that_nobody_accepts_from_does_not_answer(monkeypatch):
    monkeypatch.setattr(listeners, "ANSWER_S", 0.2)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        assert await answers("rtmp.listen", listener, b"hello")() == "rtmp.listen does not answer itself"
        check = answers("rtmp.listen", listener, b"hello")
    assert await check() == "rtmp.listen does not answer itself"
