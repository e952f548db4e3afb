"""The floor of HLS: a bare aiohttp server that answers with files from memory, and does nothing else.

Run as `python -m tools.bench.opponents.plain PORT FILE...`: the first file is at `/0`, the next at `/1`.
"""

import asyncio
import sys
from pathlib import Path

import uvloop
from aiohttp import web


async def serve(port: int, *files: str) -> None:
    """Answer requests until terminated."""
    bodies = [Path(file).read_bytes() for file in files]  # noqa: ASYNC240 - there are no requests yet

    async def answer(request: web.Request) -> web.Response:
        return web.Response(body=bodies[int(request.match_info["number"])])

    site = web.Application()
    site.add_routes([web.get("/{number}", answer)])
    runner = web.AppRunner(site, access_log=None)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port).start()
    print("listening", flush=True)
    await asyncio.Event().wait()


if __name__ == "__main__":
    uvloop.run(serve(int(sys.argv[1]), *sys.argv[2:]))
