"""Player: joins a stream, and then receives its bytes with as little CPU time as possible.

Until the first keyframe, each FLV player parses the stream. Then most only count bytes: the kernel drops the data
without copying it (MSG_TRUNC, tcp(7)). Such a player answers no pings, and notices the end of the stream only when the
connection is closed. Probes continue to parse, and compute the delay of each stamped picture. Lazy players read at a
limited rate, or never again.
"""

import socket
from collections.abc import Callable, Iterable
from functools import partial
from time import monotonic

from mesh.media import codec
from mesh.media.flv import Tag
from mesh.media.frame import Kind
from tools.bench.load.clip import stamps
from tools.bench.load.connection import Connection, Wire
from tools.bench.load.hls import HlsPlay, Part
from tools.bench.load.loop import Loop
from tools.bench.load.wire import PLAY

DISCARDED = bytearray(4 << 20)
"""The kernel writes nothing to this buffer; only its length matters, which is the most that is dropped at once."""

SIP_S = 0.1
"""Seconds between two reads of a lazy player."""
LAZY_BUFFER = 64 << 10
"""The receive buffer of a lazy player in bytes; by default, it would grow to megabytes."""


class Player(Connection):
    """One player, and what it has received."""

    def __init__(self, loop: Loop, url: str, wire: Callable[[str], Wire]) -> None:
        self.first_byte_at = 0.0
        """When the first tag of the stream arrived, which may be a header, or the first whole part of HLS."""
        self.keyframe_at = 0.0
        self.measure()
        super().__init__(loop, url, wire)

    def measure(self) -> None:
        """Reset all counters, because the measurement begins."""
        self.bytes = 0
        self.arrived_at = monotonic()
        self.gap = 0.0
        """The longest time between two reads with data, in seconds."""
        self.delays: list[float] = []
        """The delays of stamped pictures, in seconds."""

    def _count(self, size: int, now: float) -> None:
        self.bytes += size
        if now - self.arrived_at > self.gap:
            self.gap = now - self.arrived_at
        self.arrived_at = now


class FlvPlayer(Player):
    """A player of HTTP-FLV, WebSocket or RTMP."""

    def __init__(self, loop: Loop, url: str, probe: bool, lazy_kbps: int | None) -> None:
        self.probe = probe
        self._lazy_kbps = lazy_kbps
        super().__init__(loop, url, PLAY[url.partition(":")[0]])

    def _read(self) -> None:
        super()._read()
        if not self.keyframe_at or self.probe or self.error or self._unsent:
            return
        self._take = self._socket.recv_into
        if self._lazy_kbps is None:
            self._loop.watch(self._socket.fileno(), False, self._discard)
        else:
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, LAZY_BUFFER)
            self._loop.forget(self._socket.fileno())
            self._sip(self._lazy_kbps)

    def _sip(self, kbps: int) -> None:
        """Read as much as this rate allows, and again after `SIP_S`."""
        if size := int(kbps * 125 * SIP_S):
            self._discard(size)
        if not self.error:
            self._loop.at(monotonic() + SIP_S, partial(self._sip, kbps))

    def _received(self, tags: Iterable[Tag] | None) -> None:
        for tag in tags or ():
            now = monotonic()
            self.first_byte_at = self.first_byte_at or now
            self._count(len(tag.payload), now)
            if tag.kind != Kind.VIDEO:
                continue
            if not self.keyframe_at and codec.parse_header(tag.kind, tag.payload).keyframe:
                self.keyframe_at = now
            elif self.probe:
                self.delays += [now - sent_at for sent_at in stamps(tag.payload)]

    def _discard(self, limit: int = 0) -> None:
        try:
            size = self._take(DISCARDED, limit, socket.MSG_TRUNC)
        except BlockingIOError:
            return
        except OSError as error:
            self.close(error.strerror or str(error))
            return
        if not size:
            self.close("closed by the server")
        else:
            self._count(size, monotonic())


class HlsPlayer(Player):
    """A player of low-latency HLS. Each one measures delays, because they depend on its place in the server's queue."""

    READ = 8192
    """Enough for a playlist, or for the head of a part."""
    _wire: HlsPlay

    def __init__(self, loop: Loop, url: str) -> None:
        super().__init__(loop, url, HlsPlay)

    def _read(self) -> None:
        super()._read()
        while self._wire.missing and not self._wire.known and not self.error:
            super()._read()  # at once, or all other players would have to read this part too
        if self._wire.missing and not self.error:
            size = self._socket.recv_into(DISCARDED, min(self._wire.missing, len(DISCARDED)), socket.MSG_TRUNC)
            self._received(self._wire.dropped(size))
            self._write(self._wire.data_to_send())

    def _received(self, parts: Iterable[Part] | None) -> None:
        for part in parts or ():
            now = monotonic()
            self.first_byte_at = self.keyframe_at = self.keyframe_at or now
            self._count(part.size, now)
            self.delays += [now - sent_at for sent_at in part.stamps]
