"""The nodes of the mesh, as the API shows them: one for each host, even if that runs several workers."""

from collections import Counter
from collections.abc import Mapping, Sequence

from msgspec.structs import astuple, replace

from mesh.control.reply import LinkView, LoadView, NodeView, Urls
from mesh.control.url import ClientPath, node_url, reaches
from mesh.gossip.member import Lead, Load, Member, Replica, Status
from mesh.gossip.tables import Tables


def nodes(tables: Tables, way: ClientPath, workers: bool = False) -> list[NodeView]:
    """All nodes, sorted by name; `way` is how the client has reached this node.

    The workers of a host are shown as one node, or each by itself if `workers` is set.
    """
    name_of = tables.display_name if workers else tables.host_name
    names = {member.id: name_of(member.id) for member in tables.listed()}
    shown: dict[str, list[Member]] = {name: [] for name in sorted(names.values())}
    for id in sorted(names, key=tables.display_name):
        shown[names[id]].append(tables.members[id])
    ahead = {id: link.offset_ms for id, link in tables.members[tables.me].links.items()}

    def links(name: str, members: Sequence[Member]) -> dict[str, LinkView]:
        """The fastest link to each other node, with the difference between the clocks, which this node computes."""
        found: dict[str, LinkView] = {}
        for member in members:
            for peer, link in member.links.items():
                there = names.get(peer, name)
                if there != name and link.rtt_ms < (found[there].rtt_ms if there in found else float("inf")):
                    offset = round(ahead.get(peer, 0.0) - ahead.get(member.id, 0.0), 1)
                    found[there] = LinkView(link.rtt_ms, link.loss, link.jitter_ms, link.bps, offset)
        return dict(sorted(found.items()))

    views = [node(name, them, tables, way, links(name, them)) for name, them in shown.items()]
    if any(view.workers for view in views):
        held = _held(tables, names)
        views = [replace(it, load=replace(it.load, streams=held[it.name])) if it.workers else it for it in views]
    return views


def node(name: str, members: Sequence[Member], tables: Tables, way: ClientPath, links: dict[str, LinkView]) -> NodeView:
    """One node with its links; `members` are its workers, or the node itself."""
    living = [member for member in members if member.status.living] or members
    first = next((member for member in living if member.status is Status.ALIVE), living[0])
    return NodeView(
        id=first.id,
        name=name,
        zone=first.zone,
        status=first.status,
        incarnation=first.metadata.incarnation,
        version=first.metadata.version,
        urls=Urls(node_url(first, "rtmp", tables, way), node_url(first, "http", tables, way)),
        load=_together([member.load for member in living]),
        links=links,
        workers=tuple([tables.display_name(member.id) for member in members]) if members[1:] else (),
        reachable=first.id == tables.me or first.is_beside(tables.members[tables.me]) or reaches(first, tables, way),
    )


def _held(tables: Tables, names: Mapping[str, str]) -> Counter[str | None]:
    """The number of different streams at each host. `names` has the host name for each member id."""
    held = Counter[str | None]()
    for stream in tables.streams():
        entries: list[Lead | Replica] = [*tables.leads(stream), *tables.replicas(stream)]
        held.update({names.get(entry.node) for entry in entries})
    return held


def _together(loads: Sequence[Load]) -> LoadView:
    """The load of a host with these workers. Each of them reports the traffic and the memory of the whole host."""
    first, *others = loads
    if not others:
        return LoadView(*astuple(first))
    return LoadView(
        cpu=min(load.cpu for load in loads),  # each reports the machine's share, or more if its own core is busier
        mem=max(load.mem for load in loads),
        rx_bps=max(load.rx_bps for load in loads),
        tx_bps=max(load.tx_bps for load in loads),
        capacity_bps=first.capacity_bps,
        players=sum(load.players for load in loads),
        streams=sum(load.streams for load in loads),
        loop_lag_ms=max(load.loop_lag_ms for load in loads),
        ill="; ".join(dict.fromkeys(load.ill for load in loads if load.ill)),
        relays=sum(load.relays for load in loads),
        usable=any(load.usable for load in loads),
        cores=round(sum(load.cores for load in loads), 3),
    )
