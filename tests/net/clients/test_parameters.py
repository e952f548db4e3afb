import json
from pathlib import Path

from tests.net.asynctest import asynctest
from tests.net.nodes import Client, get, http, meshed, order


@asynctest
async def test_every_call_of_the_api_refuses_a_parameter_that_it_does_not_know(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        routes = [it for it in a.http.app.router.routes() if it.method in ("GET", "POST", "DELETE")]
        calls = [(it.method, it.resource.canonical) for it in routes if it.resource.canonical.startswith("/api/")]
        assert len(calls) > 12
        for method, path in calls:
            path = path.format(verb="drain", stream="live/x", node="a", id="1")
            status, answer = await order(a, f"{path}?steam=live/x", method=method)
            assert (status, answer["error"][:36]) == (400, "unknown parameter 'steam', expected "), path
        assert (await get(a, "/api/v1/nothing?x=1"))[0] == 404
        assert (await get(a, "/watch/live/x?utm_source=mail"))[0] == 200


@asynctest
async def test_no_parameter_is_ignored_because_it_is_repeated_or_in_a_body(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        status, _, body = await get(a, "/api/v1/sessions?stream=live/x&stream=live/y")
        assert (status, json.loads(body)["error"]) == (400, "parameter 'stream' is repeated, expected it once")
        headers = f"Authorization: Bearer {a.token.text}", "Content-Length: 6"
        client = await Client.ask(http(a), "DELETE /api/v1/sessions?stream=live/x", *headers)
        client.send(b"ban=60")
        assert await client.status() == 400
