"""TS demuxer: reads pictures and sound from MPEG-TS (ISO 13818-1), however it arrives and whatever it has lost.

A picture has dozens of packets, and Python is too slow to read each of them. So many headers are compared at once, to
find runs: consecutive packets of one PID, of which all but the first hold nothing but the next bytes of its payload.
"""

import re
from array import array
from dataclasses import dataclass
from itertools import pairwise

from mesh.errors import MediaError
from mesh.formats.pes import LAYER_II, READERS, PesReader, Timeline, Track
from mesh.formats.psi import Arrival, Programs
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
MAX_WAITING = 1 << 22
"""The most bytes that are kept while a program is chosen. They also end the wait if there is no program clock."""
NULL_PID = 0x1FFF
ERROR, BEGINS = 0x80, 0x40
"""The flags in the second byte of a header."""
SCRAMBLED, ADAPTATION, PAYLOAD = 0xC0, 0x20, 0x10
"""The flags in the fourth byte, before the continuity counter."""
HAS_CLOCK = 0x10
"""The flag of an adaptation field with the program clock."""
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
        self._waiting: list[tuple[int, bytes, bool, int]] = []
        """The runs that have arrived while a program is chosen: the PID, and the arguments of `_read_run`."""
        self._waiting_bytes = 0
        self._timeline = Timeline()
        self._samples: list[Coded] = []

    def __len__(self) -> int:
        """Buffered bytes of incomplete packets, tables and samples."""
        samples = sum([len(it.reader) for it in self._channels.values()])
        return len(self._buffer) + len(self._programs) + self._waiting_bytes + samples

    def feed(self, data: bytes) -> list[Coded]:
        """The samples that `data` completes.

        Raises `MediaError` if the bytes are no MPEG-TS, if they have no usable track in the clear, or if a sample is
        endless.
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
        if (self._samples or not self._channels) and self._programs.chosen is not None:
            self._require_track()
        samples, self._samples = self._samples, []
        return samples

    def flush(self) -> list[Coded]:
        """The last samples, at the end of the input. Raises `MediaError` if it had no tables or no usable track."""
        if self._programs.chosen is not None:
            self._end_samples(complete=not self._buffer)
        self._review()
        if not self._tracks and self._programs.chosen is None:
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
            pid = (high & 0x1F) << 8 | low
            if not high & ERROR and pid != NULL_PID:
                self._route(pid, bodies[BODY * first : BODY * end], bool(high & BEGINS), flags)

    def _route(self, pid: int, run: bytes, begins: bool, flags: int) -> None:
        """Give the bodies of a run to the reader of their PID, and tell the choice of a program what has arrived."""
        programs = self._programs
        if flags & ADAPTATION and run[0] and run[1] & HAS_CLOCK and programs.is_due(pid, int.from_bytes(run[2:7]) >> 7):
            self._review()
        if flags & (SCRAMBLED | PAYLOAD) != PAYLOAD:
            if flags & SCRAMBLED:
                programs.note(pid, Arrival.SCRAMBLED)
            return
        if pid in programs.pids:
            programs.add(pid, _payload(run, flags), begins)
        else:
            if programs.chosen is None:
                self._waiting.append((pid, run, begins, flags))
                self._waiting_bytes += len(run)
            elif channel := self._channels.get(pid):
                self._read_run(channel, run, begins, flags)
            if begins:
                programs.note(pid, _arrival(_payload(run[:BODY], flags)))
        if self._waiting_bytes > MAX_WAITING:
            self._review()
        self._follow_choice()

    def _review(self) -> None:
        """End a period of waiting for tables and media."""
        self._programs.review()
        self._follow_choice()
        self._waiting, self._waiting_bytes = [], 0

    def _follow_choice(self) -> None:
        """Read the tracks of the chosen program, beginning with what has waited for the choice."""
        if self._programs.tracks is not self._tracks:
            self._change_tracks()
        if self._waiting and self._programs.chosen is not None:
            for pid, run, begins, flags in self._waiting:
                if channel := self._channels.get(pid):
                    self._read_run(channel, run, begins, flags)
            self._waiting, self._waiting_bytes = [], 0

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


def _arrival(start: bytes) -> Arrival:
    """What a PES packet that begins with these bytes holds."""
    return Arrival.MP2 if len(start) > 9 and LAYER_II.match(start, 9 + start[8]) else Arrival.CLEAR


def _payload(run: bytes, flags: int) -> bytes:
    """The bodies of a run without the adaptation field of the first one (2.4.3.4)."""
    return run[min(1 + run[0], BODY) :] if flags & ADAPTATION else run
