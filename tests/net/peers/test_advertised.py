import asyncio

from mesh import config
from mesh.config.section import MeshConfig
from mesh.net.addresses import usable
from mesh.net.peers.advertised import advertised, watch_addresses
from tests.net.asynctest import asynctest, until


def of(*overrides: str) -> MeshConfig:
    return config.load(None, overrides, {})[0].mesh


def test_a_node_is_at_all_addresses_of_its_host_or_where_its_operator_says():
    assert advertised(of()) == tuple(usable())
    assert advertised(of("mesh.listen=10.0.0.7:7400")) == ("10.0.0.7",)
    assert advertised(of("mesh.listen=0.0.0.0:7400")) == advertised(of("mesh.listen=[::]:7400")) == tuple(usable())
    assert advertised(of("mesh.listen=10.0.0.7:7400", "mesh.advertise=a.example")) == ("a.example",)


@asynctest
async def test_a_change_is_told_once(monkeypatch):
    hosts, told = ["10.0.0.1"], []
    monkeypatch.setattr("mesh.net.peers.advertised.usable", lambda: list(hosts))
    monkeypatch.setattr("mesh.net.peers.advertised.LOOK_S", 0.01)
    running = asyncio.create_task(watch_addresses(of(), told.append))
    await asyncio.sleep(0.03)
    assert told == []
    hosts[:] = []
    await until(lambda: told == [()])
    hosts[:] = ["10.0.0.2"]
    await until(lambda: told == [(), ("10.0.0.2",)])
    running.cancel()


def test_what_was_chosen_does_not_change(monkeypatch):
    monkeypatch.setattr("mesh.net.peers.advertised.usable", lambda: ["10.0.0.2"])
    assert advertised(of("mesh.advertise=a.example")) == ("a.example",)
