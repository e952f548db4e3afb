import asyncio
from itertools import pairwise
from pathlib import Path
from unittest import mock

import pytest

from mesh.balance.request import Action
from mesh.control.sessions import Selection
from mesh.errors import MediaError, NoRoom, StreamError
from mesh.media import flv
from mesh.media.frame import AUDIO
from mesh.media.framer import Coded
from mesh.net.live.streams import STREAM_BYTES
from mesh.net.sessions.session import Session
from tests.net.asynctest import asynctest, until
from tests.net.nodes import AAC_HEADER, HEADERS, Player, Poster, gop, meshed, session, sound, written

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


@asynctest
async def test_no_protocol_can_publish_under_a_name_that_urls_cannot_have(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        with pytest.raises(StreamError, match="has the character '<'"):
            await a.streams.publishing(session("live/x<b>", Action.PUBLISH))


@asynctest
async def test_a_kick_ends_the_session_with_its_reason_even_if_the_protocol_does_nothing(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        reasons = []
        a.sessions.observe(lambda milestone, session, detail: reasons.append(detail))
        ingest = await a.streams.publishing(session(KEY, Action.PUBLISH))
        a.sessions.kick(Selection(stream=KEY))
        ingest.write_tags(gop(0))
        assert ([*a.sessions], reasons[-1], ingest.publication.leader.frames) == ([], "disconnected by an operator", 0)


@asynctest
async def test_a_publisher_that_leaves_before_it_is_told_to_continue_leaves_no_session(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        with mock.patch("aiohttp.http_writer.StreamWriter.drain", lambda _: asyncio.Event().wait()):  # a full socket
            poster = await Poster.begin(a, f"/{KEY}", expect=True)
            poster.abort()
            await until(lambda: not [*a.sessions])
        assert not a.quotas.hits


@asynctest
async def test_a_publisher_whose_demuxer_always_holds_as_much_is_not_taken_for_slow(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", limits__message_s="1.5") as (a,):
        poster, tags = await Poster.begin(a, f"/{KEY}"), [flv.encode(sound(n)) for n in range(10, 99)]
        poster.send_chunk(tags[0][:5])
        for sent, (tag, following) in enumerate(pairwise(tags), 1):
            poster.send_chunk(tag[5:] + following[:5])
            await written(a, KEY, sent)
            a.quotas.memory._sweep()
            for allocation in a.quotas.memory._allocations:
                allocation.moved_at -= 0.1  # as if so much time had passed
        assert not a.quotas.hits


@asynctest
async def test_the_node_goes_on_between_the_pieces_of_a_body_that_is_costly_to_parse(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a") as (a,):
        counts, tags = set(), [sound(n) for n in range(2000)]
        with mock.patch.multiple("mesh.net.clients.http", TURN_S=0, PIECE=1000):
            poster = await Poster.begin(a, f"/{KEY}", expect=True)
            poster.feed(*tags)
            while (frames := a.streams.get(KEY).publication.leader.frames) < len(tags):
                counts.add(frames)
                await asyncio.sleep(0)
        assert len(counts) > 20


@asynctest
async def test_publishers_that_fail_one_after_the_other_without_a_frame_leave_no_stalled_stream(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", stream__end_s="0.5", stream__hold_s="600") as (a,):
        for _ in range(3):
            (await a.streams.publishing(session(KEY, Action.PUBLISH))).close("it sent garbage")
        assert [lead.state for lead in a.gossip.tables.leads(KEY)] == ["ended"]
        await until(lambda: not len(a.streams))
