import asyncio
import ssl
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

import aiohttp
import pytest
from cryptography import x509

from mesh.balance.placement import Redirect
from mesh.balance.request import Request
from mesh.config.section import TlsConfig
from mesh.errors import ConfigError
from mesh.net.clients import connection, tls
from mesh.net.clients.tls import Certificate
from mesh.node import Node
from mesh.rtmp.event import Playing, Published
from tests.net.asynctest import asynctest, until
from tests.net.nodes import (
    HEADERS,
    HOST,
    Client,
    Player,
    Poster,
    RTMPClient,
    get,
    gop,
    http,
    keyframe,
    meshed,
    payloads,
    written,
)
from tools.testbed.certificate import certify

SETTINGS = {"https__listen": f"{HOST}:0", "rtmps__listen": f"{HOST}:0"}
BIG = keyframe(0)._replace(payload=keyframe(0).payload + bytes(300_000))
"""A picture of many TLS records."""
C = TypeVar("C", bound=Client)


def port(node: Node, scheme: str) -> int:
    return int(node.listeners.sockets[scheme].getsockname()[1])


def trusting(file: str) -> ssl.SSLContext:
    """Trusts this certificate only."""
    return ssl.create_default_context(cafile=file)


async def connect(kind: type[C], node: Node, scheme: str, cert: str) -> C:
    return kind(
        *await asyncio.open_connection(
            HOST, port(node, scheme), ssl=trusting(cert), server_hostname="localhost", limit=1 << 20
        )
    )


async def play(node: Node, cert: str, target: str = "/live/x.flv") -> Player:
    player = await connect(Player, node, "https", cert)
    player.send(f"GET {target} HTTP/1.1\r\nHost: localhost:{port(node, 'https')}\r\n\r\n".encode())
    assert await player.status() == 200
    return player


@asynctest
async def test_every_kind_of_client_publishes_and_plays_through_tls(tmp_path: Path) -> None:
    files = certify(tmp_path)
    async with meshed(tmp_path, "a", **SETTINGS, **files) as (a,):
        publisher = await connect(RTMPClient, a, "rtmps", files["tls__cert"])
        publisher.session.publish(f"rtmp://{HOST}/live/x")
        await publisher.expect(Published)
        publisher.feed(*HEADERS, BIG)
        await written(a, "live/x", 4)
        player = await play(a, files["tls__cert"])
        viewer = await connect(RTMPClient, a, "rtmps", files["tls__cert"])
        viewer.session.play(f"rtmp://{HOST}/live/x")
        await viewer.expect(Playing)
        url = f"wss://localhost:{port(a, 'https')}/live/x.flv"
        async with (
            aiohttp.ClientSession() as session,
            session.ws_connect(url, ssl=trusting(files["tls__cert"])) as page,
        ):
            publisher.feed(*gop(1))
            for client in (player, viewer):
                assert payloads(await client.tags(9)) == payloads([*HEADERS, BIG, *gop(1)])
            received = b""
            while gop(1)[-1].payload not in received:
                received += await page.receive_bytes()
        assert {it.protocol for it in a.sessions} >= {"rtmp", "flv"}
        publisher.close()


@asynctest
async def test_a_player_who_reads_slowly_gets_whole_records(tmp_path: Path) -> None:
    files = certify(tmp_path)
    async with meshed(tmp_path, "a", **SETTINGS, **files) as (a,):
        poster = await Poster.begin(a, "/live/x", *HEADERS, BIG)
        await written(a, "live/x", 4)
        player = await play(a, files["tls__cert"])
        player.writer.transport.pause_reading()
        frames = [BIG._replace(timestamp=40 * n) for n in range(1, 40)]
        poster.feed(*frames)
        await written(a, "live/x", 43)
        await until(lambda: any(p.lagging for players in a.fanout._players.values() for p in players))
        player.writer.transport.resume_reading()
        tags = await player.tags(20)
        assert {tag.payload for tag in tags[3:]} == {BIG.payload}


@asynctest
async def test_the_end_of_a_stream_is_no_cut_connection(tmp_path: Path) -> None:
    files = certify(tmp_path)
    async with meshed(tmp_path, "a", **SETTINGS, **files) as mesh:
        (a,) = mesh
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await written(a, "live/x", 8)
        player = await play(a, files["tls__cert"])
        await player.tags(8)
        a.streams.get("live/x").drop("test")
        assert await player.rest() == b"", "ssl raises if close_notify is missing"


@asynctest
async def test_what_speaks_no_tls_is_closed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection, "OPENING_S", 3600)
    async with meshed(tmp_path, "a", **SETTINGS, **certify(tmp_path)) as (a,):
        for data in (b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01" + b"\xff" * 600, b"\x03" + bytes(1536)):
            client = await Client.connect(port(a, "https"))
            client.send(data)
            await client.hung_up()


@asynctest
async def test_a_client_with_tls_is_sent_to_a_node_by_the_name_in_its_certificate(tmp_path: Path) -> None:
    async with meshed(tmp_path) as mesh:
        nodes = []
        for name in "ab":
            (tmp_path / f"tls-{name}").mkdir()
            files = certify(tmp_path / f"tls-{name}", f"{name}.localhost")
            nodes.append((await mesh.start(name, **SETTINGS, **files), files["tls__cert"]))
        (a, _), (b, cert) = nodes
        await mesh.settled()
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: isinstance(b.streams.balance.place(Request("live/x", proto="flv")), Redirect))
        client = Client(
            *await asyncio.open_connection(HOST, port(b, "https"), ssl=trusting(cert), server_hostname="b.localhost")
        )
        client.send(f"GET /live/x.flv HTTP/1.1\r\nHost: b.localhost:{port(b, 'https')}\r\n\r\n".encode())
        head = await client.head()
        assert f"Location: https://a.localhost:{port(a, 'https')}/live/x.flv?via=b\r\n" in head
        assert (await get(b, "/live/x.flv"))[1]["location"] == f"http://{HOST}:{http(a)}/live/x.flv?via=b"


def serial(context: ssl.SSLContext) -> int:
    """The serial number of the certificate that a new client is shown."""
    client_in, client_out, server_in, server_out = (ssl.MemoryBIO() for _ in range(4))
    unverified = ssl.create_default_context()
    unverified.check_hostname, unverified.verify_mode = False, ssl.CERT_NONE
    client = unverified.wrap_bio(client_in, client_out)
    server = context.wrap_bio(server_in, server_out, server_side=True)
    for end, out, other in ((client, client_out, server_in), (server, server_out, client_in)) * 2:
        with suppress(ssl.SSLWantReadError):
            end.do_handshake()
        other.write(out.read())
    return x509.load_der_x509_certificate(client.getpeercert(True) or b"").serial_number


def test_a_certificate_that_changes_is_used_and_one_that_does_not_fit_is_named_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(tls, "LOOK_S", -1.0)
    files = certify(tmp_path)
    certificate = Certificate(TlsConfig(files["tls__cert"], files["tls__key"]))
    first = serial(certificate.context)
    certify(tmp_path)
    second = serial(certificate.context)
    assert second != first
    key = Path(files["tls__key"]).read_bytes()
    certify(tmp_path)
    Path(files["tls__key"]).write_bytes(key)
    assert [serial(certificate.context) for _ in range(3)] == [second] * 3
    Path(files["tls__cert"]).unlink()
    assert serial(certificate.context) == second
    errors = [record.getMessage() for record in caplog.records if record.levelname == "ERROR"]
    assert len(errors) == 2 and "key values mismatch" in errors[0] and "cannot be read" in errors[1]


@pytest.mark.parametrize("content", [None, b"", b"no certificate"])
def test_a_node_does_not_start_without_a_certificate_that_it_was_told_of(tmp_path: Path, content: bytes | None) -> None:
    files = certify(tmp_path)
    path = Path(files["tls__cert"])
    path.unlink() if content is None else path.write_bytes(content)
    with pytest.raises(ConfigError, match=f"^tls.cert: {path}"):
        Certificate(TlsConfig(files["tls__cert"], files["tls__key"]))
