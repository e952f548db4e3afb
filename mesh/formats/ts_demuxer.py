"""TS demuxer: reads pictures and sound from MPEG-TS (ISO 13818-1), however it arrives and whatever it has lost.

A picture has dozens of packets, and Python is too slow to read each of them. So many headers are compared at once, to
find runs: consecutive packets of one PID, of which all but the first hold nothing but the next bytes of its payload.
"""

import re
from array import array
from dataclasses import dataclass
from itertools import pairwise

from mesh.errors import MediaError
from mesh.formats.pes import READERS, PesReader, Timeline, Track
from mesh.formats.psi import Programs
from mesh.media.codec import title
from mesh.media.framer import CODECS, Coded

PACKET, HEADER, BODY = 188, 4, 184
SYNC = b"\x47"
IN_SYNC = re.compile(rb"\x47.{187}\x47.{187}\x47", re.DOTALL)
"""Where packets begin, after the sync was lost."""
MAX_SKIPPED = 1 << 16
"""After so many bytes without packets, the input is taken to be no MPEG-TS."""
BATCH = 256 * PACKET
"""The most bytes that are read at once."""
ERROR, BEGINS = 0x80, 0x40
"""The flags in the second byte of a header."""
SCRAMBLED, ADAPTATION, PAYLOAD = 0xC0, 0x20, 0x10
"""The flags in the fourth byte, before the continuity counter."""
SAME_PID = bytes(byte & 0x1F for byte in range(256))
NEXT_COUNTER = bytes(PAYLOAD | byte + 1 & 15 if byte & PAYLOAD else 0 for byte in range(256))
"""For the second and the fourth byte of a header, that of the next packet in the same run."""
NOT_ZERO = re.compile(rb"[^\0]")
AFTER_CLOCK = 8
"""The bytes of a body that may differ in a repeated packet, because they hold the program clock (2.4.3.3)."""


@dataclass(slots=True)
class Channel:
    """A PID that is read, and its newest packet with payload."""

    reader: PesReader
    counter: int | None = None
    tail: bytes = b""
    """The body from `AFTER_CLOCK` on."""
    stuffed: bool = False
    """Whether it was filled up, which suggests that it ended a PES packet."""


class TsDemuxer:
    """Reads one video track and one audio track from a stream of bytes that arrives in pieces of any size.

    A sample of which a packet is missing is left out. Samples of codecs that a node does not take are returned too, so
    that `mesh.media.framer.Framer` can name them. Times have no wraparound, but jump where the stream's do.
    """

    def __init__(self) -> None:
        self._buffer = b""
        self._skipped: int | None = 0
        """The bytes that were skipped in search of packets; None while in sync."""
        self._programs = Programs()
        self._tracks: dict[int, Track] = {}
        self._channels: dict[int, Channel] = {}
        self._timeline = Timeline()
        self._samples: list[Coded] = []

    def __len__(self) -> int:
        """Buffered bytes of incomplete packets, tables and samples."""
        return len(self._buffer) + len(self._programs) + sum([len(it.reader) for it in self._channels.values()])

    def feed(self, data: bytes) -> list[Coded]:
        """The samples that `data` completes.

        Raises `MediaError` if the bytes are no MPEG-TS, if they have no usable track, or if a sample is endless.
        """
        buffer, at = self._buffer + data, 0
        while len(buffer) - at >= PACKET:
            if self._skipped is not None:
                at = self._find_sync(buffer, at, self._skipped)
                if self._skipped is not None:
                    break
            firsts = buffer[at : min(at + BATCH, len(buffer) - PACKET + 1) : PACKET]
            wrong = len(firsts.lstrip(SYNC))
            end = at + PACKET * (len(firsts) - wrong)
            self._read_packets(buffer[at:end])
            at = end
            if wrong:
                self._skipped = 0
                self._end_samples(complete=False)
        self._buffer = buffer[at:]
        if (self._samples or not self._channels) and self._programs.complete:
            self._require_track()
        samples, self._samples = self._samples, []
        return samples

    def flush(self) -> list[Coded]:
        """The last samples, at the end of the input. Raises `MediaError` if it had no tables or no usable track."""
        if not self._tracks and not self._programs.complete:
            raise MediaError("no program tables (PAT and PMT) were found, expected MPEG-TS with packets of 188 bytes")
        self._end_samples(complete=not self._buffer)
        self._require_track()
        samples, self._samples, self._buffer = self._samples, [], b""
        return samples

    def _find_sync(self, buffer: bytes, at: int, skipped: int) -> int:
        """Where packets begin from byte `at` on, or else the first byte at which they may yet turn out to begin."""
        found = IN_SYNC.search(buffer, at)
        start = found.start() if found else max(at, len(buffer) - 2 * PACKET)
        if skipped + start - at > MAX_SKIPPED:
            raise MediaError(f"{MAX_SKIPPED} bytes without MPEG-TS, expected packets of 188 bytes that begin with 0x47")
        self._skipped = None if found else skipped + start - at
        return start

    def _read_packets(self, packets: bytes) -> None:
        """Read whole packets that are in sync."""
        words = array("I", packets)
        headers = words[:: PACKET // HEADER].tobytes()
        del words[:: PACKET // HEADER]
        bodies = words.tobytes()
        for first, end in pairwise(_runs(headers)):
            _, high, low, flags = headers[HEADER * first : HEADER * first + HEADER]
            if high & ERROR or flags & (SCRAMBLED | PAYLOAD) != PAYLOAD:
                continue
            pid, begins = (high & 0x1F) << 8 | low, bool(high & BEGINS)
            if channel := self._channels.get(pid):
                self._read_run(channel, bodies[BODY * first : BODY * end], begins, flags)
            elif pid in self._programs.pids:
                self._programs.add(pid, _payload(bodies[BODY * first : BODY * end], flags), begins)
                if self._programs.tracks is not self._tracks:
                    self._change_tracks()

    def _read_run(self, channel: Channel, run: bytes, begins: bool, flags: int) -> None:
        """Read the bodies of a run. `begins` and `flags` are from the header of its first packet."""
        counter, payload = flags & 15, _payload(run, flags)
        if counter == channel.counter and run[AFTER_CLOCK:BODY] == channel.tail:
            payload, begins = run[BODY:], False
        elif channel.counter is not None and counter != channel.counter + 1 & 15:
            self._samples += channel.reader.end(channel.stuffed and not channel.reader.splits)
        channel.counter, channel.tail = counter + len(run) // BODY - 1 & 15, run[AFTER_CLOCK - BODY :]
        channel.stuffed = len(run) == BODY and bool(flags & ADAPTATION) and (run[0] < 2 or run[run[0] % BODY] == 0xFF)
        self._samples += channel.reader.add(payload, begins)

    def _change_tracks(self) -> None:
        """Read the tracks that the tables name now. Those that stay as they are go on undisturbed."""
        self._tracks = self._programs.tracks
        for pid, channel in [*self._channels.items()]:
            if channel.reader.track != self._tracks.get(pid):
                self._samples += self._channels.pop(pid).reader.end(channel.stuffed)
        for pid, track in self._tracks.items():
            if pid not in self._channels and pid not in self._programs.pids:
                self._channels[pid] = Channel(READERS.get(track.codec, PesReader)(track, self._timeline))

    def _end_samples(self, complete: bool) -> None:
        for channel in self._channels.values():
            self._samples += channel.reader.end(complete)

    def _require_track(self) -> None:
        """Raise `MediaError` unless a track is usable."""
        readers = [channel.reader for channel in self._channels.values()]
        if not any(reader.codec in CODECS[reader.track.kind] for reader in readers):
            found = " and ".join(sorted(title(reader.codec) for reader in readers)) or "no known video or sound"
            raise MediaError(f"MPEG-TS with {found}, expected H.264, HEVC, AAC, MP3, AC-3 or Opus")


def _runs(headers: bytes) -> list[int]:
    """The index of each packet that begins a run, and then the number of packets."""
    count = len(headers) // HEADER
    high, low, flags = headers[1::HEADER], headers[2::HEADER], headers[3::HEADER]
    number = int.from_bytes
    different = (
        number(high[1:]) ^ number(high[:-1].translate(SAME_PID))
        | number(low[1:]) ^ number(low[:-1])
        | number(flags[1:]) ^ number(flags[:-1].translate(NEXT_COUNTER))
    )
    marks = b"\1" + different.to_bytes(count - 1) + b"\1" if count else b""
    return [found.start() for found in NOT_ZERO.finditer(marks)]


def _payload(run: bytes, flags: int) -> bytes:
    """The bodies of a run without the adaptation field of the first one (2.4.3.4)."""
    return run[min(1 + run[0], BODY) :] if flags & ADAPTATION else run
