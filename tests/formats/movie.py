"""Movies: clips as logs and as samples, and files read back by FFmpeg, the oracle of what is written here."""

import io
from collections.abc import Iterable, Iterator
from zlib import crc32

import av

from mesh.formats.format import Muxer
from mesh.media import codec
from mesh.media.flv import Tag
from mesh.media.frame import EPOCH_SHIFT, Frame, Kind
from mesh.media.sample import Picture, Sampler, Sound
from mesh.stream.leader import Leader
from mesh.stream.log import START, StreamLog
from mesh.stream.muxed import MuxedStream
from tests.media.clip import Packet, tags
from tests.stream.frames import roomy


def frames(data: bytes, epoch: int = 1, start_ms: int = 0) -> Iterator[Frame]:
    """The tags of an FLV file as a log has them."""
    for number, tag in enumerate(tags(data)):
        header = codec.parse_header(tag.kind, tag.payload)
        offset = epoch << EPOCH_SHIFT | number
        yield Frame(
            offset, tag.kind, start_ms + tag.timestamp, header.cts, header.keyframe, header.config, tag.payload
        )  # fmt: skip


def samples(data: bytes) -> list[Picture | Sound]:
    """The samples of an FLV file."""
    return [*filter(None, map(Sampler().sample, frames(data)))]


def logged(sent: Iterable[Tag]) -> StreamLog:
    """A log with these tags, for which no player has to wait."""
    log = roomy()
    Leader(log, 1, "n1").write(sent, 0)
    log.settle()
    return log


class Viewer:
    """A player that reads a muxed stream whenever it is told to."""

    def __init__(self, muxed: MuxedStream) -> None:
        self.data = b""
        self._muxed = muxed
        self._offset = START

    def read(self) -> None:
        while chunk := self._muxed.chunk(self._offset):
            self.data, self._offset = self.data + chunk.data, chunk.end


def played(form: Muxer, sent: Iterable[Tag], portions: Iterator[int] | None = None) -> tuple[bytes, MuxedStream]:
    """What a player gets that waits for a stream, reads it after each portion of its tags, and stays to its end."""
    log = roomy()
    leader, muxed = Leader(log, 1, "n1"), MuxedStream(log, form)
    viewer, due = Viewer(muxed), 1
    for tag in sent:
        leader.write([tag], tag.timestamp / 1000)
        if not (due := due - 1):
            viewer.read()
            due = next(portions) if portions and viewer.data else 1
    muxed.flush()
    viewer.read()
    return viewer.data, muxed


def packets(data: bytes) -> list[Packet]:
    """What FFmpeg finds in a file, with times in ms."""
    with av.open(io.BytesIO(data)) as container:
        return [
            Packet(
                Kind[packet.stream.type.upper()],
                *(round(1000 * time * packet.time_base) for time in (packet.dts, packet.pts)),
                packet.is_keyframe,
                bytes(packet),
            )
            for packet in container.demux()
            if packet.size
        ]


def timed(data: bytes, kind: str) -> list[tuple[int, int]]:
    """The dts and the duration of each packet of "video" or "audio", in the time scale of its track."""
    with av.open(io.BytesIO(data)) as container:
        return [(packet.dts, packet.duration) for packet in container.demux(**{kind: 0}) if packet.size]


def decoded(data: bytes) -> dict[str, list[int]]:
    """A checksum of each picture and each frame of sound that FFmpeg decodes from a file, by "video" and "audio"."""
    with av.open(io.BytesIO(data)) as container:
        streams = [*container.streams.video[:1], *container.streams.audio[:1]]
        found = [packet for packet in container.demux(streams) if packet.size]
        return {
            stream.type: [
                crc32(_values(frame))
                for packet in (*(it for it in found if it.stream is stream), None)
                for frame in stream.decode(packet)
            ]
            for stream in streams
        }


def _values(frame: av.VideoFrame | av.AudioFrame) -> bytes:
    """The values of a frame's first plane, without its padding."""
    plane = frame.planes[0]
    data = bytes(plane)
    if isinstance(frame, av.AudioFrame):
        return data[: frame.samples * frame.format.bytes]
    return b"".join(data[at : at + frame.width] for at in range(0, frame.height * plane.line_size, plane.line_size))
