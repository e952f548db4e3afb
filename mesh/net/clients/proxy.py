"""The PROXY protocol: the header with which a TCP proxy names its client, before all bytes of that client.

Both versions are described in https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt, section 2.
"""

from ipaddress import ip_address
from typing import NamedTuple

from mesh.config import Address
from mesh.errors import ProtocolError

TEXT, BINARY = b"PROXY ", b"\r\n\r\n\0\r\nQUIT\n"
"""The beginnings of version 1 and 2."""
MAX_TEXT, MAX_BINARY = 107, 4096
"""The longest headers, in bytes."""
FIXED = len(BINARY) + 4
RELAYED = 0x21
"""Version 2, with the command for a client's connection. The other command is for the proxy's own health checks."""
ADDRESS_BYTES = {0x1: 4, 0x2: 16}
"""The size of an address, by its family in version 2."""


class Header(NamedTuple):
    """The header at the beginning of a connection."""

    size: int
    """Its bytes; 0 if the connection has none."""
    client: Address | None = None
    """None if it names no client."""


def read(data: bytes) -> Header | None:
    """The header in the first bytes of a connection; None if more are needed. Raises `ProtocolError`."""
    if data.startswith(TEXT):
        return _text(data)
    if data.startswith(BINARY):
        return _binary(data)
    return None if TEXT.startswith(data) or BINARY.startswith(data) else Header(0)


def _text(data: bytes) -> Header | None:
    line, end, _ = data[:MAX_TEXT].partition(b"\r\n")
    if not end and len(data) < MAX_TEXT:
        return None
    match line.decode(errors="replace").split(" ") if end else []:
        case [_, "UNKNOWN", *_]:
            return Header(len(line + end))
        case [_, "TCP4" | "TCP6", host, _, port, _]:
            try:
                return Header(len(line + end), Address(str(ip_address(host)), int(port)))
            except ValueError:
                pass
    raise ProtocolError(f"{line!r} is no header of the PROXY protocol")


def _binary(data: bytes) -> Header | None:
    if len(data) < FIXED:
        return None
    command, family, size = data[12], data[13] >> 4, FIXED + int.from_bytes(data[14:FIXED])
    width = ADDRESS_BYTES.get(family, 0) if command == RELAYED else 0
    least = FIXED + (2 * width + 4 if width else 0)
    if not least <= size <= MAX_BINARY:
        raise ProtocolError(f"a header of the PROXY protocol with {size} bytes, expected {least} to {MAX_BINARY}")
    if len(data) < size:
        return None
    host, port = data[FIXED : FIXED + width], data[least - 4 : least - 2]
    return Header(size, Address(str(ip_address(host)), int.from_bytes(port)) if width else None)
