from itertools import islice

import pytest
from msgspec.structs import replace

from mesh.config import Address
from mesh.errors import WireError
from mesh.gossip.entry import decode_entry, encode_entry
from mesh.gossip.event import MemberChanged, Raised, Reconnect, Refused, Subscribe, Superseded
from mesh.gossip.joining import MAX_INCARNATION, NEWCOMERS
from mesh.gossip.member import Status
from mesh.gossip.message import (
    AskChanges,
    Delta,
    Heartbeat,
    Hello,
    IdentityConflict,
    LastHeard,
    Leave,
    Ping,
    Pong,
    Rejection,
    Sender,
    Welcome,
)
from tests.gossip.company import Company, Lone, address, heartbeat, metadata, sender, welcome
from tools.testbed.sim.sample import hello

ID = [metadata(number).id for number in range(9)]
LATER = {"instance": "f" * 16, "incarnation": 2}
BEFORE = {"instance": "0" * 16, "incarnation": 1}


def test_a_hello_is_answered_where_it_came_from_and_said_back():
    company = Company()
    company.membership.receive(hello(1), Sender(ID[1], metadata(1).instance, "192.168.0.1"), company.now)
    company.wait(0.05)
    back = Address("192.168.0.1", 7400)
    ((to, answer),) = company.sent(Welcome)
    assert (to, answer.reached) == (back, str(address(0)))
    assert company.status(1) is Status.ALIVE
    assert company.sent(Hello) == []


def test_the_addresses_of_whoever_says_hello_are_raced_the_one_it_came_from_first():
    company = Company()
    company.membership.receive(hello(1), Sender(ID[1], metadata(1).instance, "192.168.0.1"), company.now)
    company.membership.handle_timer(company.now)
    assert [to for to, _ in company.sent(Hello)] == [Address("192.168.0.1", 7400)]
    company.wait(0.15)
    assert [to for to, _ in company.sent(Hello)] == [address(1)]


def test_the_first_address_that_answers_is_the_way():
    company = Company()
    company.membership.dial([address(1), address(2)], company.now)
    company.membership.handle_timer(company.now)
    company.say(1, Welcome(metadata(1), heartbeat(), str(address(2))))
    company.say(1, Welcome(metadata(1), heartbeat(), str(address(1))))
    assert company.membership.route(ID[1]) == address(2)
    assert company.member(1).address == "10.0.0.2"
    assert company.events(Subscribe) == [Subscribe(Address("10.0.0.2", 7401))]
    assert {to for to, _ in company.sent(AskChanges)} == {address(2)}


def test_a_peer_that_is_lost_is_found_at_another_address():
    company = Company(1)
    company.wait(20)
    company.membership.dial([address(5)], company.now)
    company.membership.handle_timer(company.now)
    company.say(1, Welcome(metadata(1), heartbeat(9999), str(address(5))))
    assert (company.status(1), company.membership.route(ID[1])) == (Status.ALIVE, address(5))


def test_a_peer_without_a_way_to_it_is_looked_for_as_soon_as_it_is_needed():
    company = Company(1, 2, 3)
    company.wait(1.7, 2, 3)
    company.say(2, LastHeard(ID[1], 200, False))
    while not [to for to, _ in company.sent(Hello) if to == address(1)]:
        company.wait(0.05, 2, 3)
    company.events()
    for _ in range(3):
        company.membership.need(ID[1], company.now)
        company.wait(0.1, 2, 3)
    assert company.events(Reconnect) == [Reconnect(ID[1], (address(1),))]
    assert [to for to, _ in company.sent(Hello)] == [address(1)]
    company.membership.need(ID[2], company.now)
    assert company.events(Reconnect) == []


def test_a_peer_that_was_cut_off_gets_new_connections_when_another_one_dies():
    company = Company(1, 2, 3)
    company.wait(1.7, 2, 3)
    company.say(2, LastHeard(ID[1], 200, False))
    company.wait(0.5, 2, 3)
    company.membership.need(ID[1], company.now)  # in vain, during the cut
    company.events()
    for _ in range(2):
        company.membership.refused(ID[2], company.now)
    assert company.events(Reconnect) == [Reconnect(ID[1], (address(1),))]


def test_a_welcome_where_nobody_was_asked_is_an_error():
    company = Company()
    with pytest.raises(WireError, match="sent no hello"):
        company.say(1, welcome(1))
    for nonsense in ("", "nowhere", "10.0.0.1"):
        with pytest.raises(WireError):
            company.say(1, Welcome(metadata(1), heartbeat(), nonsense))


def test_a_card_of_somebody_else_is_an_error():
    company = Company()
    for message in (hello(2), welcome(2)):
        with pytest.raises(WireError, match="came from"):
            company.say(1, message)
    assert [*company.tables.members] == [ID[0]]


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (hello(1, mesh="other"), "this is mesh mesh, not other"),
        (Hello("mesh", 8, metadata(1, proto=9), heartbeat(), "here"), "this node speaks protocol 1 to 1, not 8 to 9"),
        (Hello("mesh", 0, metadata(1, proto=0), heartbeat(), "here"), "this node speaks protocol 1 to 1, not 0 to 0"),
    ],
    ids=["mesh", "newer", "older"],
)
def test_another_mesh_and_another_age_are_refused_with_the_reason(message, reason):
    company = Company()
    company.say(1, message)
    ((to, refusal),) = company.sent(Rejection)
    assert (to, refusal.reason) == (address(1), reason)
    assert company.events(Refused) == [Refused(str(address(1)), reason)]
    assert ID[1] not in company.tables.members


def test_a_refusal_is_told_if_we_had_asked():
    company = Company()
    company.say(1, Rejection("no", str(address(1))))
    assert company.events(Refused) == []
    company.membership.dial([address(1)], company.now)
    company.say(1, Rejection("no" * 500, str(address(1))))
    (refused,) = company.events(Refused)
    assert refused.address == "10.0.0.1:7400" and len(refused.reason) == 200


def test_our_own_address_is_noticed_and_dropped():
    company = Company()
    company.membership.dial([address(0)], company.now, kept=True)
    company.wait(0.1)
    ((_, message),) = company.sent(Hello)
    company.say(0, message)
    company.wait(60)
    assert company.sent(Hello) == [] and company.events(Superseded) == []


def test_a_node_that_starts_anew_is_taken_back_at_once():
    company = Company(1)
    company.say(1, hello(1, **LATER), **LATER)
    assert (company.member(1).metadata.instance, company.status(1)) == (LATER["instance"], Status.ALIVE)
    company.say(1, heartbeat(5000))
    assert company.member(1).metadata.instance == LATER["instance"]


def test_the_process_before_is_told_in_case_it_still_runs():
    company = Company(1)
    company.say(1, hello(1, **LATER), **LATER)
    assert (address(1), IdentityConflict(2, LATER["instance"], "", (str(address(1)),))) in company.sent(
        IdentityConflict
    )


def test_a_process_before_the_one_we_know_is_told_so_and_not_taken():
    company = Company(1)
    company.say(1, hello(1, **BEFORE), **BEFORE)
    ((to, conflict),) = company.sent(IdentityConflict)
    assert (to, conflict.incarnation, conflict.reached) == (address(1), 1, str(address(0)))
    assert company.member(1).metadata.instance == conflict.instance == metadata(1).instance


def test_a_node_that_has_lost_its_disk_goes_above_what_it_was_and_says_hello_again():
    company = Lone()
    company.membership.dial([address(1)], company.now)
    company.say(1, IdentityConflict(7, "a" * 16, str(address(1))))
    assert company.events(Raised) == [Raised(8)]
    ((to, again),) = company.sent(Hello)
    assert (to, again.metadata.incarnation, company.member(0).metadata.incarnation) == (address(1), 8, 8)


def test_what_is_no_news_of_ourselves_changes_nothing():
    company = Company(1)
    company.say(1, IdentityConflict(1 << 60, "a" * 16, ""))
    company.say(1, IdentityConflict(MAX_INCARNATION + 1, "a" * 16, ""))
    company.say(1, IdentityConflict(9, metadata(0).instance, ""))
    company.say(1, IdentityConflict(0, "a" * 16, ""))
    assert company.events(Raised | Superseded) == []


def test_no_members_can_stop_another_however_many_say_so():
    company = Company(1, 2)
    company.wait(10, 1, 2)
    for incarnation in range(3, 60, 3):
        for number in (1, 2, 3):
            company.say(number, IdentityConflict(incarnation, "a" * 16, "", (str(address(7)), "nonsense")))
    company.wait(5, 1, 2)
    assert company.events(Raised | Superseded) == [Raised(4), Raised(7), Raised(10)]
    assert address(7) in [to for to, _ in company.sent(Hello)], "looks for the other process"


@pytest.mark.parametrize("stops", [True, False], ids=["is asked", "is not asked"])
def test_a_process_stops_when_another_under_its_id_answers_where_it_was_asked(stops):
    company = Company(1)
    company.say(1, IdentityConflict(3, "a" * 16, "", (str(address(7)),)))
    company.wait(0.2, 1)
    company.events()
    rival = IdentityConflict(3, "a" * 16, str(address(7 if stops else 8)))
    company.say(1, rival)
    assert company.events(Superseded) == []
    company.say(0, rival, instance="a" * 16)
    assert company.events(Superseded) == [Superseded("a" * 16, str(address(7)))] * stops


def test_a_node_that_was_raised_as_far_as_others_can_may_start_again():
    company = Lone()
    company.say(1, IdentityConflict(MAX_INCARNATION, "a" * 16, ""))
    (raised,) = company.events(Raised)
    later = metadata(0, incarnation=raised.incarnation + 1000)
    assert decode_entry(ID[0], *encode_entry(later)) == later


def test_who_is_told_of_a_later_process_goes_above_it():
    company = Company(1)
    company.say(1, IdentityConflict(4, "a" * 16, ""))
    assert company.events(Raised | Superseded) == [Raised(5)]


def test_another_process_under_our_id_that_says_hello_is_told_if_it_is_behind():
    company = Company()
    company.say(0, hello(0, **BEFORE), **BEFORE)
    ((_, conflict),) = company.sent(IdentityConflict)
    assert (conflict.incarnation, conflict.instance) == (1, metadata(0).instance)


RIVAL = Address("10.0.0.66", 7400)


def test_hellos_under_our_id_end_nobody_unless_their_sender_answers_ours():
    company = Company(1)
    later = {"instance": "f" * 16, "incarnation": 9}
    for _ in range(20):
        company.say_from(RIVAL.host, 0, replace(hello(0, **later), known_ms=1 << 40), **later)
        company.wait(0.2, 1)
    assert company.events(Raised | Superseded) == []
    assert RIVAL in [to for to, _ in company.sent(Hello)]
    company.say_from(RIVAL.host, 0, IdentityConflict(9, "f" * 16, str(RIVAL)), instance="f" * 16)
    assert company.events(Superseded) == [Superseded("f" * 16, str(RIVAL))]


@pytest.mark.parametrize(
    ("known_ms", "uptime_ms", "stays"),
    [
        (0, 1 << 40, True),
        (1 << 40, 0, False),
    ],
)
def test_of_two_processes_the_one_that_is_known_or_else_runs_for_longer_stays(known_ms, uptime_ms, stays):
    company = Company(1)  # met 12 s ago
    rival = {"instance": "0" * 16, "incarnation": 9}  # the greater boot decides, which is ours
    said = replace(hello(0, **rival), known_ms=known_ms, heartbeat=heartbeat(uptime_ms=uptime_ms))
    for _ in range(2):
        company.say_from(RIVAL.host, 0, said, **rival)
    assert [to for to, _ in company.sent(IdentityConflict)] == [RIVAL] * 2 * stays
    assert company.events(Raised) == [Raised(10)] * stays
    company.say_from(RIVAL.host, 0, replace(said, known_ms=known_ms ^ 1 << 40), **rival)
    assert len(company.sent(IdentityConflict)) == stays, "it is decided once"


@pytest.mark.parametrize("runs", [True, False])
def test_another_process_under_a_peers_id_is_taken_for_the_peer_only_if_that_does_not_run_any_more(runs):
    company = Company(1, 2)
    company.say_from(RIVAL.host, 1, hello(1, **LATER), **LATER)
    assert company.sent(Ping | IdentityConflict) == [
        (address(1), Ping(0)),
        (RIVAL, IdentityConflict(1, metadata(1).instance, "", (str(address(1)),))),
    ]
    company.wait(0.05, 2)
    if runs:
        company.say(1, Pong(0))
    company.wait(0.2, 2)
    assert [to for to, _ in company.sent(Hello)] == [RIVAL]
    company.say_from(RIVAL.host, 1, hello(1, **LATER), **LATER)
    assert company.member(1).metadata.instance == (metadata(1).instance if runs else LATER["instance"])


def test_a_process_leaves_the_decision_to_the_one_with_the_greater_boot():
    company = Company(1)
    company.say_from(RIVAL.host, 0, hello(0, **LATER), **LATER)
    company.wait(0.1, 1)
    ((to, ours),) = company.sent(Hello)
    assert (to, ours.yields, ours.known_ms > 10_000) == (RIVAL, False, True)
    company.say_from(RIVAL.host, 0, replace(hello(0, **LATER), yields=True), **LATER)
    assert [to for to, _ in company.sent(IdentityConflict)] == [RIVAL]


def test_a_known_node_that_speaks_as_another_process_is_looked_at_now_and_then():
    company = Company(1)
    for seq in range(1000, 1010):
        company.say(1, heartbeat(seq), **LATER)
        company.wait(0.05, 1)
    assert [to for to, _ in company.sent(Hello)] == [address(1)]
    assert company.member(1).metadata.instance == metadata(1).instance
    company.say(1, Welcome(metadata(1, **LATER), heartbeat(), str(address(1))), **LATER)
    assert company.member(1).metadata.instance == LATER["instance"]


def test_who_went_above_another_process_says_so_wherever_that_one_is_known():
    company = Company(1, 2)
    for teller in (1, 2):
        company.say(teller, IdentityConflict(3, "a" * 16, ""))
    assert company.events(Raised) == [Raised(4)]
    hellos = company.sent(Hello)
    assert [(to, hello.metadata.incarnation) for to, hello in hellos] == [(address(1), 4), (address(2), 4)]
    company.say(1, welcome(1))


def test_another_process_is_looked_at_even_where_the_peer_itself_was_thought_to_be():
    company = Company(1)
    company.say(1, hello(1, **LATER), **LATER)
    company.meet(1, **LATER)
    company.sent()
    company.say(1, heartbeat(9000))
    company.wait(0.1)
    assert [to for to, _ in company.sent(Hello)] == [address(1)]


def test_the_same_process_does_not_come_back_from_a_goodbye():
    company = Company(1)
    company.say(1, Leave())
    for message in (heartbeat(9000), hello(1)):
        company.say(1, message)
    assert company.status(1) is Status.LEFT
    company.say(1, hello(1, **LATER), **LATER)
    assert company.status(1) is Status.ALIVE


def test_what_was_published_meanwhile_is_not_undone_by_a_late_answer():
    company = Company(1)
    company.say(1, heartbeat(500, state=Status.DRAINING))
    company.say(1, Hello("mesh", 1, metadata(1), heartbeat(499, state=Status.JOINING), str(address(0))))
    assert company.status(1) is Status.DRAINING


def test_of_two_answers_that_took_two_ways_the_later_one_counts():
    company = Company()
    company.say(1, Hello("mesh", 1, metadata(1), heartbeat(2), str(address(0))))
    assert company.status(1) is Status.ALIVE
    company.say(1, Hello("mesh", 1, metadata(1), heartbeat(1, state=Status.JOINING), str(address(0))))
    assert company.status(1) is Status.ALIVE


def test_strangers_who_said_no_hello_are_nobody():
    company = Company()
    for message in (heartbeat(), Leave(), AskChanges(ID[0], metadata(0).instance, 0)):
        company.say(1, message)
    company.wait(2.0)
    assert company.sent(object) and all(isinstance(message, Heartbeat) for _, message in company.sent(object))
    assert [*company.tables.members] == [ID[0]]


def test_only_so_many_can_be_met_and_the_gone_make_room(monkeypatch):
    monkeypatch.setattr("mesh.gossip.memberlist.MAX_PEERS", 3)
    company = Company()
    for number in range(1, 6):
        company.say(number, hello(number))
    assert set(company.tables.members) == {*ID[:4]}
    company.say(2, Leave())
    company.say(5, hello(5))
    assert set(company.tables.members) == {ID[0], ID[1], ID[3], ID[5]}


def test_a_host_has_only_so_many_nodes_and_leaves_room_for_others(monkeypatch):
    monkeypatch.setattr("mesh.gossip.memberlist.MAX_PER_HOST", 3)
    company = Company(1)

    def come(number: int) -> None:
        company.membership.receive(hello(number), sender(number)._replace(host="10.0.0.66"), company.now)

    for number in range(2, 9):
        come(number)
    assert set(company.tables.members) == {*ID[:5]}
    company.membership.receive(Leave(), sender(3), company.now)
    come(8)
    assert set(company.tables.members) == {ID[0], ID[1], ID[2], ID[4], ID[8]}
    company.say(7, hello(7))
    assert ID[7] in company.tables.members


def test_a_node_that_has_moved_tells_all_and_greets_each_where_it_is():
    company = Company(1, 2)
    company.membership.move(("10.0.9.9",), company.now)
    said = company.sent()
    hellos = {to: message for to, message in said if isinstance(message, Hello)}
    assert hellos.keys() == {address(1), address(2)}
    assert {hello.metadata.addresses for hello in hellos.values()} == {("10.0.9.9",)}
    (delta,) = [message for to, message in said if to is None and isinstance(message, Delta)]
    assert [key for key, _, _ in delta.changes] == ["card"]
    assert company.member(0).metadata.addresses == ("10.0.9.9",)


def test_a_peer_that_has_left_the_address_where_it_answered_is_asked_at_the_others():
    company = Company(1)
    moved = metadata(1, addresses=("10.0.1.1",))
    company.say_from("10.0.1.1", 1, replace(hello(1), metadata=moved, heartbeat=heartbeat(20, version=2)))
    assert company.member(1).metadata == moved
    assert company.membership.route(metadata(1).id) is None
    company.membership.handle_timer(company.now)
    new = Address("10.0.1.1", 7400)
    assert new in [to for to, _ in company.sent(Hello)]
    company.events()
    company.say_from("10.0.1.1", 1, Welcome(moved, heartbeat(21, version=2), str(new)))
    assert company.membership.route(metadata(1).id) == new
    assert [event.address for event in company.events(Subscribe)] == [Address("10.0.1.1", 7401)]
    assert company.status(1) is Status.ALIVE


def test_an_older_card_that_comes_late_is_not_taken():
    company = Company(1)
    company.say_from(
        "10.0.1.1",
        1,
        replace(hello(1), metadata=metadata(1, addresses=("10.0.1.1",)), heartbeat=heartbeat(20, version=1)),
    )
    assert company.member(1).metadata == metadata(1)
    assert company.membership.route(metadata(1).id) == address(1)


def test_a_hello_is_answered_by_the_known_way_and_by_the_way_it_took():
    company = Company(1)
    company.say_from("10.0.1.1", 1, hello(1))
    assert {to for to, _ in company.sent(Welcome)} == {address(1), Address("10.0.1.1", 7400)}


def test_a_suspect_that_speaks_by_another_network_is_found_there():
    company = Company(1, 2, 3)
    company.wait(2.5, 2, 3)
    assert company.status(1) in (Status.SUSPECT, Status.UNREACHABLE)
    company.sent()
    company.say_from("10.0.1.1", 1, heartbeat(30))
    company.membership.handle_timer(company.now)
    other = Address("10.0.1.1", 7400)
    assert other in [to for to, _ in company.sent(Hello)]
    company.say_from("10.0.1.1", 1, Welcome(metadata(1), heartbeat(31), str(other)))
    assert company.membership.route(metadata(1).id) == other


def test_of_one_host_so_many_processes_are_met_at_once_and_then_one_a_second():
    company = Company()
    boots = (f"{number:016x}" for number in range(1, 5000))

    def met() -> int:
        for instance in islice(boots, 1000):
            company.say_from(
                "10.9.9.9", 1, hello(1, instance=instance, incarnation=int(instance, 16)), instance=instance
            )
        return len({event.new.metadata.instance for event in company.events(MemberChanged)})

    assert met() == NEWCOMERS[1]
    company.say(2, hello(2))
    assert company.status(2) is Status.ALIVE, "who comes from another host is met nevertheless"
    company.wait(3.01)
    company.events()
    assert met() == 3 * NEWCOMERS[0]


def test_a_node_is_found_again_after_a_copy_at_another_port_has_replaced_it_and_left():
    company, copy = Company(1), {"instance": "f" * 16, "control": 7500}
    for _ in range(2):  # the original is too busy to say that it still runs
        company.say(1, hello(1, **copy), **copy)
        company.wait(0.3)
    company.say(1, Leave(), **copy)
    company.wait(5)
    assert (company.status(1), company.member(1).metadata.control) == (Status.LEFT, 7500)
    company.sent()
    company.say(1, Ping(1))
    company.wait(0.1)
    assert address(1) in [to for to, _ in company.sent(Hello)]
