import shutil
from pathlib import Path
from unittest import mock

import pytest

from mesh.control.events import EventLog
from mesh.net.admin import mirror
from mesh.net.admin.archive import Archive
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Poster, get, gop, meshed
from tools.testbed.redis import RedisServer


@pytest.mark.parametrize("left", ["disk", "redis", "both"])
@asynctest
async def test_traffic_and_events_are_there_once_after_a_restart(tmp_path: Path, left: str) -> None:
    with RedisServer(tmp_path) as redis, mock.patch.object(mirror, "PERIOD_S", 0.05):
        async with meshed(tmp_path, "a", redis__url=redis.url, redis__prefix="m") as mesh:
            (a,) = mesh
            await (await Poster.begin(a, "/live/x", *HEADERS, *gop(0))).end()
            a._archive.save()
            await until(lambda: "live/x" in str(redis.cli("hget", "m:history:a", "traffic")))
            await mesh.stop(a)
            if left == "redis":
                shutil.rmtree(tmp_path / "a")
            elif left == "disk":
                redis.cli("del", "m:history:a")
            a = await mesh.start("a")
            await until(lambda: redis.cli("xrange", "m:events", "-", "+").count("joined") == 2)
            assert b"live/x,70,0," in (await get(a, "/api/v1/traffic?by=stream&format=csv"))[2]
            assert (await get(a, "/api/v1/events?follow=0"))[2].count(b"event: published") == 1
            assert redis.cli("xrange", "m:events", "-", "+").count("published") == 1


@pytest.mark.parametrize("text", ["{", '{"events": 1}', '{"events": [{"id": "x"}]}', '{"events": [{"id": "1"}]}'])
def test_an_invalid_history_is_ignored_with_a_warning(tmp_path: Path, caplog, text: str) -> None:
    (tmp_path / "events.json").write_text(text)
    events = EventLog(lambda: 0)
    Archive(tmp_path, events=events).recall({"events": text})
    assert events.after((0, 0)) == [] and caplog.text.count("is ignored") == 2
