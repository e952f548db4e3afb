import re
from pathlib import Path

import pytest
from yarl import URL

from mesh.net.clients import pages
from tests.net.asynctest import asynctest
from tests.net.nodes import get, meshed

BROWSER = "Accept: text/html,application/xhtml+xml,*/*;q=0.8"
PROXY = "https://example.com/video"
WRONG = {
    "/live/demo": "/watch/live/demo",
    "/live/demo/": "/watch/live/demo",
    "/live/a/b%20c?token=a%2Bb": "/watch/live/a/b%20c?token=a%2Bb",
    "/watch/demo?embed=1": "/watch/live/demo?embed=1",
    "/watch/live/demo/": "/watch/live/demo",
    "/watch//evil.example/x": "/watch/evil.example/x",
    "/%5Cevil.example/x": "/watch/%5Cevil.example/x",
    "/watch/live/demo.m3u8": "/watch/live/demo",
    "/live/demo/index.html": "/watch/live/demo",
    "/live/demo/index.m3u8?token=t": "/watch/live/demo?token=t",
    "/demo?token=t": "/watch/live/demo?token=t",
    "/demo/?token=t": "/watch/live/demo?token=t",
    "/watch/": "/",
    "/watch": "/",
    "/docs": "/",
}


def followed(path: str, link: str) -> str:
    """Where a link in the answer to this path leads a client of the proxy."""
    return str(URL(PROXY + path, encoded=True).join(URL(link, encoded=True)))


@asynctest
async def test_a_wrong_address_leads_a_browser_to_a_page_also_under_the_path_of_a_proxy(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for wrong, right in WRONG.items():
            status, headers, _ = await get(a, wrong, BROWSER)
            assert (status, followed(wrong, headers["location"])) == (302, PROXY + right)
        assert (await get(a, "/live/demo"))[0] == (await get(a, "/live/demo.mp4", BROWSER))[0] == 404
        assert b"live/demo/index" in (await get(a, "/live/demo/index.m3u8"))[2], "to a player, that is a stream's name"


@asynctest
async def test_the_watch_page_finds_its_files_for_a_name_of_any_depth(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for page in "/watch/live/x", "/watch/live/a/b/c", "/watch/live%2Fx":
            (base,) = re.findall('<base href="(.*)">', (await get(a, page))[2].decode())
            assert followed(page, base) == f"{PROXY}/"


@asynctest
async def test_pages_run_only_their_own_scripts_and_other_sites_may_embed_only_the_watch_page(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        for page in "/", "/static/index.html", "/watch/live/x":
            policy = (await get(a, page))[1]["content-security-policy"]
            assert "default-src 'self';" in policy and "unsafe" not in policy and "script-src" not in policy
            assert ("frame-ancestors 'self'" in policy) != page.startswith("/watch/")


@asynctest
async def test_qr_codes_are_limited_in_size_and_number(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pages, "QR_RATE", (0, 2))
    async with meshed(tmp_path, "a") as (a,):
        texts = "", "x" * (pages.MAX_QR + 1), "x" * pages.MAX_QR, "%C3%A4%FF", "x"
        assert [(await get(a, f"/static/qr.svg?text={text}"))[0] for text in texts] == [400, 400, 200, 200, 429]
