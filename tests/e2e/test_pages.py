"""The commands in the README and in docs/ do what these say, with a real mesh and a real Redis."""

import asyncio
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from subprocess import PIPE, STDOUT

import pytest

from tests.e2e.pages import block
from tools.testbed import synthetic
from tools.testbed.cluster import ROOT, Cluster, Node, eventually
from tools.testbed.programs import probe, program, run
from tools.testbed.publisher import publishing
from tools.testbed.redis import RedisServer
from tools.testbed.tasks import asynctest

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
MESHCTL = re.compile(r"^tools/meshctl (?!\[)([^#\n]+)", re.MULTILINE)
EXAMPLES = re.compile(r"^## Examples\n+```\n(.*?)```", re.MULTILINE | re.DOTALL)
PICTURE, TONE = "-f lavfi -i testsrc=size=161x91:duration=2", "-f lavfi -i sine=duration=2"
VIDEO, SOUND = ["h264", "160", "90", "yuv420p"], ["aac", "48000", "2"]
FILES = {
    "hevc.mkv": (f"{PICTURE} {TONE} -c:v libx265 -pix_fmt yuv444p10le -c:a ac3 -ac 6", [VIDEO, SOUND]),
    "silent.gif": (PICTURE, [VIDEO]),
    "cover.mp3": (f"{TONE} {PICTURE}:rate=0.5 -map 0 -map 1 -c:v png", [SOUND]),
}
"""How ffmpeg makes files that FLV cannot carry as they are, and the tracks that players must get."""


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


@pytest.mark.parametrize("name", [pytest.param(it, marks=[pytest.mark.soak] * (it != "hevc.mkv")) for it in FILES])
@asynctest
async def test_the_command_of_the_readme_publishes_any_file(shared: Cluster, tmp_path: Path, name: str) -> None:
    (making, tracks), file, key = FILES[name], str(tmp_path / name), f"live/{Path(name).stem}"
    code, output = await run("ffmpeg", *making.split(), file)
    assert code == 0, output
    command = block("../README.md", "ffmpeg").replace("\\\n", "").replace("-i FILE", f"-stream_loop 9 -i {file}")
    async with program(*shlex.split(command.replace("rtmp://a/live/demo", f"{shared['a'].rtmp}/{key}"))):
        entries = "stream=codec_name,width,height,pix_fmt,sample_rate,channels"
        options = "-analyzeduration", "200000", "-fpsprobesize", "0", "-show_entries", entries
        assert sorted(await probe(f"{shared['a'].http}/{key}.flv?wait=30", *options)) == sorted(tracks)
