"""Clients that cost as much as they can, all at once: others notice nothing, and neither memory nor the log grows."""

import asyncio
import json
import os
import sys
from pathlib import Path

import psutil
import pytest

from tests.e2e.hogs import WAYS
from tools.testbed import synthetic
from tools.testbed.certificate import certify
from tools.testbed.cluster import ROOT, Cluster, Node
from tools.testbed.compare import assert_faithful
from tools.testbed.player import playing
from tools.testbed.ports import free_ports
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

SOAK_S = float(os.environ.get("HOGS_S", 1200))
"""`HOGS_S=600 make soak ARGS=tests/e2e/test_hogs.py` makes it ten minutes."""
BUDGET_MIB = 192
"""For the streams, and as much again for what clients make the node hold."""
SETTINGS = {"cache__total": f"{BUDGET_MIB}MiB", "limits__memory": f"{BUDGET_MIB}MiB", "limits__message_s": "5"}
BOUND_MIB = 1.25 * 2 * BUDGET_MIB
"""By which the node may grow."""
LOG_MB_PER_HOUR = 10


async def attacked(node: Node, https: str, seconds: float, crowd: int) -> list[int]:
    """The resident memory of a node, ten times a second while it is attacked in all ways at once, in MiB."""
    target = {"urls": [node.http, https], "rtmp": node.rtmp, "stream": "live/x", "seconds": seconds, "crowd": crowd}
    hogs = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "tests.e2e.hogs", json.dumps(target), *WAYS, cwd=ROOT, stderr=-1
    )
    process, sizes = psutil.Process(node.pid), list[int]()
    try:
        ended = asyncio.create_task(hogs.communicate())
        while not ended.done():
            sizes.append(process.memory_info().rss >> 20)
            await asyncio.sleep(0.1)
        assert hogs.returncode == 0, ended.result()[1].decode()[-3000:]
    finally:
        if hogs.returncode is None:
            hogs.kill()
            await hogs.wait()
    return sizes


async def withstands(cluster: Cluster, directory: Path, seconds: float, crowd: int) -> str:
    """Two players miss nothing meanwhile; what it cost, in words."""
    https = f"127.0.0.1:{free_ports()}"
    (a,) = cluster.start("a", **SETTINGS, **certify(directory), https__listen=https, rtmps__listen="127.0.0.1:0")
    urls = f"https://{https}/live/x.flv?wait=60", f"{a.rtmp}/live/x"
    tags = synthetic.stream(2 * seconds + 900)
    async with publishing(f"{a.rtmp}/live/x", tags) as publisher, playing(*urls) as players:
        for player in players:
            await player.has(20)
        before = psutil.Process(a.pid).memory_info().rss >> 20
        sizes = await attacked(a, f"https://{https}", seconds, crowd)
        await assert_faithful(publisher, players)
        assert not publisher.error
    parts = [max(sizes[at : at + len(sizes) // 4]) for at in range(0, len(sizes) - 3, len(sizes) // 4)]
    log_mb = len(a.log) / 1e6
    cost = f"{before} MiB before, at most {parts} in each quarter of {seconds:g} s, {log_mb:.2f} MB of log"
    assert max(sizes) < before + BOUND_MIB, cost
    assert log_mb < max(1, LOG_MB_PER_HOUR * seconds / 3600), cost
    return cost


@asynctest
async def test_nobody_notices_clients_that_cost_as_much_as_they_can(cluster: Cluster, tmp_path: Path, capsys):
    cost = await withstands(cluster, tmp_path, seconds=3, crowd=10)
    with capsys.disabled():
        print(f"\n{cost}")


@pytest.mark.soak
@asynctest(SOAK_S + 600)
async def test_nobody_notices_twenty_minutes_of_clients_that_cost_as_much_as_they_can(
    cluster: Cluster, tmp_path: Path, capsys
):
    cost = await withstands(cluster, tmp_path, SOAK_S, crowd=10)
    with capsys.disabled():
        print(f"\n{cost}")
