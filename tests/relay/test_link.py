import pytest

from mesh.errors import WireError
from mesh.media.frame import Position
from mesh.relay.credit import FIRST_WINDOW, SLOW, CreditWindow
from mesh.relay.link import UpstreamLink
from mesh.relay.message import AskHead, Close, Credit, Open
from mesh.relay.pieces import MAX_BYTES
from tests.relay.sample import LEADER, STREAM, at


def test_a_link_is_opened_first_and_then_asked_for_the_head() -> None:
    link = UpstreamLink(STREAM, 7, "s", Position(1, LEADER, at(31)), CreditWindow(SLOW, 0, 0), 0)
    assert link.question() == Open(STREAM, 7, (1, LEADER, at(31)), FIRST_WINDOW, bundles=True)
    assert link.next == at(31)
    link.opened = True
    assert link.question() == AskHead(STREAM, 7)


def test_a_link_without_a_position_begins_at_any_offset() -> None:
    link = UpstreamLink(STREAM, 7, "s", None, CreditWindow(SLOW, 0, 0), 0)
    assert link.question() == Open(STREAM, 7, None, FIRST_WINDOW, bundles=True) and link.next == 0


def test_a_link_grants_credit_and_can_be_closed() -> None:
    link = UpstreamLink(STREAM, 7, "s", None, CreditWindow(SLOW, 0, 0), 0)
    link.window.received = 1000
    assert link.credit(SLOW, 0.001, 1000) == Credit(STREAM, 7, link.window.total)
    assert link.close() == Close(STREAM, 7)


def test_a_message_with_too_many_pieces_is_refused() -> None:
    link = UpstreamLink(STREAM, 7, "s", None, CreditWindow(SLOW, 0, 0), 0)
    assert link.collect(b"abc", 10) is None
    with pytest.raises(WireError):
        link.collect(b"abc", MAX_BYTES)
