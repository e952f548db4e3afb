"""Tables of any number of nodes in any number of zones. Node ids are hashes, as in a real mesh."""

import random

from hypothesis import strategies as st

from mesh.balance import placement
from mesh.balance.headroom import HeadroomCache
from mesh.balance.placement import Placement, Redirect, Serve
from mesh.balance.request import Request
from mesh.balance.ring import rank
from mesh.balance.scorer import Scorer
from mesh.config.section import BalanceConfig
from mesh.gossip.member import Lead, LeadState, Load, Member, NodeMetadata, Replica, Status
from mesh.gossip.tables import Tables

CONFIG = BalanceConfig(ramp_s=0)
LOADS = st.builds(
    Load,
    cpu=st.floats(0, 1),
    mem=st.floats(0, 1),
    tx_bps=st.integers(0, 1000),
    capacity_bps=st.sampled_from([0, 1000]),
    players=st.integers(0, 1000),
    streams=st.integers(0, 1000),
    loop_lag_ms=st.floats(0, 600),
)


def node(number, zone="", status=Status.ALIVE, load=None, links=None, born=0.0):
    id = rank(str(number))
    metadata = NodeMetadata(id, f"n{number}", zone, "instance", 1, ("10.0.0.1",), 7400, 7401, 7402, 1935, 8080, 1)
    return Member(metadata, status, load or Load(), links or {}, born=born)


def lead(member, stream="live/x", state=LeadState.LIVE):
    return Lead(member.id, stream, 1, state)


def replica(member, *path, stream="live/x"):
    ids = tuple(other.id for other in path)
    return Replica(member.id, stream, 1, ids[-1], ids)


def fleet(count, zones=("",), entries=()):
    """`count` nodes, distributed evenly over the zones, as the first one sees them."""
    members = [node(number, zones[number % len(zones)]) for number in range(count)]
    return Tables(members[0].id, members, entries)


def seen_by(tables, member, entries=()):
    """The same tables at another node."""
    return Tables(member.id, tables.members.values(), entries)


def place(request, tables, config=CONFIG, seed=1, now=0.0) -> Placement:
    return placement.place(request, tables, config, HeadroomCache(config.limits), random.Random(seed), now)


def scorer(request, tables, config=CONFIG, now=0.0):
    return Scorer(request, tables, config, HeadroomCache(config.limits), random.Random(1), now, tier=1)


def chosen_node(decision, tables):
    """The node that serves the client; None if the client is refused."""
    match decision:
        case Serve():
            return tables.me
        case Redirect(node=id):
            return id
        case _:
            return None


PLAY = Request("live/x")
