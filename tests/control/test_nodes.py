import json

from mesh.control.nodes import nodes
from mesh.control.reply import LinkView, body
from mesh.control.url import ClientPath
from mesh.gossip.member import Link, Load, Member, NodeMetadata, Status
from mesh.gossip.tables import Tables


def member(id, name, status=Status.ALIVE, **rest):
    return Member(
        NodeMetadata(id, name, "fra", "instance", 3, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1, version="1.2"),
        status,
        **rest,
    )


def test_every_node_is_shown_as_in_the_contract():
    load = Load(0.25, 0.5, 1000, 2000, 10**9, 3, 2, 1.5)
    tables = Tables(
        "1" * 32,
        [
            member("2" * 32, "b", Status.DRAINING, load=load, address="10.0.0.2", links={"1" * 32: Link(0.4, 0.01)}),
            member("1" * 32, "a"),
        ],
    )
    a, b = json.loads(body(nodes(tables, ClientPath("media.example"))))
    assert a["urls"] == {"rtmp": "rtmp://media.example:1935", "http": "http://media.example:8080"}
    assert b == {
        "id": "2" * 32,
        "name": "b",
        "zone": "fra",
        "status": "draining",
        "incarnation": 3,
        "version": "1.2",
        "urls": {"rtmp": "rtmp://10.0.0.2:1935", "http": "http://10.0.0.2:8080"},
        "load": {
            "cpu": 0.25,
            "mem": 0.5,
            "rx_bps": 1000,
            "tx_bps": 2000,
            "capacity_bps": 10**9,
            "players": 3,
            "streams": 2,
            "loop_lag_ms": 1.5,
            "ill": "",
            "relays": 0,
            "usable": True,
            "cores": 0.0,
        },
        "links": {"a": {"rtt_ms": 0.4, "loss": 0.01, "jitter_ms": 0.0, "bps": 0, "offset_ms": 0.0}},
    }


def test_clients_behind_a_proxy_learn_which_nodes_they_cannot_reach():
    tables = Tables("1" * 32, [member("1" * 32, "a"), member("2" * 32, "b", address="10.0.0.2")])
    for way, reachable in (ClientPath(), [None, None]), (ClientPath(direct=False), [None, False]):
        assert [row.get("reachable") for row in json.loads(body(nodes(tables, way)))] == reachable


def test_clock_differences_are_computed_from_the_measurements_of_the_answering_node():
    a, b, c = (letter * 32 for letter in "123")
    tables = Tables(
        a,
        [
            member(a, "a", links={b: Link(1, 0, offset_ms=100.0), c: Link(1, 0, offset_ms=-20.5)}),
            member(b, "b", links={a: Link(1, 0), c: Link(1, 0)}),
            member(c, "c"),
        ],
    )
    listed = nodes(tables, ClientPath())
    shown = {node.name: {peer: link.offset_ms for peer, link in node.links.items()} for node in listed}
    assert shown == {"a": {"b": 100.0, "c": -20.5}, "b": {"a": -100.0, "c": -120.5}, "c": {}}


def test_names_are_unique_and_an_alive_node_replaces_a_dead_one_of_the_same_name():
    tables = Tables(
        "1" * 32,
        [
            member("1" * 32, "a", born=1.0, links={"4" * 32: Link(1, 0), "9" * 32: Link(1, 0), "2" * 32: Link(1, 0)}),
            member("2" * 32, "a", born=2.0),
            member("3" * 32, "b", Status.DEAD),
            member("4" * 32, "b"),
            member("5" * 32, "c", Status.LEFT),
        ],
    )
    shown = nodes(tables, ClientPath())
    assert [(node.name, node.status) for node in shown] == [
        ("a", "alive"),
        ("a-222222", "alive"),
        ("b", "alive"),
        ("c", "left"),
    ]
    assert list(shown[0].links) == ["a-222222", "b"]


def worker(id, name, port, **rest):
    metadata = NodeMetadata(
        id, name, "fra", "instance", 3, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1, "", "", "0" * 16, port
    )
    return Member(metadata, **rest)


def test_the_workers_of_a_host_are_one_node_unless_asked_for():
    a1, a2, b = (letter * 32 for letter in "123")
    busy, idle = Load(0.9, 0.5, 700, players=3, cores=0.9), Load(0.5, 0.5, 700, players=4, cores=0.1)
    tables = Tables(
        b,
        [
            worker(a1, "a.1", 8081, load=busy, links={a2: Link(0.1, 0), b: Link(2, 0)}),
            worker(a2, "a.2", 8082, load=idle, links={a1: Link(0.1, 0), b: Link(1, 0)}),
            member(b, "b", links={a1: Link(3, 0), a2: Link(4, 0)}),
        ],
    )
    host, other = nodes(tables, ClientPath())
    assert (host.name, host.workers, host.links) == ("a", ("a.1", "a.2"), {"b": LinkView(1, 0, 0, 0, 0)})
    assert (host.load.cpu, host.load.mem, host.load.rx_bps, host.load.players) == (0.5, 0.5, 700, 7)
    assert host.load.cores == 1.0
    assert (other.name, other.workers, other.links) == ("b", (), {"a": LinkView(3, 0, 0, 0, 0)})
    assert [node.name for node in nodes(tables, ClientPath(), workers=True)] == ["a.1", "a.2", "b"]
    assert [member.name for member in tables.by_name("a")] == ["a.1", "a.2"]
