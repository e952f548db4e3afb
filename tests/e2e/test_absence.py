"""A player of a missing stream is refused at once or after its wait, or is served if the stream starts in time."""

import pytest

from tools.testbed import http, synthetic
from tools.testbed.cluster import Cluster
from tools.testbed.compare import assert_faithful
from tools.testbed.player import playing, waiting
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

NOT_FOUND = {"http": 404, "ws": 404, "rtmp": "NetStream.Play.StreamNotFound"}


@pytest.mark.parametrize("scheme", NOT_FOUND)
@pytest.mark.parametrize("wait", ["", "?wait=0.5"])
@asynctest
async def test_a_stream_that_no_node_has_is_not_found(shared: Cluster, scheme, wait):
    suffix = "" if scheme == "rtmp" else ".flv"
    async with playing(f"{getattr(shared['b'], scheme)}/live/nothing{suffix}{wait}") as (player,):
        await player.over()
    assert player.status == NOT_FOUND[scheme]


@pytest.mark.parametrize("name", ["a", "b"])
@asynctest
async def test_a_stream_that_comes_while_players_wait_is_played_from_its_first_frame(shared: Cluster, name):
    node, key = shared[name], f"live/late-{name}"
    urls = [f"{node.http}/{key}.flv?wait=60", f"{node.rtmp}/{key}?wait=60", f"{node.ws}/{key}.flv?wait=60"]
    source = publishing(f"{shared['a'].rtmp}/{key}", synthetic.stream(2))
    async with waiting(shared, *urls) as players, source as publisher:
        await publisher.done()
        await assert_faithful(publisher, players)
        for player in players:
            assert player.frames[0].payload == publisher.sent[3].payload, f"{player.url} missed the first frame"


@pytest.mark.parametrize(
    "path", ["live/x.avi", "live/x.flv?wait=soon", "live", "live/..%2f..%2fetc.flv", "live/%00.flv"]
)
@asynctest
async def test_a_url_that_means_nothing_is_refused_in_one_line(shared: Cluster, path):
    reply = await http.get(f"{shared['a'].http}/{path}")
    assert reply.status in (400, 404)
    assert len((await reply.read()).splitlines()) == 1
    reply.close()
