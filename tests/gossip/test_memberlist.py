from random import Random

from msgspec.structs import replace

from mesh.config import Address
from mesh.gossip.entry import encode_entry
from mesh.gossip.event import LeadChanged, MemberChanged, ReplicaChanged, Subscribe, Unsubscribe
from mesh.gossip.member import Link, Load, Replica, Status
from mesh.gossip.memberlist import FORGET_S, UNSUBSCRIBE_S, MemberList
from mesh.gossip.message import Change
from tests.gossip.company import address, heartbeat, lead, metadata

ID = [metadata(number).id for number in range(5)]


def members_of(*peers: int) -> MemberList:
    members = MemberList(metadata(0), Random(1), 0.0)
    for number in peers:
        peer = members.meet(metadata(number), "10.0.0.1", 0.0, 0.0)
        members.set_route(peer, address(number))
        members.set_status(peer, Status.ALIVE, 0.0)
    members.outbox.events.clear()
    return members


def events(members: MemberList, kind: type = object) -> list:
    found = [event for event in members.outbox.events if isinstance(event, kind)]
    members.outbox.events.clear()
    return found


def change(entry: object, version: int = 2) -> Change:
    key, value = encode_entry(entry)
    return key, version, value


def test_a_peer_that_answered_is_heard_where_it_publishes():
    members = MemberList(metadata(0), Random(1), 0.0)
    peer = members.meet(metadata(1), "10.0.0.1", 0.0, 0.0)
    assert events(members, Subscribe) == []
    members.set_route(peer, Address("192.168.0.1", 7400))
    assert events(members, Subscribe) == [Subscribe(Address("192.168.0.1", 7401))]
    assert peer.member.address == "192.168.0.1"
    members.set_route(peer, address(1))
    assert events(members, Subscribe | Unsubscribe) == [
        Unsubscribe(Address("192.168.0.1", 7401)),
        Subscribe(Address("10.0.0.1", 7401)),
    ]


def test_a_change_of_status_card_or_address_is_told_and_a_heartbeat_is_not():
    members = members_of(1)
    peer = members.peers[ID[1]]
    members.heartbeat(
        peer, heartbeat(load=Load(cpu=0.5), links=((bytes.fromhex(ID[0]), 150, 10), (bytes(15) + b"\x09", 1, 0))), 1.0
    )
    assert events(members) == []
    assert members.tables.members[ID[1]].load.cpu == 0.5
    assert members.tables.members[ID[1]].links == {ID[0]: Link(1.5, 0.01)}
    before = peer.member
    members.set_metadata(peer, metadata(1, zone="fra"))
    assert events(members) == [MemberChanged(ID[1], before, peer.member)]
    assert peer.member.load.cpu == 0.5


def test_a_judgement_that_was_passed_already_is_no_news():
    members = members_of(1)
    for _ in range(2):
        members.set_status(members.peers[ID[1]], Status.UNREACHABLE, 5.0)
    assert len(events(members)) == 1


def test_entries_are_shown_changed_and_dropped():
    members = members_of(1)
    replica = Replica(ID[1], "live/y", 1, ID[2], (ID[2],))
    members.apply_entries(ID[1], [change(lead(1)), change(replica)])
    assert events(members) == [LeadChanged("live/x"), ReplicaChanged("live/y")]
    assert (members.tables.leader("live/x"), members.tables.replicas("live/y")) == (lead(1), [replica])
    members.apply_entries(ID[1], [change(lead(1, epoch=2)), ("r/live/y", 3, None)])
    assert (members.tables.leader("live/x").epoch, members.tables.replicas("live/y")) == (2, [])
    members.apply_entries(ID[1], [("s/live/x", 4, b"garbage")])
    assert members.tables.leads("live/x") == []


def test_a_card_among_the_entries_is_taken_if_it_is_its_origins():
    members = members_of(1)
    members.apply_entries(ID[1], [change(metadata(1, zone="fra"))])
    members.apply_entries(ID[1], [change(metadata(2, zone="ber")), change(metadata(1, zone="ber", instance="f" * 16))])
    assert members.tables.members[ID[1]].zone == "fra"


def test_what_the_dead_led_is_told_when_they_die_and_when_they_return():
    members = members_of(1)
    members.apply_entries(ID[1], [change(lead(1))])
    for status in (Status.DEAD, Status.ALIVE):
        events(members)
        members.set_status(members.peers[ID[1]], status, 5.0)
        assert events(members, LeadChanged) == [LeadChanged("live/x")]


def test_a_new_process_of_a_known_node_starts_from_nothing():
    members = members_of(1)
    members.apply_entries(ID[1], [change(lead(1))])
    members.peers[ID[1]].copy.entries["s/live/x"] = (2, b"")
    members.meet(metadata(1, instance="f" * 16, incarnation=2), "10.0.0.1", 9.0, 9.0)
    assert members.tables.leads("live/x") == []
    assert members.tables.members[ID[1]].metadata.instance == "f" * 16
    assert events(members, Unsubscribe) == []


def test_the_dead_are_heard_for_a_while_and_forgotten_later():
    members = members_of(1, 2)
    members.set_status(members.peers[ID[1]], Status.DEAD, 10.0)
    members.tick(10.0 + UNSUBSCRIBE_S)
    assert events(members, Unsubscribe) == []
    members.tick(11.0 + UNSUBSCRIBE_S)
    assert events(members, Unsubscribe) == [Unsubscribe(Address("10.0.0.1", 7401))]
    members.tick(11.0 + FORGET_S[Status.DEAD])
    assert events(members, MemberChanged)[-1].new is None
    assert ID[1] not in members.tables.members and ID[2] in members.tables.members


def test_who_left_is_not_heard_any_more():
    members = members_of(1)
    members.set_status(members.peers[ID[1]], Status.LEFT, 10.0)
    members.tick(10.1)
    assert events(members, Unsubscribe) == [Unsubscribe(Address("10.0.0.1", 7401))]


def test_an_endpoint_that_another_node_took_over_is_kept():
    members = members_of(1)
    members.set_status(members.peers[ID[1]], Status.DEAD, 10.0)
    heir = members.meet(replace(metadata(1), id=ID[2]), "10.0.0.1", 11.0, 11.0)
    members.set_route(heir, address(1))
    events(members)
    members.tick(11.0 + UNSUBSCRIBE_S)
    assert events(members, Unsubscribe) == []


def test_the_digest_is_that_of_the_living_and_their_versions():
    one, other = members_of(1, 2), members_of(2, 1)
    assert one.digest() == other.digest()
    one.peers[ID[1]].copy.version = 5
    one.apply_entries(ID[1], [])
    assert one.digest() != other.digest()
    for members in (one, other):
        members.set_status(members.peers[ID[1]], Status.DEAD, 1.0)
    assert one.digest() == other.digest() != members_of(1, 2).digest()


def test_a_message_goes_where_the_peer_answered_or_else_where_it_called_from():
    members = MemberList(metadata(0), Random(1), 0.0)
    peer = members.meet(metadata(1), "10.0.0.1", 0.0, 0.0)
    members.send(peer, "lost")
    peer.back = address(9)
    members.send(peer, "back")
    peer.route = address(1)
    members.send(peer, "there")
    assert members.outbox.messages == [(address(9), "back"), (address(1), "there")]
