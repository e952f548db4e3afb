"""Abuse: members and strangers that send false messages do little harm."""

from contextlib import suppress

from msgspec.structs import replace

from mesh.config import Address
from mesh.errors import WireError
from mesh.gossip.dialer import HELLOS, MAX_CANDIDATES
from mesh.gossip.event import MemberChanged
from mesh.gossip.joining import NEWCOMERS
from mesh.gossip.member import Lead, LeadState, Load, Status
from mesh.gossip.memberlist import MAX_PEERS, MAX_PER_HOST, QUESTIONS
from mesh.gossip.message import (
    AskChanges,
    AskLastHeard,
    CompareVersions,
    Delta,
    Heartbeat,
    Hello,
    Leave,
    NewerVersions,
    SnapshotPart,
    Vitals,
)
from mesh.gossip.state import CHUNK, MAX_BYTES, MAX_ENTRIES, MAX_PARTS, MAX_VALUE
from mesh.wire import decode
from tools.testbed.sim.lies import mutated
from tools.testbed.sim.network import CONTROL, host_name
from tools.testbed.sim.process import Process
from tools.testbed.sim.property import holds, leads_of, nobody_was_held, publish
from tools.testbed.sim.sample import CASES
from tools.testbed.sim.stranger import Stranger
from tools.testbed.sim.world import World, agree, everyone_holds


@holds(every=2)
def lies_hurt_only_the_liar(world: World) -> None:
    """P12: false messages of a member change neither the entries nor the status of other nodes."""
    nodes = world.mesh(5)
    leads = {Lead(node.id, f"live/{node.key}", 1, LeadState.LIVE) for node in nodes}
    for node in nodes:
        publish(node, next(lead for lead in leads if lead.node == node.id))
    world.run(1)
    names = [name for node in nodes for name in (node.id, node.instance)]
    liar = nodes.pop(world.random.randrange(len(nodes)))
    honest = {lead for lead in leads if lead.node != liar.id}
    for _ in range(150):
        lie = mutated(world.random, world.random.choice(CASES), names)
        with suppress(WireError):
            world.network.send(liar, Address(host_name(world.random.choice(nodes).host), CONTROL), decode(lie))
        world.run(world.random.uniform(0, 0.05))
    world.run(3)
    for node in nodes:
        assert not node.superseded and everyone_holds(nodes, node, Status.ALIVE), f"n{node.key} was hurt"
        assert {lead for lead in leads_of(node) if lead.node != liar.id} == honest, f"n{node.key} believed a lie"


@holds(every=10)
def floods_are_bounded(world: World) -> None:
    """P11: whatever members and strangers send, the memory for it and the number of answers have a limit."""
    nodes = world.mesh(4)
    victim, member = nodes[0], nodes.pop()
    since = world.now
    strangers = mint(world, 4 * MAX_PER_HOST)
    for unknown_instance in strangers:
        unknown_instance.say(
            victim.host,
            Hello("sim", 1, unknown_instance.metadata, Vitals(1, 500, 1, 0, 1, 0, Load()), "10.0.0.1:7400"),
        )
    world.run(1)
    liar = Stranger(world.network, member.host, member.id, member.instance)
    world.network.listen(liar)
    for _ in range(3):
        flood(world, liar, victim, strangers)
        world.run(0.3)
    assert_bounded(victim, liar, seconds=world.now - since)
    nobody_was_held(nodes, Status.DEAD, since)
    for node in nodes:
        assert node.status(victim) is victim.status(node) is Status.ALIVE, f"n{node.key} and the victim are parted"


@holds(every=50)
def members_made_up_are_few(world: World) -> None:
    """P11: if one host invents many members, nodes accept only a few of them, and real members are not affected."""
    nodes = world.mesh(5)
    since, begun = world.now, [len(node.log) for node in nodes]
    ids = [f"{world.random.getrandbits(128):032x}" for _ in range(100)]
    for _ in range(150):
        instance = f"{world.random.getrandbits(64):016x}"
        unknown_instance = Stranger(world.network, 99, world.random.choice(ids), instance)
        metadata = replace(unknown_instance.metadata, incarnation=world.random.randrange(1, 1000))
        for node in nodes:
            unknown_instance.say(
                node.host, Hello("sim", 1, metadata, Vitals(1, 500, 1, 0, 1, 0, Load()), "10.0.0.1:7400")
            )
        world.run(0.1)
    rate, burst = NEWCOMERS
    most = burst + rate * (world.now - since)
    for node, before in zip(nodes, begun, strict=True):
        told = [event.new for _, event in node.log[before:] if isinstance(event, MemberChanged) and event.new]
        met = {new.metadata.instance for new in told if new.id in ids}
        assert 0 < len(met) <= most, f"n{node.key} met {len(met)}, expected no more than {most:.0f}"
        held = {held for _, id, held in node.verdicts(since) if id not in ids}
        assert not held, f"n{node.key} held others for {held}"


def mint(world: World, count: int) -> list[Stranger]:
    """Make strangers with different ids, on each host a third more than a node accepts."""
    first, each = 100, MAX_PER_HOST * 4 // 3
    return [
        Stranger(world.network, first + number // each, f"{world.random.getrandbits(128):032x}")
        for number in range(count)
    ]


def flood(world: World, liar: Stranger, victim: Process, strangers: list[Stranger]) -> None:
    """Send far too many messages of every kind."""
    random, id, instance = world.random, liar.sender.id, liar.sender.instance
    rows = [(f"{random.getrandbits(128):032x}", instance, 1, 9) for _ in range(500)]
    hosts = tuple([f"10.9.{random.randrange(256)}.{n}:7400" for n in range(16)])
    value = bytes(MAX_VALUE)
    for part in range(MAX_PARTS):
        changes = tuple([(f"s/{part}/{n}", 10 + part, value) for n in range(CHUNK // MAX_VALUE)])
        liar.say(victim.host, SnapshotPart(id, instance, random.randrange(99), part, MAX_PARTS, changes))
        liar.say(victim.host, Delta(0, 1000 + part, tuple([(f"r/{part}/{n}", 900, b"") for n in range(200)])))
        if part % 16 == 0:
            liar.say(
                victim.host,
                NewerVersions(tuple(rows[part : part + 64]), (hosts,) * 64),
                CompareVersions(tuple(rows), False),
            )
        liar.say(victim.host, AskChanges(victim.id, victim.instance, 0), AskLastHeard(strangers[part].sender.id, True))
        links = tuple([(random.randbytes(16), 1, 1) for _ in range(16)])
        liar.say(victim.host, Heartbeat(random.randrange(1 << 40), 500, 1, 0, 1, 0, Load(), links))


def assert_bounded(victim: Process, liar: Stranger, seconds: float) -> None:
    membership, since = victim.membership, victim.now - seconds
    peers = [*membership._members.peers.values()]
    hosts = [peer.member.address for peer in peers]
    assert len(peers) <= MAX_PEERS, f"{len(peers)} peers"
    assert max(map(hosts.count, hosts)) <= MAX_PER_HOST, "too many of one host"
    copy = membership._members.peers[liar.sender.id].copy
    held = [change for part in copy._parts.values() for change in part.changes]
    assert len(copy.entries) <= MAX_ENTRIES and copy._bytes <= MAX_BYTES, f"{len(copy.entries)} entries"
    assert sum(len(value or b"") for _, _, value in held) <= MAX_BYTES, f"{len(held)} changes of a snapshot"
    assert len(membership._dialer._candidates) <= MAX_CANDIDATES, "too many addresses to try"
    tried = sum(candidate.tried > since for candidate in membership._dialer._candidates.values())
    assert tried <= HELLOS[1] + HELLOS[0] * seconds, f"{tried} addresses tried"
    assert max(len(peer.links) for peer in peers) <= MAX_PEERS, "too many links"
    rate, burst = QUESTIONS
    answers = 3 * (burst + rate * seconds)  # each question has few: a snapshot, or known nodes in chunks
    assert liar.heard <= answers, f"{liar.heard} answers"


@holds()
def a_forged_goodbye_costs_a_moment(world: World) -> None:
    """After a forged goodbye, the node is alive again one round trip later, and the trick does not work twice."""
    nodes = world.mesh(6)
    victim = world.random.choice(nodes)
    unknown_instance = Stranger(world.network, 99, victim.id, victim.instance)
    rest = [node for node in nodes if node is not victim]
    since = world.now
    for node in rest:
        unknown_instance.say(node.host, Leave())
    assert world.run(0.1, lambda: any(node.status(victim) is Status.LEFT for node in rest)), "it was not believed"
    world.run(0.01)
    assert everyone_holds(nodes, victim, Status.ALIVE), "it is not back"
    for node in rest:
        unknown_instance.say(node.host, Leave())
    world.run(2)
    for node in rest:
        held = [held for _, id, held in node.verdicts(since) if id == victim.id]
        assert held == [Status.LEFT, Status.ALIVE], f"n{node.key} held it for {held}"
    assert agree(nodes)
