from msgspec.structs import replace

from mesh.hls.fragmenter import MAX_WAITING_MS, Fragmenter
from mesh.media.frame import AUDIO, VIDEO
from tests.formats.movie import packets
from tests.hls.stage import Node, show, sounds


def loaded(end: int) -> Fragmenter:
    fragmenter = Fragmenter()
    for frame in show(0, end):
        fragmenter.add(frame)
    return fragmenter


def test_a_fragment_has_the_samples_up_to_its_ends():
    fragmenter = loaded(1000)
    found = packets(_init() + fragmenter.take(((VIDEO, 400), (AUDIO, 300)), 0))
    assert [p.dts for p in found if p.kind == VIDEO] == [*range(0, 400, 40)]
    assert max(p.dts for p in found if p.kind == AUDIO) < 300
    assert fragmenter.waiting[VIDEO][0].dts == 400


def test_times_are_shifted():
    fragmenter = loaded(1000)
    fragmenter.drop({VIDEO: 400, AUDIO: 400})
    found = packets(_init() + fragmenter.take(((VIDEO, 480), (AUDIO, 480)), 400))
    assert [p.dts for p in found if p.kind == VIDEO] == [0, 40]


def test_frames_of_one_time_are_one_picture():
    frames = show(0, 1000)
    whole, sliced = Fragmenter(), Fragmenter()
    for frame in frames:
        whole.add(frame)
        if frame.kind == AUDIO or frame.config:
            sliced.add(frame)
        else:
            first, rest = frame.payload[:13], b"\0\0\0\x01\x41"
            sliced.add(replace(frame, payload=first[:8] + b"\x04" + first[9:13]))
            sliced.add(replace(frame, payload=frame.payload[:5] + rest))
    found = packets(_init() + sliced.take(((VIDEO, 1000),), 0))
    assert [p.dts for p in found] == [waiting.dts for waiting in whole.waiting[VIDEO]]
    assert all(p.body.endswith(rest) and p.body.count(b"\x68\xef") == p.keyframe for p in found)


def test_there_is_no_fragment_without_samples():
    assert Fragmenter().take(((VIDEO, 400),), 0) == b""


def test_a_kind_of_frames_that_stops_is_no_longer_part_of_the_stream():
    fragmenter = loaded(1000)
    assert fragmenter.flowing() == {VIDEO, AUDIO}
    for frame in sounds(1000, 3100):
        fragmenter.add(frame)
    assert fragmenter.flowing() == {AUDIO}


def test_samples_without_a_cut_are_dropped_after_a_while():
    fragmenter = loaded(MAX_WAITING_MS + 10_000)
    assert fragmenter.waiting[VIDEO][0].dts >= 10_000 - 40


def _init() -> bytes:
    node = Node()
    node.lead(show(0, 1000))
    return node.window.inits[0].data
