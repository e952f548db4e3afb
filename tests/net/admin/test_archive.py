import json
import os
import shutil
from pathlib import Path
from unittest import mock

import pytest

from mesh.control import runtime
from mesh.control.events import EventLog
from mesh.net.admin import mirror
from mesh.net.admin.archive import Archive
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Poster, get, gop, http, meshed
from tools.testbed.redis import RedisServer


@pytest.mark.parametrize("left", ["disk", "redis", "both"])
@asynctest
async def test_traffic_and_events_are_there_once_after_a_restart(tmp_path: Path, left: str) -> None:
    with RedisServer(tmp_path) as redis, mock.patch.object(mirror, "PERIOD_S", 0.05):
        async with meshed(tmp_path, "a", redis__url=redis.url, redis__prefix="m") as mesh:
            (a,) = mesh
            await (await Poster.begin(a, "/live/x", *HEADERS, *gop(0))).end()
            await a.archive.save()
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
@asynctest
async def test_an_invalid_history_is_ignored_with_a_warning(tmp_path: Path, caplog, text: str) -> None:
    (tmp_path / "events.json").write_text(text)
    events = EventLog(lambda: 0)
    await Archive(tmp_path, events=events).recall({"events": text})
    assert events.after((0, 0)) == [] and caplog.text.count("is ignored") == 2


EVENT = {"id": "1", "event": "joined", "time": "", "node": "a"}
CONTENTS = {
    "no text": b"\xff\0",
    "deep": b'{"other":' + b"[" * 100_000,
    "far": {"events": [EVENT | {"id": "9" * 15}], "incarnation": 1 << 64, "total": [[1 << 64, "", "", "", 0, 0, 0, 0]]},
    "infinite": {"events": [EVENT | {"epoch": float("nan")}], "total": [[0, "", "", "", float("inf"), 0, 0, 0]]},
    "other types": {"events": [EVENT | {"event": []}], "peers": [7], "total": [[0, [], "", "", 0, 0, 0, 0]]},
    "half a letter": {"events": [EVENT | {"event": "\ud800"}], "total": [[0, "\ud800", "", "", 1, 0, 0, 0]]},
}


@pytest.mark.parametrize("content", CONTENTS.values(), ids=CONTENTS)
@asynctest
async def test_a_node_works_whatever_its_files_contain(tmp_path: Path, content: bytes | dict[str, object]) -> None:
    (tmp_path / "a").mkdir()
    for name in "key", "lock", "admin", "memory.json", "events.json", "traffic.json":
        (tmp_path / "a" / name).write_bytes(content if isinstance(content, bytes) else json.dumps(content).encode())
    async with meshed(tmp_path, "a") as (a,):
        assert (await get(a, "/api/v1/events?follow=0"))[2].count(b"event: ") == 1
        assert json.loads((await get(a, "/api/v1/traffic?span=total&by=stream"))[2])["rows"] == []


@asynctest
async def test_a_node_starts_on_a_full_disk_and_meshctl_finds_its_token(tmp_path: Path, caplog) -> None:
    (tmp_path / "a" / "admin.new").mkdir(parents=True)
    for name in "key", "memory", "events", "traffic":
        (tmp_path / "a" / f"{name}.new").symlink_to("/dev/full")
    async with meshed(tmp_path, "a") as (a,):
        assert runtime.find(http(a), os.environ, os.geteuid() == 0).read_text() == a.token.text
    assert "key: No space left on device" in caplog.text
