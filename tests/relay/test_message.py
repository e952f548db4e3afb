import random
from contextlib import suppress
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import msgpack
from msgspec.structs import replace

from mesh.errors import WireError
from mesh.relay.feed import Feed
from mesh.relay.message import (
    KINDS,
    AskHead,
    Bundle,
    Close,
    Credit,
    Gone,
    Head,
    Media,
    Moved,
    Open,
    Opened,
    Reason,
    Run,
)
from mesh.wire import Message, decode, decode_as, encode
from tests.relay.sample import LEADER, STREAM, at, gops, header, log_of, video

LINK = 1 << 63
FRAMES = [header(0), video(5, keyframe=True), video(6), video(8)]
RUN = Run(at(5), at(9), ((1, LEADER),), 1, FRAMES)
CASES = [
    Open(STREAM, LINK, None, 1 << 18),
    Open(STREAM, LINK, (3, LEADER, at(7, 3)), 0),
    Opened(STREAM, LINK, None, ()),
    Opened(STREAM, LINK, (1, LEADER, at(9)), (LEADER, "2" * 32)),
    Credit(STREAM, LINK, 1 << 40),
    Close(STREAM, LINK),
    Moved(STREAM, LINK, LEADER),
    Gone(STREAM, LINK, Reason.NO_STREAM),
    AskHead(STREAM, LINK),
    Head(STREAM, LINK, None, None),
    Head(STREAM, LINK, (1, LEADER, at(9)), 5),
    Bundle(5, [Media(STREAM, LINK, 0, 12, RUN), Media(STREAM, LINK, 0, 12, b"piece", 10, 20)]),
]
HOSTILE = {
    "no frames": {"headers": 0, "frames": []},
    "nothing but headers": {"headers": 4},
    "fewer than no headers": {"headers": -1},
    "a header that is none": {"headers": 2},
    "an end before the last frame": {"end": at(8)},
    "a start after the first frame": {"start": at(6)},
    "an epoch without a leader": {"leaders": ((2, LEADER),)},
    "frames out of order": {"frames": FRAMES[:2] + FRAMES[:1:-1]},
    "the same frame twice": {"frames": FRAMES[:3] + FRAMES[2:3]},
    "an unknown kind": {"frames": [replace(frame, kind=7) for frame in FRAMES]},
    "a time before time": {"frames": [replace(frame, dts=-1) for frame in FRAMES]},
    "a cts of more than 32 bits": {"frames": [replace(frame, cts=1 << 31) for frame in FRAMES]},
}


@pytest.mark.parametrize("message", CASES, ids=lambda message: type(message).__name__)
def test_a_message_arrives_as_it_was_sent(message: Message) -> None:
    assert decode(encode(message)) == message


@pytest.mark.parametrize("message", CASES, ids=lambda message: type(message).__name__)
def test_a_mutated_message_is_another_message_or_none(message: Message) -> None:
    chance = random.Random(1)
    for _ in range(200):
        data = bytearray(encode(message))
        data[chance.randrange(len(data))] = chance.randrange(256)
        with suppress(WireError):
            assert type(decode(bytes(data))).__name__


def test_a_valid_run_tells_the_size_of_its_payloads() -> None:
    assert RUN.check() == 306


def test_a_feed_packs_a_valid_run() -> None:
    log = log_of(*gops(25))
    assert log.access_point
    pack = Feed(log, 3, 0).read(log.access_point, 1 << 20)
    assert pack and pack.run.check() == pack.size
    assert pack.run == Run(at(21), at(26), ((1, LEADER),), 1, [header(0), *(video(n, n == 21) for n in range(21, 26))])


@pytest.mark.parametrize("changes", HOSTILE.values(), ids=HOSTILE)
def test_an_invalid_run_is_refused(changes: dict[str, Any]) -> None:
    with pytest.raises(WireError):
        replace(RUN, **changes).check()


@given(st.data())
def test_a_mutated_run_is_refused_or_still_in_order(data: st.DataObject) -> None:
    mutated = bytearray(msgpack.encode(replace(RUN, frames=[replace(frame, payload=b"x") for frame in FRAMES])))
    mutated[data.draw(st.integers(0, len(mutated) - 1))] = data.draw(st.integers(0, 255))
    try:
        (run := decode_as(Run, bytes(mutated), "Run")).check()
    except WireError:
        return
    offsets = [frame.offset for frame in run.frames]
    assert offsets == sorted(set(offsets))
    assert all(run.start <= offset < run.end for offset in offsets[run.headers :])
    assert all(frame.kind in KINDS and frame.dts >= 0 for frame in run.frames)


@pytest.mark.parametrize(
    ("path", "endless"),
    [((), False), (("a", "b"), False), (("a", "me", "b"), True), (("a",) * 16, False), (("a",) * 17, True)],
)
def test_a_path_is_a_loop_if_it_contains_the_node_or_is_too_long(path: tuple[str, ...], endless: bool) -> None:
    assert Opened(STREAM, LINK, None, path).forms_loop("me") is endless
