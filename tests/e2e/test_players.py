"""What other people's players show when a publisher comes back with another size, and when nodes die."""

import asyncio
import re
import sys
from collections.abc import Sequence
from contextlib import AsyncExitStack
from pathlib import Path
from shutil import which
from time import monotonic, time

import pytest

from tests.e2e.viewers import Viewer, mpv, printing, vlc, watched
from tools.testbed.browser import browser
from tools.testbed.cluster import Cluster, Node
from tools.testbed.network import Network, available
from tools.testbed.programs import TEST_SOURCE, program, run
from tools.testbed.tasks import asynctest

pytestmark = pytest.mark.soak

PACKAGES = {
    "hls.js@1.7.5": "hls.js/dist/hls.min.js",
    "shaka-player@5.2.12": "shaka-player/dist/shaka-player.compiled.js",
}
LARGE = [option.replace("320x240", "480x270") for option in TEST_SOURCE]
PHASE_S = 20.0
"""How long players are looked at before and after each event."""
AWAY_S = 2.0
"""How long it takes an encoder to come back."""
PYAV = "import av, sys\nfor frame in av.open(sys.argv[1]).decode(video=0): print('at', frame.time)"
SCRIPTS = {
    "hlsjs": "const hls = new Hls(); hls.loadSource(url); hls.attachMedia(video); window.hls = hls;",
    "shaka": "const player = new shaka.Player(); player.configure('streaming.lowLatencyMode', true);"
    " player.attach(video).then(() => player.load(url)); window.player = player;",
    "chromium": "video.src = url;",
}
POSITIONS = {
    "hlsjs": "hls.playingDate / 1000",
    "shaka": "player.getPlayheadTimeAsDate() / 1000",
    "chromium": "document.getElementById('chromium').currentTime",
}
"""Where they are: by the stream's wall clock, or in the stream's own time."""


def edge(node: Node) -> float:
    """Where the newest part ends, in the stream's own time."""
    text = node.get("/live/x.hls/live.m3u8")[1].decode()
    duration, name = re.findall(r'PART:DURATION=([\d.]+),URI="([^"]+)"', text)[-1]
    data = node.get(f"/live/x.hls/{name}")[1]
    at = data.index(b"tfdt") + 8
    return int.from_bytes(data[at : at + 8], "big") / 1000 + float(duration)


async def events(stack: AsyncExitStack, nodes: Sequence[Node], lost: asyncio.subprocess.Process) -> list[float]:
    """Lose the publisher, who comes back larger, then the node he is at; when each happened, and when all was over."""
    leader, _, last = nodes
    times = []
    for happens, node in ((lost.kill, leader), (leader.kill, last)):
        await asyncio.sleep(PHASE_S)
        times.append(monotonic())
        happens()
        await asyncio.sleep(AWAY_S)
        await stack.enter_async_context(program(*LARGE, "-f", "flv", f"{node.rtmp}/live/x"))
    await asyncio.sleep(PHASE_S)
    return [*times, monotonic()]


def report(viewers: Sequence[Viewer], times: Sequence[float], edge_s: float) -> None:
    """Print a row for each, and fail if one did not go on."""
    returned, died, over = times
    for viewer in viewers:
        last = viewer.looks[-1]
        behind = (time() if last.position > 1e9 else edge_s) - last.position - (monotonic() - last.at)
        stood = viewer.stood(returned, died), viewer.stood(died, over)
        print(f"| {viewer.name} | {', '.join(viewer.sizes())} | {stood[0]:.1f} | {stood[1]:.1f} | {behind:.1f} |")
        assert max(stood) < PHASE_S, viewer.name


@pytest.mark.skipif(not (which("mpv") and which("cvlc")), reason="needs mpv, vlc-bin and vlc-plugin-base")
@asynctest
async def test_programs_go_on(cluster: Cluster):
    nodes = cluster.start("a", "b", "c")
    url, sink = f"{nodes[1].http}/live/x.m3u8?redirect=0", "fakesink sync=true silent="
    ffplay, gstreamer, pyav, *others = viewers = [Viewer(it) for it in ("ffplay", "GStreamer", "PyAV", "mpv", "VLC")]
    gst = ["gst-launch-1.0", "-v", "playbin", f"uri={url}", f"video-sink={sink}false", f"audio-sink={sink}true"]
    async with AsyncExitStack() as stack:
        publisher = await stack.enter_async_context(program(*TEST_SOURCE, "-f", "flv", f"{nodes[0].rtmp}/live/x"))
        await asyncio.sleep(5)
        await stack.enter_async_context(printing(ffplay, r"(-?[\d.]+) [AMV]-[AMV]:", "ffplay", "-stats", url))
        await stack.enter_async_context(printing(gstreamer, r"pts: (\d+:\d+:[\d.]+)", *gst))
        await stack.enter_async_context(printing(pyav, r"at ([\d.]+)\n", sys.executable, "-uc", PYAV, url))
        for start, viewer in zip((mpv, vlc), others, strict=True):
            await stack.enter_async_context(start(viewer, url))
        report(viewers, await events(stack, nodes, publisher), edge(nodes[1]))


@pytest.mark.skipif(not (which("npm") and available()), reason="needs npm and root")
@asynctest
async def test_browsers_go_on_also_when_their_own_node_dies(tmp_path: Path):
    code, output = await run("npm", "install", "--silent", "--prefix", str(tmp_path), *PACKAGES, patience_s=300)
    assert code == 0, output
    viewers = {Viewer(name): position for name, position in POSITIONS.items()}
    async with AsyncExitStack() as stack:
        cluster = stack.enter_context(Cluster(tmp_path, stack.enter_context(Network("a", "b", "c"))))
        nodes = cluster.start("a", "b", "c", http__listen=":8080")
        publisher = await stack.enter_async_context(program(*TEST_SOURCE, "-f", "flv", f"{nodes[0].rtmp}/live/x"))
        await asyncio.sleep(5)
        page = await stack.enter_async_context(browser())
        for file in PACKAGES.values():
            await page.evaluate(f"{(tmp_path / 'node_modules' / file).read_text()};0")
        for name, script in SCRIPTS.items():
            url = f"{nodes[1].http}/live/x.m3u8?redirect=0{'&steering=1' * (name != 'chromium')}"
            element = f"Object.assign(document.createElement('video'), {{id: '{name}', muted: true, autoplay: true}})"
            await page.evaluate(f"{{const url = '{url}', video = document.body.appendChild({element}); {script}}};0")
        await stack.enter_async_context(watched(page, viewers))
        report([*viewers], await events(stack, nodes, publisher), edge(nodes[1]))
        died = monotonic()
        nodes[1].kill()
        await asyncio.sleep(PHASE_S)
        for viewer in viewers:
            print(f"{viewer.name} stood for {viewer.stood(died, monotonic()):.1f} s when its own node died")
        for viewer in [*viewers][:2]:
            assert viewer.looks[-1].at > died + PHASE_S / 2, f"{viewer.name} is steered to another node"
