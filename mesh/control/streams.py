"""The streams of the mesh as the API shows them: a flat list of all streams, or the relay tree of one.

Leaders and replicas come from the tables. Each node was asked for its log ends and players. A replica that has lost its
upstream is shown next to those that fetch from the leader, until it has found another upstream.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import replace
from typing import Any

from mesh.control.holdings import Holding
from mesh.control.reply import Branch, ReplicaView, StreamList, StreamView
from mesh.formats.warnings import left_out
from mesh.gossip import member
from mesh.gossip.member import LeadState
from mesh.gossip.tables import Tables

Answers = Mapping[str, Mapping[str, Holding]]
"""The streams that nodes hold, by node and stream."""
Shape = Callable[[str, list[member.Replica], Tables, Answers], tuple[ReplicaView, ...]]


def streams(tables: Tables, held: Answers, missing: Collection[str] = ()) -> StreamList:
    """All streams; `missing` has the ids of nodes that did not answer."""
    listed = [_stream(key, tables, held, _flat) for key in tables.streams()]
    return StreamList(tuple([found for found in listed if found]), _names(missing, tables))


def stream(key: str, tables: Tables, held: Answers, missing: Collection[str] = ()) -> StreamView | None:
    """One stream with its relay tree; None if no node has it."""
    shown = _stream(key, tables, held, _tree)
    if shown and (answer := _at_leader(key, tables, held)):
        shown = replace(shown, keyframe_ms=answer.keyframe_ms or None, **_quality(answer))
    return shown and replace(shown, partial=_names(missing, tables))


def _stream(key: str, tables: Tables, held: Answers, shape: Shape) -> StreamView | None:
    leader = tables.leader(key)
    replicas = [replica for replica in tables.replicas(key) if not leader or replica.node != leader.node]
    if not leader and not replicas:
        return None
    return StreamView(
        stream=key,
        leader=tables.display_name(leader.node) if leader else None,
        epoch=leader.epoch if leader else max(replica.epoch for replica in replicas),
        head=_head(key, leader.node, held) if leader else None,
        standby=_names([lead.node for lead in tables.leads(key) if lead.state == LeadState.STANDBY], tables),
        replicas=shape(key, replicas, tables, held),
        players=sum(answer[key].players for answer in held.values() if key in answer),
        kbps=leader.kbps if leader else 0,
        video=leader.video if leader else "",
        audio=leader.audio if leader else "",
        state=str(leader.state if leader else LeadState.STALLED),
        degraded=bool(leader and leader.degraded),
        warnings=(*leader.problems, *left_out(leader.video, leader.audio)) if leader else (),
    )


def _flat(key: str, replicas: list[member.Replica], tables: Tables, held: Answers) -> tuple[ReplicaView, ...]:
    return tuple(
        ReplicaView(
            node=tables.display_name(replica.node),
            supplier=tables.display_name(replica.upstream) if replica.upstream else None,
            depth=len(replica.path),
            head=_head(key, replica.node, held),
        )
        for replica in replicas
    )


def _tree(key: str, replicas: list[member.Replica], tables: Tables, held: Answers) -> tuple[Branch, ...]:
    waiting = dict(zip([replica.node for replica in replicas], _flat(key, replicas, tables, held), strict=True))
    source = _at_leader(key, tables, held)

    def grow(replica: member.Replica) -> Branch:
        flat = waiting.pop(replica.node)
        answer = held.get(replica.node, {}).get(key)
        followers = [other for other in replicas if other.upstream == replica.node]
        return Branch(
            flat.node,
            flat.supplier,
            flat.depth,
            flat.head,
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
    clock = {"gap_ms": answer.gap_ms, "jitter_ms": answer.jitter_ms} if answer.gap_ms else {}
    return {"late_ms": answer.late_ms, "fps": answer.fps or None, **clock}


def _head(key: str, node: str, held: Answers) -> int | None:
    answer = held.get(node, {}).get(key)
    return answer.head if answer else None


def _names(nodes: Collection[str], tables: Tables) -> tuple[str, ...]:
    return tuple(sorted(map(tables.display_name, nodes)))
