import msgpack
import pytest
from msgspec.structs import replace

from mesh.errors import WireError
from mesh.gossip.entry import MetadataValue
from mesh.gossip.member import Load
from mesh.gossip.message import CompareVersions, GossipMessage, check_heartbeat, check_metadata
from mesh.limits import MESSAGE_BYTES
from mesh.wire import decode, encode
from tests.gossip.company import heartbeat, metadata, sender
from tools.testbed.sim.sample import CASES

BAD_CARDS = [
    ({"incarnation": 0}, ">= 1 "),
    ({"incarnation": 1 << 60}, "<= 9007199254740991"),
    ({"name": "x" * 64}, "printable"),
    ({"zone": "a\nb"}, "printable"),
    ({"control": 70_000}, "<= 65535"),
    ({"rtmp": -1}, ">= 0"),
    ({"rtmps": 70_000}, "<= 65535"),
    ({"ports": (("srt", 70_000),)}, "<= 65535"),
    ({"ports": (("x" * 17, 1),)}, "length <= 16"),
    ({"ports": (("srt", 1),) * 17}, "length <= 16"),
    ({"addresses": ("10.0.0.1",) * 17}, "length <= 16"),
    ({"addresses": ("10.0.0.1;rm",)}, "matching"),
    ({"addresses": ("10.0.0.1\n",)}, "matching"),
    ({"addresses": ("",)}, "matching"),
    ({"host": "box"}, "matching"),
    ({"public": "javascript:alert(1)"}, "matching"),
    ({"https": "https://a\n"}, "matching"),
]

BAD_BEATS = [
    {"state": 9},
    {"seq": -1},
    {"version": -1},
    {"uptime_ms": -1},
    {"load": Load(cpu=-0.5)},
    {"load": Load(players=-1)},
    {"load": Load(ill="x" * 121)},
    {"load": Load(ill="disk\nis full")},
    {"links": ((bytes(15), 1, 1),)},
    {"links": ((bytes(16), -1, 1),)},
    {"links": ((bytes(16), 1, 1),) * 17},
    {"ways": ((1, 1),)},
    {"links": ((bytes(16), 1, 1),), "ways": ((-1, 1),)},
]


@pytest.mark.parametrize("case", CASES, ids=lambda case: type(case).__name__)
def test_a_message_survives_its_way(case):
    assert decode(encode(case)) == case


def test_every_kind_of_message_is_tried_here():
    assert {type(case) for case in CASES} == set(GossipMessage.__args__)


@pytest.mark.parametrize("case", CASES, ids=lambda case: type(case).__name__)
def test_a_message_cut_short_is_an_error(case):
    whole = encode(case)
    for end in range(len(whole)):
        with pytest.raises(WireError):
            decode(whole[:end])


def test_a_heartbeat_is_small_and_a_comparison_of_a_thousand_members_fits():
    assert (
        len(encode(heartbeat(links=((bytes(16), 34500, 1000),) * 4, ways=((90, 99_000),) * 4, digest=(1 << 64) - 1)))
        < 200
    )
    rows = tuple([(metadata(number).id, metadata(number).instance, 1 << 20, 1 << 20) for number in range(1000)])
    assert len(encode(CompareVersions(rows, last=True))) < MESSAGE_BYTES


def test_a_heartbeat_of_an_older_node_says_less_of_its_load():
    kind, *values = msgpack.unpackb(encode(heartbeat()))
    older = [value[:8] if isinstance(value, list) and len(value) > 8 else value for value in values]
    assert older != values
    assert decode(msgpack.packb([kind, *older])) == heartbeat()


def test_a_card_is_its_senders_own():
    check_metadata(metadata(1), sender(1))
    for other in (sender(2), sender(1, instance="f" * 16)):
        with pytest.raises(WireError, match="came from"):
            check_metadata(metadata(1), other)


@pytest.mark.parametrize(("changes", "said"), BAD_CARDS, ids=str)
def test_a_card_is_within_reason(changes, said):
    with pytest.raises(WireError, match=said):
        check_metadata(decode(encode(MetadataValue(metadata(1, **changes)))).metadata, sender(1))


@pytest.mark.parametrize("changes", BAD_BEATS, ids=str)
def test_a_heartbeat_is_within_reason(changes):
    check_heartbeat(decode(encode(heartbeat())))
    with pytest.raises(WireError):
        check_heartbeat(decode(encode(replace(heartbeat(), **changes))))
