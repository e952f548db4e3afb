import asyncio
import socket
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from random import Random
from time import monotonic
from unittest import mock

import msgpack
import zmq

from mesh import config
from mesh.config import Address
from mesh.control.cause import Cause
from mesh.errors import WireError
from mesh.gossip.message import Leave, Ping, Sender
from mesh.limits import MESSAGE_BYTES
from mesh.net import loop
from mesh.net.peers.security import Security
from mesh.net.peers.sockets import Socket
from mesh.net.peers.state import NodeState
from mesh.net.peers.transport import IDLE_S, MAX_DEALERS, MAX_LOOKUPS, OPTIONS, Transport
from mesh.wire import encode
from tests.net.asynctest import asynctest, until

SECRET, SECOND = "correct-horse-battery-staple", "Tr0ub4dor-and-three-more"
BOOT = "b" * 16
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x00" + b"NULL".ljust(20, b"\0") + bytes(32)
READY = b"\x04\x1c\x05READY\x0bSocket-Type\x00\x00\x00\x06ROUTER"
"""What a ROUTER without a secret says first, and then (ZMTP 3.0)."""


class End:
    """The transport of one node, and what came over them."""

    def __init__(self, directory: Path, secret: str) -> None:
        """`secret` may be several."""
        self.context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
        self.state = NodeState(config.load(None, [f"node.data_dir={directory}"], {})[0])
        self.security = Security(self.state, secret.split())
        self.received: list[tuple[object, Sender]] = []
        self.lost: list[Address] = []
        self.found: list[Address] = []
        self.me = Sender(self.state.id, BOOT)
        self.transport = Transport(
            self.context, self.security, self.me, self.receive, self.lost.append, self.found.extend, loop.Tasks().spawn
        )
        self.control, self.gossip = (Address("127.0.0.1", port) for port in self.transport.bind("127.0.0.1", 0, 0))

    def receive(self, message: object, sender: Sender) -> None:
        if message == Ping(666):
            raise WireError("ping of 666, expected better")
        self.received.append((message, sender))

    def raw(self, to: "End") -> Socket:
        """A DEALER that says what it likes."""
        dealer = Socket(self.context, zmq.DEALER, None, self.security.dialling())
        dealer.connect(f"tcp://{to.control}")
        return dealer

    def close(self) -> None:
        self.transport.close()
        self.context.destroy(linger=0)
        self.state.close()


@asynccontextmanager
async def two(directory: Path, secret: str = "", others: str | None = None) -> AsyncIterator[tuple[End, End]]:
    """Two that share a secret, or not."""
    ends = End(directory / "one", secret), End(directory / "other", secret if others is None else others)
    try:
        yield ends
    finally:
        for end in ends:
            end.close()


@asynctest
async def test_a_message_for_one_arrives_with_its_sender(tmp_path):
    async with two(tmp_path) as (one, other):
        assert one.transport.send(other.control, Ping(7), 0.0)
        await until(lambda: other.received)
        assert other.received == [(Ping(7), Sender(one.state.id, BOOT, "127.0.0.1"))]


@asynctest
async def test_a_message_for_all_arrives_at_those_who_subscribed_and_as_long_as_they_do(tmp_path):
    async with two(tmp_path) as (one, other):
        other.transport.subscribe(one.gossip)
        await until(lambda: one.transport.publish(Leave()) or other.received)
        assert other.received[0] == (Leave(), Sender(one.state.id, BOOT, "127.0.0.1"))
        other.transport.unsubscribe(one.gossip)
        await asyncio.sleep(0.05)
        other.received.clear()
        one.transport.publish(Leave())
        await asyncio.sleep(0.05)
        assert other.received == []


@asynctest
async def test_all_connections_can_be_made_anew_and_then_carry_as_before(tmp_path):
    async with two(tmp_path) as (one, other):
        one.transport.subscribe(other.gossip)
        for nonce in range(3):
            one.received.clear()
            other.received.clear()
            one.transport.send(other.control, Ping(nonce), 0.0)
            await until(lambda nonce=nonce: [message for message, _ in other.received] == [Ping(nonce)])
            while not one.received:
                other.transport.publish(Leave())
                await asyncio.sleep(0.02)
            one.transport.redial()


@asynctest
async def test_a_connection_can_be_closed_while_it_is_being_made_again(tmp_path):
    """After a cut of the network just that happens. If libzmq asks us about this connection, it aborts the process."""
    async with two(tmp_path) as (one, _):
        with socket.create_server(("127.0.0.1", 0)) as server:
            there = Address("127.0.0.1", server.getsockname()[1])
            one.transport.send(there, Ping(1), 0.0)
            first, _ = await asyncio.to_thread(server.accept)
            first.sendall(GREETING + READY)
            await until(lambda: there in one.transport._monitor._standing)
            first.close()
            second, _ = await asyncio.to_thread(server.accept)
            one.transport.renew([there])
            second.settimeout(0.1)
            for said in (b"", GREETING):  # libzmq's thread goes on while ours waits here
                with suppress(OSError):
                    second.sendall(said)
                    while second.recv(100):
                        pass
            second.close()
            assert one.transport.send(there, Ping(2), 0.0)


@asynctest
async def test_a_publisher_is_not_left_while_libzmq_connects_to_it_again(tmp_path):
    """With a secret libzmq asks about it, and would abort the process."""
    async with two(tmp_path, SECRET) as (one, _):
        there, again = Address("127.0.0.1", 1), Address("127.0.0.1", 2)
        with mock.patch.object(one.transport._sub, "disconnect") as disconnect:
            for address in (there, again):
                one.transport.subscribe(address)
            one.transport.unsubscribe(there)
            one.transport.redial()
            assert not disconnect.called
            one.transport._monitor._on_event(zmq.EVENT_CONNECT_RETRIED, 100, f"tcp://{there}")
            one.transport._monitor._on_event(zmq.EVENT_HANDSHAKE_SUCCEEDED, 0, f"tcp://{again}")
            assert disconnect.call_args_list == [mock.call(f"tcp://{address}") for address in (there, again)]


@asynctest
async def test_a_publisher_that_goes_away_is_noticed(tmp_path):
    async with two(tmp_path) as (one, other):
        other.transport.subscribe(one.gossip)
        await until(lambda: one.transport.publish(Leave()) or other.received)
        one.transport.close()
        await until(lambda: one.gossip in other.lost)


@asynctest
async def test_garbage_is_counted_said_once_and_breaks_nothing(tmp_path, caplog):
    async with two(tmp_path) as (one, other):
        random, raw = Random(5), one.raw(other)
        envelope = bytes.fromhex(one.state.id + BOOT)
        for frames in (
            [b""],
            [b"x"],
            [envelope],
            [envelope, encode(Leave())],
            [envelope + encode(Leave()), b""],
            [b"short" + encode(Leave())],
            [envelope + encode(Ping(666))],
            *([envelope + random.randbytes(random.randrange(60))] for _ in range(100)),
        ):
            raw.send(frames)
        raw.send([envelope + encode(Ping(7))])
        await until(lambda: other.received)
        assert [message for message, _ in other.received] == [Ping(7)]
        assert other.transport.rejected == {"127.0.0.1": 107}
        assert caplog.text.count("perhaps the first of many") == 1
        raw.close()


@asynctest
async def test_of_a_host_that_says_too_much_only_so_much_is_read(tmp_path, monkeypatch):
    monkeypatch.setattr("mesh.net.peers.transport.HEARD", (1 << 16, 1 << 17))
    async with two(tmp_path) as (one, other):
        began = monotonic()
        for _ in range(1000):
            one.transport.send(other.control, Ping(7), 0.0)
        await until(lambda: len(other.received) + other.transport.rejected.total() == 1000)
        took = monotonic() - began
        assert len(other.received) <= 1.1 * ((1 << 17) + took * (1 << 16)) / (256 + 24)
        await asyncio.sleep(0.1)
        heard = len(other.received)
        one.transport.send(other.control, Ping(8), 0.0)
        await until(lambda: len(other.received) > heard)


@asynctest
async def test_a_message_that_is_too_long_does_not_arrive(tmp_path):
    async with two(tmp_path) as (one, other):
        raw = one.raw(other)
        envelope = bytes.fromhex(one.state.id + BOOT)
        raw.send([envelope + bytes(MESSAGE_BYTES + 1)])
        raw.send([envelope + bytes(OPTIONS[zmq.MAXMSGSIZE])])
        await until(lambda: other.transport.rejected)
        await asyncio.sleep(0.05)
        assert other.transport.rejected.total() == 1
        raw.close()


@asynctest
async def test_with_a_secret_nobody_speaks_in_anothers_name(tmp_path):
    async with two(tmp_path, SECRET) as (one, other):
        raw = one.raw(other)
        for id in (other.state.id, one.state.id):
            raw.send([bytes.fromhex(id + BOOT) + encode(Ping(7))])
        await until(lambda: other.received)
        assert other.received == [(Ping(7), Sender(one.state.id, BOOT, "127.0.0.1"))]
        assert other.transport.rejected.total() == 1
        raw.close()


@asynctest
async def test_what_is_idle_is_closed_and_opened_again_when_needed(tmp_path):
    async with two(tmp_path) as (one, other):
        for count, now in enumerate((0.0, IDLE_S - 1), 1):
            one.transport.send(other.control, Ping(1), now)
            await until(lambda count=count: len(other.received) == count)
        (first,) = one.transport._dealers.values()
        one.transport.close_idle(IDLE_S + 1)
        assert not first[0].zmq.closed
        one.transport.close_idle(2 * IDLE_S)
        assert first[0].zmq.closed
        one.transport.send(other.control, Ping(1), 2 * IDLE_S)
        await until(lambda: len(other.received) == 3)


@asynctest
async def test_only_so_many_connections_are_kept_and_the_one_used_last_is(tmp_path):
    async with two(tmp_path) as (one, other):
        for port in range(10_000, 10_000 + MAX_DEALERS + 3):
            assert one.transport.send(Address("127.0.0.1", port), Ping(1), now=port)
            assert one.transport.send(other.control, Ping(port), now=port)
        assert len(one.transport._dealers) == MAX_DEALERS and other.control in one.transport._dealers


@asynctest
async def test_a_goodbye_is_out_before_everything_is_closed(tmp_path):
    async with two(tmp_path) as (one, other):
        other.transport.subscribe(one.gossip)
        one.transport.send(other.control, Ping(1), 0.0)
        await until(lambda: one.transport.publish(Ping(2)) or len({message for message, _ in other.received}) == 2)
        one.transport.publish(Leave())
        one.transport.send(other.control, Leave(), 0.0)
        one.transport.close()
        await until(lambda: [message for message, _ in other.received].count(Leave()) == 2)


@asynctest
async def test_each_secret_is_tried_in_turn_at_every_dial(tmp_path):
    async with two(tmp_path, f"{SECRET} {SECOND}", SECOND) as (one, other):
        one.transport.subscribe(other.gossip)
        await until(lambda: one.transport.send(other.control, Ping(7), 0.0) and other.received)
        await until(lambda: other.transport.publish(Leave()) or one.received)
        assert one.transport._failures[other.control] == one.transport._failures[other.gossip] == 1
        assert one.transport.dialling(other.control) == one.security.dialling(1)
        assert one.security.problems.known == {}


@asynctest
async def test_who_shares_no_secret_is_named_once_and_dialled_only_when_there_is_something_to_say(tmp_path, caplog):
    async with two(tmp_path, SECRET, SECOND) as (one, other):
        for _ in range(6):
            one.transport.send(other.control, Ping(7), 0.0)
            await until(lambda: not one.transport._dealers)
        await asyncio.sleep(0.3)
        assert one.transport._failures == {other.control: 6}
        assert one.security.problems.known[str(other.control)].times == 5
        # A connection that has gone before its door looks is nobody's: the other side may take some more to name us.
        await until(lambda: one.transport.send(other.control, Ping(7), 0.0) and len(caplog.messages) == 2)
        assert other.received == []
        assert sorted(message.partition(" ")[0] for message in caplog.messages) == ["127.0.0.1", str(other.control)]


@asynctest
async def test_a_publisher_that_shares_no_secret_is_tried_more_and_more_seldom(tmp_path):
    async with two(tmp_path, SECRET, SECOND) as (one, other):
        began = time.monotonic()
        one.transport.subscribe(other.gossip)
        await until(lambda: one.transport._failures[other.gossip] >= 3)
        assert time.monotonic() - began > 0.59, "pauses of 0.2 and 0.4 s, by timers that count whole ms"
        one.transport.unsubscribe(other.gossip)
        failures = one.transport._failures[other.gossip]
        await asyncio.sleep(1.0)
        assert one.transport._failures[other.gossip] == failures


@asynctest
async def test_a_name_is_looked_up_before_anybody_is_dialled(tmp_path: Path) -> None:
    """libzmq would do so itself, and meanwhile neither send nor receive anything."""
    async with two(tmp_path) as (one, _):
        assert not one.transport.send(Address("localhost", 7400), Ping(1), 0.0)
        assert not one.transport.send(Address("localhost", 7400), Ping(1), 0.0)
        await until(lambda: Address("127.0.0.1", 7400) in one.found)
        assert not one.transport._dealers and not one.transport._lookups
        for number in range(3 * MAX_LOOKUPS):
            one.transport.send(Address(f"{number}.invalid", 7400), Ping(1), 0.0)
        assert len(one.transport._lookups) == MAX_LOOKUPS


@asynctest
async def test_what_cannot_be_dialled_keeps_nothing_else_from_being_said(tmp_path: Path) -> None:
    async with two(tmp_path) as (one, _):
        with mock.patch("mesh.net.peers.transport._endpoint", lambda address: "tcp://_x:1"):
            assert not one.transport.send(Address("127.0.0.1", 7400), Ping(1), 0.0)
            one.transport.subscribe(Address("127.0.0.1", 7401))


@asynctest
async def test_without_a_secret_nobody_is_dialled_at_a_public_address(tmp_path: Path) -> None:
    async with two(tmp_path) as (one, _), two(tmp_path / "encrypted", SECRET) as (encrypted, _):
        there = Address("8.8.8.8", 7400)
        assert (
            not one.transport.send(there, Ping(1), 0.0)
            and one.security.problems.known[there.host].cause is Cause.PUBLIC
        )
        assert encrypted.security.takes(there.host)


@asynctest
async def test_a_kind_of_message_from_a_newer_version_is_ignored_without_blame(tmp_path: Path) -> None:
    async with two(tmp_path) as (one, other):
        dealer, envelope = one.raw(other), bytes.fromhex(one.me.id + BOOT)
        for message in msgpack.packb([200, "news"]), encode(Ping(1)):
            dealer.send([envelope + message])
        await until(lambda: other.received)
        dealer.close()
        assert [message for message, _ in other.received] == [Ping(1)] and not other.transport.rejected
