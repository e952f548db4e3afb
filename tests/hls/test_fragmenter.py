from msgspec.structs import replace

from mesh.hls.fragmenter import MAX_WAITING, Fragmenter
from mesh.limits import FRAME_BYTES
from mesh.media import nal
from mesh.media.frame import VIDEO
from tests.formats.movie import packets
from tests.hls.stage import Node, show


def test_frames_of_one_time_are_one_picture_however_they_are_flagged():
    node, first = Node(), nal.join([b"\x06sei"])
    for frame in show(0, 3000):
        if frame.kind == VIDEO and not frame.config:
            node.lead([replace(frame, keyframe=False, payload=frame.payload[:5] + first)])
        node.lead([frame])
    found = [packet for packet in packets(node.movie()) if packet.kind == VIDEO]
    assert [packet.dts for packet in found] == [*range(0, 40 * len(found), 40)] and len(found) > 60
    assert all(p.body.startswith(first) and p.keyframe == (p.dts % 1000 == 0) for p in found)


def test_samples_without_a_cut_are_dropped_after_a_while():
    fragmenter = Fragmenter()
    for frame in show(0, 170_000):
        fragmenter.add(frame)
    assert len(fragmenter.pictures) == len(fragmenter.sounds) == MAX_WAITING


def test_a_picture_is_no_larger_than_a_frame():
    fragmenter, (header, _, picture, *_) = Fragmenter(), show(0, 100)
    for frame in header, *[replace(picture, payload=picture.payload + nal.join([bytes(5 << 20)]))] * 5:
        fragmenter.add(frame)
    assert len(fragmenter.pictures[0].sample.data) <= FRAME_BYTES


def test_samples_that_wait_are_counted_and_can_be_evicted():
    fragmenter, sent = Fragmenter(), show(0, 3000)
    for frame in sent:
        fragmenter.add(frame)
    assert fragmenter.size > sum(len(frame.payload) for frame in sent)
    while fragmenter.evict():
        pass
    assert (fragmenter.size, fragmenter.pictures, fragmenter.sounds) == (0, [], [])
