import asyncio
import socket
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import pytest
from aiohttp import web

from mesh.config import Config
from mesh.config.port import PORTS, Port
from mesh.control.url import ClientPath, node_url
from mesh.errors import ConfigError
from mesh.net import loop
from mesh.net.metrics import gauge
from mesh.net.service import Check, Service, Services
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HOST, get, meshed


class Echo(Service, asyncio.DatagramProtocol):
    """A whole protocol: it returns each datagram."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock, self.count = sock, 0

    def routes(self):
        async def count(request: web.Request) -> web.Response:
            return web.Response(text=str(self.count))

        return [web.get("/static/echoes", count)]

    def checks(self):
        async def tired() -> str:
            return "tired of echoes" if self.count else ""

        return [Check(tired)]

    def metrics(self):
        yield gauge("mesh_echoes", "Datagrams returned.", self.count)

    async def start(self) -> None:
        self.transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, sock=self.sock)

    async def stop(self) -> None:
        self.transport.abort()

    def datagram_received(self, data, address) -> None:
        self.count += 1
        self.transport.sendto(data, address)


@asynctest
async def test_a_protocol_needs_its_section_its_port_and_one_line_of_node(tmp_path: Path, monkeypatch) -> None:
    make = Node.__init__

    def with_echo(node: Node, config: Config, context, services: Services) -> None:
        make(node, config, context, services)
        services.add(Echo(node.listeners.sockets["echo"]))

    monkeypatch.setattr(Config, "echo", SimpleNamespace(listen=f"{HOST}:0"), raising=False)
    monkeypatch.setitem(PORTS, "echo", Port("echo", udp=True))
    monkeypatch.setattr(Node, "__init__", with_echo)
    monkeypatch.setattr("mesh.net.admin.health.PERIOD_S", 0.05)
    async with meshed(tmp_path, "a", "b") as (a, b):
        tables, port = a.gossip.tables, b.listeners.ports["echo"]
        assert node_url(tables.members[b.gossip.id], "echo", tables, ClientPath()) == f"echo://{HOST}:{port}"
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.setblocking(False)
            client.sendto(b"hello", (HOST, port))
            assert await asyncio.get_running_loop().sock_recv(client, 100) == b"hello"
        assert (await get(b, "/static/echoes"))[2] == b"1"
        assert b"\nmesh_echoes 1.0\n" in (await get(b, "/metrics"))[2]
        await until(lambda: tables.members[b.gossip.id].load.ill == "tired of echoes")
        monkeypatch.setattr(Config, "echo", SimpleNamespace(listen=f"{HOST}:{port}"))
        with pytest.raises(ConfigError, match=rf"echo.listen: cannot listen on port {port} .*in use"):
            async with meshed(tmp_path, "c"):
                pass


@dataclass
class Step(Service):
    name: str
    steps: list[str]
    fails: str = ""

    async def start(self) -> None:
        self.note("start")

    async def run(self) -> None:
        try:
            await asyncio.Future()
        finally:
            self.note("cancel")

    async def stop(self) -> None:
        self.note("stop")

    def note(self, step: str) -> None:
        self.steps.append(f"{step} {self.name}")
        if step == self.fails:
            raise ConfigError(step)


@pytest.mark.parametrize("fails", ["", "start", "stop"])
@asynctest
async def test_all_services_stop_in_the_reverse_order_whatever_fails(fails: str, monkeypatch) -> None:
    services, steps, errors = Services(), [], []
    monkeypatch.setattr(loop, "report", errors.append)
    for name in "abc":
        services.add(Step(name, steps, fails * (name == "b")))
    try:
        await services.start()
        await asyncio.sleep(0)
    except ConfigError as error:
        errors.append(error)
    await services.stop()
    started, cancelled = ("ab", "") if fails == "start" else ("abc", "abc")
    expected = [*(f"start {it}" for it in started), "stop c", "stop b", "stop a"]
    assert steps[: len(expected)] == expected and sorted(steps[len(expected) :]) == [f"cancel {it}" for it in cancelled]
    assert [*map(str, errors)] == [fails] * bool(fails)
