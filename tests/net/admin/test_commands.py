from functools import partial
from pathlib import Path

import pytest

from mesh.access.command import Signer
from mesh.control.command import CommandResult, NodeCommand, Verb
from mesh.gossip.member import Status
from mesh.node import Node
from tests.net.asynctest import asynctest, until
from tests.net.nodes import ADMIN, HEADERS, Poster, get, gop, meshed, order


def status(observer: Node, node: Node) -> Status:
    return observer.gossip.tables.members[node.gossip.id].status


@asynctest
async def test_any_node_passes_an_order_on(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c", auth__admin=ADMIN) as (a, b, c):
        for asked in (a, b):
            assert await order(asked, "/api/v1/nodes/b/drain") == (200, {"node": "b", "order": "drain"})
            await until(lambda: status(c, b) is Status.DRAINING)
            assert (await get(b, "/readyz"))[::2] == (503, b"draining\n")
            assert await order(asked, "/api/v1/nodes/b/undrain") == (200, {"node": "b", "order": "undrain"})
            await until(lambda: status(c, b) is Status.ALIVE)
            assert (await get(b, "/readyz"))[0] == 200


@pytest.mark.parametrize(("standbys", "switched"), [("ab", "a"), ("b", "b")])
@asynctest
async def test_of_the_workers_of_a_host_only_one_takes_over(tmp_path: Path, standbys: str, switched: str) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, b):
        done, tables = [], a.gossip.tables

        async def take_over(name: str, sender: str, command: NodeCommand) -> CommandResult:
            if name not in standbys:
                return CommandResult(404, "no standby")
            done.append(name)
            return CommandResult(200, "")

        for name, node in ("a", a), ("b", b):
            node.gossip.questions.answer(NodeCommand, partial(take_over, name))
        tables.by_name = lambda name: [tables.members[node.gossip.id] for node in (a, b)]
        assert (await order(a, "/api/v1/streams/live/x/switch?node=host"))[0] == 200
        assert done == [switched]


REFUSED = {
    "/api/v1/nodes/x/drain": (404, "no node 'x'"),
    "/api/v1/streams/live/x/switch": (400, "node is missing"),
    "/api/v1/streams/live/x/switch?node=b": (404, "b has no standby publisher of live/x"),
    "/api/v1/streams/live/x/switch?node=a": (404, "a has no standby publisher of live/x"),
    "/api/v1/streams/x/switch?node=a": (400, None),
    "/api/v1/nodes/b/dance": (404, "POST /api/v1/nodes/b/dance: no such call"),
}


@asynctest
async def test_what_cannot_be_done_is_refused_with_the_reason(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, _):
        for target, (expected, words) in REFUSED.items():
            code, body = await order(a, target)
            assert code == expected and words in (body["error"], None), (target, code, body)


@asynctest
async def test_the_control_port_alone_gives_no_orders(tmp_path: Path) -> None:
    """Without a secret any private host can speak there, in any node's name."""
    async with meshed(tmp_path, "a", "b") as (a, b):
        await Poster.begin(a, "/live/x", *HEADERS, *gop(0))
        await until(lambda: b.gossip.tables.leader("live/x"))
        for target in ("nodes/b/drain", "streams/live/y/switch?node=b", "streams/live/x/preload?node=b"):
            code, body = await order(a, f"/api/v1/{target}")
            assert code == 403 and "meshctl keygen" in body["error"], body
        assert status(b, b) is Status.ALIVE and not b.replicator.pinned


@asynctest
async def test_an_order_that_another_node_has_not_signed_is_refused(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, b):
        a._drain._commands._signer = Signer([], "another token than there")
        code, body = await order(a, "/api/v1/nodes/b/drain")
        assert code == 403 and body["error"].startswith("b refuses: the token is signed with a key")
        assert status(b, b) is Status.ALIVE


async def nothing(sender: str, order: NodeCommand) -> None:
    return None


@asynctest
async def test_a_node_that_does_not_answer_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mesh.net.admin.commands.ANSWER_S", 0.1)
    async with meshed(tmp_path, "a", "b") as (a, b):
        b.gossip.questions.answer(NodeCommand, nothing)
        assert await order(a, "/api/v1/nodes/b/drain") == (504, {"error": "b does not answer", "code": "no_answer"})


@asynctest
async def test_an_order_of_a_newer_version_is_refused_for_its_verb_or_its_argument(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", auth__admin=ADMIN) as (a, b):
        obeyed = await a._drain._commands.send(b.gossip.id, "explode")  # type: ignore[arg-type]
        assert (obeyed.status, obeyed.problem) == (400, "unknown command 'explode'")
        obeyed = await a._drain._commands.send(b.gossip.id, Verb.PRELOAD, "long live/x")
        assert (obeyed.status, obeyed.problem) == (400, "a preload for 'long' seconds, expected a number up to 99999")
