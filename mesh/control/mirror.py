"""What a node writes to Redis about itself: flat hashes with the API's field names, described in docs/redis.md."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from msgspec import to_builtins

from mesh.control.holdings import Holding
from mesh.control.nodes import node
from mesh.control.url import ClientPath
from mesh.gossip.member import LeadState
from mesh.gossip.tables import LEADING, Tables

Hash = tuple[str, dict[str, str]]
"""A key without its prefix, and the fields and values under it."""


def node_hash(tables: Tables) -> Hash:
    """The hash of this node, with its metadata and load."""
    shown = node(tables.display_name(tables.me), [tables.members[tables.me]], tables, ClientPath(), {})
    return f"node:{shown.name}", dict(_flat(to_builtins(shown)))


def stream_hashes(held: Collection[Holding], tables: Tables) -> Iterator[Hash]:
    """One hash for each stream that this node holds, and another for each one that it leads."""
    name = tables.display_name
    me = name(tables.me)
    for row in held:
        leads, copies = tables.leads(row.stream), tables.replicas(row.stream)  # slow, so each is called only once
        lead = next((lead for lead in leads if lead.state in LEADING), None)
        if lead and lead.node == tables.me:
            yield (
                f"stream:{row.stream}",
                {
                    "stream": row.stream,
                    "leader": me,
                    "epoch": str(lead.epoch),
                    "head": str(row.head),
                    "standby": " ".join([name(it.node) for it in leads if it.state is LeadState.STANDBY]),
                    "replicas": " ".join([name(it.node) for it in copies if it.node != lead.node]),
                    "bps": str(1000 * lead.kbps),
                    "kbps": str(lead.kbps),
                    "video": lead.video,
                    "audio": lead.audio,
                    "state": lead.state,
                },
            )
        own = next((copy for copy in copies if copy.node == tables.me), None)
        yield (
            f"held:{me}:{row.stream}",
            {
                "stream": row.stream,
                "node": me,
                "supplier": name(own.upstream) if own and own.upstream else "",
                "depth": str(len(own.path) if own else 0),
                "head": str(row.head),
                "players": str(row.players),
                "lag_ms": str(row.lag_ms),
                "skips": str(row.skips),
                "losses": str(row.losses),
            },
        )


def _flat(items: Mapping[str, Any], path: str = "") -> Iterator[tuple[str, str]]:
    """Each value as text under its path, like "load.cpu", because Redis has no nested hashes."""
    for name, item in items.items():
        if isinstance(item, Mapping):
            yield from _flat(item, f"{path}{name}.")
        else:
            yield path + name, str(item).lower() if isinstance(item, bool) else str(item)
