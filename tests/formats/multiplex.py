"""Multiplex: MPEG-TS from ffmpeg and GStreamer, and the means to take it apart and to pack it in other ways."""

import subprocess
from collections.abc import Iterable
from functools import cache
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from mesh.media.bits import crc

VIDEO_PID, AUDIO_PID, MAP_PID = 0x100, 0x101, 0x1000
"""The PIDs that ffmpeg gives."""
NULL = b"\x47\x1f\xff\x10".ljust(188, b"\xff")
SOURCES = "-f lavfi -i testsrc2=size=160x96:rate=25:duration=2 -f lavfi -i sine=sample_rate=48000:duration=2"
X264 = "-c:v libx264 -preset veryfast -g 25 -bf 2 -threads 1"


@cache
def ffmpeg(options: str = f"{X264} -c:a aac", source: bytes = b"") -> bytes:
    """What ffmpeg makes with these options of a file, or else of 2 s of a test picture and a tone."""
    command = f"ffmpeg -v error {'-i -' if source else SOURCES} {options} -f mpegts -"
    return subprocess.run(command.split(), input=source, capture_output=True, check=True).stdout


def gstreamer(video: str, audio: str, options: str = "") -> bytes:
    """What `mpegtsmux` makes of a test picture and a tone, with these encoders."""
    with TemporaryDirectory() as folder:
        command = (
            f"gst-launch-1.0 -q mpegtsmux name=mux {options} ! filesink location={folder}/ts"
            f" videotestsrc num-buffers=50 ! video/x-raw,format=I420,width=160,height=96,framerate=25/1 ! {video}"
            f" ! queue ! mux. audiotestsrc num-buffers=90 ! audioconvert ! {audio} ! queue ! mux."
        )
        subprocess.run(command.split(), check=True)
        return Path(folder, "ts").read_bytes()


def split(stream: bytes) -> list[bytes]:
    return [stream[at : at + 188] for at in range(0, len(stream), 188)]


def pid(packet: bytes) -> int:
    return (packet[1] & 31) << 8 | packet[2]


def units(stream: bytes, wanted: int) -> list[bytes]:
    """The PES packets or the tables with this PID."""
    found = []
    for packet in split(stream):
        if pid(packet) == wanted:
            found += [b""] * (packet[1] >> 6 & 1)
            found[-1] += packet[5 + packet[4] :] if packet[3] & 0x20 else packet[4:]
    return found


def packed(number: int, payloads: Iterable[bytes], size: int = 184) -> bytes:
    """Packets with this PID for PES packets or tables, with up to `size` bytes in each."""
    packets, counter = [], count()
    for payload in payloads:
        for at in range(0, len(payload), size):
            part = payload[at : at + size]
            gap = 184 - len(part)
            field = (bytes([gap - 1, 0]) + b"\xff" * gap)[:gap] if gap else b""
            flags = (0x30 if gap else 0x10) | next(counter) % 16
            packets.append(bytes([0x47, (not at) << 6 | number >> 8, number & 255, flags]) + field + part)
    return b"".join(packets)


def pes(data: bytes, ticks: int | None = None, stated: bool = True) -> bytes:
    """A PES packet, which states its length or not."""
    stamp = b""
    if ticks is not None:
        stamp = (
            2 << 36 | ticks >> 30 << 33 | (ticks >> 15 & 0x7FFF) << 17 | (ticks & 0x7FFF) << 1 | 0x100010001
        ).to_bytes(5)
    rest = bytes([0x80, 0x80 * bool(stamp), len(stamp)]) + stamp + data
    return b"\0\0\1\xe0" + (len(rest) * stated).to_bytes(2) + rest


def table(kind: int, number: int, body: bytes) -> bytes:
    """A section with its pointer and its checksum."""
    section = bytes([kind]) + (0xB000 | len(body) + 9).to_bytes(2) + number.to_bytes(2) + b"\xc1\0\0" + body
    return b"\0" + section + crc(section, 32, 0x04C11DB7, 0xFFFFFFFF).to_bytes(4)


def tables(*tracks: tuple[int, int, bytes]) -> bytes:
    """The packets that announce one program with these tracks; each is a stream type, a PID and descriptors."""
    body = b"".join(
        bytes([kind]) + (0xE000 | number).to_bytes(2) + (0xF000 | len(more)).to_bytes(2) + more
        for kind, number, more in tracks
    )
    association = table(0, 1, (1 << 16 | 0xE000 | MAP_PID).to_bytes(4))
    return NULL + packed(0, [association]) + packed(MAP_PID, [table(2, 1, b"\xe1\0\xf0\0" + body)])
