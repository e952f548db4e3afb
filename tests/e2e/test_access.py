"""Tokens and TLS, with the programs that people use."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tools.testbed import testcard
from tools.testbed.browser import CHROMIUM, browser
from tools.testbed.certificate import certify
from tools.testbed.cluster import ROOT, Cluster, Node, wait_until
from tools.testbed.ports import free_ports
from tools.testbed.programs import TEST_SOURCE, run
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

FFMPEG = (*TEST_SOURCE, "-t", "1", "-f", "flv")


@pytest.fixture
def guarded(tmp_path: Path) -> Iterator[Cluster]:
    """A mesh without nodes, which will ask all clients for tokens."""
    secret = tmp_path / "secret"
    secret.write_text("a secret of this mesh")
    secret.chmod(0o600)
    with Cluster(tmp_path, mesh__secret_file=str(secret), auth__publish="token", auth__play="token") as cluster:
        yield cluster


async def urls(node: Node, *command: str) -> dict[str, str]:
    """What `meshctl token` prints, on the node's machine and without any configuration."""
    code, output = await run(sys.executable, str(ROOT / "tools/meshctl"), "-u", node.http, "token", *command)
    assert code == 0, output
    return dict(re.findall(r"^(.+?)  +(\S+)$", output, re.MULTILINE))


@asynctest
async def test_ffmpeg_publishes_with_the_printed_address_and_is_told_why_not_without(guarded: Cluster) -> None:
    (a,) = guarded.start("a")
    code, output = await run(*FFMPEG, f"{a.rtmp}/live/demo")
    assert code and "Server error: publishing live/demo needs a token" in output
    printed = await urls(a, "publish", "live/demo", "--for", "1d")
    assert f"{printed['OBS server']}/{printed['OBS stream key']}" == printed["rtmp"]
    code, output = await run(*FFMPEG, printed["rtmp"])
    assert code == 0, output
    assert "publishes live/demo" in a.log
    assert printed["rtmp"].partition("token=")[2] not in a.log


@pytest.mark.skipif(CHROMIUM is None, reason="needs chromium")
@asynctest
async def test_a_browser_plays_by_https_from_a_node_that_redirects_it(guarded: Cluster, tmp_path: Path) -> None:
    ports = {}
    for name in "ab":
        (tmp_path / f"tls-{name}").mkdir()
        ports[name] = free_ports()
        listen = {"https__listen": f"127.0.0.1:{ports[name]}", "rtmps__listen": f"127.0.0.1:{free_ports()}"}
        guarded.create(name, **listen, **certify(tmp_path / f"tls-{name}", f"{name}.localhost"))
    a, b = guarded.start("a", "b")
    publisher, player = await urls(a, "publish", "live/x"), await urls(b, "play", "live/x")
    assert publisher["OBS server"].startswith("rtmps://a.localhost:")
    assert player["watch"].startswith(f"https://b.localhost:{ports['b']}/watch/live/x?token=")
    url = f"{a.rtmp}/live/{publisher['OBS stream key']}"
    card = testcard.tags(640, 360, kbps=600)
    async with publishing(url, card), browser(1280, 900, "--ignore-certificate-errors") as page:
        wait_until(lambda: b.stream("live/x"), "b knows the stream")
        await page.open(player["watch"])
        await page.until("document.querySelector('video')?.currentTime > 2")
        loaded = await page.evaluate("performance.getEntriesByType('resource').map(entry => entry.name).join(' ')")
        assert not page.errors and "http://" not in loaded
    assert "plays live/x" in a.log and "plays live/x" not in b.log
