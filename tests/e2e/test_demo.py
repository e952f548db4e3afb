"""`make demo` runs three nodes and a stream that survives its leader, and cleans up on Ctrl-C."""

import asyncio
import re
import signal
import sys

import psutil
import pytest

from tools.testbed.cluster import ROOT, eventually
from tools.testbed.player import playing
from tools.testbed.programs import program
from tools.testbed.tasks import asynctest

DEMO = (sys.executable, str(ROOT / "tools" / "demo"))


@asynctest(300)
async def test_the_demo_streams_on_when_node_a_dies_and_leaves_nothing_behind():
    async with program(*DEMO) as demo:
        told = (await demo.stdout.readuntil(b"Ctrl-C")).decode()
        children = psutil.Process(demo.pid).children(recursive=True)
        assert len(children) == 3
        pages = re.findall(r"(http://\S+)/watch/(\S+)", told)
        assert len(pages) == 3
        urls = [f"{node}/{stream}.flv?wait=60" for node, stream in pages] + re.findall(r"rtmp://\S+/demo\b", told)
        async with playing(*urls) as players:
            await asyncio.gather(*(player.has(60) for player in players))
            next(child for child in children if "node.name=a" in child.cmdline()).kill()
            await asyncio.gather(*(player.has(len(player.frames) + 75) for player in players[-2:]))
        demo.send_signal(signal.SIGINT)
        assert await demo.wait() == 0, (await demo.stdout.read()).decode()
    assert not [child for child in children if child.is_running()]


@pytest.mark.parametrize("nodes", [0, 1, 3])
@asynctest(300)
async def test_one_interrupt_ends_the_demo_quietly_while_it_still_starts(nodes: int):
    async with program(*DEMO) as demo:
        process = psutil.Process(demo.pid)
        await demo.stdout.readuntil(b"starting three nodes")
        await eventually(lambda: len(process.children()) >= nodes, f"{nodes} nodes have begun to start")
        children = process.children()
        demo.send_signal(signal.SIGINT)
        output = (await demo.stdout.read()).decode()
        assert await demo.wait() == 0, output
        assert output.split() == ["...", "stopping"]
    assert not [child for child in children if child.is_running()]
