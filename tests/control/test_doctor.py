import pytest
from msgspec.structs import replace

from mesh.control.doctor import (
    AdvertisedAddress,
    ConnectionProblem,
    Examination,
    Finding,
    PeerReport,
    SeedReport,
    diagnose,
)
from mesh.control.reply import body

OPEN = dict.fromkeys(("control", "gossip", "media"), "open")
B = PeerReport("b", "alive", "10.0.0.2", 300, 0.4, 0.0, OPEN)
C = replace(B, node="c", address="10.0.0.3")
WELL = Examination(
    node="a",
    mesh="mesh",
    secret=True,
    mdns=True,
    advertise="",
    protocol_version=1,
    protocol=1,
    addresses=(
        AdvertisedAddress("10.0.0.1:7400", "control", ("b", "c"), (), ()),
        AdvertisedAddress("172.17.0.1:7400", "control", (), ("b",), ("c",)),
        AdvertisedAddress("10.0.0.1:7401", "gossip", ("b", "c"), (), ()),
        AdvertisedAddress("10.0.0.1:7402", "media", ("b", "c"), (), ()),
    ),
    seeds=(SeedReport("b.example", "10.0.0.2:7400", "open", "b"),),
    peers=(B, C),
    troubles=(),
    suspects=(),
)
ALONE = replace(WELL, addresses=(), seeds=(), peers=())
HUNG_UP = "closes the connection: most likely it has another secret, or none"
CASES = [
    (WELL, []),
    (ALONE, [Finding("discovery", "a", "multicast DNS has found no node: set mesh.seeds to another node")]),
    (
        replace(ALONE, mdns=False),
        [Finding("discovery", "a", "it has no seeds, and mesh.mdns is off: set mesh.seeds to another node")],
    ),
    (replace(ALONE, seeds=(SeedReport("b.exmaple"),)), [Finding("name", "b.exmaple", "this host cannot resolve it")]),
    (
        replace(ALONE, seeds=(SeedReport("b", "10.0.0.2:7400", "silent"),)),
        [
            Finding(
                "firewall",
                "10.0.0.2:7400",
                "its control port does not answer: it is blocked, or there is no such host",
            )
        ],
    ),
    (
        replace(ALONE, seeds=(SeedReport("b", "10.0.0.2:7400", "refused"),)),
        [
            Finding(
                "port",
                "10.0.0.2:7400",
                "no program listens on its control port: is a node running there, with this port?",
            )
        ],
    ),
    (
        replace(WELL, seeds=(SeedReport("d", "10.0.0.4:7400", "open"),)),
        [
            Finding(
                "seed",
                "10.0.0.4:7400",
                "accepts connections but does not answer: can the node there connect to this one at "
                "10.0.0.1:7400 or 172.17.0.1:7400?",
            )
        ],
    ),
    (
        replace(WELL, peers=(replace(B, status="unreachable"), C)),
        [
            Finding(
                "advertise",
                "b at 10.0.0.2",
                "its ports are open, but it sends nothing: is another program listening there?",
            )
        ],
    ),
    (
        replace(
            ALONE,
            seeds=(SeedReport("b", "10.0.0.2:7400", "open", "", HUNG_UP),),
            troubles=(ConnectionProblem("10.0.0.2:7400", "secret", HUNG_UP, 7),),
        ),
        [Finding("secret", "10.0.0.2:7400", HUNG_UP)],
    ),
    (
        replace(WELL, peers=(replace(B, ports=OPEN | {"gossip": "silent", "media": "refused"}), C)),
        [
            Finding(
                "firewall",
                "b at 10.0.0.2",
                "its gossip port does not answer: it is blocked, or there is no such host",
            ),
            Finding(
                "port",
                "b at 10.0.0.2",
                "no program listens on its media port: is a node running there, with this port?",
            ),
        ],
    ),
    (
        replace(WELL, addresses=(AdvertisedAddress("10.0.0.1:7402", "media", ("b",), (), ("c",)),)),
        [Finding("firewall", "a", "c gets no answer from its media port at any address")],
    ),
    (
        replace(
            WELL, advertise="lb.example", addresses=(AdvertisedAddress("lb.example:7400", "control", (), (), ("b",)),)
        ),
        [Finding("advertise", "a", "b gets no answer from its control port at lb.example: is mesh.advertise right?")],
    ),
    (
        replace(
            WELL,
            advertise="lb.example",
            addresses=(AdvertisedAddress("lb.example:7400", "control", (), ("b", "c"), ()),),
        ),
        [
            Finding("advertise", "a", f"{node} finds no program on its control port: is mesh.advertise right?")
            for node in "bc"
        ],
    ),
    (
        replace(ALONE, peers=(replace(B, status="dead", age_ms=None, ports={}),)),
        [Finding("discovery", "a", "multicast DNS has found no node: set mesh.seeds to another node")],
    ),
]


@pytest.mark.parametrize(("found", "suspects"), CASES)
def test_the_probable_causes_are_found(found, suspects):
    assert diagnose(found) == tuple(suspects)


def test_an_examination_is_json():
    assert body(replace(WELL, suspects=diagnose(WELL))).startswith(b'{"node":"a","mesh":"mesh","secret":true')
