"""The size limits agree: the largest value that one part accepts passes through all others."""

import random

from mesh.control.holdings import AskHoldings, Holding, holding_rows
from mesh.control.sessions import SessionRow, session_rows
from mesh.control.traffic import Amount, Portion, portions
from mesh.gossip.entry import decode_entry, encode_entry
from mesh.gossip.member import Lead, LeadState, Replica
from mesh.gossip.state import ReplicatedState, VersionedState, snapshot
from mesh.limits import STREAM_KEY, USER
from mesh.net.peers.questions import AnswerPart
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
    for rows in holding_rows([Holding(LONGEST, random.getrandbits(62), 1)] * 1000):
        assert decode(encode(rows)) == rows


def test_a_node_can_tell_of_its_clients_and_their_traffic_however_long_their_names_are() -> None:
    most = 1 << 62
    client = SessionRow("f" * 16, LONGEST, "publish", "websocket", "f" * 39, "", most, most, "u" * USER)
    for answer in (
        *session_rows([client] * 1000),
        *portions([Portion(most, LONGEST, Amount(most, most, most))] * 1000),
    ):
        part = AnswerPart(most, encode(answer), last=True)
        assert decode(decode(encode(part)).body) == answer
