import pytest

from mesh.errors import WireError
from mesh.hls.window import LISTED, Cut, Init, Part, Window, read, written
from mesh.media.frame import CUT
from mesh.relay.message import AskHead
from mesh.wire import encode
from tests.hls.stage import Node, show


def test_records_read_as_they_were_written():
    node = Node()
    records = [read(frame.payload) for frame in node.lead(show(0, 5000)) if frame.kind == CUT]
    assert {type(record) for record in records} == {Window, Cut}
    assert [read(written(record)) for record in records] == records


@pytest.mark.parametrize("payload", [b"", b"\x90", encode(AskHead("live/a", 1))])
def test_an_invalid_record_is_an_error(payload):
    with pytest.raises(WireError):
        read(payload)


def test_a_cut_only_extends_a_window_with_all_cuts_before_it():
    node = Node()
    node.lead(show(0, 5000))
    window, last = node.window, node.window.segments[-1]
    part = Part(last.end, 0, False, False, 1, 2)
    longer = window.extended(Cut(last.tag, last.number, len(last.parts), part))
    assert longer and longer.segments[-1].parts == (*last.parts, part)
    for cut in (
        Cut(last.tag, last.number, len(last.parts) + 1, part),
        Cut(last.tag, last.number - 1, len(last.parts), part),
        Cut("other", last.number, len(last.parts), part),
    ):
        assert window.extended(cut) is None


def test_a_window_lists_the_newest_segments():
    node = Node()
    node.lead(show(0, 30_000))
    assert [segment.complete for segment in node.window.segments] == [True] * LISTED + [False]


def test_an_initialization_segment_is_named_by_its_bytes_and_its_tag():
    init = Init(b"a", None, None, "x")
    assert init.name == Init(b"a", None, None, "x").name != Init(b"b", None, None, "x").name
    assert init.name != Init(b"a", None, None, "y").name
    assert init.name.endswith(".mp4")
