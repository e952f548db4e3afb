import asyncio
import dataclasses
import signal

import pytest

from mesh import workers
from mesh.config import Config, Inboxes, Worker, load
from mesh.workers import Workers, cores, share
from tests.net.asynctest import asynctest, until
from tools.testbed.ports import free_ports

SHARED = {"rtmp": ":1935", "http": ":8080"}
INBOXES = Inboxes(3, (), ())


def worker(number: int, count: int = 4) -> Worker:
    http, control = tuple(range(8081, 8081 + count)), tuple(range(7400, 7400 + 3 * count, 3))
    return Worker("0123456789abcdef", "box", number, "/var/lib/mesh", http, control, SHARED, "token", INBOXES)


def test_a_worker_has_a_name_a_directory_and_ports_of_its_own_and_a_share_of_the_memory() -> None:
    config = load(None, ["node.name=box", "mesh.seeds=10.0.0.9", "cache.total=4GiB", "limits.memory=1GiB"], {})[0]
    first, second = share(config, worker(1)), share(config, worker(2))
    assert (second.node.name, second.node.data_dir) == ("box.2", "/var/lib/mesh/2")
    assert (first.mesh.listen, second.mesh.listen) == (":7400", ":7403")
    assert (second.cache.total, second.limits.memory) == (1 << 30, 256 << 20)
    assert (second.rtmp.listen, second.http.listen) == (":1935", ":8080")


def test_workers_find_the_mesh_through_the_first_one() -> None:
    config = load(None, ["mesh.seeds=10.0.0.9"], {})[0]
    assert share(config, worker(1)).mesh.seeds == ("10.0.0.9",)
    assert share(config, worker(3)).mesh.seeds == ("10.0.0.9", "127.0.0.1:7400")


@pytest.mark.parametrize(
    ("limit", "expected"), [("max 100000", 16), ("150000 100000", 2), ("3200000 100000", 16), ("", 16)]
)
def test_the_cores_of_a_container_are_those_of_its_limit(tmp_path, monkeypatch, limit: str, expected: int) -> None:
    monkeypatch.setattr(workers.os, "sched_getaffinity", lambda pid: set(range(16)))
    monkeypatch.setattr(workers, "QUOTA", tmp_path / "cpu.max")
    (tmp_path / "cpu.max").write_text(limit)
    assert cores() == expected


def test_a_changed_setting_reaches_a_worker_that_reads_its_configuration_again() -> None:
    old, new = Config(), load(None, ["log.level=debug"], {})[0]
    assert share(new, worker(1)) == dataclasses.replace(share(old, worker(1)), log=new.log)


WORKER = """
import json, os, time
silent = json.loads(os.environ["MEDIAMESH_WORKER"])["number"] == 2
os.write(0, b"+ready")
while True:
    time.sleep(0.01)
    silent or os.write(0, b".")
"""


@asynctest
async def test_a_worker_without_heartbeats_is_killed_and_started_again(tmp_path, monkeypatch, caplog) -> None:
    monkeypatch.setattr(workers, "HEARTBEAT_S", 0.2)
    monkeypatch.setattr(workers, "RESTART_S", 0.01)
    monkeypatch.setattr("sys.orig_argv", ["python", "-c", WORKER])
    ports = [f"{section}.listen=127.0.0.1:{free_ports(6)}" for section in ("http", "rtmp", "mesh")]
    host, greetings = Workers(load(None, ["node.workers=2", f"node.data_dir={tmp_path}", *ports], {})[0]), []
    running = asyncio.create_task(host.run(greetings.append, lambda: None))
    await until(lambda: greetings)
    first, second = host._processes[1], host._processes[2]
    await until(lambda: host._processes.get(2, second) is not second)
    assert (first.returncode, second.returncode) == (None, -signal.SIGKILL) and "2 does not respond" in caplog.text
    host._signal(signal.SIGTERM)
    await running
