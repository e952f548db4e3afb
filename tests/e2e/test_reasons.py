"""A node that has slept, or was cut off, says so, and does not blame the others."""

import re
import signal
import socket
import time
from pathlib import Path

import pytest

from mesh.net.sleep import ASLEEP_S
from tests.e2e.lan import Lan
from tools.testbed.cluster import Cluster, wait_until
from tools.testbed.network import available

pytestmark = pytest.mark.soak


def test_a_node_that_wakes_up_to_abandoned_connections_blames_no_secret(cluster: Cluster) -> None:
    (a,) = cluster.start("a")
    a.signal(signal.SIGSTOP)
    for number in range(240):
        with socket.create_connection((a.address, a.mesh_port + number % 3), 10) as peer:
            peer.send(b"\xff\0\0\0\0\0\0\0\1\x7f")  # the beginning of ZeroMQ's greeting
    time.sleep(ASLEEP_S + 1)
    a.signal(signal.SIGCONT)
    wait_until(lambda: "this node was asleep" in a.log, "it has noticed its sleep")
    a.stop()
    assert "closes the connection" not in a.log


@pytest.mark.skipif(not available(), reason="needs root")
def test_a_node_that_was_unplugged_reports_only_that(tmp_path: Path) -> None:
    with Lan(tmp_path) as lan:
        for number, name in enumerate("abc", 1):
            lan.host(name, f"10.7.0.{number}/24")
            lan.start(name)
        lan.settle()

        def events() -> list[str]:
            return re.findall(r"event: (\w+)", lan.nodes["b"].get("/api/v1/events?follow=0")[1].decode())

        before = events()
        lan.carry("b", False)
        wait_until(lambda: events() != before, "b has noticed")
        lan.carry("b", True)
        wait_until(lambda: "reconnected" in events(), "b is back")
        assert events() == [*before, "isolated", "reconnected"]
