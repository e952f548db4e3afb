import pytest
from hypothesis import given
from hypothesis import strategies as st

from mesh.errors import MediaError
from mesh.media import codec, nal
from mesh.media.frame import Kind
from tests.media.clip import H264, HEVC, clip, tags

CODINGS = {"h264": H264, "hevc": HEVC}
UNITS = st.lists(st.binary(min_size=1, max_size=20))


def record(name: str) -> bytes:
    """The decoder configuration of FFmpeg's stream."""
    payloads = [tag.payload for tag in tags(clip(CODINGS[name], None, 1)) if tag.kind == Kind.VIDEO]
    return codec.body(Kind.VIDEO, payloads[0])


@pytest.mark.parametrize(("name", "kinds"), [("h264", [7, 8]), ("hevc", [32, 33, 34])])
def test_the_parameter_sets_are_in_the_decoder_configuration(name, kinds):
    found = nal.configuration(name, record(name))
    assert found.length_size == 4
    assert [nal.kind(name, unit) for unit in found.sets][: len(kinds)] == kinds


@pytest.mark.parametrize("name", CODINGS)
def test_an_incomplete_decoder_configuration_is_an_error(name):
    whole = record(name)
    last = nal.configuration(name, whole).sets[-1]
    for size in range(whole.rindex(last) + len(last)):
        with pytest.raises(MediaError):
            nal.configuration(name, whole[:size])


@given(UNITS)
def test_units_that_were_joined_are_split_again(units):
    assert nal.split(nal.join(units)) == units


@given(UNITS, st.sampled_from([1, 2]))
def test_lengths_of_1_and_2_bytes_are_supported(units, size):
    assert nal.split(b"".join(len(unit).to_bytes(size, "big") + unit for unit in units), size) == units


@pytest.mark.parametrize("picture", [b"\0\0\0\x05abcd", b"\0\x01", b"\xff\xff\xff\xff"])
def test_a_length_beyond_the_picture_is_an_error(picture):
    with pytest.raises(MediaError, match="NAL unit up to byte"):
        nal.split(picture)


@pytest.mark.parametrize("padding", range(10))
def test_padding_is_left_out(padding):
    assert nal.split(nal.join([b"\x65one"]) + bytes(padding)) == [b"\x65one"]


def test_only_an_sei_has_captions():
    message = b"\x04\x0b" + nal.CAPTIONS
    assert nal.has_captions("h264", nal.join([b"\x06" + message, b"\x65picture"]))
    assert not nal.has_captions("h264", nal.join([b"\x65" + message]))


def test_a_picture_has_no_more_units_than_an_encoder_makes_but_any_padding():
    assert len(nal.split(nal.join([b"\x65" * 100] * 2000) + bytes(100_000))) == 2000
    for units in [b"\x65"] * 1000, [b""] * 1000 + [b"\x65"], [b"\x65" * 100] * 10_000:
        with pytest.raises(MediaError, match="NAL units"):
            nal.split(nal.join(units))


@pytest.mark.parametrize("units", [[b"\x68" * 9000], [b"\x68"] * 200])
def test_a_sequence_header_is_small(units: list[bytes]):
    with pytest.raises(MediaError, match="expected at most"):
        nal.configuration("h264", bytes.fromhex("01640028ffe0") + bytes([len(units)]) + nal.join(units, 2))
