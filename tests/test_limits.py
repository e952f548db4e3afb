"""The size limits agree: the largest value that one part accepts passes through all others."""

from msgspec import msgpack

from mesh.control.holdings import AskHoldings
from mesh.control.reply import time_of
from mesh.control.sessions import SessionRow
from mesh.gossip.entry import decode_entry, encode_entry
from mesh.gossip.member import Lead, LeadState, Replica
from mesh.gossip.state import ReplicatedState, VersionedState, snapshot
from mesh.limits import STREAM_KEY, USER
from mesh.net.peers.questions import MAX_PARTS, PART_BYTES
from mesh.stream.catalog import checked_key
from mesh.wire import decode, encode

LONGEST = checked_key("live", "x" * (STREAM_KEY - len("live/")))


def test_a_stream_with_the_longest_name_can_be_told_to_all_nodes() -> None:
    own_state, me = VersionedState(), "0" * 32
    entries = [Lead(me, LONGEST, 1, LeadState.LIVE), Replica(me, LONGEST, 1, me, (me,) * 16)]
    for entry in entries:
        own_state.put(*encode_entry(entry))
    copy = ReplicatedState("instance")
    for snap in snapshot(me, "instance", own_state.version, own_state.entries):
        copy.assemble(decode(encode(snap)))
    assert [decode_entry(me, key, value) for key, (_, value) in copy.entries.items()] == entries


def test_all_nodes_can_be_asked_for_a_stream_with_the_longest_name() -> None:
    assert decode(encode(AskHoldings(LONGEST))) == AskHoldings(LONGEST)


def test_an_answer_has_room_for_ten_thousand_clients_however_long_their_names_are() -> None:
    most = 1 << 62
    client = SessionRow("f" * 16, LONGEST, "publish", "websocket", "f" * 39, "", time_of(most), most, most, "u" * USER)
    assert len(msgpack.encode([client] * 10_000)) <= MAX_PARTS * PART_BYTES
