import asyncio
import logging
from time import monotonic
from unittest import mock

import pytest
import uvloop
import zmq

from mesh.config import Address
from mesh.control.holdings import AskHoldings
from mesh.errors import ConfigError
from mesh.gossip.dialer import GIVE_UP_S
from mesh.gossip.event import LeadChanged, MemberChanged, Reconnect, Superseded
from mesh.gossip.member import Lead, LeadState, Load, Replica
from mesh.gossip.message import Ping
from mesh.net.listen import listen, port_of
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.state import NodeState
from tests.net.asynctest import asynctest, until
from tests.net.meeting import heard, meeting, settings, status
from tests.net.nodes import publish, withdraw


@asynctest
async def test_three_nodes_meet_through_one_seed_and_hold_the_same(tmp_path):
    async with meeting(tmp_path) as place:
        gossips = await place.three()
        assert all(gossip.joined.is_set() for gossip in gossips)
        await until(lambda: len({gossip.membership.digest() for gossip in gossips}) == 1)
        for gossip in gossips:
            assert {member.name for member in gossip.tables.members.values()} == {"a", "b", "c"}


@asynctest
async def test_a_claim_is_seen_by_the_others(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, c = await place.three()
        events = heard(b, LeadChanged)
        publish(a, Lead(a.id, "live/x", 1, LeadState.CLAIM))
        await until(lambda: b.tables.leads("live/x") and c.tables.leads("live/x"))
        assert events == [LeadChanged("live/x")]
        publish(b, Replica(b.id, "live/x", 1, a.id, (a.id,)))
        await until(lambda: c.tables.replicas("live/x"))
        withdraw(a, "s/live/x")
        withdraw(b, "r/live/x")
        await until(lambda: not [*c.tables.streams()])


@asynctest
async def test_a_node_that_dies_without_a_word_is_dead_to_the_others(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, c = await place.three()
        publish(c, Lead(c.id, "live/x", 1, LeadState.LIVE))
        await until(lambda: a.tables.leader("live/x"))
        await place.kill(c)
        await until(lambda: {status(a, c), status(b, c)} == {"dead"})
        assert a.tables.leader("live/x") is None


@asynctest
async def test_a_node_that_leaves_is_not_suspected(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, c = await place.three()
        changes = heard(a, MemberChanged)
        await place.stop(c)
        await until(lambda: {status(a, c), status(b, c)} == {"left"})
        await asyncio.sleep(0.3)
        assert [change.new.status for change in changes if change.id == c.id] == ["left"]


@asynctest
async def test_a_node_that_returns_is_taken_back_at_once(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, c = await place.three()
        await place.kill(c)
        await until(lambda: {status(a, c), status(b, c)} == {"dead"})
        again = await place.start("c", seeds=[a])
        assert again.id == c.id and again.metadata.incarnation == c.metadata.incarnation + 1
        await place.met(a, b, again)
        assert a.tables.members[c.id].metadata.control == again.metadata.control
        assert a.tables.display_name(c.id) == "c"


@asynctest
async def test_the_peers_of_last_time_are_found_without_any_seed(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        await place.stop(b)
        await place.met(a, await place.start("b"))


@asynctest
async def test_seeds_and_the_peers_of_last_time_are_tried_for_ever(tmp_path):
    last, seed, other = (Address("127.0.0.1", port) for port in (7, 8, 9))
    async with meeting(tmp_path) as place:
        a = await place.start("a")
        a._state.remember_mesh("mesh", [], [last])
        await place.stop(a)
        a = await place.start("a", f"mesh.seeds={seed}")
        a.dial([other])
        dialer, later = a.membership._dialer, monotonic() + 2 * GIVE_UP_S
        await until(lambda: {last, seed, other} <= {*dialer._candidates})
        dialer.tick(later, lambda id: False)
        assert {*dialer.tick(later + 2, lambda id: False)} == {last, seed}


@asynctest
async def test_a_clone_is_told_where_its_original_is(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        directory = tmp_path / "clone"
        directory.mkdir()
        for file in ("key", "memory.json"):
            (directory / file).write_bytes((tmp_path / "b" / file).read_bytes())
        b.membership._joining._known_since -= 10
        clone = await place.start("clone", seeds=[a])
        superseded = heard(clone, Superseded)
        assert clone.id == b.id
        await until(lambda: superseded)
        assert superseded[0] == Superseded(b.metadata.instance, f"127.0.0.1:{b.metadata.control}")
        await until(lambda: a.tables.members[b.id].metadata.instance == b.metadata.instance)


@asynctest
async def test_messages_of_other_parts_reach_them_with_their_senders_id(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        received = []
        b.on(AskHoldings, lambda sender, message: received.append((sender, message)))
        assert a.send(b.id, AskHoldings(""))
        await until(lambda: received)
        assert received == [(a.id, AskHoldings(""))]
        assert not a.send("f" * 32, AskHoldings(""))


@asynctest
async def test_a_peer_has_a_media_endpoint_and_a_measured_distance(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        assert a.media_endpoint(b.id) == f"tcp://127.0.0.1:{b.metadata.media}"
        assert a.media_endpoint("f" * 32) is None
        await until(lambda: a.rtt_s(b.id))
        assert a.rtt_s("f" * 32) == 0.0


def test_round_trips_are_measured_more_finely_than_uvloop_tells_the_time(tmp_path):
    """It tells whole milliseconds; means of a few of them are whole 4096ths."""

    async def distance_ms() -> float:
        async with meeting(tmp_path) as place:
            a, b, _ = await place.three()
            await until(lambda: a.rtt_s(b.id))
            return 1000 * a.rtt_s(b.id)

    assert not (4096 * round(uvloop.run(distance_ms()), 6)).is_integer()


@asynctest
async def test_load_and_draining_are_seen_by_all(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        a.membership._load = lambda: Load(players=42)
        a.drain(True)
        await until(lambda: status(b, a) == "draining" and b.tables.members[a.id].load.players == 42)
        a.drain(False)
        await until(lambda: status(b, a) == "alive")


@asynctest
async def test_nodes_of_two_meshes_do_not_meet_and_say_why(tmp_path, caplog):
    async with meeting(tmp_path) as place:
        a = await place.start("a")
        with caplog.at_level(logging.WARNING):
            b = await place.start("b", "mesh.name=other", seeds=[a])
            await until(lambda: len(caplog.messages) == 2)
            await asyncio.sleep(1.5)
        said = "127.0.0.1:{} belongs to another mesh (this is mesh mesh, not other)"
        assert sorted(caplog.messages) == sorted(said.format(gossip.metadata.control) for gossip in (a, b))
        assert len(a.tables.members) == len(b.tables.members) == 1


@asynctest
async def test_with_a_secret_nodes_meet_and_without_it_they_do_not(tmp_path):
    secret, other = tmp_path / "secret", tmp_path / "other"
    for path in (secret, other):
        path.write_text(f"{path.name} that nobody knows")
        path.chmod(0o600)
    async with meeting(tmp_path) as place:
        a = await place.start("a", secret=secret)
        b = await place.start("b", seeds=[a], secret=secret)
        plain = await place.start("plain", seeds=[a])
        wrong = await place.start("wrong", seeds=[a], secret=other)
        await place.met(a, b)
        await wrong.joined.wait()
        await plain.joined.wait()
        assert len(a.tables.members) == len(b.tables.members) == 2
        assert len(plain.tables.members) == len(wrong.tables.members) == 1


@asynctest
async def test_a_taken_port_is_an_error_that_names_it(tmp_path):
    with listen("here", "127.0.0.1:0") as taken:
        configured = settings(tmp_path, f"mesh.listen=127.0.0.1:{port_of(taken)}")
        context = zmq.Context()
        with pytest.raises(ConfigError, match=rf"mesh\.listen: cannot listen on port {port_of(taken)} "):
            Gossip(configured, NodeState(configured), context, {"rtmp": 1, "http": 2})
        context.destroy(linger=0)
        NodeState(configured).close()


@asynctest
async def test_a_node_of_which_only_the_host_is_configured_advertises_that(tmp_path):
    async with meeting(tmp_path) as place:
        metadata = (await place.start("a")).metadata
        assert metadata.addresses == ("127.0.0.1",) and len({metadata.control, metadata.gossip, metadata.media}) == 3


@asynctest
async def test_a_node_advertises_what_it_is_told_to(tmp_path):
    async with meeting(tmp_path) as place:
        assert (await place.start("a", "mesh.advertise=a.example")).metadata.addresses == ("a.example",)


@asynctest
async def test_a_mesh_goes_over_to_another_secret_in_three_rolling_restarts(tmp_path):
    secret = tmp_path / "secret"
    secret.touch(0o600)
    old, new = "correct horse battery staple", "Tr0ub4dor&3 and three more"
    secret.write_text(old)
    async with meeting(tmp_path) as place:
        a = await place.start("a", secret=secret)
        b = await place.start("b", seeds=[a], secret=secret)
        await place.met(a, b)
        for step in (f"{old}\n{new}", f"{new}\n{old}", new):
            secret.write_text(step)
            await place.stop(a)
            a = await place.start("a", seeds=[b], secret=secret)
            await place.met(a, b)
            await place.stop(b)
            b = await place.start("b", seeds=[a], secret=secret)
            await place.met(a, b)


@asynctest
async def test_a_node_that_has_stopped_is_woken_by_nothing(tmp_path):
    async with meeting(tmp_path) as place:
        a, *_ = await place.three()
        await place.stop(a)
        a.dial([Address("127.0.0.1", 1)])
        assert a._alarm._handle is None


@asynctest
async def test_what_is_said_to_a_node_that_returns_goes_over_its_new_connection(tmp_path):
    async with meeting(tmp_path) as place:
        a, b, _ = await place.three()
        route, outbox, done = a.route(b.id), a.membership._members.outbox, []
        outbox.send(route, Ping(1))
        outbox.tell(Reconnect(b.id, (route,)))
        with mock.patch.multiple(
            a._transport, renew=lambda _: done.append("renew"), send=lambda *_: done.append("send")
        ):
            a.flush()
        assert done == ["renew", "send"]
