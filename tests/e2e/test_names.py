"""Streams have names in people's own languages."""

from urllib.parse import quote

from tools.testbed import synthetic
from tools.testbed.cluster import Cluster, wait_until
from tools.testbed.player import playing
from tools.testbed.programs import program
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

NAME = "live/Haustüre 2"


@asynctest
async def test_a_stream_is_published_and_played_under_a_name_with_umlauts_and_spaces(shared: Cluster):
    a, b = shared["a"], shared["b"]
    escaped = quote(NAME)
    async with publishing(f"{a.rtmp}/{NAME}", synthetic.stream(60)):
        wait_until(lambda: b.stream(NAME), "b knows the stream")
        urls = f"{b.http}/{escaped}.flv", f"{b.ws}/{escaped}.flv", f"{b.rtmp}/{NAME}", f"{b.rtmp}/{escaped}"
        async with playing(*urls) as players:
            for player in players:
                await player.has(50)
            assert escaped in players[0].hops[-1]
        assert b.json(f"/api/v1/streams/{escaped}")["leader"] == "a"
        typed = f"{b.http}/{NAME.replace(' ', '%20')}.flv?redirect=0"  # many players send what people type
        async with program("curl", "-sS", "--include", "--no-buffer", typed) as curl:
            said = await curl.stdout.readline()
        assert said.startswith(b"HTTP/1.1 200 "), said
