"""PSI: reads the tables of MPEG-TS that list its programs and their tracks (ISO 13818-1, 2.4.4).

Tables are compared by their bytes. A restarted encoder sends version 0 again, even if its tracks are others.
"""

import zlib
from collections.abc import Iterator
from enum import IntEnum
from itertools import product

from mesh.errors import MediaError
from mesh.formats.pes import TICKS, WRAP, Track
from mesh.media.codec import title
from mesh.media.coding import opus
from mesh.media.frame import AUDIO, VIDEO

PAT_PID = 0
PAT, PMT, STUFFING = 0, 2, 0xFF
"""The ids of the program association table and the program map table, and what follows the last table in a packet."""
MIN_SECTION = 12
MAX_PROGRAMS = 64
"""How many programs of a multiplex are considered."""
PIDS = 1 << 13
CHOOSING, CHECKING = TICKS, 3 * TICKS
"""The longest wait for tables and media before a program is chosen, and the time between checks that it has media.

Broadcasts repeat their tables within 0.5 s (ETSI TR 101 290, 5.2.1).
"""
STREAM_TYPES = {
    0x1B: Track(VIDEO, "h264"), 0x24: Track(VIDEO, "hevc"), 0x01: Track(VIDEO, "mpeg-1"), 0x02: Track(VIDEO, "mpeg-2"),
    0x10: Track(VIDEO, "mpeg-4"), 0x33: Track(VIDEO, "vvc"), 0x0F: Track(AUDIO, "aac"), 0x03: Track(AUDIO, "mp3"),
    0x04: Track(AUDIO, "mp3"), 0x81: Track(AUDIO, "ac3"), 0x87: Track(AUDIO, "eac3"), 0x11: Track(AUDIO, "aac-latm"),
}  # fmt: skip
"""The tracks by stream type (table 2-34; ATSC A/52), including those that can only be named in a warning."""
PRIVATE = 0x06
"""The stream type of tracks that a descriptor identifies."""
DESCRIPTORS = {b"\x6a": "ac3", b"\x05AC-3": "ac3", b"\x7a": "eac3", b"\x7b": "dts", b"\x05BSSD": "pcm"}
"""The codecs of sound, by the tag and the first bytes of such a descriptor (ETSI EN 300 468, 6.1)."""
OPUS_CHANNELS = b"\x7f\x80"
OPUS_LAYOUTS = {
    3: (2, 1, 0, 2, 1), 4: (2, 2, 0, 1, 2, 3), 5: (3, 2, 0, 4, 1, 2, 3), 6: (4, 2, 0, 4, 1, 2, 3, 5),
    7: (4, 3, 0, 4, 1, 2, 3, 5, 6), 8: (5, 3, 0, 6, 1, 2, 3, 4, 5, 7),
}  # fmt: skip
"""The streams, the coupled streams and the channel mapping of surround sound in Opus, by its channels."""
MIRRORED = bytes(int(f"{byte:08b}"[::-1], 2) for byte in range(256))
"""Each byte with its bits in reverse order. That makes zlib's fast CRC the one of MPEG."""


class Arrival(IntEnum):
    """What has arrived with a PID, from worst to best."""

    NOTHING = 0
    SCRAMBLED = 1
    MP2 = 2
    """The tables do not tell it from MP3."""
    CLEAR = 3


class Programs:
    """Reads the tables of one stream, and chooses the tracks to take from it.

    It takes the first program of which usable video arrives, or else the first of which usable sound arrives. It keeps
    that program while the tables list it and either arrives. Time is measured by the stream's program clocks.
    """

    def __init__(self) -> None:
        self.chosen: int | None = None
        """The number of the program; None while it is being chosen."""
        self.tracks: dict[int, Track] = {}
        """At most one track of each kind, by PID, from the program that was chosen last."""
        self.pids = {PAT_PID}
        """The PIDs that carry tables."""
        self._association = b""
        self._programs: dict[int, int] = {}
        """The PID of each program's map, by its number."""
        self._maps: dict[int, tuple[bytes, dict[int, Track]]] = {}
        """The newest map of each program and the best tracks in it, by its number."""
        self._unfinished: dict[int, bytes] = {}
        """The beginnings of sections, by PID."""
        self._arrivals = bytearray(PIDS)
        """The best `Arrival` of each PID in this period of choosing or checking."""
        self._clocks: dict[int, int] = {}
        """The first time of each program clock in this period, by PID."""

    def __len__(self) -> int:
        """Buffered bytes of incomplete tables."""
        return sum(map(len, self._unfinished.values()))

    def note(self, pid: int, arrival: Arrival) -> None:
        """Note that a PES packet has begun."""
        if arrival > self._arrivals[pid]:
            self._arrivals[pid] = arrival
            if self.chosen is None:
                self._choose(patient=True)

    def is_due(self, pid: int, ticks: int) -> bool:
        """Note the time of a program clock, and say whether it is time for `review`."""
        period = CHOOSING if self.chosen is None else CHECKING
        elapsed = (ticks - self._clocks.get(pid, ticks)) % WRAP
        if elapsed >= period + TICKS or (pid not in self._clocks and len(self._clocks) < MAX_PROGRAMS):
            self._clocks[pid] = ticks  # it has jumped, or is new
        return period <= elapsed < period + TICKS

    def review(self) -> None:
        """Choose by what has arrived since the last time. Raises `MediaError` if scrambling leaves nothing to take."""
        if self.chosen is None or not any(track.usable for track in self._arrived(self.chosen, Arrival.CLEAR)):
            self._choose(patient=False)
        self._arrivals, self._clocks = bytearray(PIDS), {}

    def add(self, pid: int, data: bytes, begins: bool) -> None:
        """Read the payload of packets with one of `pids`. Damaged tables are ignored, because they are repeated."""
        start = 1 + data[0] if begins and data else len(data)
        if unfinished := self._unfinished.pop(pid, b""):
            self._read_sections(pid, unfinished + data[begins:start])
        if begins:
            self._unfinished.pop(pid, None)
            self._read_sections(pid, data[start:])

    def _read_sections(self, pid: int, data: bytes) -> None:
        at = 0
        while at < len(data) and data[at] != STUFFING:
            end = at + 3 + _length(data, at + 1)
            if end > len(data):
                self._unfinished[pid] = data[at:]
            if not at + MIN_SECTION <= end <= len(data):
                return
            if data[at] == PAT and pid == PAT_PID:
                self._read_association(data[at:end])
            elif data[at] == PMT:
                self._read_map(pid, data[at:end])
            at = end

    def _read_association(self, section: bytes) -> None:
        """Read the list of programs (2.4.4.3). The number 0 stands for no program."""
        if section == self._association or not _applies(section):
            return
        entries = [(section[at] << 8 | section[at + 1], _pid(section, at + 2)) for at in range(8, len(section) - 7, 4)]
        self._association = section
        self._programs = dict([entry for entry in entries if entry[0]][:MAX_PROGRAMS])
        self._maps = {number: known for number, known in self._maps.items() if number in self._programs}
        self.pids = {PAT_PID, *self._programs.values()}
        self._unfinished.clear()
        if self.chosen not in self._programs:
            self.chosen, self._clocks = None, {}

    def _read_map(self, pid: int, section: bytes) -> None:
        number = section[3] << 8 | section[4]
        known, _ = self._maps.get(number, (b"", None))
        if self._programs.get(number) == pid and section != known and _applies(section):
            self._maps[number] = section, _best_tracks(section)
            if number == self.chosen and any(track.usable for track in self._maps[number][1].values()):
                self._take(number)
            elif self.chosen in (None, number):
                self.chosen = None
                self._choose(patient=True)

    def _choose(self, patient: bool) -> None:
        """Take the best program. If `patient`, take none while a table or media that is missing could change that."""
        if patient and len(self._programs) == len(self._maps) == 1:
            self._take(*self._maps)
            return
        for kind, number in product((VIDEO, AUDIO), self._programs):
            _, tracks = self._maps.get(number, (b"", {}))
            arrivals = {self._arrivals[pid] for pid, track in tracks.items() if track.kind == kind and track.usable}
            if Arrival.CLEAR in arrivals:
                self._take(number)
                return
            if patient and (number not in self._maps or arrivals - {Arrival.MP2}):
                return
        if not patient:
            self._take_unusable()

    def _take_unusable(self) -> None:
        """Keep the program, or take one whose codecs an error can name. Raises `MediaError` if it is scrambled."""
        numbers = [it for it in self._programs if it in self._maps and self.chosen in (None, it)]
        if scrambled := {title(track.codec) for it in numbers for track in self._arrived(it, Arrival.SCRAMBLED)}:
            raise MediaError(f"MPEG-TS with scrambled {' and '.join(sorted(scrambled))}, expected it unscrambled")
        if numbers:
            self._take(max(numbers, key=lambda it: any(self._arrivals[pid] for pid in self._maps[it][1])))

    def _arrived(self, number: int, arrival: Arrival) -> list[Track]:
        return [track for pid, track in self._maps[number][1].items() if self._arrivals[pid] == arrival]

    def _take(self, number: int) -> None:
        self.chosen, self.tracks = number, self._maps[number][1]


def _applies(section: bytes) -> bool:
    """Whether a section is in force, is the first of its table, and has the right checksum (annex A)."""
    return bool(section[5] & 1) and not section[6] and zlib.crc32(section.translate(MIRRORED)) == 0xFFFFFFFF


def _best_tracks(section: bytes) -> dict[int, Track]:
    """The first usable track of each kind in a program map, or else the first one, by PID.

    What is declared as MP3 comes last, because in broadcasts it is MP2.
    """
    ranked = sorted(_tracks(section), key=lambda entry: (not entry[1].usable, entry[1].codec == "mp3"))
    return dict({track.kind: (pid, track) for pid, track in reversed(ranked)}.values())


def _tracks(section: bytes) -> Iterator[tuple[int, Track]]:
    """The PID and the description of each track of video or sound in a program map (2.4.4.8)."""
    at = 12 + _length(section, 10)
    while at + 5 <= len(section) - 4:
        end = at + 5 + _length(section, at + 3)
        track = _private(section[at + 5 : end]) if section[at] == PRIVATE else STREAM_TYPES.get(section[at])
        if track:
            yield _pid(section, at + 1), track
        at = end


def _private(descriptors: bytes) -> Track | None:
    """The track of sound that these descriptors identify; None for subtitles, teletext, KLV and the like."""
    at = 0
    while at + 2 <= len(descriptors):
        end = at + 2 + descriptors[at + 1]
        descriptor, at = descriptors[at : at + 1] + descriptors[at + 2 : end], end
        if descriptor[:-1] == OPUS_CHANNELS:
            return _opus(descriptor[-1])
        if name := DESCRIPTORS.get(descriptor[:1]) or DESCRIPTORS.get(descriptor[:5]):
            return Track(AUDIO, name)
    return None


def _opus(channels: int) -> Track:
    """The track for a `channel_config_code` (ETSI's draft "Opus in MPEG-2 TS", 5.3)."""
    if not 1 <= channels <= max(OPUS_LAYOUTS):
        return Track(AUDIO, "opus-multistream")
    layout = bytes([1, *OPUS_LAYOUTS[channels]]) if channels in OPUS_LAYOUTS else b"\0"
    return Track(AUDIO, "opus", opus.STEREO[:9] + bytes([channels]) + opus.STEREO[10:18] + layout)


def _length(data: bytes, at: int) -> int:
    return int.from_bytes(data[at : at + 2], "big") & 0xFFF


def _pid(data: bytes, at: int) -> int:
    return (data[at] << 8 | data[at + 1]) & 0x1FFF
