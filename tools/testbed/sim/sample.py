"""Samples of nodes and of all their messages, for tests."""

from typing import Any

from mesh.config import Address
from mesh.gossip import message
from mesh.gossip.member import Load, NodeMetadata, Status
from mesh.gossip.message import (
    PROTO,
    STATES,
    AskChanges,
    CompareVersions,
    Delta,
    Heartbeat,
    Hello,
    LastHeard,
    NewerVersions,
    Sender,
    SnapshotPart,
    Welcome,
)

MESH = "mesh"


def metadata(number: int, **changes: Any) -> NodeMetadata:
    """The metadata of a node at 10.0.0.NUMBER."""
    values: dict[str, Any] = {
        "id": f"{number:032x}", "name": f"n{number}", "zone": "",
        "instance": f"{0xB000 + number:016x}", "incarnation": 1, "addresses": (f"10.0.0.{number}",),
        "control": 7400, "gossip": 7401, "media": 7402, "rtmp": 1935, "http": 8080, "proto": PROTO,
    }  # fmt: skip
    return NodeMetadata(**values | changes)


def sender(number: int, **changes: Any) -> Sender:
    return Sender(metadata(number).id, changes.get("instance", metadata(number).instance), f"10.0.0.{number}")


def address(number: int) -> Address:
    return Address(f"10.0.0.{number}", 7400)


def heartbeat(seq: int = 1, version: int = 1, state: Status = Status.ALIVE, **changes: Any) -> Heartbeat:
    values = {"period_ms": 500, "digest": 0, "uptime_ms": 1000, "load": Load()}
    return Heartbeat(seq=seq, version=version, state=STATES.index(state), **values | changes)


def hello(number: int, mesh: str = MESH, **changes: Any) -> Hello:
    return Hello(mesh, 1, metadata(number, **changes), heartbeat().vitals, str(address(0)))


def welcome(number: int, **changes: Any) -> Welcome:
    return Welcome(metadata(number, **changes), heartbeat().vitals, str(address(number)))


CASES = [
    heartbeat(links=((bytes(16), 345, 10),)),
    hello(3),
    welcome(4),
    message.Leave(),
    message.Suspect(metadata(1).id),
    message.Dead(metadata(1).id),
    message.Rejection("another mesh", "10.0.0.1:7400"),
    message.IdentityConflict(7, metadata(1).instance, "10.0.0.1:7400", ("10.0.0.2:7400",)),
    Delta(3, 5, (("s/live/x", 4, b"value"), ("r/live/y", 5, None))),
    AskChanges(metadata(1).id, metadata(1).instance, 3),
    SnapshotPart(metadata(1).id, metadata(1).instance, 9, 0, 2, (("card", 1, b"value"),)),
    CompareVersions(((metadata(1).id, metadata(1).instance, 2, 9),), last=False),
    NewerVersions(((metadata(1).id, metadata(1).instance, 2, 9),), (("10.0.0.1:7400", "[fd00::1]:7400"),)),
    message.Ping(1 << 31),
    message.Pong(0),
    message.AskLastHeard(metadata(1).id, refused=True),
    LastHeard(metadata(1).id, None, refused=False),
    LastHeard(metadata(1).id, 1100, refused=False),
]
"""At least one message of each kind."""
