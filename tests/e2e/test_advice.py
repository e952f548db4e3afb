"""The commands in the sentences and tables of docs/migration.md, docs/troubleshooting.md and docs/production.md."""

import asyncio
import json
import re
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import pytest

from tests.e2e.pages import Shell, until
from tools.testbed.certificate import certify
from tools.testbed.cluster import ROOT, wait_until
from tools.testbed.network import Network, available
from tools.testbed.tasks import asynctest

SDP = "v=0\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=fmtp:96 packetization-mode=1\r\n"

pytestmark = [pytest.mark.soak, pytest.mark.skipif(not available(), reason="needs root, and /dev/net/tun")]


def quoted(page: str, beginning: str) -> list[str]:
    """The inline code on a page that begins with this pattern; there must be some."""
    found = re.findall(rf"`({beginning}[^`\n]*)`", (ROOT / "docs" / page).read_text())
    assert found, f"{page} has no {beginning}"
    return found


@pytest.fixture
def network() -> Iterator[Network]:
    with Network("a", "b") as network:
        yield network


@pytest.fixture
def shells(tmp_path: Path, network: Network, recording: str) -> Iterator[tuple[Shell, Shell]]:
    hosts = f"{network['a'].address} a.example.com"
    words = {"HOST": "a.example.com", " :8080": " localhost:8080", "/NAME": "/demo", " FILE": f" {recording}"}
    with Shell("a", network["a"], tmp_path, hosts, words) as a, Shell("b", network["b"], tmp_path, hosts, words) as b:
        yield a, b


def start(shell: Shell, options: str = "", nodes: int = 1) -> None:
    """Start a node, and wait until its mesh has this many."""
    shell.stay(f"python3 node.py -s node.drain_s=1 -s auth.private=10.0.0.0/8 {options}")
    wait_until(lambda: shell.said("tools/meshctl nodes").count(" alive ") == nodes, "the nodes are alive")


async def camera(shell: Shell, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Answer the RTSP requests of one client, and let ffmpeg send it video over RTP."""
    with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
        while request := (await reader.readuntil(b"\r\n\r\n")).decode():
            echoed = "".join(re.findall(r"(?:CSeq|Transport): .*\n", request))
            body = SDP if request.startswith("DESCRIBE") else ""
            writer.write(f"RTSP/1.0 200 OK\r\n{echoed}Session: 1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            if port := re.search(r"client_port=(\d+)", request):
                video = "-an -c:v libx264 -preset ultrafast -g 25"
                shell.stay(f"ffmpeg -v error -re -i FILE {video} -f rtp rtp://HOST:{port[1]}")


@asynctest
async def test_ffmpeg_brings_the_stream_of_a_camera(shells: tuple[Shell, Shell], network: Network) -> None:
    a, b = shells
    await asyncio.to_thread(start, a)
    with network["b"].entered():
        listener = socket.create_server(("", 554))
    with closing(await asyncio.start_server(partial(camera, b), sock=listener)):
        a.stay(quoted("migration.md", "ffmpeg")[0].replace("CAMERA", network["b"].address))
        await until(lambda: "live/camera" in a.said("tools/meshctl streams"), "the stream is live")
        assert "320x240" in await asyncio.to_thread(a.said, "ffprobe rtmp://HOST/live/camera")


def test_ffmpeg_pushes_and_records_a_stream(shells: tuple[Shell, Shell], network: Network) -> None:
    a, b = shells
    for shell in shells:
        start(shell, "-s mesh.mdns=false")
    for command in quoted("migration.md", "ffmpeg")[1:]:
        a.stay(command.replace("OTHER", network["b"].address) + " -nostdin; sleep infinity")
    a.stay("ffmpeg -nostdin -re -i FILE -t 20 -c copy -f flv rtmp://HOST/live/camera; sleep infinity")
    wait_until(lambda: "live/KEY" in b.said("tools/meshctl streams"), "the other server has the stream")
    wait_until(lambda: "Duration: 00:00:" in a.said("ffprobe camera-*.mkv"), "the recording is complete")


@pytest.mark.parametrize("beginning", ["meshctl kick ID", "DELETE :8080"])
def test_the_urls_for_migrating_answer_and_a_publisher_is_kicked(shells: tuple[Shell, Shell], beginning: str) -> None:
    a, _ = shells
    start(a)
    a.stay(f"ffmpeg -re -i FILE -c copy -f flv {quoted('migration.md', 'rtmp://')[0]}; sleep infinity")
    (session,) = wait_until(lambda: json.loads(a.said("curl -s :8080/api/v1/sessions"))["sessions"], "it publishes")
    wait_until(lambda: " live " in a.said("tools/meshctl streams"), "the election is over")
    for url in quoted("migration.md", "(?:http://HOST|GET )?:8080"):
        assert a.said(f"curl -sLo /dev/null -w %{{http_code}} {url.removeprefix('GET ')}") == "200", url
    assert session["id"] in a.said("tools/meshctl sessions")
    command = quoted("migration.md", beginning)[0].replace("ID", session["id"]).replace("meshctl", "tools/meshctl")
    a.said(command.replace("DELETE", "curl --oauth2-bearer $MESHCTL_TOKEN -X DELETE"))
    wait_until(lambda: session["id"] not in a.said("curl -s :8080/api/v1/sessions"), "the publisher is disconnected")


def test_a_node_joins_with_the_options_for_troubleshooting(shells: tuple[Shell, Shell]) -> None:
    a, b = shells
    start(a, "-s mesh.mdns=false")
    start(b, " ".join(quoted("troubleshooting.md", "-[sv]")), nodes=2)
    assert ":1936 " in b.said("ss -ltn")


def test_meshctl_drains_a_node_from_another_machine_over_https(shells: tuple[Shell, Shell], tmp_path: Path) -> None:
    a, b = shells
    certify(tmp_path, "a.example.com")
    start(a, "-s tls.cert=cert.pem -s tls.key=key.pem -s https.listen=:443 -s auth.admin=a-long-and-random-word")
    drain = f"SSL_CERT_FILE=cert.pem tools/{quoted('production.md', 'meshctl -u')[0]} drain a"
    assert "admin token" in b.said(drain)
    b.said(f"MESHCTL_TOKEN=a-long-and-random-word {drain}")
    assert " draining " in a.said("tools/meshctl nodes")
