from contextlib import suppress

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.errors import WireError
from mesh.relay.message import Media, Run
from mesh.relay.parts import media_from_parts, media_to_parts
from tests.relay.sample import LEADER, STREAM, at, header, video

MEDIA = Media(STREAM, 7, at(5), 12, Run(at(5), at(6), ((1, LEADER),), 1, [header(0), video(5, keyframe=True)]))
ROWS = bytes.fromhex(
    "0000000100000000 09 0000000000000000 00000000 02 0000000100000005 09 0000000000000064 00000028 01"
)
PARTS = [
    msgpack.packb([40, STREAM, 7, at(5), 12, 0, 0]),
    msgpack.packb([41, at(5), at(6), [[1, LEADER]], 1, ROWS]),
    header(0).payload,
    video(5).payload,
]
"""The message as 0.2.0 sends it."""
INVALID = {
    "no run": [PARTS[0], *PARTS[2:]],
    "two runs": [PARTS[1], *PARTS[1:]],
    "a payload too few": PARTS[:-1],
    "a payload too many": [*PARTS, b""],
    "half a frame": [PARTS[0], msgpack.packb([41, at(5), at(6), [[1, LEADER]], 1, ROWS[:-1]]), *PARTS[2:]],
}


def test_media_has_the_parts_that_the_last_release_sends_and_expects() -> None:
    assert media_to_parts(MEDIA) == PARTS
    assert media_from_parts(PARTS) == MEDIA


def test_a_piece_may_come_in_several_parts() -> None:
    piece = Media(STREAM, 7, at(5), 12, b"abc", 10, 20)
    first, body = media_to_parts(piece)
    assert media_from_parts([first, body[:1], body[1:]]) == piece


@pytest.mark.parametrize("parts", INVALID.values(), ids=INVALID)
def test_invalid_parts_are_refused(parts: list[bytes]) -> None:
    with pytest.raises(WireError):
        media_from_parts(parts)


@given(st.integers(0, 1), st.data())
def test_mutated_parts_are_media_or_are_refused(part: int, data: st.DataObject) -> None:
    parts = [bytearray(each) for each in PARTS]
    parts[part][data.draw(st.integers(0, len(parts[part]) - 1))] = data.draw(st.integers(0, 255))
    with suppress(WireError):
        assert isinstance(media_from_parts([bytes(each) for each in parts]), Media)
