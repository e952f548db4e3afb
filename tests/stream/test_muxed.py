import tracemalloc
from collections.abc import Callable, Iterator
from typing import NamedTuple

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from mesh.formats.flv import FLV, Flv
from mesh.formats.format import Muxer
from mesh.formats.mp4 import MP4, WEBSOCKET_MP4
from mesh.formats.rtmp import RTMP
from mesh.formats.ts import TS
from mesh.formats.websocket import WEBSOCKET_FLV
from mesh.media import amf0, flv, nal
from mesh.media.frame import CUT, EPOCH_SHIFT, Frame, Kind
from mesh.stream.leader import Leader
from mesh.stream.log import START, Budget, StreamLog
from mesh.stream.muxed import MAX_CHUNKS, MAX_MADE, TURN, Chunk, MuxedStream
from tests.media.clip import AAC, H264, HEVC, OPUS, clip, packets, tags
from tests.stream.frames import AAC_HEADER, AVC_HEADER, METADATA, begun, extend, header, keyframe, picture, roomy, sound

FIRST = 1 << EPOCH_SHIFT
BINARY = 0x82


class Received(NamedTuple):
    """What a player made of its bytes."""

    promised: tuple[bool, bool]
    """Whether FLV's header says that there is audio, and video."""
    tags: list[flv.Tag]


def read_flv(data: bytes) -> Received:
    flags = data[4]
    return Received((bool(flags & 4), bool(flags & 1)), list(flv.Reader().feed(data)))


def websocket_messages(data: bytes) -> Iterator[bytes]:
    """RFC 6455, 5.2: final, binary, unmasked, and as short a length as will do."""
    at = 0
    while at < len(data):
        head, size = data[at], data[at + 1]
        wide = {126: 2, 127: 8}.get(size, 0)
        if wide:
            size = int.from_bytes(data[at + 2 : at + 2 + wide], "big")
            assert size >= {2: 126, 8: 1 << 16}[wide]
        at += 2 + wide
        assert head == BINARY
        assert at + size <= len(data)
        yield data[at : at + size]
        at += size


def read_websocket(data: bytes) -> Received:
    messages = list(websocket_messages(data))
    for number, message in enumerate(messages[1:], 1):
        assert len(list(flv.Reader().feed(messages[0] + message))) == 1, f"message {number} is not one tag"
    return read_flv(b"".join(messages))


FORMATS: dict[str, tuple[Muxer, Callable[[bytes], Received]]] = {
    "flv": (FLV, read_flv),
    "websocket": (WEBSOCKET_FLV, read_websocket),
}
"""Each format, and how a player reads it."""

each_format = pytest.mark.parametrize(("form", "read"), FORMATS.values(), ids=list(FORMATS))


def tag(frame: Frame, stamp: int | None = None) -> flv.Tag:
    return flv.Tag(Kind(frame.kind), (frame.dts if stamp is None else stamp) % (1 << 32), frame.payload)


def read_all(muxed: MuxedStream, offset: int = START) -> tuple[bytes, int]:
    """What a player gets that starts now, and where it is then."""
    data = b""
    while chunk := muxed.chunk(offset):
        data += chunk.data
        offset = chunk.end
    return data, offset


@each_format
def test_a_player_gets_the_headers_then_every_frame_from_the_newest_keyframe(form, read):
    log = begun(roomy(), headers=(METADATA, AVC_HEADER, AAC_HEADER))
    headers = log.headers
    frames = extend(log, 2.5, size=3000)
    newest = max(place for place, frame in enumerate(frames) if frame.keyframe)
    data, offset = read_all(MuxedStream(log, form))
    start = frames[newest].dts
    stamps = [0, start, start]  # metadata at 0, or ffmpeg takes it for subtitles
    assert read(data).tags == [*map(tag, headers, stamps), *map(tag, frames[newest:])]
    assert offset == log.head


@each_format
@pytest.mark.parametrize("size", [0, 1, 110, 111, 112, 65520, 65521, 65522, TURN, 1 << 20])
def test_a_frame_of_any_size_is_read_back(form, read, size):
    log = begun(roomy(), headers=())
    frame = Frame(log.head, Kind.VIDEO, 0, 0, True, False, b"\x17" * size)
    log.append(frame)
    data, _ = read_all(MuxedStream(log, form))
    assert read(data).tags == [tag(frame)]


@each_format
@pytest.mark.parametrize("dts", [0, 0xFFFFFF, 1 << 24, (1 << 31) + 5, (1 << 32) - 1, 1 << 32, (1 << 40) + 7])
def test_times_beyond_32_bits_wrap_on_the_wire(form, read, dts):
    log = begun(roomy(), headers=(AVC_HEADER,))
    log.append(keyframe(log.head, dts))
    data, _ = read_all(MuxedStream(log, form))
    assert {tag.timestamp for tag in read(data).tags} == {dts % (1 << 32)}


PROMISES = {
    # headers, frames: whether audio, video are promised
    "both": ((AVC_HEADER, AAC_HEADER), (keyframe, sound), (True, True)),
    "only video": ((AVC_HEADER,), (keyframe,), (False, True)),
    "only audio": ((AAC_HEADER,), (sound,), (True, False)),
    "audio that has not come yet": ((AVC_HEADER, AAC_HEADER), (keyframe,), (False, True)),
    "audio without a header": ((AVC_HEADER,), (sound, keyframe), (True, True)),
    "metadata promises nothing": ((METADATA, AVC_HEADER), (keyframe,), (False, True)),
}


@each_format
@pytest.mark.parametrize("name", PROMISES)
def test_the_header_promises_what_the_stream_has(form, read, name):
    headers, frames, expected = PROMISES[name]
    log = begun(roomy(), headers=headers)
    for make in frames:
        log.append(make(log.head, 0))
    data, _ = read_all(MuxedStream(log, form))
    assert read(data).promised == expected


@each_format
def test_what_only_the_old_epoch_had_is_not_promised(form, read):
    log = begun(roomy())
    extend(log, 1)
    begun(log, 2, headers=(AVC_HEADER,))
    log.append(keyframe(log.head, 2000))
    data, _ = read_all(MuxedStream(log, form))
    assert read(data).promised == (False, True)
    assert [tag.kind for tag in read(data).tags] == [Kind.VIDEO, Kind.VIDEO]


def test_a_player_that_waits_gets_the_opening_with_its_first_frame():
    log = begun(roomy())
    muxed = MuxedStream(log, FLV)
    assert muxed.chunk(START) is None
    log.append(picture(log.head, 0))
    assert muxed.chunk(START) is None
    log.append(keyframe(log.head, 40))
    assert muxed.chunk(START).data.startswith(b"FLV\x01\x01")


def test_players_at_one_offset_share_the_same_bytes():
    log = begun(roomy())
    extend(log, 1)
    muxed = MuxedStream(log, FLV)
    chunk = muxed.chunk(START)
    assert muxed.chunk(START) is chunk
    assert muxed.chunk(log.access_point.offset) is muxed.chunk(log.access_point.offset) is not chunk


def test_a_chunk_is_made_once_for_all_its_players():
    made = []

    class Counted(Flv):
        def encode(self, frames, state, final):
            made.extend(frame.offset for frame in frames)
            return super().encode(frames, state)

    log = begun(roomy())
    frames = extend(log, 1)
    muxed = MuxedStream(log, Counted())
    for _ in range(100):
        assert muxed.chunk(frames[0].offset).end == log.head
    assert made == [frame.offset for frame in frames]


def test_chunks_live_until_the_log_has_grown():
    log = begun(roomy())
    extend(log, 1)
    muxed = MuxedStream(log, FLV)
    head = log.head
    assert muxed.chunk(head) is None
    old = muxed.chunk(START)
    log.append(picture(log.head, 2000))
    assert muxed.chunk(START) is not old
    assert muxed.chunk(head).end == head + 1


def test_a_stalled_stream_keeps_a_limited_number_of_chunks():
    log = begun(roomy())
    frames = extend(log, 4, gop=MAX_CHUNKS)
    muxed = MuxedStream(log, FLV)
    chunks = {frame.offset: muxed.chunk(frame.offset) for frame in frames}
    assert len(chunks) > 2 * MAX_CHUNKS >= 2 * len(muxed._chunks)
    assert all(muxed.chunk(offset) == chunk for offset, chunk in chunks.items())


def test_a_chunk_has_the_frames_of_one_turn():
    log = begun(roomy())
    frames = extend(log, 4, gop=100, size=9000)
    muxed, offset, chunks = MuxedStream(log, FLV), frames[0].offset, []
    while chunk := muxed.chunk(offset):
        chunks.append(chunk)
        offset = chunk.end
    assert len(chunks) > 3
    for chunk in chunks[:-1]:
        assert TURN <= len(chunk.data) < TURN + 9000 + 20 * len(chunk.units) + 11
    assert sum(len(chunk.units) for chunk in chunks) == len(frames)


def test_only_a_player_that_missed_frames_has_skipped():
    log = begun(roomy(seconds=1))
    muxed = MuxedStream(log, FLV)
    early = log.head
    extend(log, 5)
    assert not muxed.chunk(START).skipped
    assert not muxed.chunk(log.tail).skipped
    assert muxed.chunk(early).skipped


@each_format
def test_a_player_that_skipped_gets_the_headers_but_no_second_file_header(form, read):
    log = begun(roomy(seconds=1))
    early = log.head
    extend(log, 5)
    muxed = MuxedStream(log, form)
    skipped, _ = read_all(muxed, early)
    started, _ = read_all(muxed)
    (preamble,), _ = form.opening((), log.kinds, 0, None, again=False)
    assert started == preamble + skipped
    assert [tag.payload for tag in read(started).tags[:2]] == [AVC_HEADER, AAC_HEADER]


# Cutting: a player's socket may take any number of bytes


def chunks(form: Muxer) -> Iterator[tuple[Chunk, list[int]]]:
    """Chunks of all sorts, and the offsets of their frames."""
    log = begun(roomy())
    log.append(keyframe(log.head, 0, 200))
    log.append(sound(log.head, 5, 20))
    log.append(Frame(log.head, Kind.META, 10, 0, False, False, b""))
    log.append(picture(log.head + 3, 40, 130))
    muxed = MuxedStream(log, form)
    yield muxed.chunk(START), [FIRST + 2, FIRST + 3, FIRST + 4, FIRST + 8]
    yield muxed.chunk(FIRST + 3), [FIRST + 3, FIRST + 4, FIRST + 8]
    yield muxed.chunk(FIRST + 5), [FIRST + 8]


@each_format
def test_a_chunk_can_be_cut_at_every_byte(form, read):
    for chunk, offsets in chunks(form):
        units = [b"".join(parts) for parts, _, _ in chunk.units]
        assert chunk.data.endswith(b"".join(units))
        ends = [len(chunk.data) - sum(map(len, units[after:])) for after in range(1, len(units) + 1)]
        assert [end for _, end, _ in chunk.units] == [offset + 1 for offset in offsets]
        assert chunk.end == offsets[-1] + 1
        for sent in range(len(chunk.data) + 1):
            rest, offset = chunk.cut(sent)
            end = sent + len(rest)
            assert end in ends
            assert not any(sent <= other < end for other in ends)
            assert offset == offsets[ends.index(end)] + 1
            assert bytes(rest) == chunk.data[sent:end]


@each_format
def test_a_player_continues_at_the_next_frame_after_a_cut(form, read):
    log = begun(roomy())
    log.append(keyframe(log.head, 0, 200))
    log.append(sound(log.head, 5, 20))
    log.append(picture(log.head, 40, 130))
    muxed = MuxedStream(log, form)
    whole, _ = read_all(muxed)
    chunk = muxed.chunk(START)
    for sent in range(len(chunk.data)):
        rest, offset = chunk.cut(sent)
        after, _ = read_all(muxed, offset)
        assert bytes(chunk.data[:sent]) + rest + after == whole


@settings(deadline=None)
@given(st.lists(st.tuples(st.sampled_from("kpps"), st.integers(1, 3000)), min_size=1, max_size=40), st.data())
def test_a_player_gets_whole_frames_in_order_however_it_reads(steps, data):
    log = begun(StreamLog("live/a", 1, 40_000, Budget(1 << 30)))
    muxed = MuxedStream(log, FLV)
    offset, got, sent = START, b"", []
    for number, (form, size) in enumerate(steps):
        frame = {"k": keyframe, "p": picture, "s": sound}[form](log.head, 40 * number, size)
        log.append(frame)
        sent.append(tag(frame))
        if data.draw(st.booleans()):
            chunk = muxed.chunk(offset)
            if chunk is None:
                continue
            taken = data.draw(st.integers(1, len(chunk.data)))
            rest, offset = chunk.cut(taken)
            got += chunk.data[:taken] + rest
    media = [tag for tag in flv.Reader().feed(got) if tag.payload not in (AVC_HEADER, AAC_HEADER)]
    places = [sent.index(tag) for tag in media]
    assert places == sorted(set(places))


@pytest.mark.parametrize("coding", [(H264, AAC), (HEVC, OPUS)], ids=["h264-aac", "hevc-opus"])
def test_ffmpeg_plays_a_muxed_stream_from_the_newest_keyframe_on(coding):
    log = roomy()
    leader = Leader(log, 1, "n1")
    published = clip(*coding)
    for message in tags(published):
        leader.write([message], 0)
    data, _ = read_all(MuxedStream(log, FLV))
    played, whole = packets(data), packets(published)
    assert played[0].keyframe
    assert played == whole[len(whole) - len(played) :]
    assert 0 < len(played) < len(whole)


def test_headers_get_the_time_of_the_frame_after_them():
    log = begun(roomy(), headers=())
    log.append(header(log.head, AVC_HEADER, 0))
    log.append(keyframe(log.head, 5000))
    data, _ = read_all(MuxedStream(log, FLV))
    assert [tag.timestamp for tag in read_flv(data).tags] == [5000, 5000]


class Numbered(Muxer):
    """A format that counts its frames, and needs two for each unit."""

    def opening(self, headers, tracks, time_ms, state, again):
        return [b"opening "], state or 0

    def encode(self, frames, state, final):
        pairs = [frames[at : at + 2] for at in range(0, len(frames) - 1, 2)]
        return [
            ([b"%d:" % number, b"%d " % first.dts], second.offset + 1, number + 1)
            for number, (first, second) in enumerate(pairs, state)
        ]


def test_a_format_may_count_what_all_players_get_and_wait_for_another_frame():
    log, muxed = begun(roomy(), headers=()), None
    muxed = MuxedStream(log, Numbered())
    log.append(keyframe(log.head, 0))
    assert muxed.chunk(START) is None
    for number in range(1, 5):
        log.append(picture(log.head, 40 * number))
    first, offset = read_all(muxed)
    assert (first, offset) == (b"opening 0:0 1:80 ", log.head - 1)
    log.append(keyframe(log.head, 200))
    log.append(picture(log.head, 240))
    log.append(picture(log.head, 280))
    assert read_all(muxed, offset) == (b"2:160 3:240 ", log.head)


def test_a_player_that_joins_gets_the_numbers_that_the_others_get():
    log = begun(roomy(), headers=())
    muxed = MuxedStream(log, Numbered())
    for number in range(8):
        log.append((picture if number % 4 else keyframe)(log.head, 40 * number))
    early = log.access_points[0]
    assert muxed.opening(early) == b"opening "
    assert read_all(muxed, early.offset)[0] == b"0:0 1:80 2:160 3:240 "
    assert read_all(muxed)[0] == b"opening 2:160 3:240 "


def test_players_wait_at_most_two_seconds_for_audio_and_video():
    for kinds, ready_ms in (("pictures and sound", 40), ("pictures", 2000)):
        log, muxed = roomy(), None
        log.begin(1, "n1")
        muxed = MuxedStream(log, FLV)
        for dts in range(0, 2001, 40):
            log.append((picture if dts % 400 else keyframe)(log.head, dts))
            if dts and kinds != "pictures":
                log.append(sound(log.head, dts))
            assert (muxed.chunk(START) is not None) == (dts >= ready_ms)


def test_players_of_flv_get_audio_that_begins_late():
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    muxed = MuxedStream(log, FLV)
    first, offset = read_all(muxed)
    assert read_flv(first).promised == (False, True)
    late = sound(log.head, 3000)
    log.append(late)
    data, _ = read_all(muxed, offset)
    assert data == flv.encode((late.kind, 3000, late.payload))
    assert muxed.fits and read_flv(read_all(muxed)[0]).promised == (True, True), "others share it, and are told"


SECOND = bytes.fromhex("a6 01 61766331 01 000000") + b"of the second track"
"""A picture of Enhanced RTMP's track 1, in a message of its own."""


@pytest.mark.parametrize("form", [FLV, RTMP])
def test_a_second_video_track_goes_only_to_players_that_ask_for_everything(form: Muxer):
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    log.append(replace(picture(log.head, 0), payload=SECOND))
    log.append(picture(log.head, 40))
    assert SECOND not in read_all(MuxedStream(log, form))[0]
    assert SECOND in read_all(MuxedStream(log, form.complete))[0]


def test_a_player_that_counts_tags_knows_its_position_whatever_records_the_stream_has():
    log = begun(roomy())
    for number in range(20):
        log.append((picture if number % 10 else keyframe)(log.head, 40 * number))
        log.append(Frame(log.head, CUT, 40 * number, 0, False, False, b"a record"))
    muxed, start = MuxedStream(log, FLV.complete), log.access_points[0]
    data = muxed.opening(start) + read_all(muxed, start.offset)[0]
    tags = read_flv(data).tags[len(start.headers) :]
    for number, tag in enumerate(tags):
        (frame,) = log.read(start.offset + number, 1).frames
        assert tag.payload == (b"" if frame.kind == CUT else frame.payload)
    assert len(tags) == 40


@pytest.mark.parametrize("form", [FLV, RTMP, WEBSOCKET_FLV])
def test_players_that_do_not_count_tags_get_no_records(form: Muxer):
    log = begun(roomy())
    log.append(keyframe(log.head, 0))
    muxed = MuxedStream(log, form)
    _, offset = read_all(muxed)
    log.append(Frame(log.head, CUT, 0, 0, False, False, b"a record"))
    assert read_all(muxed, offset) == (b"", log.head)


def test_metadata_does_not_describe_missing_tracks():
    fields = {"width": 640.0, "audiocodecid": 10.0, "stereo": True, "encoder": "x"}
    log = begun(roomy(), headers=(amf0.encode("onMetaData", fields), AAC_HEADER, AVC_HEADER))
    log.append(keyframe(log.head, 0))
    first, second, *_ = read_flv(read_all(MuxedStream(log, FLV))[0]).tags
    assert amf0.decode(first.payload) == ["onMetaData", {"width": 640.0, "encoder": "x"}]
    assert second.payload == AVC_HEADER


def test_a_picture_that_waits_at_the_end_of_an_epoch_is_sent_when_nothing_follows():
    Leader(log := roomy(), 1, "a").write(tags(clip(H264, None, 3)), 0)
    muxed, offset = MuxedStream(log, MP4), START
    while chunk := muxed.chunk(offset):
        offset = chunk.end
    log.begin(2, "b")
    assert muxed.chunk(offset) is None and offset < log.filled < log.head
    assert muxed.flush() and muxed.chunk(offset).last and muxed.chunk(offset).end == log.filled


@pytest.mark.parametrize("form", [MP4, TS, WEBSOCKET_MP4])
def test_a_chunk_is_small_even_if_the_format_adds_much_to_tiny_frames(form: Muxer):
    header, key = [tag for tag in tags(clip(H264, None, 1)) if tag.kind == Kind.VIDEO][:2]
    sets = nal.configuration("h264", header.payload[5:]).sets
    record = header.payload[:11] + nal.join(sets[:1], 2) + b"\2" + nal.join([sets[1], b"\x06" + b"x" * 7000], 2)
    tiny = [(Kind.VIDEO, 40 * number, key.payload[:5] + nal.join([b"\x65x"])) for number in range(1, 240)]
    leader = Leader(log := roomy(), 1, "a")
    leader.write([header._replace(payload=record), key], 0)
    log.settle()
    muxed, sizes = MuxedStream(log, form), []
    assert muxed.flush()
    offset = muxed.chunk(START).end
    leader.write(tiny, 0)
    while chunk := muxed.chunk(offset):
        offset, sizes = chunk.end, [*sizes, len(chunk.data)]
    assert sum(sizes) > 230 * 7000 and max(sizes) < 2 * MAX_MADE


@pytest.mark.parametrize("form", [MP4, TS])
def test_the_states_of_a_format_count_in_the_budget(form: Muxer):
    sent = tags(clip(H264, AAC, 9))
    leader = Leader(log := StreamLog("live/x", 100, 1 << 30, budget := Budget(1 << 30)), 1, "a")
    leader.write(sent[:200], 0)
    muxed, offset, before = MuxedStream(log, form), START, budget.used
    tracemalloc.start()
    try:
        for tag in sent[200:]:
            leader.write([tag], 0)
            offset = chunk.end if (chunk := muxed.chunk(offset)) else offset
        grown, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert grown < budget.used - before and budget.used == log.size + budget.headers
