"""Publisher: sends a clip in real time. Many publishers share the encoded tags."""

from collections import OrderedDict
from collections.abc import Iterable
from time import monotonic
from typing import Any, NamedTuple

from tools.bench.load.clip import Clip, stamped
from tools.bench.load.connection import Connection
from tools.bench.load.loop import Loop
from tools.bench.load.wire import PUBLISH, PublishWire

KEPT = 4096
"""Most writes that are cached for other publishers."""
LATE_BYTES = 8 << 20
"""A publisher disconnects if the server has not accepted this many bytes that were due."""
TICKS = 10
"""How often in the time of one burst the process wakes up for all publishers that are due, to save CPU time."""


class Write(NamedTuple):
    """Tags that a publisher sends at once."""

    data: bytes
    end: int
    """The number of the next tag."""
    end_s: float
    """When the next tag is due, in seconds since the beginning."""


class Feed:
    """Encodes a clip for one protocol, as an endless series of writes."""

    def __init__(self, clip: Clip, stamps: bool, burst_ms: int) -> None:
        """Each write has the tags of `burst_ms` milliseconds; with 0, a single tag."""
        self.clip = clip
        self._stamps = stamps
        self._burst_ms = burst_ms
        self._writes: OrderedDict[int, Write] = OrderedDict()

    def write(self, wire: PublishWire, number: int) -> Write:
        """The write that begins at the tag with this number. One without stamps is encoded once for all publishers."""
        if self._stamps or number not in self._writes:
            self._writes[number] = self._encode(wire, number)
            if len(self._writes) > KEPT:
                self._writes.popitem(last=False)
        return self._writes[number]

    def tick(self, due: float) -> float:
        """When to send a write that is `due`, in seconds: at the next of the `TICKS` or, without bursts, exactly."""
        return due + -due % (self._burst_ms / 1000 / TICKS) if self._burst_ms else due

    def _encode(self, wire: PublishWire, number: int) -> Write:
        tags = [self.clip.tag(number)]
        while (following := self.clip.tag(number + len(tags))).timestamp < tags[0].timestamp + self._burst_ms:
            tags.append(following)
        if self._stamps:
            tags = [tag._replace(payload=stamped(tag.payload, monotonic())) for tag in tags]
        return Write(b"".join(map(wire.encode, tags)), number + len(tags), following.timestamp / 1000)


class Publisher(Connection):
    """One publisher."""

    def __init__(self, loop: Loop, url: str, feed: Feed, chunk_size: int) -> None:
        self.accepted_at = 0.0
        self._feed = feed
        self._number = 0
        self._wire: PublishWire
        self.measure()
        super().__init__(loop, url, lambda url: PUBLISH[url.partition(":")[0]](url, chunk_size))

    def measure(self) -> None:
        """Reset all counters, because the measurement begins."""
        self.bytes = 0

    def _received(self, tags: Iterable[Any] | None) -> None:
        if self._wire.ready and not self.accepted_at:
            self.accepted_at = monotonic()
            self._write(self._wire.data_to_send())
            for tag in self._feed.clip.headers:
                self._write(self._wire.encode(tag))
            self._send()

    def _send(self) -> None:
        """Send all tags that are due, and again when the next one is."""
        if self.error:
            return
        now = due = monotonic()
        while due <= now:
            data, self._number, end_s = self._feed.write(self._wire, self._number)
            due = self.accepted_at + end_s
            self.bytes += len(data)
            try:
                self._write(data)
            except OSError as error:
                self.close(error.strerror or str(error))
                return
        if len(self._unsent) > LATE_BYTES:
            self.close(f"took {LATE_BYTES >> 20} MiB too late")
        self._loop.at(self._feed.tick(due), self._send)
