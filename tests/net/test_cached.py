import asyncio

from mesh.net.cached import CachedCall
from tests.net.asynctest import asynctest


@asynctest
async def test_an_answer_is_made_once_for_all_that_ask_meanwhile_and_soon_after() -> None:
    made: list[str] = []

    async def make() -> str:
        await asyncio.sleep(0)
        made.append("answer")
        return f"{made[0]} {len(made)}"

    shared = CachedCall(make, 0.5)
    assert {*await asyncio.gather(*[shared.get() for _ in range(20)])} == {"answer 1"}
    shared._fresh_until = 0.0
    assert await shared.get() == "answer 2"
