"""The pages, in a real browser."""

import asyncio
import json
import random
import re
import signal
import sys
from collections.abc import Iterator
from io import BytesIO
from itertools import islice
from pathlib import Path

import av
import pytest
import zxingcpp

from tests.media.clip import AAC, H264, Coding, clip, tags
from tests.net.admin.test_tokens import secret
from tools.testbed import synthetic, testcard
from tools.testbed.browser import CHROMIUM, HASTE, browser
from tools.testbed.cluster import ROOT, Cluster, eventually
from tools.testbed.flv import AUDIO, Tag
from tools.testbed.player import playing
from tools.testbed.ports import free_ports
from tools.testbed.programs import probe, program, run
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

FACTS = """(() => {
    const button = document.querySelector('[aria-controls=facts]');
    if (button.ariaExpanded === 'false') button.click();
    return document.getElementById('facts').innerText;
})()"""
"""The page's statistics, which a button opens."""
CARD = "document.querySelector('.card:has(a[href$=shown])')"
"""The card of a stream on the dashboard."""
NAMELESS = """[...document.querySelectorAll('a, button, input')]
    .filter((each) => !(each.textContent.trim() || each.ariaLabel)).map((each) => each.outerHTML)"""
"""What a screen reader could not name."""
ENTER = (
    """document.querySelector('dialog input').value = '{token}'; document.querySelector('dialog .primary').click()"""
)
CONFIRM = "document.querySelector('[data-command]').click(); document.querySelector('dialog .primary').click()"
SLOW = "{ const ask = fetch; fetch = (...all) => new Promise((go) => setTimeout(go, 1000)).then(() => ask(...all)); }"
"""Lets each answer take so long that it is old when it arrives."""
PROXY = """daemon off; pid nginx.pid; error_log nginx.log; events {} http { access_log off; server {
    listen 127.0.0.1:%d;
    location /video/ { proxy_pass %s/; proxy_set_header X-Forwarded-For 93.184.216.34; }
} }"""

pytestmark = pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")


@pytest.fixture
def card() -> Iterator[Tag]:
    """What one publisher sends."""
    return testcard.tags(640, 360, kbps=600)


@asynctest
async def test_a_browser_plays_a_stream_through_a_redirect(shared: Cluster, card):
    a, b = shared["a"], shared["b"]
    async with publishing(f"{a.rtmp}/live/page", card), browser() as page:
        await eventually(lambda: b.get("/live/page.jpg")[0] == 200, "b has a picture of the stream")
        await page.open(f"{b.http}/watch/live/page")
        began = await page.until("document.querySelector('video')?.currentTime")
        await page.until(f"document.querySelector('video').currentTime > {began + 1.5}")
        assert await page.evaluate("document.querySelector('video').videoWidth") == 640
        facts = await page.evaluate(FACTS)
        assert "Served by\na" in facts and "640 \u00d7 360" in facts, facts
        await page.call("Page.addScriptToEvaluateOnNewDocument", source="WebSocket = class {}")  # which never connects
        await page.call("Page.reload")
        await page.until("window.video?.poster.startsWith('blob:') && !video.readyState")
        assert not page.errors


@asynctest
async def test_the_page_of_a_stream_that_is_not_live_waits_for_it(shared: Cluster, card):
    a = shared["a"]
    async with browser() as page:
        await page.open(f"{a.http}/watch/live/later")
        await page.until("document.getElementById('message')?.textContent")
        async with publishing(f"{a.rtmp}/live/later", card):
            await page.until("document.querySelector('video').currentTime > 1")
            assert await page.evaluate("document.getElementById('message').hidden")


@asynctest
async def test_a_page_says_why_it_is_refused_and_seven_others_play_at_once(shared: Cluster):
    """Browsers open six HTTP connections to a host, but any number of WebSockets."""
    a = shared["a"]
    async with publishing(f"{a.rtmp}/live/seven", testcard.tags(160, 96, 10, 50)), browser() as page:
        await page.open(f"{a.http}/watch/live/seven?token=wrong")
        await page.until("document.getElementById('message')?.textContent.includes('the token is malformed')")
        frame = "<iframe src=watch/live/seven?embed=1&redirect=0></iframe>"
        await page.evaluate(f"document.body.innerHTML = '{frame}'.repeat(7)")
        await page.until("Array.from(frames).filter((it) => it.video?.videoWidth).length == 7")
        assert await page.evaluate("frames[0].document.documentElement.scrollHeight == frames[0].innerHeight")


@asynctest
async def test_the_dashboard_leads_from_the_mesh_to_a_stream_and_its_player(shared: Cluster, card):
    a, b = shared["a"], shared["b"]
    async with publishing(f"{a.rtmp}/live/shown", card), browser() as page:
        await page.open(f"{b.http}/", HASTE)
        await page.until("document.body?.innerText.includes('live/shown went live on a')")
        await page.until("document.querySelectorAll('.topology .node').length == 3")
        # Streams of other tests may still be among the cards.
        await page.until(f"{CARD}?.querySelector('.still img')?.naturalWidth > 0")
        assert await page.evaluate(NAMELESS) == []
        await page.call("Emulation.setDeviceMetricsOverride", width=390, height=844, deviceScaleFactor=1, mobile=True)
        await page.until("document.documentElement.scrollWidth == 390")
        assert await page.evaluate("document.querySelector('table').scrollWidth < 390")
        await page.until(f"{CARD}.innerText.match(/[0-9]+ kb.s/) && {CARD}.querySelector('.viewers') !== null")
        assert await page.evaluate(f"[...{CARD}.querySelectorAll('p')].every((p) => p.scrollWidth <= p.clientWidth)")
        await page.call("Emulation.clearDeviceMetricsOverride")
        await page.evaluate("document.querySelector('.card a[href$=shown]').click()")
        await page.until("document.querySelector('h1')?.innerText == 'live/shown'")
        await page.until("document.querySelector('.tiles')?.innerText.includes('640\u00d7360')")
        await page.until("document.querySelector('[aria-label=Sessions]')?.innerText.includes('1 publisher')")
        assert await page.evaluate(NAMELESS) == []
        async with playing(f"{b.http}/live/shown.flv"):
            await page.until("document.querySelectorAll('[data-why]').length")
            await page.evaluate("document.querySelector('[data-why]').click()")
            await page.until("document.querySelector('dialog')?.innerText.includes('chosen')")
            await page.evaluate("document.querySelector('dialog button').click()")
        await page.evaluate("document.querySelector('.title .primary').click()")
        await page.until("document.querySelector('video')?.currentTime > 0")
        assert not page.errors


@asynctest
async def test_an_operator_drains_a_node_preloads_a_stream_and_disconnects_a_publisher(shared: Cluster, card):
    a, b = shared["a"], shared["b"]
    async with publishing(f"{a.rtmp}/live/kicked", card) as publisher, browser() as page:
        await page.open(f"{a.http}/#/node/b", HASTE)
        await page.until("document.querySelector('h1')?.innerText == 'b'")
        assert not await page.evaluate("document.querySelectorAll('[data-command]').length")
        await page.evaluate("document.getElementById('operator').click()")
        await page.evaluate(ENTER.format(token="wrong"))
        await page.until("document.querySelector('.problem')?.innerText.includes('no read or admin token')")
        await page.evaluate(ENTER.format(token="a-token-of-the-operator"))
        for order, status in ("Drain", "draining"), ("Accept clients", "alive"):
            await page.until(f"document.querySelector('[data-command]')?.innerText == '{order}'")
            await page.evaluate(CONFIRM)
            await page.until(f"document.querySelector('h1.{status}') !== null && !document.querySelector('dialog')")
        await eventually(b.ready, "b accepts clients again")
        await page.evaluate("location.hash = '#/stream/live/kicked'")
        await page.until("document.querySelector('[data-command]')?.innerText == 'Preload'")
        await page.evaluate(CONFIRM)
        await page.until("document.querySelector('.tree ul .hop a')?.innerText == 'b'")
        await page.until("document.querySelector('.events').innerText.includes('ordered: preload b')")
        await page.until("document.querySelector('td [data-command]')?.innerText == 'Disconnect'")
        await page.evaluate(CONFIRM.replace("[data", "td [data"))
        await publisher.finished.wait()
        assert publisher.error and not page.errors


@pytest.mark.parametrize("rule", ["private", pytest.param("token", marks=pytest.mark.soak)])
@asynctest
async def test_under_a_path_of_nginx_an_operator_signs_in_watches_a_protected_stream_and_shares_it(
    cluster: Cluster, tmp_path: Path, rule: str
):
    """To the node, the browser is on the internet. Only the rule "token" needs a secret."""
    secret, port = tmp_path / "secret", free_ports()
    secret.write_text("a secret of this mesh")
    secret.chmod(0o600)
    (a,) = cluster.start(
        "a", auth__play=rule, hls__segment_s="1", mesh__secret_file=str(secret) if rule == "token" else ""
    )
    (tmp_path / "proxy").write_text(PROXY % (port, a.http))
    home, meshctl = f"http://127.0.0.1:{port}/video", [sys.executable, str(ROOT / "tools/meshctl"), "-u", a.http]
    async with program("nginx", "-p", str(tmp_path), "-c", "proxy"), browser(390, 844) as page:
        _, printed = await run("env", "MESHCTL_TOKEN=a-token-of-the-operator", *meshctl, "token", "admin")
        await page.open(f"{home}/docs", HASTE)
        await page.until("document.querySelector('#entry input') !== null")
        await page.evaluate(ENTER.format(token=printed.strip()).replace("dialog", "#entry"))
        await page.until(f"document.querySelector('.empty')?.innerText.includes('OBS server\\n{a.rtmp}/live\\n')")
        async with publishing(f"{a.rtmp}/live/shown", testcard.tags(160, 96, 10, 50)):
            await page.until(f"{CARD}?.querySelector('.still img')?.naturalWidth > 0")
            await page.open(f"{home}/live/shown")
            await page.until("window.video?.currentTime > 0")
            await page.evaluate("document.querySelector('[aria-controls=sharing]').click()")
            await page.until("document.querySelector('#sharing img')?.naturalWidth")
            link, _, playlist, _ = await page.evaluate("[...sharing.querySelectorAll('code')].map((a) => a.innerText)")
            with av.open(BytesIO(await page.screenshot())) as picture:
                assert zxingcpp.read_barcode(next(picture.decode()).to_ndarray(format="gray")).text == link
            assert link.startswith(f"{home}/watch/live/shown?token=") and printed.partition("=")[2].strip() not in link
            assert ["h264"] in await probe(playlist, "-analyzeduration", "1", "-show_entries", "stream=codec_name")
            assert not page.errors


@asynctest
async def test_only_an_admin_gets_buttons_protected_pictures_and_addresses_with_tokens(
    cluster: Cluster, tmp_path: Path
):
    (a,) = cluster.start("a", auth__publish="token", auth__play="token", mesh__secret_file=secret(tmp_path))
    meshctl = "env", "MESHCTL_TOKEN=a-token-of-the-operator", sys.executable, str(ROOT / "tools/meshctl"), "-u", a.http
    reader = json.loads((await run(*meshctl, "token", "read", "-o", "json"))[1])["token"]
    texts = "[...document.querySelectorAll('.copyable code')].map((it) => it.innerText)"

    async def sign_in(token: str) -> None:
        await page.evaluate("if (sessionStorage.length) operator.click(); operator.click()")
        await page.evaluate(ENTER.format(token=token))
        await page.until("operator.innerText == 'Sign out' && !document.querySelector('dialog')")

    async with browser() as page:
        await page.open(f"{a.http}/", HASTE)
        await page.until("document.body?.innerText.includes('These need a token')")
        await sign_in("a-token-of-the-operator")
        server, key, *_ = await page.until(f"{texts}[1].includes('?token=') && {texts}")
        await sign_in(reader)
        async with publishing(f"{server}/{key}", testcard.tags(160, 96, 10, 50)):
            await page.evaluate("location.hash = '#/node/a'")
            await page.until("document.querySelector('[aria-label=Sessions]')?.innerText.includes('1 publisher')")
            assert not await page.evaluate("document.querySelectorAll('[data-command]').length")
            await page.evaluate("location.hash = '#/stream/live/demo'")
            await page.until("document.querySelector('.locked')?.innerText.includes('Sign in as admin')")
            await page.evaluate("{ const now = performance.now(); performance.now = () => now; }")  # renews nothing
            await sign_in("a-token-of-the-operator")
            await page.until("document.querySelector('.still img')?.naturalWidth > 0")
            watch, _, rtmp = await page.until(f"{texts}[0].includes('?token=') && {texts}")
            assert ["h264"] in await probe(rtmp, "-analyzeduration", "1", "-show_entries", "stream=codec_name")
            await page.evaluate("sessionStorage.clear()")
            await page.open(watch)
            await page.until("window.video?.currentTime > 0")
        assert not page.errors


@asynctest
async def test_the_dashboard_goes_on_with_another_node_when_its_own_dies(cluster: Cluster):
    _, b = cluster.start("a", "b")
    async with browser() as page:
        await page.open(f"{b.http}/", HASTE + SLOW)
        await page.until("document.querySelectorAll('.topology .alive').length == 2")
        b.kill()
        await page.until(
            "document.querySelector('#notice')?.innerText == 'b does not answer. You see the mesh as a knows it.'"
        )
        await page.until("document.querySelector('main')?.innerText.includes('b was lost')")
        b.start()
        await page.until("document.querySelector('#notice').hidden")
        assert not page.errors


@pytest.mark.parametrize("loss", [signal.SIGINT, signal.SIGSTOP], ids=["stops", "falls silent"])
@asynctest
async def test_a_page_goes_on_at_another_node_when_its_own(cluster: Cluster, card, loss: signal.Signals):
    a, b = cluster.start("a", "b", balance__redirect="false")
    async with publishing(f"{a.rtmp}/live/page", card), browser() as page:
        await page.open(f"{b.http}/watch/live/page")
        position = await page.until("window.video?.currentTime > 1 && video.currentTime")
        b.signal(loss)
        await page.until(f"{FACTS}.includes('Served by\\na')")
        await page.until(f"video.currentTime > {position + 2} && message.hidden")
        await page.evaluate("document.querySelector('[aria-controls=sharing]').click()")
        await page.until("document.querySelector('#sharing img')?.naturalWidth")
        assert await page.evaluate("sharing.querySelector('code').innerText") == f"{a.http}/watch/live/page"
        assert not page.errors


@asynctest
async def test_a_page_stays_connected_while_the_publisher_is_away_and_goes_on_after_the_end(cluster: Cluster, card):
    (a,) = cluster.start("a", stream__end_s="0")
    url = f"{a.rtmp}/live/page"
    async with browser() as page:
        async with publishing(url, card):
            await page.open(f"{a.http}/watch/live/page")
            await page.until("window.video?.currentTime > 0")
        await page.until("message.textContent.startsWith('The publisher is gone')")
        async with publishing(url, islice(testcard.tags(320, 240, kbps=600), 150)) as publisher:
            await page.until("message.hidden && video.videoWidth == 320")
            assert "Reconnected\nnever" in await page.evaluate(FACTS)
            await publisher.end()
        await page.until("message.textContent.includes('is not live')")
        async with publishing(url, islice(testcard.tags(160, 96, kbps=100), 150)) as publisher:
            await page.until("message.hidden && video.videoWidth == 160 && video.currentTime > 0.5 && !video.paused")
            await page.evaluate("video.pause()")
            await publisher.end()
        await page.until("message.textContent.includes('is not live')")
        async with publishing(url, testcard.tags(320, 240, kbps=600)):
            await page.until("message.hidden")
            await asyncio.sleep(0.5)
            assert await page.evaluate("video.paused && video.videoWidth == 160"), "the viewer has paused it"
            await page.evaluate("void video.play()")
            await page.until("video.videoWidth == 320 && !video.paused")
        assert not page.errors


@asynctest
async def test_a_page_has_a_larger_buffer_after_a_stall(cluster: Cluster, card):
    (a,) = cluster.start("a")
    async with publishing(f"{a.rtmp}/live/page", card), browser() as page:
        await page.open(f"{a.http}/watch/live/page")
        await page.until("window.video?.currentTime > 4")
        before = float(re.search("Buffer\n(.*) s", await page.evaluate(FACTS))[1])
        a.signal(signal.SIGSTOP)
        await page.until("video.readyState < 3")
        a.signal(signal.SIGCONT)
        await page.until(f"{FACTS}.match(/Buffer\\n(.*) s/)[1] > {before} && video.readyState > 2 && message.hidden")


@pytest.mark.soak
@asynctest
async def test_a_page_says_that_the_sound_is_damaged_and_plays_it_again_afterwards(shared: Cluster):
    noise = random.Random(1)
    sent = [
        Tag(kind, time, payload[:2] + noise.randbytes(200) if kind == AUDIO and 5000 < time < 6500 else payload)
        for kind, time, payload in tags(clip(H264, AAC, 60))
    ]
    async with browser() as page, publishing(f"{shared['a'].rtmp}/live/damaged", sent):
        await page.open(f"{shared['a'].http}/watch/live/damaged")
        await page.until("window.message?.textContent.includes('The sound of this stream is damaged')")
        await page.until("message.hidden && video.currentTime > 9 && video.webkitAudioDecodedByteCount > 0")


@pytest.mark.soak
@pytest.mark.parametrize("setting", ["open-gop=1:b-adapt=0", "intra-refresh=1"])
@asynctest
async def test_a_page_plays_the_sound_without_idr_pictures_and_the_picture_as_soon_as_there_are_some(
    shared: Cluster, setting: str
):
    a, keyless = shared["a"], Coding("libx264", (("x264-params", f"threads=1:scenecut=0:{setting}"),), 2)
    url, key = f"{a.rtmp}/live/{setting[:4]}", f"live/{setting[:4]}"
    before, after = ([Tag(*tag) for tag in tags(clip(video, AAC, 60))] for video in (keyless, H264))
    async with browser() as page:
        async with publishing(url, before) as publisher:
            await eventually(lambda: (a.stream(key) or {}).get("warnings"), "the node names the fault")
            await page.open(f"{a.http}/watch/{key}")
            await page.until("window.video?.played.length && video.currentTime > video.played.start(0) + 2")
            assert not await page.evaluate("video.videoWidth")
            await publisher.end()
        async with publishing(url, after):
            await page.until("video.getVideoPlaybackQuality().totalVideoFrames > 25 && message.hidden")


@asynctest
async def test_page_api_log_and_meshctl_say_why_a_browser_shows_no_picture(shared: Cluster):
    """The pictures of the synthetic stream are noise to a decoder."""
    a, b = shared["a"], shared["b"]
    open_gop = Coding("libx264", (("x264-params", "threads=1:scenecut=0:open-gop=1:b-adapt=0"),), 2)
    sent = [Tag(*tag) for tag in tags(clip(open_gop, AAC, 60))]
    async with publishing(f"{a.rtmp}/live/noise", synthetic.stream(120)), publishing(f"{a.rtmp}/live/open", sent):
        async with browser() as page:
            await page.open(f"{b.http}/watch/live/noise")
            await page.until("window.message?.textContent.includes('This browser cannot play this H.264')")
            await page.open(f"{b.http}/watch/live/open")
            await page.until("window.message?.textContent.includes('not IDR pictures')")
        assert "open-gop=0" in b.stream("live/open")["warnings"][0] and "live/open: The keyframes are not IDR" in a.log
        assert "open-gop=0" in (await run(sys.executable, str(ROOT / "tools/meshctl"), "-u", b.http, "streams"))[1]


@pytest.mark.soak
@pytest.mark.parametrize(
    ("script", "protocol"),
    [
        ("WebSocket = class extends WebSocket { constructor() { super('ws://127.0.0.1:1'); } }", "mp4"),
        ("delete window.MediaSource; delete window.ManagedMediaSource", "hls"),
    ],
    ids=["WebSocket", "Media Source"],
)
@asynctest
async def test_a_page_plays_without(cluster: Cluster, card, script: str, protocol: str):
    a, _ = cluster.start("a", "b", balance__redirect="false")
    async with publishing(f"{a.rtmp}/live/page", card), browser() as page:
        await page.open(f"{a.http}/watch/live/page", script)
        began = await page.until("window.video?.currentTime")
        await page.until(f"video.currentTime > {began + 3}")
        assert {it["protocol"] for it in a.json("/api/v1/sessions")["sessions"]} - {"rtmp", "jpg"} == {protocol}


@pytest.mark.soak
@asynctest
async def test_a_page_that_is_paused_for_long_disconnects_and_returns_to_live(cluster: Cluster, card):
    (a,) = cluster.start("a")
    async with publishing(f"{a.rtmp}/live/page", card), browser() as page:
        await page.open(f"{a.http}/watch/live/page")
        await page.until("window.video?.currentTime > 1")
        await page.evaluate("video.pause()")
        await asyncio.sleep(70)  # after a minute, the page behaves as after an hour
        assert not a.stream("live/page")["players"]
        await page.evaluate("void video.play()")
        await page.until("video.currentTime > 76 && !video.paused", 30)
