"""The streams of the mesh as the API shows them: a flat list of all streams, or the relay tree of one.

Leaders and replicas come from the tables. Each node was asked for its log ends and players. A replica that has lost its
upstream is shown next to those that fetch from the leader, until it has found another upstream.
"""

from collections.abc import Collection, Mapping
from typing import Any
from urllib.parse import quote

from msgspec.structs import asdict

from mesh.control.holdings import Holding
from mesh.control.reply import Branch, ReplicaView, StreamDetails, StreamView, Urls, time_of
from mesh.formats import FORMATS
from mesh.formats.warnings import left_out
from mesh.gossip import member
from mesh.gossip.member import LeadState
from mesh.gossip.tables import Tables

Answers = Mapping[str, Mapping[str, Holding]]
"""The streams that nodes hold, by node and stream."""


def streams(tables: Tables, held: Answers) -> list[StreamView]:
    """All streams, without their URLs, which depend on the client."""
    return [found for key in tables.streams() if (found := _stream(key, tables, held))]


def details(key: str, tables: Tables, held: Answers, missing: Collection[str] = ()) -> StreamDetails | None:
    """One stream with its relay tree; None if no node has it. `missing` has the ids of nodes that did not answer."""
    if not (shown := _stream(key, tables, held)):
        return None
    fields: dict[str, Any] = asdict(shown) | {"replicas": _tree(key, _replicas(key, tables), tables, held)}
    if answer := _at_leader(key, tables, held):
        fields |= _quality(answer) | {"keyframe_ms": answer.keyframe_ms or None}
    return StreamDetails(**fields, partial=names(missing, tables))


def stream_urls(key: str, node: Urls, query: str = "") -> dict[str, str]:
    """The URLs of a stream at a node: its watch page, and by protocol. `query` is empty or begins with "?"."""
    path = quote(key)
    by_http = {name: f"{node.http}/{path}{FORMATS[name].suffix}{query}" for name in ("hls", "flv", "mp4", "ts")}
    return {"watch": f"{node.http}/watch/{path}{query}", **by_http, "rtmp": f"{node.rtmp}/{path}{query}"}


def names(nodes: Collection[str], tables: Tables) -> tuple[str, ...]:
    """The names of the nodes with these ids, sorted."""
    return tuple(sorted(map(tables.display_name, nodes)))


def _stream(key: str, tables: Tables, held: Answers) -> StreamView | None:
    leader, replicas, source = tables.leader(key), _replicas(key, tables), _at_leader(key, tables, held)
    if not leader and not replicas:
        return None
    return StreamView(
        stream=key,
        leader=tables.display_name(leader.node) if leader else None,
        epoch=leader.epoch if leader else max(replica.epoch for replica in replicas),
        head=source.head if source else None,
        standby=names([lead.node for lead in tables.leads(key) if lead.state == LeadState.STANDBY], tables),
        replicas=tuple([_view(key, replica, tables, held) for replica in replicas]),
        players=sum(answer[key].players for answer in held.values() if key in answer),
        bps=1000 * leader.kbps if leader else 0,
        kbps=leader.kbps if leader else 0,
        video=leader.video if leader else "",
        audio=leader.audio if leader else "",
        state="live" if leader and leader.state is LeadState.LIVE else "stalled",
        started_at=time_of(source.published_at) if source and source.published_at else None,
        urls={},
        degraded=bool(leader and leader.degraded),
        warnings=(*leader.problems, *left_out(leader.video, leader.audio)) if leader else (),
    )


def _replicas(key: str, tables: Tables) -> list[member.Replica]:
    leader = tables.leader(key)
    return [replica for replica in tables.replicas(key) if not leader or replica.node != leader.node]


def _view(key: str, replica: member.Replica, tables: Tables, held: Answers) -> ReplicaView:
    answer = held.get(replica.node, {}).get(key)
    supplier = tables.display_name(replica.upstream) if replica.upstream else None
    return ReplicaView(tables.display_name(replica.node), supplier, len(replica.path), answer.head if answer else None)


def _tree(key: str, replicas: list[member.Replica], tables: Tables, held: Answers) -> tuple[Branch, ...]:
    waiting = {replica.node: _view(key, replica, tables, held) for replica in replicas}
    source = _at_leader(key, tables, held)

    def grow(replica: member.Replica) -> Branch:
        answer = held.get(replica.node, {}).get(key)
        followers = [other for other in replicas if other.upstream == replica.node]
        return Branch(
            **asdict(waiting.pop(replica.node)),
            players=answer.players if answer else None,
            replicas=tuple([grow(other) for other in followers if other.node in waiting]),
            lag_ms=answer.lag_ms if answer else None,
            skips=answer.skips if answer else None,
            losses=answer.losses if answer else None,
            behind_ms=max(0, source.dts - answer.dts) if source and answer and source.dts and answer.dts else None,
            degraded=replica.degraded,
            **(_quality(answer) if answer else {}),
        )

    roots = [replica for replica in replicas if replica.upstream not in waiting]
    # Replicas that no root leads to fetch from each other in a loop. The next update of their paths ends it, but they
    # are shown nevertheless.
    return tuple([grow(replica) for replica in [*roots, *replicas] if replica.node in waiting])


def _at_leader(key: str, tables: Tables, held: Answers) -> Holding | None:
    leader = tables.leader(key)
    return held.get(leader.node, {}).get(key) if leader else None


def _quality(answer: Holding) -> dict[str, Any]:
    """The fields that leaders and replicas both have; None for those that are unknown."""
    clock = {"gap_ms": answer.gap_ms, "frame_jitter_ms": answer.jitter_ms, "jitter_ms": answer.jitter_ms}
    return {"late_ms": answer.late_ms, "fps": answer.fps or None, **(clock if answer.gap_ms else {})}
