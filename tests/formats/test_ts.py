import io
from itertools import pairwise

import av
import pytest

from mesh.formats.ts import AHEAD_MS, PIDS, TS
from mesh.media.frame import AUDIO, VIDEO, Frame
from mesh.stream.leader import Leader
from mesh.stream.log import START
from mesh.stream.muxed import MuxedStream
from mesh.stream.tracks import inspect
from tests.formats.movie import played
from tests.media.clip import AAC, AC3, FLAC, H264, HEVC, MP3, OPUS, Coding, clip, packets, tags
from tests.stream.frames import roomy
from tools.testbed.matrix.show import Encoder, plain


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
    "h264-ac3": (H264, AC3), "h264-opus": (H264, OPUS),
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
        found = [(dts, pts) for which, dts, pts in read if which == known]
        if kind == VIDEO:
            assert found == expected
        else:  # the times of sound are exact, where those of FLV are rounded
            assert all(abs(mine[0] - theirs[0]) < 7 * 90 for mine, theirs in zip(found, expected, strict=True))
            assert len({after[0] - before[0] for before, after in pairwise(found)}) <= 1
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
    assert whole.endswith(late[2 * 188 :]) and len(late) < len(whole)
    for data in whole, late:
        seen: dict[int, int] = {}
        for pid, counter, has_data in counters(data):
            assert counter == (seen.get(pid, counter - 1) + has_data) % 16
            seen[pid] = counter


def test_the_clock_is_ahead_and_tables_come_before_each_keyframe():
    stream = muxed(H264, AAC)
    data = everything(stream)[2 * 188 :]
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


def test_the_clock_goes_on_while_the_screen_stands_still():
    data, _ = played(
        TS, [tag for tag in tags(clip(H264, AAC, 5)) if tag.kind != VIDEO or not 1500 < tag.timestamp < 4000]
    )
    cut = [data[at : at + 188] for at in range(0, len(data), 188)]
    clocks = [(int.from_bytes(it[6:12]) >> 15) // 90 for it in cut if it[3] & 0x20 and it[4] and it[5] & 0x10]
    assert clocks[-1] > 4900 and all(0 <= after - before <= 100 for before, after in pairwise(clocks))


def test_sound_that_it_does_not_carry_is_left_out():
    with av.open(io.BytesIO(played(TS, tags(clip(H264, FLAC)))[0]), format="mpegts") as container:
        assert [stream.type for stream in container.streams] == ["video"] and len([*container.decode(video=0)]) == 50


@pytest.mark.parametrize(("header", "ended"), [("af001188", False), ("904f707573", True)], ids=["mono", "Opus"])
def test_only_another_codec_ends_the_file(header, ended):
    sent = tags(clip(H264, AAC, 3))
    other = [tag for tag in tags(clip(None, OPUS if ended else AAC, 4)) if tag.timestamp > 3100]
    assert played(TS, [*sent, sent[0]._replace(kind=AUDIO, payload=bytes.fromhex(header)), *other])[1].ended == ended


def test_aac_whose_layout_has_no_number_in_adts_is_decoded_with_all_its_channels():
    (take,) = plain(Encoder(layout="7.1"), 3).takes
    # FFmpeg 9 gives this layout the number 12, and older versions 7.
    sent = [tag._replace(payload=b"\xaf\0\x11\xe0") if tag.payload[:2] == b"\xaf\0" else tag for tag in take.tags]
    Leader(log := roomy(), 1, "a").write(sent, 0)
    with av.open(io.BytesIO(everything(MuxedStream(log, TS)))) as container:
        frames = list(container.decode(audio=0))
    assert frames and {frame.layout.nb_channels for frame in frames} == {8}
    assert abs(frames[-2].to_ndarray()).max() > 0.1


def test_aac_that_adts_cannot_describe_is_left_out_and_named():
    low_delay = [
        tag._replace(payload=b"\xaf\0\xb9\x90") if tag.payload[:2] == b"\xaf\0" else tag
        for tag in tags(clip(H264, AAC, 3))
    ]
    Leader(log := roomy(), 1, "a").write(low_delay, 0)
    with av.open(io.BytesIO(everything(MuxedStream(log, TS)))) as container:
        assert [stream.type for stream in container.streams] == ["video"]
    assert "left out of MPEG-TS" in inspect(log, [AUDIO])[AUDIO].problem
