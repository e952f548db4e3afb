"""A host with two workers: one name and shared ports, and only the clients of a lost worker notice that it is lost."""

import os
import signal
import socket
import struct
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import psutil
import pytest
from prometheus_client.parser import text_string_to_metric_families

from mesh.config import Worker
from mesh.workers import VARIABLE
from tools.testbed import http, synthetic
from tools.testbed.browser import CHROMIUM, HASTE, browser
from tools.testbed.certificate import certify
from tools.testbed.cluster import Cluster, Node, eventually, wait_until
from tools.testbed.compare import assert_faithful
from tools.testbed.player import playing
from tools.testbed.ports import free_ports
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

KEY = "live/x"


def create(cluster: Cluster, path: Path | None = None, **settings: str) -> Node:
    """A host `a` with two workers, and the ports that both need."""
    ports = {"http__listen": f"127.0.0.1:{free_ports(3)}", "mesh__listen": f"127.0.0.1:{free_ports(6)}"}
    return cluster.create("a", path, node__workers="2", **ports, **settings)


def start(cluster: Cluster, path: Path | None = None, **settings: str) -> Node:
    """Such a host, when its workers have met."""
    create(cluster, path, **settings)
    (host,) = cluster.start("a")
    wait_until(lambda: statuses(host) == {"a.1": "alive", "a.2": "alive"}, "both workers are alive")
    return host


def pids(host: Node) -> dict[str, int]:
    """The processes of the workers, by name; without those that have just died, or are only forked so far."""
    found = {}
    for child in psutil.Process(host.pid).children():
        with suppress(psutil.Error, KeyError):
            found[f"{host.name}.{Worker.parse(child.environ()[VARIABLE]).number}"] = child.pid
    return found


def players(host: Node) -> dict[str, int]:
    """How many players each worker serves."""
    _, text = host.get("/metrics")
    family = next(it for it in text_string_to_metric_families(text.decode()) if it.name == "mesh_players")
    return {sample.labels["worker"]: int(sample.value) for sample in family.samples}


def statuses(host: Node) -> dict[str, str]:
    """The status of each worker."""
    return {row["name"]: row["status"] for row in host.json("/api/v1/nodes?workers=1")["nodes"]}


@asynctest
async def test_a_lost_worker_costs_only_its_own_players_and_starts_again(cluster: Cluster) -> None:
    host = start(cluster)
    async with publishing(f"{host.rtmp}/{KEY}", synthetic.stream(60)) as publisher:
        leader = wait_until(lambda: host.stream(KEY), "the stream is known")["leader"]
        async with playing(*[f"{host.http}/{KEY}.flv"] * 24) as all_players:
            for player in all_players:
                await player.has(10)
            before = players(host)
            assert sum(before.values()) == 24 and min(before.values()) > 0
            assert host.json("/api/v1/nodes")["nodes"][0]["load"]["streams"] == 1
            assert [row["name"] for row in host.json("/api/v1/traffic?by=node")["rows"]] == ["a"]
            other = next(name for name in before if name != leader)
            lost = pids(host)[other]
            os.kill(lost, signal.SIGKILL)
            kept = lambda: [player for player in all_players if not player.ended]  # noqa: E731
            await eventually(lambda: len(kept()) == before[leader], "its players are disconnected")
            await assert_faithful(publisher, kept())
            await eventually(lambda: pids(host).get(other, lost) != lost, "the worker is started again")
            await eventually(lambda: players(host).get(other) == 0, "it has joined again")


@pytest.mark.soak
def test_a_worker_that_hangs_is_replaced_and_only_the_main_process_reports_to_systemd(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"\0{tmp_path}")
        manager.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        monkeypatch.setenv("NOTIFY_SOCKET", f"@{tmp_path}")
        host = start(cluster)
        before = pids(host)
        os.kill(before["a.2"], signal.SIGSTOP)
        wait_until(lambda: pids(host).get("a.2", before["a.2"]) != before["a.2"], "the worker is started again")
        wait_until(lambda: statuses(host) == {"a.1": "alive", "a.2": "alive"}, "it has joined again")
        assert pids(host)["a.1"] == before["a.1"] and "worker 2 does not respond" in host.log
        for _ in range(5):
            state, ((_, _, sender),), *_ = manager.recvmsg(100, 100)
            assert state in (b"READY=1", b"WATCHDOG=1") and struct.unpack("3i", sender)[0] == host.pid


@asynctest
async def test_with_worker_ports_a_player_is_sent_to_the_worker_that_has_its_stream(cluster: Cluster) -> None:
    host = start(cluster, node__worker_ports="true", balance__ramp_s="0")
    urls = {f"a.{number}": f"http://127.0.0.1:{host.http_port + number}/{KEY}.flv" for number in (1, 2)}
    async with publishing(f"{host.rtmp}/{KEY}", synthetic.stream(600)):
        await eventually(lambda: (host.stream(KEY) or {}).get("state") == "live", "the stream is live")
        leader = urls.pop(wait_until(lambda: (host.stream(KEY) or {}).get("leader"), "it has a leader"))
        (other,) = urls.values()
        direct = await http.get(f"{other}?wait=60&sid=1")  # the load does not count for a session
        proxied = await http.get(other, {"X-Forwarded-For": "10.0.0.1"})
        direct.close()
        proxied.close()
    assert (direct.status, direct.hops[-1].partition("?")[0]) == (200, leader)
    assert (proxied.status, proxied.hops) == (200, [other])


@asynctest
async def test_another_host_redirects_a_player_to_the_worker_that_it_has_chosen(cluster: Cluster) -> None:
    host = start(cluster)
    cluster.create("b", balance__ramp_s="0")
    (b,) = cluster.start("b")
    async with publishing(f"{host.rtmp}/{KEY}", synthetic.stream(600)):
        await eventually(lambda: (b.stream(KEY) or {}).get("state") == "live", "the stream is live")
        assert b.post("/api/v1/nodes/b/drain")[0] == 200
        number = int(wait_until(lambda: b.stream(KEY), "it has a leader")["leader"].removeprefix("a."))
        for name in (f"{KEY}.flv", f"{KEY}.m3u8"):
            reply = await http.get(f"{b.http}/{name}?sid=1")  # the load does not count for a session
            reply.close()
            assert reply.hops[-1].partition("?")[0] == f"http://127.0.0.1:{host.http_port + number}/{name}"
            assert reply.status == 200


def test_a_host_is_one_node_for_operators_and_ends_as_one(cluster: Cluster) -> None:
    host, (b,) = start(cluster), cluster.start("b")
    host.signal(signal.SIGUSR1)  # which means nothing to nodes
    assert [row["name"] for row in b.json("/api/v1/nodes")["nodes"]] == ["a", "b"]
    status, text = b.post("/api/v1/nodes/a.1/drain")
    assert status == 400 and "expected its host a" in str(text)
    assert b.post("/api/v1/nodes/a/drain")[0] == 200
    wait_until(lambda: statuses(b) == {"a.1": "draining", "a.2": "draining", "b": "alive"}, "both drain")
    assert host.post("/api/v1/nodes/a/undrain")[0] == 200
    wait_until(lambda: {*statuses(b).values()} == {"alive"}, "both are back")
    workers = [psutil.Process(pid) for pid in pids(host).values()]
    host.signal(signal.SIGTERM)
    assert host.wait() == 0 and not any(worker.is_running() for worker in workers)


@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
@asynctest
async def test_the_dashboard_shows_a_host_once_and_leads_from_a_worker_to_its_page(cluster: Cluster) -> None:
    host, (b,) = start(cluster), cluster.start("b")
    urls = [f"{node.http}/{KEY}.flv?redirect=0&wait=60" for node in (host, b)]
    async with publishing(f"{host.rtmp}/{KEY}", synthetic.stream(600)), playing(*urls), browser() as page:

        async def shows(label: str, pattern: str) -> None:
            await page.until(f"/{pattern}/s.test(document.querySelector('[aria-label={label}]')?.innerText)")

        await page.open(f"{b.http}/", HASTE)
        await page.until("document.querySelectorAll('.topology .hop').length == 1")
        assert await page.evaluate("document.querySelectorAll('.topology .node').length") == 2
        await page.evaluate("location.hash = '#/node/a.2'")
        await page.until("document.querySelector('h1')?.innerText == 'a'")
        await shows("Workers", "a.1.* %.*a.2.* %")
        await shows("Streams", "live.x.*published here")
        await page.until("document.querySelector('.events')?.innerText.includes('live/x went live on a.')")
        await page.until("document.querySelectorAll('[data-why]').length")
        await page.evaluate("document.querySelector('[data-why]').click()")
        await page.until("document.querySelector('dialog')?.innerText.includes('chosen')")
        assert not page.errors


def test_a_worker_that_starts_again_learns_the_drain_and_the_bans_of_its_host(cluster: Cluster) -> None:
    host = start(cluster)
    assert host.request("DELETE", f"/api/v1/sessions?stream={KEY}&ban_s=600")[0] == 200
    assert host.post("/api/v1/nodes/a/drain")[0] == 200
    os.kill(pids(host)["a.1"], signal.SIGKILL)

    def banned() -> bool:
        with suppress(OSError), closing(HTTPConnection("127.0.0.1", host.http_port + 1)) as connection:
            connection.request("GET", f"/{KEY}.flv")
            return b"banned" in connection.getresponse().read()
        return False

    wait_until(lambda: "worker 1 ended" in host.log, "the worker has ended")
    wait_until(banned, "it refuses the stream")
    wait_until(lambda: statuses(host) == {"a.1": "draining", "a.2": "draining"}, "it drains")


def test_a_worker_that_cannot_start_again_leaves_the_other_running(cluster: Cluster) -> None:
    host = start(cluster)
    before = pids(host)
    os.kill(before["a.2"], signal.SIGKILL)
    psutil.wait_procs([it for it in psutil.Process(host.pid).children() if it.pid == before["a.2"]])
    with socket.create_server(("127.0.0.1", host.http_port + 2)):
        wait_until(lambda: "worker 2 cannot start: http.listen: cannot listen" in host.log, "the error is logged")
        assert {host.get("/api/v1/nodes")[0] for _ in range(30)} == {200}  # no client waits for the missing worker
    wait_until(lambda: statuses(host) == {"a.1": "alive", "a.2": "alive"}, "it is back when its port is free")
    assert pids(host)["a.1"] == before["a.1"]


def test_a_host_ends_with_an_error_if_its_port_is_taken_while_the_workers_start(cluster: Cluster) -> None:
    host = create(cluster)
    host.start()
    wait_until(lambda: len(pids(host)) == 2, "the workers have their sockets")
    with socket.create_server(("127.0.0.1", host.rtmp_port)):
        assert host.wait() == 2
    assert f"rtmp.listen: cannot listen on port {host.rtmp_port}" in host.log and "Traceback" not in host.log


def test_a_worker_starts_again_without_tls_if_its_host_has_started_so(cluster: Cluster, tmp_path: Path) -> None:
    (path := tmp_path / "a.toml").touch()
    host = start(cluster, path)
    path.write_text("[tls]\ncert = '{tls__cert}'\nkey = '{tls__key}'\n".format(**certify(tmp_path)))
    os.kill(pids(host)["a.2"], signal.SIGKILL)
    wait_until(lambda: "worker 2 ended" in host.log, "the worker has ended")

    def back() -> bool:
        assert {host.get("/readyz")[0] for _ in range(20)} == {200}  # it takes no clients while it joins the mesh
        return statuses(host) == {"a.1": "alive", "a.2": "alive"}

    wait_until(back, "it is back")
    assert "Traceback" not in host.log


def test_workers_end_when_the_process_that_started_them_is_killed(cluster: Cluster) -> None:
    host = start(cluster)
    workers = [psutil.Process(pid) for pid in pids(host).values()]
    host.kill()
    wait_until(lambda: not any(worker.is_running() for worker in workers), "the workers have ended")
