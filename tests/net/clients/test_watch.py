import json
from pathlib import Path

import aiohttp
import pytest

from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Player, Poster, get, gop, http, meshed, order

pytestmark = pytest.mark.usefixtures("patient_questions")

PUBLIC = "X-Forwarded-For: 93.184.216.34"


@asynctest
async def test_a_viewer_on_the_internet_learns_of_its_stream_and_of_public_nodes_only(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "hidden") as mesh:
        a, b = mesh[0], await mesh.start("b", node__public_url="https://b.example")
        await mesh.settled()
        assert json.loads((await get(a, "/api/v1/watch/live/x", PUBLIC))[2])["state"] == "offline"
        await Poster.begin(b, "/live/x", *HEADERS, *gop(0))
        await until(lambda: a.gossip.tables.leader("live/x"))
        await Player.begin(b, "/live/x.flv?redirect=0")
        shown = json.loads((await get(a, "/api/v1/watch/live/x?players=1", PUBLIC))[2])
        assert shown.items() >= {"state": "live", "players": 1, "others": {"b": "https://b.example"}}.items()


@asynctest
async def test_a_client_that_may_not_play_learns_nothing(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", auth__play="private") as (a,):
        assert (await get(a, "/api/v1/watch/live/x", PUBLIC))[0] == 403
        for path in "../nodes", "%2e%2e/nodes":
            assert (await get(a, f"/api/v1/watch/{path}", PUBLIC))[0] == 400


@asynctest
async def test_a_client_that_only_a_backend_could_admit_gets_no_figures(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", hooks__play="http://127.0.0.1:1/") as (a,):
        assert json.loads((await get(a, "/api/v1/watch/live/x?players=1"))[2]).keys() & {"state", "players"} == {
            "state"
        }


@asynctest
async def test_a_viewer_at_localhost_learns_an_address_for_others_unless_it_uses_a_proxy(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", mesh__advertise="a.example") as (a,), aiohttp.ClientSession() as client:
        for headers, url in ({}, f"http://a.example:{http(a)}"), ({"X-Forwarded-For": "93.184.216.34"}, None):
            async with client.get(f"http://localhost:{http(a)}/api/v1/watch/live/x", headers=headers) as reply:
                assert (await reply.json()).get("url") == url


@pytest.mark.parametrize("settings", [{}, {"auth__play": "private"}, {"hooks__play": "http://127.0.0.1:1/"}], ids=str)
@asynctest
async def test_a_read_or_admin_token_that_covers_the_stream_is_enough(tmp_path: Path, settings: dict[str, str]) -> None:
    async with meshed(tmp_path, "a", **settings) as (a,):
        assert (await get(a, "/api/v1/watch/live/x", PUBLIC, f"Authorization: Bearer {a.token.text}"))[0] == 200
        for query, expected in {
            "action=admin": (200, True),
            "action=read&stream=live/*": (200, True),
            "action=play&stream=live/x": (200, "hooks__play" not in settings),
            "action=read&stream=shop/*": (403, False),
            "action=read&address=10.0.0.1": (403, False),
            "action=publish&stream=live/x": (403, False),
        }.items():
            bearer = f"Authorization: Bearer {(await order(a, f'/api/v1/tokens?local=1&{query}'))[1]['token']}"
            status, _, body = await get(a, "/api/v1/watch/live/x?players=1", PUBLIC, bearer)
            assert (status, "players" in json.loads(body)) == expected, query
            assert (await get(a, "/live/x.flv", PUBLIC, bearer))[0] == (404 if "play" in query else 403), query
