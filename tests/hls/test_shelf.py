from dataclasses import replace

from mesh.hls.shelf import KEPT, Shelf
from mesh.hls.window import LISTED
from tests.hls.stage import Node, show


def filled(end: int) -> tuple[Node, Shelf]:
    """A node that led a stream up to here, and a shelf that followed its window."""
    node, shelf = Node(), Shelf()
    for frame in show(0, end):
        node.lead([frame])
        for name, data in node.files.items():
            shelf.put(name, data)
        node.files.clear()
        if node.segmenter.window:
            shelf.keep(node.window)
    return node, shelf


def test_a_segment_is_its_parts_one_after_the_other():
    node, shelf = filled(7000)
    for segment in node.window.segments:
        parts = [shelf.get(segment.part_name(index)) for index in range(len(segment.parts))]
        assert shelf.get(segment.name) == (b"".join(parts) if segment.complete else None)


def test_the_parts_of_a_renamed_segment_are_held_under_both_names():
    node, shelf = filled(4900)
    old = node.window.segments[-1]
    new = replace(old, tag="c" * 16)
    size = shelf.size
    shelf.keep(node.window.changed(new))
    assert len(old.parts) > 1
    for index, part in enumerate(old.parts):
        assert shelf.get(new.part_name(index)) == shelf.get(old.part_name(index)) != b""
        size += part.size
    assert shelf.size == size


def test_the_initialization_segment_is_held():
    node, shelf = filled(3000)
    assert shelf.get(node.window.inits[0].name) == node.window.inits[0].data


def test_segments_that_have_left_the_playlist_are_held_for_a_while():
    _, shelf = filled(60_000)
    held = [name for name in shelf._files if name.count(".") == 1 and name.endswith(".m4s")]
    assert len(held) == KEPT * (LISTED + 1) - 1


def test_the_size_is_the_sum_of_all_held_files():
    node, shelf = filled(9000)
    inits = sum(len(init.data) for init in node.window.inits)
    assert shelf.size == inits + sum(part.size for segment in node.window.segments for part in segment.parts)
    while shelf.evict():
        pass
    assert shelf.size == inits


def test_a_fetched_segment_is_held_once_together_with_its_parts():
    node, shelf = filled(9000)
    late = Shelf()
    late.keep(node.window)
    segment = node.window.segments[0]
    assert segment.name in late.missing(node.window)
    late.put(segment.part_name(0), bytes(shelf.get(segment.part_name(0))))
    late.put(segment.name, bytes(shelf.get(segment.name)))
    late.keep(node.window)
    assert late.get(segment.name) == shelf.get(segment.name)
    for index in range(len(segment.parts)):
        assert late.get(segment.part_name(index)) == shelf.get(segment.part_name(index))
    assert segment.name not in late.missing(node.window)
    while late.evict():
        pass
    assert late.size == sum(len(init.data) for init in node.window.inits)


def test_only_the_bytes_that_the_leader_has_made_match_a_name():
    node, shelf = filled(7000)
    segment = node.window.segments[0]
    for name in segment.name, segment.part_name(1):
        data = bytes(shelf.get(name))
        assert shelf.matches(name, data)
        assert not any(shelf.matches(name, wrong) for wrong in (data + b"x", data[:-1], data[:-1] + b"\xaa"))
    assert not shelf.matches(node.window.segments[-1].name, data)


def test_initialization_segments_go_with_the_last_segment_that_needs_them():
    node, shelf = filled(3000)
    (first,), (segment, *_) = node.window.inits, node.window.segments
    for number in range(10):
        init = replace(first, tag=f"{number}")
        segment = replace(segment, number=segment.number + 5, init=init.name, parts=(), complete=False)
        shelf.keep(replace(node.window, inits=(init,), segments=(segment,)))
    assert shelf.get(first.name) is None and shelf.size == KEPT * len(first.data)
