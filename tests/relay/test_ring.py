from collections import deque

from hypothesis import given
from hypothesis import strategies as st

from mesh.relay.ring import STATE_BYTES, Ring

MESSAGES = st.lists(st.binary(max_size=30), max_size=4)


def memory(size: int) -> memoryview:
    return memoryview(bytearray(STATE_BYTES + size))


@given(st.integers(5, 200), st.lists(st.none() | MESSAGES, max_size=100))
def test_a_ring_is_a_queue_of_limited_size_whose_state_is_all_in_the_memory(size: int, steps: list) -> None:
    shared, queue = memory(size), deque()
    for parts in steps:
        ring = Ring(shared)
        if parts is not None:
            needed = sum(8 + sum(4 + len(part) for part in message) for message in (*queue, parts))
            assert ring.put(parts) == (needed < size)
            if needed < size:
                queue.append(parts)
        elif queue:
            assert ring.take() == queue.popleft()
        assert (ring.head == ring.tail) == (not queue)


def test_a_message_stays_the_same_when_its_place_is_used_again() -> None:
    ring = Ring(memory(20))
    ring.put([memoryview(b"first")])
    parts = ring.take()
    for _ in range(10):
        assert ring.put([b"other"]) and ring.take() == [b"other"]
    assert parts == [b"first"]
