import asyncio
from pathlib import Path

import pytest

from mesh.control.holdings import Holding
from mesh.gossip.member import Status
from mesh.net.admin.holdings import HoldingsQuery
from tests.net.asynctest import asynctest
from tests.net.nodes import meshed
from tests.net.office import Office

pytestmark = pytest.mark.usefixtures("patient_questions")


def holdings(office: Office, id: str, *held: Holding) -> HoldingsQuery:
    """The holdings of a node that holds these."""
    (desk,) = office.open(id)
    return HoldingsQuery(desk.questions, lambda key: [row for row in held if key in ("", row.stream)])


@asynctest
async def test_every_node_says_what_it_holds() -> None:
    office = Office(Status.ALIVE, Status.DRAINING, Status.ALIVE, Status.UNREACHABLE)
    ours = holdings(office, "a", Holding("live/x", 3, 1))
    holdings(office, "b", Holding("live/x", 2, 5), *[Holding(f"live/{n}", n, 0) for n in range(400)])
    holdings(office, "c")
    for key, rows in (("", 400 + 1), ("live/x", 1), ("live/z", 0)):
        found = await ours.ask(key)
        assert set(found.given) == {"a", "b", "c"} and found.missing == {"d"}
        assert len(found.given["b"]) == rows and found.given["c"] == {}
    assert (await ours.ask("live/x")).given["b"]["live/x"] == Holding("live/x", 2, 5)


@asynctest
async def test_many_may_ask_at_once(tmp_path: Path) -> None:
    async with meshed(tmp_path, "a", "b", "c") as mesh:
        queries = [HoldingsQuery(node.gossip.questions, node.streams.holdings) for node in mesh]
        found = await asyncio.gather(*[holdings.ask() for holdings in queries * 10])
        assert all(not holdings.missing and len(holdings.given) == 3 for holdings in found)
