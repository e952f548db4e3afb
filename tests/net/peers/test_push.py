import asyncio
import socket
from collections.abc import Awaitable, Callable
from time import monotonic

import pytest
import zmq

from mesh.limits import BUNDLE_BYTES, HEADERS, MEDIA_BYTES, STREAM_KEY
from mesh.media.frame import Frame
from mesh.net.peers import push
from mesh.net.peers.accounting import ByteAccounting
from mesh.net.peers.push import Pushes
from mesh.net.peers.security import Options
from mesh.relay.feed import MAX_FRAMES
from mesh.relay.message import Bundle, Media, Run
from mesh.relay.parts import media_from_parts
from mesh.wire import decode_as
from tests.net.asynctest import until


class Follower:
    """A PULL, and what it is to an upstream."""

    def __init__(self) -> None:
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.pull = self.context.socket(zmq.PULL)
        self.pull.bind("tcp://127.0.0.1:*")
        self.endpoint: str | None = self.pull.get_string(zmq.LAST_ENDPOINT)
        self.has_link = True
        self.options: Options = {}
        self.pushes = Pushes(
            self.context,
            ByteAccounting(False, lambda host, cause: None),
            lambda peer: self.endpoint,
            lambda peer: self.options,
            lambda peer: self.has_link,
        )

    async def sent(self, payload: bytes) -> bytes:
        """What arrives of a message that is tried until it is taken."""
        await until(lambda: self.pushes.send("f", piece(payload), len(payload)))
        self.pushes.flush()
        (media,) = await self.received()
        return media.body

    async def received(self) -> list[Media]:
        """The messages in the next bundle."""
        (data,) = await asyncio.to_thread(self.pull.recv_multipart)
        assert len(data) <= BUNDLE_BYTES
        return decode_as(Bundle, data, "Bundle").media


def piece(payload: bytes) -> Media:
    return Media("live/x", 1, 0, 0, payload, 1)


def joined(test: Callable[[Follower], Awaitable[None]]) -> None:
    """Run a coroutine with a follower."""

    async def run() -> None:
        follower = Follower()
        try:
            await asyncio.wait_for(test(follower), 60)
        finally:
            follower.pushes.close()
            assert len(follower.pushes) == 0
            follower.context.destroy(linger=0)

    asyncio.run(run())


def test_messages_wait_for_each_other_until_a_bundle_is_full() -> None:
    async def test(follower: Follower) -> None:
        await follower.sent(b"")
        messages = [piece(bytes([number]) * 60_000) for number in range(6)]
        assert all(follower.pushes.send("f", media, 60_000) for media in messages)
        assert await follower.received() == messages[:4]
        follower.pushes.flush()
        assert await follower.received() == messages[4:]

    joined(test)


def test_the_largest_messages_fit_into_bundles() -> None:
    async def test(follower: Follower) -> None:
        await follower.sent(b"")
        most, count = (1 << 63) - 1, MAX_FRAMES + HEADERS
        frames = [Frame(most, 9, most, -(1 << 31), True, True, bytes(MEDIA_BYTES // count))] * count
        run = Run(most, most, ((1 << 31, "f" * 32),) * count, HEADERS, frames)
        media = Media("x" * STREAM_KEY, most, most, most, run)
        assert follower.pushes.send("f", media, MEDIA_BYTES) and follower.pushes.send("f", media, MEDIA_BYTES)
        assert await follower.received() == [media]

    joined(test)


def test_a_follower_of_the_last_release_gets_each_message_at_once_in_parts() -> None:
    async def test(follower: Follower) -> None:
        await until(lambda: follower.pushes.send("f", piece(b"x"), 1, bundled=False))
        assert media_from_parts(await asyncio.to_thread(follower.pull.recv_multipart)) == piece(b"x")

    joined(test)


def test_nothing_is_taken_while_nobody_listens() -> None:
    async def test(follower: Follower) -> None:
        with socket.socket() as deaf:
            deaf.bind(("127.0.0.1", 0))
            follower.endpoint = f"tcp://127.0.0.1:{deaf.getsockname()[1]}"
            for _ in range(100):
                assert not follower.pushes.send("f", piece(b"stale"), 5)
        follower.pull.bind(follower.endpoint)
        assert await follower.sent(b"fresh") == b"fresh"
        assert not follower.pull.poll(10)

    joined(test)


@pytest.mark.parametrize("endpoint", [None, "tcp://", "nonsense"])
def test_a_follower_without_an_endpoint_takes_nothing(endpoint: str | None) -> None:
    async def test(follower: Follower) -> None:
        follower.endpoint = endpoint
        assert not follower.pushes.send("f", piece(b""), 0)
        assert len(follower.pushes) == 0

    joined(test)


def test_a_follower_that_moved_is_connected_anew() -> None:
    async def test(follower: Follower) -> None:
        await follower.sent(b"")
        follower.pushes.check("f")
        assert len(follower.pushes) == 1
        follower.endpoint = "tcp://127.0.0.1:1"
        follower.pushes.check("f")
        assert len(follower.pushes) == 0

    joined(test)


def test_a_follower_that_moved_is_found_when_the_old_place_takes_nothing() -> None:
    async def test(follower: Follower) -> None:
        there, follower.endpoint = follower.endpoint, "tcp://127.0.0.1:1"
        assert not follower.pushes.send("f", piece(b"x"), 1)
        follower.endpoint = there
        assert await follower.sent(b"x") == b"x"

    joined(test)


def test_a_follower_that_asks_for_another_key_is_connected_anew() -> None:
    async def test(follower: Follower) -> None:
        await follower.sent(b"")
        follower.options = {zmq.ZAP_DOMAIN: b"mesh"}
        follower.pushes.check("f")
        assert len(follower.pushes) == 0
        assert await follower.sent(b"x") == b"x"
        follower.pushes.check("f")
        assert len(follower.pushes) == 1

    joined(test)


def test_a_connection_is_closed_some_time_after_its_last_link(monkeypatch: pytest.MonkeyPatch) -> None:
    async def test(follower: Follower) -> None:
        await follower.sent(b"")
        follower.pushes.tidy()
        await asyncio.sleep(0.1)
        assert len(follower.pushes) == 1
        began = monotonic()
        follower.has_link = False
        await until(lambda: len(follower.pushes) == 0)
        assert monotonic() - began >= push.IDLE_S

    monkeypatch.setattr(push, "IDLE_S", 0.03)
    monkeypatch.setattr(push, "TIDY_S", 0.005)
    joined(test)
