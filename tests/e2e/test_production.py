"""What docs/production.md and the README say about nodes on the internet: settings, nginx and Caddy."""

import asyncio
import json
import re
import socket
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import psutil
import pytest

from tests.e2e.pages import Shell, block, until
from tests.e2e.test_browser import FACTS
from tools.testbed.browser import browser
from tools.testbed.certificate import certify
from tools.testbed.cluster import ROOT
from tools.testbed.network import HERE, Network, available
from tools.testbed.programs import probe, program
from tools.testbed.tasks import asynctest

PAGE = "production.md"
NGINX = "events {{}} pid nginx.pid; error_log nginx.log; http {{ access_log off; {} }}"
PROXIES = {
    "nginx": ("https", "server {", "nginx -p . -c proxy -g 'daemon off;'"),
    "caddy": ("http", "live.example.com {", "caddy run --adapter caddyfile --config proxy"),
}
"""The scheme of the public URLs, the beginning of the configuration on the page, and the command."""

pytestmark = pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")


async def codecs(url: str) -> set[str]:
    """The codecs of a stream; ffprobe does not verify the certificate."""
    return {
        row[0]
        for row in await probe(
            url, "-analyzeduration", "200000", "-fpsprobesize", "0", "-show_entries", "stream=codec_name"
        )
    }


def accepts(address: str, service: str) -> bool:
    """Whether something listens on the standard port of a service."""
    with suppress(OSError), socket.create_connection((address, socket.getservbyname(service))):
        return True
    return False


@asynctest
async def test_nodes_with_the_settings_of_the_page_have_tokens_and_tls(tmp_path: Path, recording: str) -> None:
    files = certify(tmp_path, "a.example.com")
    with Network("a", "b") as network, ExitStack() as stack:
        address = network["a"].address
        words = {
            "/etc/mediamesh/": "",
            "/etc/letsencrypt/live/a.example.com/fullchain.pem": files["tls__cert"],
            "/etc/letsencrypt/live/a.example.com/privkey.pem": files["tls__key"],
            "FILE": recording,
        }
        hosts = f"{address} a.example.com"
        a, b = (stack.enter_context(Shell(name, network[name], tmp_path, hosts, words)) for name in "ab")
        (tmp_path / "live.toml").write_text(a.here(block(PAGE, "[mesh]")))
        keygen, start = block(PAGE, "tools/meshctl keygen").splitlines()
        a.said(keygen)
        a.stay(start)
        b.stay(block(PAGE, "python3 node.py"))
        await until(lambda: a.said("tools/meshctl nodes").count(" alive ") == 2, "both nodes are alive")
        urls = a.said(block(PAGE, "tools/meshctl token").splitlines()[0])
        key = re.search(r"stream key +(\S+)", urls)
        assert key, urls
        a.stay(f"ffmpeg -re -i FILE -c copy -f flv 'rtmps://a.example.com:1936/live/{key[1]}'")
        assert await codecs(f"https://{address}/live/demo.flv?wait=60") == {"h264", "aac"}


@pytest.mark.skipif(not (ROOT / ".venv/run").exists(), reason="needs .venv")
@asynctest
async def test_make_run_starts_nodes_with_the_settings_of_the_readme(tmp_path: Path) -> None:
    words = {"make run": "make --old-file=.venv/run run"}  # or make might install .venv again, from this folder
    with Network("a", "b") as network, ExitStack() as stack:
        a, b = (stack.enter_context(Shell(name, network[name], tmp_path, "", words)) for name in "ab")
        keygen, secured, token = block("../README.md", "tools/meshctl keygen").splitlines()
        a.said(keygen)
        a.stay(secured)
        b.stay(block("../README.md", "make run ARGS"))
        await until(lambda: "rtmp://10.0.0.2:1935/live/demo?token=" in a.said(token), "the node issues tokens")
        await until(lambda: " fra   alive " in b.said("tools/meshctl nodes"), "the other node is in its zone")


@pytest.mark.parametrize("proxy", PROXIES)
@asynctest
async def test_clients_of_a_proxy_keep_their_addresses(tmp_path: Path, recording: str, proxy: str) -> None:
    scheme, beginning, command = PROXIES[proxy]
    files = certify(tmp_path, "live.example.com")
    with Network("a") as network, ExitStack() as stack:
        address = network["a"].address
        words = {
            "/etc/letsencrypt/live/live.example.com/fullchain.pem": files["tls__cert"],
            "/etc/letsencrypt/live/live.example.com/privkey.pem": files["tls__key"],
            "live.example.com {": "http:// {",  # for a name, Caddy gets a certificate from the internet
            "FILE": recording,
        }
        a = stack.enter_context(Shell("a", network["a"], tmp_path, f"{address} live.example.com", words))
        configuration = a.here(block(PAGE, beginning))
        (tmp_path / "proxy").write_text(NGINX.format(configuration) if proxy == "nginx" else configuration)
        a.stay(f"python3 node.py -s auth.private={address} -s hls.segment_s=1")
        await until(lambda: " alive " in a.said("tools/meshctl nodes"), "the node is alive")
        a.stay(command)
        await until(partial(accepts, address, scheme), f"{proxy} accepts connections")
        a.stay(f"ffmpeg -re -i FILE -c copy -f flv {scheme}://live.example.com/live/demo")
        for format in "flv", "m3u8":
            assert await codecs(f"{scheme}://{address}/live/demo.{format}?wait=60") == {"h264", "aac"}
        sessions = json.loads(a.said("curl -s http://127.0.0.1:8080/api/v1/sessions"))["sessions"]
        assert {session["address"] for session in sessions} == {address, network[HERE].address}, sessions


@pytest.mark.soak
@pytest.mark.parametrize("public", [True, False])
@asynctest
async def test_a_drain_behind_nginx_moves_the_viewers_or_warns(tmp_path: Path, recording: str, public: bool) -> None:
    files = certify(tmp_path, "live.example.com")
    with Network("a", "b") as network, ExitStack() as stack:
        shells = {}
        for name in "ab":
            (folder := tmp_path / name).mkdir()
            words = {
                "/etc/letsencrypt/live/live.example.com/fullchain.pem": files["tls__cert"],
                "/etc/letsencrypt/live/live.example.com/privkey.pem": files["tls__key"],
                "/etc/mediamesh/secret": f"{tmp_path}/secret",
                "https://live.example.com": f"https://{network[name].address}" if public else "",
                "https://other.example.com": f"https://{network['a'].address}",
            }
            hosts = f"{network['a'].address} a.example.com"
            shells[name] = shell = stack.enter_context(Shell(name, network[name], folder, hosts, words))
            settings = block(PAGE, "[mesh]").partition("[tls]")[0] + block(PAGE, "[node]")
            (folder / "live.toml").write_text(shell.here(settings))
            (folder / "proxy").write_text(NGINX.format(shell.here(block(PAGE, "server {"))))
            shell.said("tools/meshctl keygen /etc/mediamesh/secret")
            shell.stay("python3 node.py -c live.toml -s node.drain_s=15 -s hls.segment_s=1")
            shell.stay(PROXIES["nginx"][2])
        (a, b), there, here = shells.values(), *(f"https://{network[name].address}" for name in "ab")
        await until(lambda: b.said("tools/meshctl nodes").count(" alive ") == 2, "both nodes are alive")
        url = re.search(r"rtmp://\S+token=\S+", a.said("tools/meshctl token publish live/demo"))[0]
        a.stay(f"ffmpeg -v error -re -stream_loop -1 -i {recording} -c copy -f flv '{url}'")
        assert await codecs(f"{here}/live/demo.flv?wait=60&redirect=0") == {"h264", "aac"}

        def viewers(node: str) -> set[str]:
            sessions = json.loads(a.said(f"tools/meshctl sessions --node {node} -o json"))["sessions"]
            return {it["protocol"] for it in sessions if it["action"] == "play"}

        hls = "ffmpeg", "-v", "error", "-i", f"{here}/live/demo.m3u8?redirect=0", "-c", "copy", "-f", "null", "-"
        async with browser(1280, 900, "--ignore-certificate-errors") as page, program(*hls) as player:
            await page.open(f"{here}/watch/live/demo?redirect=0&utm_source=mail")
            await page.until("document.querySelector('video')?.currentTime")
            await until(lambda: viewers("b") == {"hls", "wsmp4"}, "both viewers are at b")
            for said in a.said("tools/meshctl doctor"), await asyncio.to_thread(b.said, "tools/meshctl drain b"):
                assert ("b cannot move players" in said) != public, said
            if public:
                await until(lambda: viewers("a") == {"hls", "wsmp4"}, "both viewers are at a")
                await page.until(f"video.currentTime > {await page.evaluate('video.currentTime') + 2}")
                assert "Served by\na" in await page.evaluate(FACTS) and player.returncode is None
                assert b.said(f"curl -skw '%{{redirect_url}}' {here}/live/demo.flv") == f"{there}/live/demo.flv?via=b"
                nodes = [it for it in psutil.Process().children(recursive=True) if "live.toml" in it.cmdline()]
                next(it for it in nodes if it.environ()["MESH_NODE_NAME"] == "b").kill()
                await asyncio.sleep(5)
                assert player.returncode is None, "ffmpeg asks b for each playlist"
