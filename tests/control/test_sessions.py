import pytest

from mesh.control.sessions import Selection
from mesh.errors import StreamError

SELECTIONS = Selection("1f"), Selection(stream="live/x", ban_s=600), Selection(address="fe80::1"), Selection()


@pytest.mark.parametrize("selection", SELECTIONS, ids=str)
def test_a_selection_is_read_as_it_was_written(selection: Selection) -> None:
    assert Selection.parse(selection.text()) == selection


@pytest.mark.parametrize("text", ["ban_s=x", "ban_s=-1", "ban_s=9999999999"])
def test_an_invalid_selection_is_an_error(text: str) -> None:
    with pytest.raises(StreamError):
        Selection.parse(text)
