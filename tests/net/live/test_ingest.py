from pathlib import Path

import pytest

from mesh.balance.request import Action
from mesh.errors import MediaError, NoRoom
from mesh.media.frame import AUDIO
from mesh.media.framer import Coded
from mesh.net.live.streams import STREAM_BYTES
from mesh.net.sessions.session import Session
from tests.net.asynctest import asynctest, until
from tests.net.nodes import AAC_HEADER, HEADERS, Player, gop, meshed, session, sound

KEY = "live/x"


@asynctest
async def test_the_node_publishes_samples_for_itself_whatever_the_rules_for_clients_say(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", hooks__publish="http://127.0.0.1:9/nothing") as (a, b):
        with pytest.raises(NoRoom, match="backend"):
            await a.streams.publishing(session(KEY, Action.PUBLISH))
        with await a.streams.publishing(Session.of_job("source", KEY, Action.PUBLISH, pytest.fail)) as ingest:
            ingest.write(Coded(AUDIO, "aac", 40 * n, 0, b"sound %d" % n, AAC_HEADER.payload[2:]) for n in range(100))
            await (await Player.begin(b, f"/{KEY}.flv?wait=5&redirect=0")).sees(AAC_HEADER, sound(99))
            assert [(it.protocol, it.bytes > 0) for it in a.sessions] == [("source", True)]
        assert [*a.sessions] == []


@pytest.mark.parametrize(
    ("frames", "fails", "waits"), [(True, False, False), (True, True, True), (False, True, False)], ids=str
)
@asynctest
async def test_a_stream_waits_only_for_a_publisher_that_was_lost_and_had_sent_frames(
    tmp_path: Path, frames: bool, fails: bool, waits: bool
) -> None:
    async with meshed(tmp_path, "a", stream__end_s="0", stream__hold_s="600") as (a,):
        for key, lost, tags in (KEY, fails, [*HEADERS, *gop(0)] * frames), ("live/later", False, gop(0)):
            try:
                with await a.streams.publishing(session(key, Action.PUBLISH)) as ingest:
                    ingest.write_tags([*tags, *[(AUDIO, 0, b"\xaf")] * lost])
                assert not lost
            except MediaError:
                assert lost
        await until(lambda: not a.streams.get("live/later") and bool(a.streams.get(KEY)) == waits)
        await until(lambda: a.catalog.budget.used // STREAM_BYTES == waits)
