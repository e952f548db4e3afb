from msgspec.structs import replace

from mesh.hls.cache import KEPT, SegmentCache
from mesh.hls.window import LISTED
from tests.hls.stage import Node, show


def filled(end: int) -> tuple[Node, SegmentCache]:
    """A node that led a stream up to here, and a cache that followed its window."""
    node, cache = Node(), SegmentCache()
    for frame in show(0, end):
        node.lead([frame])
        for name, data in node.files.items():
            cache.put(name, data)
        node.files.clear()
        if node.segmenter.window:
            cache.keep(node.window)
    return node, cache


def test_a_segment_is_its_parts_one_after_the_other():
    node, cache = filled(7000)
    for segment in node.window.segments:
        parts = [cache.get(segment.part_name(index)) for index in range(len(segment.parts))]
        assert cache.get(segment.name) == (b"".join(parts) if segment.complete else None)


def test_the_parts_of_a_renamed_segment_are_held_under_both_names():
    node, cache = filled(4900)
    old = node.window.segments[-1]
    new = replace(old, tag="c" * 16)
    size = cache.size
    cache.keep(node.window.changed(new))
    assert len(old.parts) > 1
    for index, part in enumerate(old.parts):
        assert cache.get(new.part_name(index)) == cache.get(old.part_name(index)) != b""
        size += part.size
    assert cache.size == size


def test_the_initialization_segment_is_held():
    node, cache = filled(3000)
    assert cache.get(node.window.inits[0].name) == node.window.inits[0].data


def test_segments_that_have_left_the_playlist_are_held_for_a_while():
    _, cache = filled(60_000)
    held = [name for name in cache._files if name.count(".") == 1 and name.endswith(".m4s")]
    assert len(held) == KEPT * (LISTED + 1) - 1


def test_the_size_is_the_sum_of_all_held_files():
    node, cache = filled(9000)
    inits = sum(len(init.data) for init in node.window.inits)
    assert cache.size == inits + sum(part.size for segment in node.window.segments for part in segment.parts)
    while cache.evict():
        pass
    assert cache.size == inits


def test_a_fetched_segment_is_held_once_together_with_its_parts():
    node, cache = filled(9000)
    late = SegmentCache()
    late.keep(node.window)
    segment = node.window.segments[0]
    assert segment.name in late.missing(node.window)
    late.put(segment.part_name(0), bytes(cache.get(segment.part_name(0))))
    late.put(segment.name, bytes(cache.get(segment.name)))
    late.keep(node.window)
    assert late.get(segment.name) == cache.get(segment.name)
    for index in range(len(segment.parts)):
        assert late.get(segment.part_name(index)) == cache.get(segment.part_name(index))
    assert segment.name not in late.missing(node.window)
    while late.evict():
        pass
    assert late.size == sum(len(init.data) for init in node.window.inits)


def test_only_the_bytes_that_the_leader_has_made_match_a_name():
    node, cache = filled(7000)
    segment = node.window.segments[0]
    for name in segment.name, segment.part_name(1):
        data = bytes(cache.get(name))
        assert cache.matches(name, data)
        assert not any(cache.matches(name, wrong) for wrong in (data + b"x", data[:-1], data[:-1] + b"\xaa"))
    assert not cache.matches(node.window.segments[-1].name, data)


def test_initialization_segments_go_with_the_last_segment_that_needs_them():
    node, cache = filled(3000)
    (first,), (segment, *_) = node.window.inits, node.window.segments
    for number in range(10):
        init = replace(first, tag=f"{number}")
        segment = replace(segment, number=segment.number + 5, init=init.name, parts=(), complete=False)
        cache.keep(replace(node.window, inits=(init,), segments=(segment,)))
    assert cache.get(first.name) is None and cache.size == KEPT * len(first.data)
