from mesh.control.holdings import Holding
from mesh.control.mirror import node_hash, stream_hashes
from mesh.gossip.member import Lead, LeadState, Replica
from mesh.gossip.tables import Tables
from tests.control.test_streams import KEY, LEAD, replica, tables


def as_seen_by(me: str, *entries: Lead | Replica) -> Tables:
    return Tables(me, tables().members.values(), entries)


def test_a_node_is_a_flat_hash_with_the_names_of_the_api() -> None:
    key, fields = node_hash(tables())
    assert key == "node:node-a"
    assert (
        fields.items()
        >= {
            "id": "A",
            "name": "node-a",
            "status": "alive",
            "incarnation": "1",
            "urls.rtmp": "rtmp://10.0.0.1:1935",
            "urls.http": "http://10.0.0.1:8080",
            "load.players": "0",
            "load.usable": "true",
        }.items()
    )
    assert all(isinstance(value, str) for value in fields.values())
    assert fields.keys().isdisjoint({"workers", "reachable"}), "a node that has none of its own"


def test_the_leader_writes_the_stream_and_every_node_its_own_copy() -> None:
    entries = LEAD, replica("B", "A"), replica("C", "A", "B"), Lead("D", KEY, 0, LeadState.STANDBY)
    leader = dict(stream_hashes([Holding(KEY, 99, 2)], as_seen_by("A", *entries)))
    assert list(leader) == [f"stream:{KEY}", f"held:node-a:{KEY}"]
    assert leader[f"stream:{KEY}"] == {
        "stream": KEY,
        "leader": "node-a",
        "epoch": "3",
        "head": "99",
        "standby": "node-d",
        "replicas": "node-b node-c",
        "bps": "2100000",
        "kbps": "2100",
        "video": "h264 1280x720",
        "audio": "aac 48000x2",
        "state": "live",
    }
    assert dict(stream_hashes([Holding(KEY, 98, 5, 7, 1, 0)], as_seen_by("C", *entries))) == {
        f"held:node-c:{KEY}": {
            "stream": KEY,
            "node": "node-c",
            "supplier": "node-b",
            "depth": "2",
            "head": "98",
            "players": "5",
            "lag_ms": "7",
            "skips": "1",
            "losses": "0",
        }
    }
