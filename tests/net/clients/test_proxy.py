import pytest
from hypothesis import given, strategies

from mesh.config import Address
from mesh.errors import ProtocolError
from mesh.net.clients.proxy import BINARY, TEXT, Header, read

HEADERS = [
    (b"PROXY TCP4 192.168.0.1 192.168.0.11 56324 443\r\n", Address("192.168.0.1", 56324)),
    (b"PROXY TCP6 2001:DB8:0::1 ::1 1 1935\r\n", Address("2001:db8::1", 1)),
    (b"PROXY UNKNOWN\r\n", None),
    (BINARY + bytes.fromhex("21 11 000c 0a000007 7f000001 1234 01bb"), Address("10.0.0.7", 0x1234)),
    (BINARY + bytes.fromhex("21 11 0010 0a000007 7f000001 1234 01bb 04000100"), Address("10.0.0.7", 0x1234)),
    (BINARY + bytes.fromhex("21 21 0024 fd00" + "00" * 13 + "07" + "00" * 16 + "0001 01bb"), Address("fd00::7", 1)),
    (BINARY + bytes.fromhex("20 00 0000"), None),
    (BINARY + bytes.fromhex("20 11 000c 0a000007 7f000001 1234 01bb"), None),
]


@pytest.mark.parametrize(("data", "client"), HEADERS)
def test_a_header_is_read_when_it_is_complete(data: bytes, client: Address | None) -> None:
    assert {read(data[:size]) for size in range(len(data))} == {None}
    assert read(data) == read(data + b"GET / HTTP/1.1\r\n") == Header(len(data), client)


@pytest.mark.parametrize("data", [b"G", b"PO", b"PUT /", b"\x03", b"\x16\x03", b"\r\nGET"])
def test_other_protocols_have_none(data: bytes) -> None:
    assert read(data) == Header(0)


@pytest.mark.parametrize(
    "data",
    [
        b"PROXY TCP4 nobody 10.0.0.1 1 1\r\n",
        b"PROXY TCP4 10.0.0.1\r\n",
        b"PROXY UNKNOWN" + b" " * 100,
        BINARY + bytes.fromhex("21 11 0004 0a000007"),
        BINARY + bytes.fromhex("21 11 ffff"),
    ],
)
def test_an_invalid_header_is_refused(data: bytes) -> None:
    with pytest.raises(ProtocolError, match="PROXY protocol"):
        read(data)


@given(strategies.sampled_from([TEXT, TEXT + b"TCP4 ", BINARY, BINARY + b"\x21\x11\0"]), strategies.binary())
def test_no_bytes_cause_another_error(start: bytes, rest: bytes) -> None:
    try:
        header = read(start + rest)
    except ProtocolError:
        return
    assert header is None or 0 < header.size <= len(start + rest)
