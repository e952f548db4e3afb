import asyncio
import os
import resource
from collections.abc import Iterator
from contextlib import closing, contextmanager
from itertools import count, permutations

import pytest

from mesh.config import Inboxes
from mesh.errors import ConfigError
from mesh.limits import MEDIA_BYTES
from mesh.net.peers import inbox
from mesh.net.peers.inbox import Inbox, open_inboxes
from tests.net.asynctest import asynctest, until


@contextmanager
def inboxes(workers: int) -> Iterator[Inboxes]:
    """The memory and the pipes of a host."""
    opened = open_inboxes(workers)
    try:
        yield opened
    finally:
        for descriptor in (opened.memory, *opened.readers, *opened.writers):
            os.close(descriptor)


def fill(sender: Inbox, worker: int) -> list[list[bytes]]:
    """Send the largest messages until the ring is full, and return them."""
    sent = []
    while sender.send(worker, parts := [b"%d" % len(sent), bytes(MEDIA_BYTES)]):
        sent.append(parts)
    sender.flush()
    return sent


@asynctest
async def test_each_worker_gets_its_own_messages_from_all_others() -> None:
    received = [[], [], []]
    with inboxes(3) as shared:
        ends = [Inbox(shared, me, received[me].append) for me in range(3)]
        for sender, receiver in permutations(range(3), 2):
            assert ends[sender].send(receiver, [b"from", b"%d" % sender])
        for end in ends:
            end.flush()
        await until(lambda: sum(map(len, received)) == 6)
        for end in ends:
            end.close()
    assert [sorted(int(parts[1]) for parts in messages) for messages in received] == [[1, 2], [0, 2], [0, 1]]


@pytest.mark.parametrize(("workers", "messages"), [(2, 31), (64, 3)])
@asynctest
async def test_a_worker_that_has_not_read_for_long_gets_all_that_was_accepted(workers: int, messages: int) -> None:
    received = []
    with inboxes(workers) as shared, closing(Inbox(shared, 0, print)) as sender:
        sent = fill(sender, 1)
        assert len(sent) == messages
        for _ in range(20_000):  # more notices than a pipe holds
            assert not sender.send(1, sent[0])
            sender.flush()
        with closing(Inbox(shared, 1, received.append)):
            await until(lambda: received == sent)
            assert sender.send(1, sent[0])


@asynctest
async def test_a_full_ring_is_read_although_its_notices_went_to_a_process_that_has_died() -> None:
    received = []
    with inboxes(2) as shared, closing(Inbox(shared, 0, print)) as sender:
        sent = fill(sender, 1)
        os.read(shared.readers[1], 100)
        with closing(Inbox(shared, 1, received.append)):
            assert not fill(sender, 1)
            await until(lambda: received == sent)


@asynctest
async def test_a_sender_that_starts_again_continues_after_the_messages_of_its_predecessor() -> None:
    received = []
    with inboxes(2) as shared, closing(Inbox(shared, 1, received.append)):
        with closing(Inbox(shared, 0, print)) as dying:
            dying.send(1, [b"before"])
        with closing(Inbox(shared, 0, print)) as sender:
            sender.send(1, [b"after"])
            sender.flush()
            await until(lambda: len(received) == 2)
    assert received == [[b"before"], [b"after"]]


@asynctest
async def test_senders_take_turns_and_the_event_loop_runs_in_between(monkeypatch: pytest.MonkeyPatch) -> None:
    clock, received = count(step=0.4 * inbox.TURN_S), []
    monkeypatch.setattr(inbox, "monotonic", lambda: next(clock))  # two messages in each turn
    with inboxes(3) as shared, closing(Inbox(shared, 2, received.extend)) as receiver:
        for me, message in enumerate((b"a", b"b")):
            with closing(Inbox(shared, me, print)) as sender:
                for _ in range(2):
                    sender.send(2, [message])
                sender.flush()
        asyncio.get_running_loop().call_soon(received.append, b"-")
        receiver.drain()
        await until(lambda: len(received) == 5)
    assert b"".join(received) == b"ab-ab"


def test_a_limit_of_the_system_is_an_error_that_names_the_setting() -> None:
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 30, limits[1]))
    try:
        with pytest.raises(ConfigError, match=r"node\.workers: cannot open shared memory.*too large"):
            open_inboxes(64)
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
