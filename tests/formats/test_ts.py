import io
from collections import Counter

import av
import pytest

from mesh.formats.ts import AHEAD_MS, PIDS, TS
from mesh.media.frame import AUDIO, VIDEO, Frame
from mesh.stream.leader import Leader
from mesh.stream.log import START
from mesh.stream.muxed import MuxedStream
from tests.media.clip import AAC, H264, HEVC, MP3, Coding, clip, packets, tags
from tests.stream.frames import roomy


def muxed(video: Coding | None, audio: Coding | None) -> MuxedStream:
    """A clip as MPEG-TS."""
    log = roomy()
    log.begin(1, "n1")
    leader = Leader(log, 2, "n1")
    for tag in tags(clip(video, audio, seconds=3)):
        leader.write([tag], 0)
    return MuxedStream(log, TS)


def everything(stream: MuxedStream, offset: int = START) -> bytes:
    data = b""
    while chunk := stream.chunk(offset):
        data, offset = data + chunk.data, chunk.end
    return data


CODINGS = {
    "h264-aac": (H264, AAC), "hevc-mp3": (HEVC, MP3), "only pictures": (H264, None), "only sound": (None, AAC),
}  # fmt: skip


@pytest.mark.parametrize("name", CODINGS)
def test_ffmpeg_reads_every_frame_back_at_its_time(name):
    stream = muxed(*CODINGS[name])
    first = stream.log.access_points[0]
    data = stream.opening(first) + everything(stream, first.offset)
    with av.open(io.BytesIO(data), format="mpegts") as container:
        read = [(p.stream.type, p.dts, p.pts) for p in container.demux() if p.dts is not None]
        container.seek(0)
        pictures = sum(1 for _ in container.decode(video=0)) if CODINGS[name][0] else 75
    sent = packets(clip(*CODINGS[name], seconds=3))
    shift = 90 * AHEAD_MS
    for kind, known in ((VIDEO, "video"), (AUDIO, "audio")):
        expected = [(90 * p.dts + shift, 90 * p.pts + shift) for p in sent if p.kind == kind]
        assert [(dts, pts) for which, dts, pts in read if which == known] == expected
    assert pictures == 75


def counters(data: bytes) -> list[tuple[int, int, bool]]:
    """PID, counter and whether there is a payload, of each packet."""
    cut = [data[at : at + 188] for at in range(0, len(data), 188)]
    assert all(len(packet) == 188 and packet[0] == 0x47 for packet in cut)
    return [((packet[1] & 31) << 8 | packet[2], packet[3] & 15, bool(packet[3] & 16)) for packet in cut]


def test_packets_are_numbered_without_a_gap_for_every_player():
    stream = muxed(H264, AAC)
    early = stream.log.access_points[0]
    whole = stream.opening(early) + everything(stream, early.offset)
    late = everything(stream)
    assert whole.endswith(late) and len(late) < len(whole)
    seen: Counter[int] = Counter()
    for pid, counter, _ in counters(whole):
        assert counter == seen[pid] % 16
        seen[pid] += 1


def test_the_clock_is_ahead_and_tables_come_before_each_keyframe():
    stream = muxed(H264, AAC)
    data = everything(stream)
    assert [pid for pid, _, _ in counters(data[: 3 * 188])] == [0, 0x1000, PIDS[VIDEO]]
    (point,) = stream.log.read(stream.log.access_point.offset, 1).frames
    clock = int.from_bytes(data[2 * 188 + 6 : 2 * 188 + 12], "big") >> 15
    assert clock == 90 * point.dts


def test_a_picture_in_several_messages_is_one_packet_and_malformed_frames_are_left_out():
    log = roomy()
    log.begin(1, "n1")
    leader = Leader(log, 2, "n1")
    header, *pictures = [tag for tag in tags(clip(H264, None)) if tag.kind == VIDEO]
    leader.write([header], 0)
    for kind, timestamp, payload in pictures:
        body, at, units = payload[5:], 0, []
        while at < len(body):
            size = 4 + int.from_bytes(body[at : at + 4], "big")
            units.append(body[at : at + size])
            at += size
        for unit in units:
            leader.write([(kind, timestamp, payload[:5] + unit)], 0)
    log.append(Frame(log.head, VIDEO, 9000, 0, False, False, b"\x27\x01\0\0\0\xff\xff\xff\xff"))
    stream = MuxedStream(log, TS)
    first = log.access_points[0]
    data = stream.opening(first) + everything(stream, first.offset)
    with av.open(io.BytesIO(data), format="mpegts") as container:
        assert sum(1 for _ in container.decode(video=0)) == 50
