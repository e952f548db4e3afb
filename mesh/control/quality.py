"""The quality of each hop of a stream from one node to the next, as the API shows it.

The relay trees and the links between nodes come from the tables. Each node was asked how late its streams are, and how
often they have skipped or lost frames.
"""

from collections.abc import Iterator

from mesh.control.reply import HopView
from mesh.control.streams import Answers
from mesh.gossip.tables import Tables


def hops(tables: Tables, held: Answers) -> Iterator[HopView]:
    """Every hop of every stream."""
    for stream in tables.streams():
        for replica in tables.replicas(stream):
            if replica.upstream:
                answer = held.get(replica.node, {}).get(stream)
                way = tables.members[replica.node].links.get(replica.upstream)
                yield HopView(
                    stream,
                    tables.display_name(replica.node),
                    tables.display_name(replica.upstream),
                    lag_ms=answer.lag_ms if answer else None,
                    skips=answer.skips if answer else None,
                    losses=answer.losses if answer else None,
                    rtt_ms=way.rtt_ms if way else None,
                    jitter_ms=way.jitter_ms if way else None,
                    loss=way.loss if way else None,
                )
