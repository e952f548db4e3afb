import random
from collections.abc import Iterable
from contextlib import suppress
from itertools import accumulate, groupby, pairwise

import pytest

from mesh.errors import MediaError
from mesh.formats.ts import TS
from mesh.formats.ts_demuxer import MAX_WAITING, TsDemuxer
from mesh.limits import FRAME_BYTES
from mesh.media import flv
from mesh.media.frame import AUDIO, VIDEO
from mesh.media.framer import Coded, Framer
from tests.e2e.mutation import DAMAGES
from tests.formats import multiplex
from tests.formats.movie import decoded, logged, packets, played
from tests.formats.multiplex import (
    AUDIO_PID,
    MAP_PID,
    NULL,
    VIDEO_PID,
    X264,
    ffmpeg,
    packed,
    pes,
    pid,
    split,
    table,
    tables,
    units,
)
from tests.media.clip import AAC, AC3, H264, HEVC, MP3, OPUS, clip, tags

H264_TRACK, AAC_TRACK = (0x1B, VIDEO_PID, b""), (0x0F, AUDIO_PID, b"")
PICTURE = b"\0\0\0\1\x09\xf0\0\0\1\x41\x9a"
"""A delimiter and the beginning of a first slice, in H.264."""
X265 = "-c:v libx265 -preset ultrafast -x265-params log-level=none:pools=none:keyint=25"


def demuxed(stream: bytes, size: int = 1 << 30) -> list[Coded]:
    demuxer = TsDemuxer()
    samples = [it for at in range(0, len(stream), size) for it in demuxer.feed(stream[at : at + size])]
    return samples + demuxer.flush()


def track(stream: bytes, kind: int) -> list[Coded]:
    return [sample for sample in demuxed(stream) if sample.kind == kind]


def framed(stream: bytes) -> list[flv.Tag]:
    framer = Framer()
    return [tag for sample in demuxed(stream) for tag in framer.frame(sample)]


def as_flv(stream: bytes) -> bytes:
    found = framed(stream)
    kinds = {tag.kind for tag in found}
    return flv.header(AUDIO in kinds, VIDEO in kinds) + b"".join(map(flv.encode, found))


def assert_same_as_ffmpeg(stream: bytes) -> None:
    """FFmpeg decodes the same pictures and sound from the stream and from our FLV, and finds the same times."""
    ours = as_flv(stream)
    expected = decoded(stream)
    assert decoded(ours) == expected and all(len(frames) > 20 for frames in expected.values())
    for kind in VIDEO, AUDIO:
        found, wanted = ([it for it in packets(data) if it.kind == kind] for data in (ours, stream))
        assert [it.pts for it in found] == pytest.approx([it.pts for it in wanted], abs=1)
        assert kind == AUDIO or [it.keyframe for it in found] == [it.keyframe for it in wanted]


@pytest.mark.parametrize(
    "options",
    [
        f"{X264} -c:a aac",
        f"{X264} -c:a aac -ar 44100 -pes_payload_size 0 -omit_video_pes_length 0",
        f"{X264} -flags +ildct+ilme -c:a libmp3lame -ar 22050 -muxrate 2M",
        f"{X264} -x264-params open-gop=1:slices=3 -c:a ac3 -ar 44100",
        f"{X265} -c:a libopus",
        "-vn -c:a ac3 -ac 6 -mpegts_flags system_b",
        "-vn -c:a aac -af aformat=channel_layouts=2.1",
        "-vn -c:a libopus -ac 6",
    ],
)
def test_what_ffmpeg_sends_is_decoded_as_ffmpeg_decodes_it(options):
    assert_same_as_ffmpeg(ffmpeg(options))


@pytest.mark.parametrize(
    ("audio", "options"), [("voaacenc ! aacparse", ""), ("lamemp3enc ! mpegaudioparse", "alignment=7 bitrate=2000000")]
)
def test_what_gstreamer_sends_is_decoded_as_ffmpeg_decodes_it(audio, options):
    assert_same_as_ffmpeg(multiplex.gstreamer("x264enc key-int-max=25 bframes=2 threads=1", audio, options))


@pytest.mark.parametrize(("video", "audio"), [(H264, AAC), (HEVC, MP3), (H264, AC3), (H264, OPUS)])
def test_what_a_node_sends_is_decoded_like_the_original(video, audio):
    stream, _ = played(TS, tags(clip(video, audio)))
    assert_same_as_ffmpeg(stream)
    assert decoded(as_flv(stream)).get("video") == decoded(clip(video, audio)).get("video")


@pytest.mark.parametrize("size", [1, 187, 188, 1316, 5000])
def test_the_input_may_be_cut_anywhere(size):
    stream = b"G" * 100 + ffmpeg()[:20_000] + b"noise" + ffmpeg()[20_000:40_000]
    assert demuxed(stream, size) == demuxed(stream)


def test_a_picture_of_stated_length_is_returned_at_once_and_nothing_is_kept():
    demuxer = TsDemuxer()
    assert demuxer.feed(tables(H264_TRACK) + packed(VIDEO_PID, [pes(PICTURE, 900)])) == [
        Coded(VIDEO, "h264", 10, 0, PICTURE)
    ]
    assert len(demuxer) == 0


@pytest.mark.parametrize("size", [5, 184])
@pytest.mark.parametrize("part", [100, 1000])
def test_frames_of_sound_and_headers_may_span_packets(part, size):
    sound = track(ffmpeg(), AUDIO)
    data = b"".join(sample.data for sample in sound)
    parts = [pes(data[at : at + part], None if at else 0) for at in range(0, len(data), part)]
    found = demuxed(tables(AAC_TRACK) + packed(AUDIO_PID, parts, size))
    assert [it.data for it in found] == [it.data for it in sound]
    assert [it.dts for it in found] == [round(number * 1024 / 48) for number in range(len(sound))]


def test_a_timestamp_belongs_to_the_first_frame_that_begins_in_its_packet():
    a, b, c, d = (sample.data for sample in track(ffmpeg(), AUDIO)[:4])
    parts = pes(a[50:] + b + c[:50], 90_000), pes(c[50:] + d, 180_000)
    found = demuxed(tables(AAC_TRACK) + packed(AUDIO_PID, parts))
    assert [(it.dts, it.data) for it in found] == [(1000, b), (1021, c), (2000, d)]


def test_a_picture_without_stated_length_is_returned_when_the_next_one_begins():
    first, second = split(packed(VIDEO_PID, [pes(PICTURE, ticks, stated=False) for ticks in (0, 3600)]))
    demuxer = TsDemuxer()
    assert [len(demuxer.feed(it)) for it in (tables(H264_TRACK) + first, second)] == [0, 1]


def test_a_picture_may_span_pes_packets():
    large = PICTURE + bytes(range(256)) * 300
    parts = pes(large[:65_500], 0), pes(large[65_500:]), pes(PICTURE, 90), pes(b"more")
    assert [it.data for it in demuxed(tables(H264_TRACK) + packed(VIDEO_PID, parts))] == [large, PICTURE + b"more"]


def repacked(pictures: list[Coded], cuts: Iterable[int], stated: bool = False) -> bytes:
    """A stream whose PES packets begin at these bytes of the pictures, with the time of the first that begins there."""
    data = b"".join(it.data for it in pictures)
    starts = [*zip(accumulate((len(it.data) for it in pictures), initial=0), pictures, strict=False)]
    parts = [
        pes(data[start:end], next((90 * it.dts for at, it in starts if start <= at < end), None), stated)
        for start, end in pairwise(sorted({0, *cuts, len(data)}))
    ]
    return tables((0x1B if pictures[0].codec == "h264" else 0x24, VIDEO_PID, b"")) + packed(VIDEO_PID, parts)


@pytest.mark.parametrize("options", [f"{X264} -x264-params open-gop=1:slices=3 -c:a ac3 -ar 44100", f"{X265} -an"])
def test_pes_packets_may_begin_anywhere_in_the_pictures(options):
    pictures = [it._replace(cts=0) for it in track(ffmpeg(options), VIDEO)]
    ends = [*accumulate(len(it.data) for it in pictures)]
    assert len(pictures) == 50
    for shift in -20, *range(-3, 14):  # in the picture before, in the start code, and up to the first slice
        assert demuxed(repacked(pictures, [ends[0] - 20, *(end + shift for end in ends[1:-1])])) == pictures
    for size in 100, 1000, 5000:
        assert demuxed(repacked(pictures, range(0, ends[-1], size))) == pictures
    assert demuxed(repacked(pictures, ends[2::3], stated=True)) == pictures
    assert demuxed(repacked(pictures, ends[1::2], stated=True)) == pictures
    assert demuxed(repacked(pictures, range(0, ends[-1], 100), stated=True))[1:] == pictures[1:]


def test_a_picture_is_left_out_if_its_end_is_lost_with_the_next_pes_packet():
    parts = [pes(b"tail" + PICTURE, 3600 * number, stated=False) for number in range(5)]
    first, second, _, *others = split(packed(VIDEO_PID, parts))
    assert [it.dts for it in demuxed(b"".join([tables(H264_TRACK), first, second, *others]))] == [0, 120, 160]


def test_pictures_without_a_timestamp_get_times_between_the_others():
    parts = [pes(PICTURE, ticks) for ticks in (0, None, None, 9000, None)]
    assert [it.dts for it in demuxed(tables(H264_TRACK) + packed(VIDEO_PID, parts))] == [0, 33, 67, 100, 133]
    with pytest.raises(MediaError, match="256 pictures in MPEG-TS without a timestamp"):
        demuxed(tables(H264_TRACK) + packed(VIDEO_PID, [pes(PICTURE * 300, 0)]))


def test_two_fields_in_a_pes_packet_stay_together_and_do_not_wait():
    stream = tables(H264_TRACK) + packed(VIDEO_PID, [pes(PICTURE * 2, ticks) for ticks in (0, 3600, 7200)])
    assert [(it.dts, it.data) for it in TsDemuxer().feed(stream)] == [(ms, PICTURE * 2) for ms in (0, 40, 80)]


def test_parameter_sets_may_have_a_pes_packet_of_their_own_or_lie_between_slices():
    sets, second_slice = b"\0\0\0\1\x68\xce", b"\0\0\1\x41\x40"
    parts = pes(sets, 0), pes(PICTURE + sets + second_slice, 900)
    found = TsDemuxer().feed(tables(H264_TRACK) + packed(VIDEO_PID, parts))
    assert [(it.dts, it.data) for it in found] == [(10, sets + PICTURE + sets + second_slice)]


def test_times_go_on_where_the_timestamps_wrap_around():
    plain, late = (demuxed(ffmpeg(f"-c copy -output_ts_offset {offset}", ffmpeg())) for offset in (0, 95441))
    assert units(ffmpeg("-c copy -output_ts_offset 95441", ffmpeg()), VIDEO_PID)[-1][9] & 14 == 0
    assert [it.dts - late[0].dts for it in late] == pytest.approx([it.dts - plain[0].dts for it in plain], abs=1)
    assert [it.cts for it in late] == pytest.approx([it.cts for it in plain], abs=1)


@pytest.mark.parametrize(
    "options", ["", "-mpegts_start_pid 300", "-mpegts_pmt_start_pid 99 -streamid 0:257 -streamid 1:256"]
)
def test_a_restarted_encoder_loses_nothing_even_with_other_pids(options):
    first, second = ffmpeg(), ffmpeg(f"-c copy {options}", ffmpeg())
    for kind in VIDEO, AUDIO:
        assert track(first + second, kind) == track(first, kind) + track(second, kind)
    times = [it.dts for it in logged(framed(first + second)).backwards() if it.kind == VIDEO and not it.config]
    assert len(times) == 100 and all(0 < later - earlier < 200 for later, earlier in pairwise(times))


def test_a_stream_that_begins_within_a_gop_is_shown_from_its_next_keyframe():
    log = logged(framed(ffmpeg()[5000:]))
    frames = [flv.encode((it.kind, it.dts, it.payload)) for it in log.backwards() if it.kind == VIDEO]
    assert decoded(flv.header(False, True) + b"".join(reversed(frames)))["video"] == decoded(ffmpeg())["video"][25:]


@pytest.mark.parametrize(
    ("damage", "most"),
    [
        (lambda packet: b"", 1),
        (lambda packet: packet * 2, 0),
        (lambda packet: NULL + packet + NULL * 2, 0),
        (lambda packet: packet[:1] + bytes([packet[1] | 0x80]) + packet[2:], 1),
        (lambda packet: b"lost" + packet[4:100], 2),
    ],
    ids=["lost", "repeated", "null packets", "marked as wrong", "out of sync"],
)
def test_a_damaged_packet_costs_its_picture_and_no_more(damage, most):
    all_packets, whole = split(ffmpeg()), track(ffmpeg(), VIDEO)
    losses = []
    for at in [at for at, packet in enumerate(all_packets) if pid(packet) == VIDEO_PID][20:80]:
        found = track(b"".join([*all_packets[:at], damage(all_packets[at]), *all_packets[at + 1 :]]), VIDEO)
        assert found == [it for it in whole if it in found]
        losses.append(len(whole) - len(found))
    assert max(losses) == most


def test_a_lost_packet_of_sound_costs_no_more_than_the_rest_of_its_pes_packet():
    all_packets, whole = split(ffmpeg()), track(ffmpeg(), AUDIO)
    at = [at for at, packet in enumerate(all_packets) if pid(packet) == AUDIO_PID][10]
    found = track(b"".join(all_packets[:at] + all_packets[at + 1 :]), AUDIO)
    assert found == [it for it in whole if it in found] and found[:5] == whole[:5] and 0 < len(whole) - len(found) < 10


def test_the_first_program_with_usable_video_is_taken():
    options = "-map 0:a -map 0:v -map 0:v -map 0:a -map 0:v -c copy -c:v:0 mpeg2video -c:a:0 ac3"
    programs = "-program st=0 -program st=1 -program st=2:st=3 -program st=4"
    found = demuxed(ffmpeg(f"{options} {programs}", ffmpeg()))
    for kind in VIDEO, AUDIO:
        assert [it.data for it in found if it.kind == kind] == [it.data for it in track(ffmpeg(), kind)]


def two_programs(options: str = "", first: str = "st=0:st=1", second: str = "st=2:st=3") -> bytes:
    """8 s of two programs, with the PIDs from 256 on. The first has AC-3 and the second AAC, or as the options say."""
    source = ffmpeg("-c copy", ffmpeg() * 4)
    return ffmpeg(f"-map 0 -map 0 -c copy -c:a:0 ac3 {options} -program {first} -program {second}", source)


def without(stream: bytes, *pids: int, start: int = 0, end: int = 1 << 30) -> bytes:
    """The stream without these PIDs from packet `start` to packet `end`."""
    return b"".join(it for at, it in enumerate(split(stream)) if pid(it) not in pids or not start <= at < end)


def scrambled(stream: bytes, *pids: int) -> bytes:
    return b"".join(it[:3] + bytes([it[3] | 0x80 * (pid(it) in pids)]) + it[4:] for it in split(stream))


def codecs(stream: bytes) -> list[str]:
    """The codecs of the sound, one after the other."""
    return [name for name, _ in groupby(it.codec for it in track(stream, AUDIO))]


def test_a_late_table_is_awaited_briefly_and_then_changes_nothing():
    stream = two_programs()
    second = len(split(stream)) // 8
    assert demuxed(without(stream, MAP_PID, end=second // 2)) == demuxed(stream)
    assert codecs(stream) == ["ac3"] and codecs(without(stream, MAP_PID, end=2 * second)) == ["aac"]


def test_media_before_the_first_tables_is_kept_and_counted():
    stream, demuxer = without(ffmpeg(), 0, MAP_PID, end=50), TsDemuxer()
    assert not demuxer.feed(stream[: 188 * 30]) and len(demuxer) == 184 * 30
    assert demuxed(stream) == demuxed(ffmpeg())


def test_without_a_program_clock_the_wait_ends_after_so_many_bytes():
    demuxer, unknown = TsDemuxer(), packed(50, [bytes(184 * 256)])
    for _ in range(2 * MAX_WAITING // len(unknown)):
        demuxer.feed(unknown)
        assert len(demuxer) <= MAX_WAITING


@pytest.mark.parametrize("damage", [scrambled, without])
def test_a_program_that_is_scrambled_or_off_the_air_is_passed_over(damage):
    stream = two_programs()
    expected = demuxed(without(stream, MAP_PID))
    assert demuxed(damage(stream, 256, 257)) == expected and sum(it.kind == VIDEO for it in expected) == 200
    assert len(TsDemuxer().feed(damage(stream[: len(stream) // 4], 256, 257))) > 50


def test_a_program_is_kept_through_a_pause_and_left_when_it_goes_off_the_air():
    stream = two_programs()
    second = len(split(stream)) // 8
    assert codecs(without(stream, 256, 257, start=2 * second, end=4 * second)) == ["ac3"]
    assert codecs(without(stream, 256, start=second)) == ["ac3"]
    assert codecs(without(stream, 256, 257, start=second)) == ["ac3", "aac"]


def test_another_program_is_chosen_when_the_tables_drop_this_one():
    stream = two_programs()
    half, association = len(stream) // 376 * 188, table(0, 1, (2 << 16 | 0xE000 | MAP_PID + 1).to_bytes(4))
    assert codecs(stream[:half] + packed(0, [association]) + without(stream[half:], 0)) == ["ac3", "aac"]


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["-c:a:0 eac3"], "eac3"),
        (["-c:a:0 mp2"], "mp2"),
        (["-c:v:0 mpeg2video -c:a:0 mp2", "st=0:st=1", "st=3"], "aac"),
    ],
)
def test_video_decides_whatever_its_sound_and_radio_comes_next(arguments, expected):
    assert codecs(two_programs(*arguments)) == [expected]


@pytest.mark.parametrize(
    ("stream", "error"),
    [
        (lambda: scrambled(two_programs(), 256, 257, 258, 259), "with scrambled AAC and AC-3 and H.264"),
        (lambda: scrambled(without(two_programs(), 256, 257), 258, 259), "with scrambled AAC and H.264"),
        (lambda: scrambled(ffmpeg("-c copy", ffmpeg() * 4), 256, 257), "with scrambled AAC and H.264"),
        (lambda: without(two_programs("-c:v:0 mpeg2video -c:a:0 mp2"), MAP_PID + 1, 258, 259), "with MP2 and MPEG-2"),
    ],
)
def test_a_multiplex_without_a_usable_program_is_refused_before_it_ends(stream, error):
    with pytest.raises(MediaError, match=error):
        TsDemuxer().feed(stream())


def test_other_streams_are_passed_over_in_a_table_that_spans_packets():
    scte35, klv, subtitles = (0x86, 50, b""), (0x06, 51, b"\x05\x04KLVA"), (0x06, 52, b"\x59\xf0" + b"\x6a" * 240)
    others = [packed(number, [pes(b"other", 0)]) for number in range(50, 55)]
    media = [packet for packet in split(ffmpeg()) if pid(packet) in (VIDEO_PID, AUDIO_PID)]
    announced = tables(scte35, klv, subtitles, (0x03, 53, b""), (0x02, 54, b""), AAC_TRACK, H264_TRACK)
    assert demuxed(b"".join([announced, *others, *media])) == demuxed(ffmpeg())


def test_a_damaged_table_is_ignored():
    damaged = tables(AAC_TRACK).replace(b"\x0f\xe1\x01", b"\x0f\xe1\x02")
    assert demuxed(ffmpeg()[: 188 * 50] + damaged + ffmpeg()[188 * 50 :]) == demuxed(ffmpeg())


@pytest.mark.parametrize(
    ("options", "left_out"),
    [(X264, {AUDIO: "mp2"}), ("-c:a aac", {VIDEO: "mpeg-2"}), (f"{X264} -c:a eac3", {AUDIO: "eac3"})],
)
def test_a_track_with_another_codec_is_named_and_the_other_one_goes_on(options, left_out):
    framer = Framer()
    kinds = {tag.kind for sample in demuxed(ffmpeg(options)) for tag in framer.frame(sample)}
    assert (framer.left_out, kinds) == (left_out, {AUDIO, VIDEO} - {*left_out})


@pytest.mark.parametrize(
    ("stream", "error"),
    [
        (lambda: ffmpeg(""), "MPEG-TS with MP2 and MPEG-2, expected H.264"),
        (lambda: tables((0x86, 50, b"")), "with no known video or sound"),
        (lambda: clip(), "no program tables .* expected MPEG-TS"),
        (lambda: scrambled(ffmpeg(), 256, 257), "with scrambled AAC and H.264"),
        (lambda: NULL * 10, "no program tables"),
        (lambda: bytes(70_000), "65536 bytes without MPEG-TS"),
    ],
)
def test_input_without_a_usable_track_is_refused(stream, error):
    with pytest.raises(MediaError, match=error):
        demuxed(stream(), 1000)


@pytest.mark.parametrize(("announced", "most"), [(H264_TRACK, FRAME_BYTES), (AAC_TRACK, 1 << 17)])
def test_an_endless_sample_is_counted_and_then_refused(announced, most):
    demuxer = TsDemuxer()
    endless = packed(announced[1], [b"\0\0\1\xe0\0\0" + pes(b"", 0)[6:] + bytes(184 * 272 - 14)])
    demuxer.feed(tables(announced) + endless[: 188 * 16])
    assert len(demuxer) == 184 * 16
    with pytest.raises(MediaError, match=f"more than {most} bytes"):
        while len(demuxer) <= most:
            demuxer.feed(endless[188 * 16 :])


@pytest.mark.parametrize("count", [100, pytest.param(5000, marks=pytest.mark.soak)])
@pytest.mark.parametrize("audio", [AAC, MP3, AC3, OPUS])
def test_damaged_streams_raise_no_other_error_and_become_no_larger(audio, count):
    noise, (stream, _) = random.Random(count), played(TS, tags(clip(H264, audio, 1)))
    for _ in range(count):
        damaged = bytearray(stream)
        for _ in range(noise.randint(1, 30)):
            place = 188 * noise.randrange(len(damaged) // 188 + 1) + int(noise.expovariate(1 / 15))
            noise.choice(DAMAGES[:-1] if noise.random() < 0.1 else DAMAGES[:4])(damaged, place % len(damaged), noise)
        with suppress(MediaError):
            assert sum(len(it.data) for it in demuxed(bytes(damaged), noise.randint(100, 5000))) <= len(damaged)
            framed(bytes(damaged))


def test_damaged_tables_with_the_right_checksum_raise_no_other_error():
    noise = random.Random(1)
    for _ in range(1000):
        body = bytes(noise.choice([0, 1, 2, 6, 0x0F, 0x1B, 0x7F, 0x80, 0xE1]) for _ in range(noise.randrange(40)))
        kind, number = noise.choice([(0, 0), (2, MAP_PID)])
        with suppress(MediaError):
            demuxed(tables(H264_TRACK) + packed(number, [table(kind, 1, body)]) + ffmpeg()[564:3000])
