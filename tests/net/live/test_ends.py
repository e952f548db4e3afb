from pathlib import Path
from time import monotonic

from mesh.leadership.question import AskEnd, EndAnswer, EndsQuestion
from mesh.media.frame import Kind
from mesh.stream.end import End
from tests.net.asynctest import asynctest, until
from tests.net.nodes import HEADERS, Player, Poster, gop, meshed


@asynctest
async def test_all_nodes_that_hold_a_stream_say_where_it_ends_and_others_are_not_heard(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as (a, b, c):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0), expect=True)
        await until(lambda: b.gossip.tables.leader("live/x"))
        player = await Player.begin(b, "/live/x.flv?redirect=0")
        await player.tags(8)
        await until(lambda: c.gossip.tables.replicas("live/x"))
        ends: dict[str, End] = {}
        asked = {a.gossip.id, b.gossip.id}
        c.streams._ends.ask("live/x", EndsQuestion(asked, asked, monotonic() + 60), ends.__setitem__)
        await until(lambda: ends.keys() == asked)
        for end in ends.values():
            assert (end.epoch, end.last[Kind.VIDEO], end.cts) == (1, 160, 0) and end.age_ms >= 0


@asynctest
async def test_an_end_that_makes_no_sense_is_ignored_and_only_the_rival_is_to_step_down(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as (a, b, c):
        asked: dict[str, bool] = {}

        def says(node, *last: tuple[int, int]) -> None:
            async def answer(_: str, question: AskEnd) -> EndAnswer:
                asked[node.gossip.id] = question.rival == node.gossip.id
                return EndAnswer(1, last, 0, 0)

            node.gossip.questions.answer(AskEnd, answer)

        says(a, (8, 7))
        says(b, (8, -1))
        ends: dict[str, End] = {}
        question = EndsQuestion({a.gossip.id, b.gossip.id}, (), monotonic() + 60, rival=b.gossip.id)
        c.streams._ends.ask("live/x", question, ends.__setitem__)
        await until(lambda: len(asked) == 2 and ends)
        assert ends == {a.gossip.id: End(1, {8: 7}, 0, 0)} and asked == {a.gossip.id: False, b.gossip.id: True}
