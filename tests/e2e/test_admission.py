"""What many clients notice when their backend dies, the certificate changes, and their token expires."""

import asyncio
import json
import ssl
import sys
import time
from contextlib import AsyncExitStack
from itertools import pairwise
from pathlib import Path

import aiohttp
import pytest

from tests.net.admin.test_tokens import secret
from tools.bench import stage
from tools.bench.load.process import cost
from tools.testbed.certificate import certify
from tools.testbed.cluster import Cluster, eventually
from tools.testbed.flv import Reader
from tools.testbed.ports import free_ports
from tools.testbed.tasks import asynctest, running

PLAYERS, PUBLISHERS, STEP_MS, PHASE_S = 300, 20, 100, 8
BACKEND = """
import sys
from aiohttp import web

async def allow(request):
    return web.Response(text="0")

app = web.Application()
app.router.add_post("/", allow)
web.run_app(app, host="127.0.0.1", port=int(sys.argv[1]), print=lambda _: print("listening", flush=True))
"""


@pytest.mark.soak
@asynctest
async def test_connected_clients_lose_no_frame(tmp_path: Path) -> None:
    port, https = free_ports(), free_ports()
    settings = {f"hooks__{hook}": f"http://127.0.0.1:{port}/" for hook in ("publish", "play", "events")}
    settings |= certify(tmp_path) | {"https__listen": f"127.0.0.1:{https}", "rtmps__listen": "127.0.0.1:0"}
    pictures: list[list[tuple[float, int]]] = [[] for _ in range(PLAYERS)]
    """For each player, the arrival and the timestamp of each picture."""
    async with AsyncExitStack() as stack:

        def start_backend():
            process = stack.enter_context(stage.running(sys.executable, "-c", BACKEND, str(port)))
            assert process.stdout.readline()
            return process

        def get(number: int):
            return client.get(f"https://127.0.0.1:{https}/live/{number % PUBLISHERS}.flv?token={made['token']}")

        async def play(number: int) -> None:
            reader = Reader()
            async with get(number) as response:
                async for data in response.content.iter_any():
                    pictures[number] += [(time.monotonic(), it.timestamp) for it in reader.feed(data)]

        async def phase(name: str, status: int) -> None:
            began, before = time.monotonic(), cost(a.pid).cpu_s
            async with get(0) as response:
                assert response.status == status
                answer_ms = 1000 * (time.monotonic() - began)
            await asyncio.sleep(PHASE_S)
            share = (cost(a.pid).cpu_s - before) / (time.monotonic() - began)
            assert all(seen[-1][0] > began + PHASE_S / 2 for seen in pictures), "all still play"
            gap = max(two - one for seen in pictures for (one, _), (two, _) in pairwise(seen) if one > began)
            print(f"| {name} | {1000 * gap:.0f} ms | {100 * share:.0f} % | {status} after {answer_ms:.0f} ms |")

        backend = start_backend()
        (a,) = stack.enter_context(Cluster(tmp_path, mesh__secret_file=secret(tmp_path), **settings)).start("a")
        camera = "--kbps", 500, "--fps", 1000 // STEP_MS, "--no-sound"
        stack.enter_context(stage.publishing(f"{a.rtmp}/live/{{n}}", "-n", PUBLISHERS, *camera))
        stage.live(a, PUBLISHERS)
        made = json.loads(a.post(f"/api/v1/tokens?action=play&stream=*&duration_s={6 * PHASE_S}")[1])
        connector = aiohttp.TCPConnector(ssl=False, limit=0)
        client = await stack.enter_async_context(aiohttp.ClientSession(connector=connector))
        for number in range(PLAYERS):
            await stack.enter_async_context(running(play(number)))
        await eventually(lambda: all(pictures), "all play")
        await phase("nothing happens", 200)
        backend.kill()
        await phase("the backend is killed", 503)
        await asyncio.to_thread(start_backend)
        await phase("the backend is back", 200)
        certify(tmp_path)
        await phase("the certificate is replaced", 200)
        assert ssl.get_server_certificate(("127.0.0.1", https)) == (tmp_path / "cert.pem").read_text()
        await asyncio.sleep(made["expires"] + 6 - time.time())
        await phase("the token of all players has expired", 403)
    assert {two - one for seen in pictures for (_, one), (_, two) in pairwise(seen[1:])} == {STEP_MS}
