"""shortlist(): the nodes that are scored for a client, because scoring every node of a large mesh takes too long.

The search begins in the client's own zone and continues in the other zones, the most promising first, until no zone can
improve on the best score so far. In each zone it scores a few nodes that hold the stream. Unless one of them is good
enough, it also scores a few nodes that would have to fetch it.
"""

from itertools import islice
from math import inf
from random import Random

from mesh.balance.request import Request
from mesh.balance.ring import rank, rotated
from mesh.balance.scorer import Candidate, Scorer
from mesh.gossip.tables import Tables

PER_ZONE = 8
"""How many nodes with the stream are scored in each zone, and how many without it."""
MAX_CANDIDATES = 48
"""Once the search has found more candidates than this, it enters no further zone."""
SMALL_MESH = 16
"""Up to this size of the mesh, all nodes are scored."""


def shortlist(request: Request, tables: Tables, scorer: Scorer, random: Random) -> list[Candidate]:
    """The candidates for this client. The first one is this node, which the client has asked."""
    members, here = tables.members, scorer(tables.members[tables.me])
    if len(members) <= SMALL_MESH:
        return [here, *(scorer(member) for member in members.values() if member.id != tables.me)]
    if request.pinned:
        return [here]
    found = _search(request, tables, scorer, random, here)
    others = [candidate for candidate in found if not candidate.here]
    if request.sid and len(others) == len(found) - 1:
        # The search has not come across this node. Had the session asked another node, this one would not be a
        # candidate at all, so it loses every tie-break: the session then gets the same node wherever it asks.
        here = here._replace(tie_break=1.0)
    return [here, *others, *scorer.rejected]


def _search(request: Request, tables: Tables, scorer: Scorer, random: Random, here: Candidate) -> list[Candidate]:
    """`here`, and the candidates of one zone after the other, until no other zone can have a better node."""
    found, stream_point = [here], rank(request.stream)

    def best_score() -> float:
        return min((candidate.score for candidate in found if not candidate.rejection), default=inf)

    def search_zone(zone: str, bound: float) -> None:
        """Score a few nodes of a zone; none of them can have a better score than `bound`."""
        ring = tables.zones.get(zone, ())
        point = rank(request.sid) if request.sid or not ring else random.choice(ring)
        # This comes after the random choice, so that an explained decision takes the same random numbers.
        if scorer.can_skip(zone):
            return
        holders = (node for node in rotated(ring, point) if node in scorer.roles)
        found.extend(islice(scorer.able(holders), PER_ZONE))
        if best_score() > bound + scorer.weights.get("stream", 0.0):
            # All nodes begin at the stream's own point, so the stream spreads to few nodes.
            others = (node for node in rotated(ring, stream_point) if node not in scorer.roles)
            found.extend(islice(scorer.able(others), PER_ZONE))

    search_zone(scorer.zone, 0.0)
    if best_score() > scorer.weights.get("zone", 0.0):
        others = ((scorer.bound(zone), random.random(), zone) for zone in tables.zones if zone != scorer.zone)
        for bound, _, zone in sorted(others):
            if best_score() <= bound or len(found) > MAX_CANDIDATES:
                break
            search_zone(zone, bound)
    return found
