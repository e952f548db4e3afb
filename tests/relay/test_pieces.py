import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.errors import WireError
from mesh.relay.pieces import cut, join


@given(st.lists(st.binary(max_size=20), min_size=1, max_size=6), st.integers(1, 30))
def test_parts_are_put_together_again_from_pieces_of_any_size(parts: list[bytes], size: int) -> None:
    data, left = b"", 1
    while left:
        piece, left = cut(parts, len(data), size)
        assert len(piece) == size or not left
        data += piece
    assert join(data) == parts


@pytest.mark.parametrize("data", [b"\0", b"\0\0\0\x02x", b"\0\0\0\0\xff\xff\xff\xff"])
def test_pieces_that_do_not_fit_are_refused(data: bytes) -> None:
    with pytest.raises(WireError):
        join(data)
