"""The commands in the README and in docs/ do what these say, with a real mesh and a real Redis."""

import asyncio
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import PIPE, STDOUT

from tools.testbed import synthetic
from tools.testbed.cluster import ROOT, Cluster, Node, eventually
from tools.testbed.publisher import publishing
from tools.testbed.redis import RedisServer
from tools.testbed.tasks import asynctest

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
MESHCTL = re.compile(r"^tools/meshctl (?!\[)([^#\n]+)", re.MULTILINE)
EXAMPLES = re.compile(r"^## Examples\n+```\n(.*?)```", re.MULTILINE | re.DOTALL)


def shell(command: str, directory: Path, node: Node) -> None:
    """Run a command, which must succeed and print something."""
    environ = os.environ | {"MESHCTL_URL": node.http, "MESHCTL_TOKEN": "a-token-of-the-operator"}
    done = subprocess.run(["bash", "-c", command], cwd=directory, env=environ, stdout=PIPE, stderr=STDOUT, text=True)
    assert done.returncode == 0 and done.stdout, f"{command}: {done.stdout}"


@asynctest
async def test_the_commands_of_all_pages_succeed(tmp_path: Path) -> None:
    commands = {command.strip() for page in PAGES for command in MESHCTL.findall(page.read_text())}
    commands |= {*re.findall(r"`tools/meshctl (?!kick)([^`]+)`", (ROOT / "docs/troubleshooting.md").read_text())}
    commands = {command.replace("NAME", "fra-1") for command in commands}
    assert len(commands) > 8
    meshctl = f"{sys.executable} {ROOT / 'tools/meshctl'}"
    with RedisServer(tmp_path) as redis, Cluster(tmp_path, redis__url=redis.url, redis__prefix="mesh") as cluster:
        a = cluster.create("fra-1", mesh__secret_file=str(tmp_path / "secret"))
        shell(f"{meshctl} keygen secret", tmp_path, a)
        cluster.start("fra-1")
        async with publishing(f"{a.rtmp}/live/demo", synthetic.stream(600)):
            await eventually(lambda: a.stream("live/demo"), "the stream is live")
            lines = {f"{meshctl} {re.sub('^keygen .*', 'keygen another', command)}" for command in commands}
            with ThreadPoolExecutor(2) as pool:  # the event loop must go on, or the publisher falls silent
                await asyncio.to_thread(list, pool.map(lambda line: shell(line, tmp_path, a), lines))
            await eventually(lambda: redis.hash("mesh:held:fra-1:live/demo"), "the stream is in Redis")
            (examples,) = EXAMPLES.findall((ROOT / "docs/redis.md").read_text())
            for example in re.split(r"\n(?=redis-cli)", examples.strip()):
                line = example.replace("redis-cli", f"redis-cli -p {redis.port}")
                await asyncio.to_thread(shell, line, tmp_path, a)
