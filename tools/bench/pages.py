"""Pages: measures with Chromium what open dashboards cost a node, and how late viewers see a stream."""

import asyncio
import tempfile
import time
from pathlib import Path
from statistics import median

import click

from tools.bench import stage
from tools.bench.table import tell
from tools.testbed import testcard
from tools.testbed.browser import Page, browser
from tools.testbed.cluster import Cluster, Node
from tools.testbed.publisher import publishing

FLASH = """new Promise((resolve) => {
    const video = document.querySelector("video"), pixel = new OffscreenCanvas(1, 1).getContext("2d");
    let before = true;
    video.requestVideoFrameCallback(function look(_, { expectedDisplayTime, mediaTime }) {
        pixel.drawImage(video, video.videoWidth - 96, 96, 1, 1, 0, 0, 1, 1);
        const white = Math.min(...pixel.getImageData(0, 0, 1, 1).data) > 220;
        if (white && !before) return resolve([(performance.timeOrigin + expectedDisplayTime) / 1000, %s]);
        before = white;
        video.requestVideoFrameCallback(look);
    });
})"""
"""When the test card's next flash is on the screen, and roughly when it was published, in UNIX time."""
FIRST = "addEventListener('loadeddata', () => { window.first ??= performance.now(); }, true)"
HLS = """document.body.innerHTML = "<video muted autoplay>"; window.hls = new Hls();
hls.loadSource("/live/x.m3u8?redirect=0"); hls.attachMedia(document.querySelector("video")); performance.now()"""


def _cpu_s(node: Node) -> float:
    """The CPU time of a node's threads, more exactly than in clock ticks."""
    return sum(int(file.read_text().split()[0]) for file in Path(f"/proc/{node.pid}/task").glob("*/schedstat")) / 1e9


async def _dashboards(shown: Node, idle: Node, count: int, seconds: float) -> tuple[str, ...]:
    async with browser() as page:
        await page.open(f"{shown.http}/livez")
        await page.until("document.body?.innerText.includes('ok')")
        for _ in range(count):
            await page.evaluate("document.body.insertAdjacentHTML('beforeend', '<iframe src=/></iframe>')")
            await asyncio.sleep(0.3)  # people do not open them at the same moment
        await page.until("Array.from(frames).every((it) => it.document.querySelector('.card img'))")
        before = {node: _cpu_s(node) for node in (shown, idle)}
        await asyncio.sleep(seconds)
        own, other = (100 * (_cpu_s(node) - spent) / seconds for node, spent in before.items())
    return str(count), f"{own:.2f}", f"{other:.2f}", f"{own - other:.2f}"


@click.command()
@click.option("--seconds", default=40.0, show_default=True, help="For each number of dashboards.")
def dashboard(seconds: float) -> None:
    """How much CPU time do open dashboards cost a node?

    It is compared with an equal node without any, in a mesh of three nodes and three streams.
    """
    with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory)) as cluster:
        a, b, c = cluster.start("a", "b", "c")
        with stage.publishing(f"{a.rtmp}/live/{{n}}", "-n", 3, "--file", stage.footage(Path(directory))):
            rows = (asyncio.run(_dashboards(b, c, count, seconds)) for count in (0, 1, 10))
            tell("percent of a core", (">dashboards", ">their node", ">another node", ">difference"), rows)


async def _behind_s(page: Page, began: float, published: str) -> float:
    """Seconds from the publisher to the screen. The player's rough time tells which flash of the test card it shows."""
    await asyncio.sleep(5)
    shown, roughly = await page.evaluate(FLASH % published)
    return float(shown - began - round(roughly - began))


async def _watched(a: Node, b: Node, runs: int, hlsjs: str) -> dict[str, list[tuple[float, float]]]:
    figures: dict[str, list[tuple[float, float]]] = {}
    async with browser() as page, publishing(f"{a.rtmp}/live/x", testcard.tags(640, 360, kbps=600)) as publisher:
        await asyncio.sleep(5)
        sent = zip(publisher.sent, publisher.sent_at, strict=True)
        began = min(at - tag.timestamp / 1000 for tag, at in sent) + time.time() - time.perf_counter()
        await page.call("Page.addScriptToEvaluateOnNewDocument", source=FIRST)
        for run in range(runs):
            await asyncio.sleep(run / runs)  # at another place in the GOP each time
            await page.open(f"{b.http}/watch/live/x?redirect=0")
            first = await page.until("window.first")
            figures.setdefault("watch page", []).append((first, await _behind_s(page, began, f"{began} + mediaTime")))
            await page.open(f"{b.http}/livez")
            await page.until("document.body?.innerText.trim() == 'ok'")
            if hlsjs:
                start = await page.evaluate(f"{hlsjs}\n{HLS}")
                first = await page.until("window.first") - start
                figures.setdefault("hls.js", []).append((first, await _behind_s(page, began, "hls.playingDate / 1000")))
    return figures


@click.command()
@click.option("--runs", default=5, show_default=True)
@click.option("--hlsjs", type=click.Path(exists=True, path_type=Path), help="hls.min.js, to measure LL-HLS too.")
def latency(runs: int, hlsjs: Path | None) -> None:
    """How soon does a browser show a picture, and how far behind the publisher?

    The browser plays at a node that relays the stream.
    """
    with tempfile.TemporaryDirectory() as directory, Cluster(Path(directory)) as cluster:
        a, b = cluster.start("a", "b")
        figures = asyncio.run(_watched(a, b, runs, hlsjs.read_text() if hlsjs else ""))
    rows = []
    for name, pairs in figures.items():
        first, behind = zip(*pairs, strict=True)
        rows.append((name, f"{median(first):.0f}", f"{max(first):.0f}", f"{median(behind):.2f}", f"{max(behind):.2f}"))
    tell("in Chromium", ("player", ">first picture, ms", ">most", ">behind, s", ">most"), rows)
