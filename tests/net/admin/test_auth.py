import asyncio
import os
from base64 import b64encode
from pathlib import Path

import pytest

from mesh.cli.client import Client
from mesh.control import runtime
from tests.net import nodes
from tests.net.asynctest import asynctest
from tests.net.nodes import ADMIN, HEADERS, Poster, get, gop, http, meshed, order, written
from tests.net.nodes import Client as Connection

DRAIN = "/api/v1/nodes/a/drain"
BEARER = f"Authorization: Bearer {ADMIN}"
BASIC = f"Authorization: Basic {b64encode(f':{ADMIN}'.encode()).decode()}"


@pytest.mark.parametrize(
    ("headers", "expected"),
    [
        ([], 401),
        (["Origin: http://127.0.0.1"], 401),
        ([f"Authorization: Bearer {ADMIN}!"], 403),
        ([f"Authorization: Bearer {'x' * 8000}"], 403),
        ([BEARER], 200),
        ([BASIC], 200),
        ([BASIC, "Origin: http://evil.example"], 403),  # a form, with the password that a browser has stored
        ([BEARER, "X-Forwarded-For: 93.184.216.34", "Origin: http://evil.example"], 200),
    ],
)
@asynctest
async def test_what_changes_something_needs_a_proof_and_no_place(
    tmp_path: Path, headers: list[str], expected: int
) -> None:
    async with meshed(tmp_path, "a", auth__admin=ADMIN) as (a,):
        code, _, body = await get(a, DRAIN, *headers, method="POST")
        assert code == expected, body
        assert ADMIN.encode() not in body


@pytest.mark.parametrize(
    ("headers", "expected"),
    [
        ([], 200),
        (["X-Forwarded-For: 10.0.0.7"], 200),
        (["X-Forwarded-For: 93.184.216.34"], 401),
        (["X-Forwarded-For: 127.0.0.1, 93.184.216.34"], 401),
        (["X-Forwarded-For: unknown"], 401),
        (["X-Forwarded-For: 93.184.216.34", BEARER], 200),
        ([f"{BEARER}!"], 403),
    ],
)
@asynctest
async def test_reading_is_for_private_addresses_and_admins(tmp_path: Path, headers: list[str], expected: int) -> None:
    async with meshed(tmp_path, "a", auth__admin=ADMIN) as (a,):
        for path in ("/metrics", "/api/v1/nodes"):
            assert (await get(a, path, *headers))[0] == expected
        assert (await get(a, "/livez", *headers))[0] == 200


@asynctest
async def test_pages_of_other_sites_read_the_api_with_a_token_and_only_with_one(tmp_path: Path) -> None:
    page, allowed = "Origin: http://other.example", "access-control-allow-origin"
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, b):
        status, headers, _ = await get(a, DRAIN, page, method="OPTIONS")
        assert (status, headers[allowed]) == (204, "*") and "Authorization" in headers["access-control-allow-headers"]
        for path in "/api/v1/sessions", "/api/v1/streams/live/x", "/metrics":
            assert (await get(a, path, page, BEARER))[1][allowed] == "*"
            assert allowed not in (await get(a, path))[1] | (await get(a, path, page))[1]
            status, _, body = await get(a, path, page)
            assert status == 401 and b"a page of http://other.example" in body
        status, headers, _ = await get(a, "/metrics", f"Origin: http://127.0.0.1:{http(b)}")
        assert (status, headers[allowed]) == (200, f"http://127.0.0.1:{http(b)}")


@asynctest
async def test_the_settings_add_private_networks_and_names(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", auth__private="93.184.216.0/24", http__names="a.example.com") as (a,):
        assert (await get(a, "/metrics", "X-Forwarded-For: 93.184.216.34"))[0] == 200
        for host, status in ("a.example.com", 200), ("b.example.com", 401):
            assert await (await nodes.Client.ask(http(a), "GET /metrics", host=host)).status() == status


@asynctest
async def test_a_node_leaves_its_token_for_its_own_machine_and_takes_it_away(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as mesh:
        (a,) = mesh
        file = runtime.find(http(a), os.environ, os.geteuid() == 0)
        for path in (file, tmp_path / "a" / "admin"):
            assert path and path.read_text() == a.token.text and path.stat().st_mode & 0o777 == 0o600
        assert (await order(a, DRAIN))[0] == 200
        await mesh.stop(a)
        assert not file.exists()


@pytest.mark.parametrize(("rule", "expected"), [("open", 200), ("token", 401)])
@asynctest
async def test_reading_can_be_opened_or_closed_for_all(tmp_path: Path, rule: str, expected: int) -> None:
    async with meshed(tmp_path, "a", auth__admin=ADMIN, auth__read=rule) as (a,):
        for address in "10.0.0.7", "93.184.216.34":
            assert (await get(a, "/api/v1/nodes", f"X-Forwarded-For: {address}"))[0] == expected
        assert '"name":"a"' in await asyncio.to_thread(Client(f"127.0.0.1:{http(a)}").ask, "GET", "nodes")
        assert (await get(a, DRAIN, method="POST"))[0] == 401


@pytest.mark.parametrize("stream", ["metrics/x", "metrics2/x", "apis/x"])
@asynctest
async def test_a_stream_whose_name_begins_like_the_api_is_a_stream(tmp_path: Path, stream: str) -> None:
    async with meshed(tmp_path, "a") as (a,):
        publisher = await Poster.begin(a, f"/{stream}", *HEADERS, *gop(0), expect=True)
        await written(a, stream, 8)
        assert await publisher.end() == 200


@asynctest
async def test_a_malformed_token_is_refused_and_not_logged(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    lines = {
        b"Authorization: Bearer s3cret\xff": 403,
        b"Authorization: Basic s3cret\xff": 403,
        b"Authorization: Bearer s3cret\x01": 400,
        b"Authorization Bearer s3cret": 400,
        b"Authorization: Bearer " + b"s3cret" * 10_000: 400,
    }
    async with meshed(tmp_path, "a", auth__keys='{"live/x" = "a-long-word"}') as (a,):
        for request in b"GET /api/v1/nodes", b"POST /live/x":
            for line, status in lines.items():
                client = await Connection.connect(http(a))
                client.send(b"%b HTTP/1.1\r\nHost: a\r\n%b\r\n" % (request, line))
                client.send(b"Content-Length: 1\r\n\r\n" if request.startswith(b"POST") else b"\r\n")
                assert await client.status() == status, line[:40]
    assert "closed: Invalid header" in caplog.text and "s3cret" not in caplog.text
