"""The handshake: three packets in each direction, in the simple form or in the form with digests.

Each side is a generator. It yields the bytes to send and the number of bytes that it needs next, and then receives
those bytes. In the simple form, each side returns the random bytes of the other (RTMP 1.0, 5.2). Adobe's own software
and programs that imitate it use digests: 32 of the 1536 bytes in C1 and S1 are an HMAC-SHA256 of the others, and C2 and
S2 end with an HMAC whose key depends on the peer's digest. Four bytes of the packet determine the position of the
digest, in one of two schemes.
"""

import hmac
from collections.abc import Generator
from random import Random

from mesh.errors import RTMPError

SIZE = 1536
"""The size of C1, C2, S1 and S2, in bytes."""
VERSION = b"\x03"
"""C0 and S0: RTMP without encryption."""

SCHEMES = (8, 772)
"""By scheme, the position of the four bytes whose sum modulo 728 is the distance from them to the digest."""
DIGEST_SIZE = 32

SUFFIX = bytes.fromhex("f0eec24a8068bee82e00d0d1029e7e576eec5d2d29806fab93b8e636cfeb31ae")
"""Added to the names below to form the key for C2 and S2."""

PLAYER = b"Genuine Adobe Flash Player 001"
SERVER = b"Genuine Adobe Flash Media Server 001"

PLAYER_VERSION = bytes([10, 0, 32, 18])
SERVER_VERSION = bytes([3, 5, 1, 1])
"""The version at byte 4 of C1 and S1 if they have a digest; otherwise it is 0."""

Handshake = Generator[tuple[bytes, int], bytes, None]


def server(random: Random) -> Handshake:
    """The server's side. It answers in the form that the client has chosen."""
    _check_version((yield b"", 1))
    c1 = yield b"", SIZE
    place = find_digest(c1, PLAYER)
    if place is None:
        s1, s2 = bytes(8) + random.randbytes(SIZE - 8), c1
    else:
        scheme, digest = place
        s1 = with_digest(SERVER_VERSION, SERVER, scheme, random)
        s2 = answer(digest, SERVER, random)
    # C2 is not checked: some clients send wrong bytes, and a right C2 would prove nothing.
    yield VERSION + s1 + s2, SIZE


def client(random: Random, scheme: int | None = 0) -> Handshake:
    """The client's side, with a digest in scheme 0 or 1, or in the simple form if the scheme is None."""
    if scheme is None:
        c1 = bytes(8) + random.randbytes(SIZE - 8)
    else:
        c1 = with_digest(PLAYER_VERSION, PLAYER, scheme, random)
    _check_version((yield VERSION + c1, 1))
    s1 = yield b"", SIZE
    place = find_digest(s1, SERVER) if scheme is not None else None
    yield answer(place[1], PLAYER, random) if place else s1, SIZE


def find_digest(packet: bytes, software: bytes) -> tuple[int, bytes] | None:
    """The scheme and the digest of a C1 or S1; None if it has no valid digest."""
    for scheme in range(len(SCHEMES)):
        at = _place(packet, scheme)
        digest = packet[at : at + DIGEST_SIZE]
        if hmac.compare_digest(digest, _digest(packet, at, software)):
            return scheme, digest
    return None


def with_digest(version: bytes, software: bytes, scheme: int, random: Random) -> bytes:
    """A random C1 or S1 with a digest."""
    packet = bytes(4) + version + random.randbytes(SIZE - 8)
    at = _place(packet, scheme)
    return packet[:at] + _digest(packet, at, software) + packet[at + DIGEST_SIZE :]


def answer(digest: bytes, software: bytes, random: Random) -> bytes:
    """A C2 or S2 with an HMAC that proves that its sender has received the peer's digest."""
    body = random.randbytes(SIZE - DIGEST_SIZE)
    key = hmac.digest(software + SUFFIX, digest, "sha256")
    return body + hmac.digest(key, body, "sha256")


def _place(packet: bytes, scheme: int) -> int:
    start = SCHEMES[scheme]
    return start + 4 + sum(packet[start : start + 4]) % 728


def _digest(packet: bytes, at: int, software: bytes) -> bytes:
    return hmac.digest(software, packet[:at] + packet[at + DIGEST_SIZE :], "sha256")


def _check_version(version: bytes) -> None:
    if version != VERSION:
        raise RTMPError(f"handshake begins with 0x{version.hex()}, expected 0x03 (RTMP without encryption)")
