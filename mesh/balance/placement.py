"""place(): chooses the node for a publisher or player, and says why.

This is a pure function, so the node, the simulator and `meshctl route --explain` get the same answers. It has three
steps. First, nodes are rejected that are not alive, are full, or could not get the stream. Second, the others get a
score, which is a weighted sum of terms. Third, among nodes with about the same score the one that the client has asked
is chosen, or else a tie-break decides.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from random import Random

from msgspec import Struct

from mesh.balance.headroom import HeadroomCache
from mesh.balance.load import Limits, shortage
from mesh.balance.request import Action, Request
from mesh.balance.scorer import Candidate, Scorer
from mesh.balance.shortlist import shortlist
from mesh.balance.term import LOAD_TERMS, TERMS, score
from mesh.config.section import BalanceConfig
from mesh.gossip.member import Status
from mesh.gossip.tables import Tables


class Serve(Struct, frozen=True):
    """This node serves the client, and fetches the stream if it has to."""

    reasons: tuple[str, ...]
    candidates: tuple[Candidate, ...]


class Redirect(Struct, frozen=True):
    """Another node serves the client."""

    node: str
    reasons: tuple[str, ...]
    candidates: tuple[Candidate, ...]


class Refuse(Struct, frozen=True):
    """No node serves the client."""

    status: int
    """As in HTTP: 404 if no node has the stream, 409 if it is live already, 503 if no node has room."""
    reasons: tuple[str, ...]
    candidates: tuple[Candidate, ...] = ()


Placement = Serve | Redirect | Refuse


def place(
    request: Request, tables: Tables, config: BalanceConfig, headroom: HeadroomCache, random: Random, now: float
) -> Placement:
    """Choose the node for this client.

    Each node passes a `random` of its own: with a common one, all nodes would send their clients to the same node.
    """
    if request.action == Action.PUBLISH and (lead := tables.publishing(request.stream, besides=request.supersedes)):
        return Refuse(409, (f"{request.stream} is live on {tables.display_name(lead.node)}",))
    if request.action == Action.PLAY and not tables.held(request.stream):
        return Refuse(404, (f"no node has {request.stream}",))
    if not config.redirect:
        request = replace(request, redirect=False)
    weights, candidates = _candidates(request, tables, config, headroom, random, now)
    able = [candidate for candidate in candidates if not candidate.rejection]
    asked = tables.display_name(tables.me)
    if not able:
        own_reason = f"{asked} {candidates[0].rejection}"
        if other := _alternative(request, tables, config, headroom, random, now):
            return Refuse(503, (own_reason, f"{other} can take it"), tuple(candidates))
        return Refuse(503, (f"no node can take it: {own_reason}",), tuple(candidates))
    best = _choose(able, weights, config, bool(request.sid))
    # To explain each rejection takes as long as the choice itself, so it is only done on request.
    shown = candidates if request.explain else candidates[:1]
    explained = tuple(_explained(candidate, best, weights, config.margin) for candidate in shown)
    reasons = _reasons(best, request, tables)
    if best.here:
        return Serve((*reasons, request.pinned) if request.pinned else reasons, explained)
    return Redirect(best.node, (*reasons, f"{asked} {explained[0].rejection}"), explained)


def stays(request: Request, tables: Tables, config: BalanceConfig, headroom: HeadroomCache, now: float) -> bool:
    """Whether `place` would certainly let this node serve a client, so that no scores are needed.

    That is so if the client cannot be redirected, this node has room, and the stream has a reachable leader for a
    player, or no leader for a publisher.
    """
    me, lead = tables.members[tables.me], tables.leader(request.stream)
    pinned = request.pinned or not config.redirect or len(tables.members) == 1
    playable = lead is not None and tables.members[lead.node].status.reachable
    if not pinned or not (playable if request.action == Action.PLAY else lead is None):
        return False
    return me.status == Status.ALIVE and not shortage(headroom.inflight.load(me, now), config.limits)


def _alternative(
    request: Request, tables: Tables, config: BalanceConfig, headroom: HeadroomCache, random: Random, now: float
) -> str:
    """The name of the node that would take a client which cannot be redirected; "" if there is none."""
    if not request.pinned:
        return ""
    unpinned = replace(request, proto="", via="", redirect=True, reaches=None)
    placement = place(unpinned, tables, replace(config, redirect=True), headroom, random, now)
    return tables.display_name(placement.node) if isinstance(placement, Redirect) else ""


def _candidates(
    request: Request, tables: Tables, config: BalanceConfig, headroom: HeadroomCache, random: Random, now: float
) -> tuple[Mapping[str, float], list[Candidate]]:
    """The weights of the terms, and the candidates of the first fallback tier in which any node can take the client."""
    for tier in range(len(headroom.tiers)):
        scorer = Scorer(request, tables, config, headroom, random, now, tier)
        candidates = shortlist(request, tables, scorer, random)
        if not scorer.has_fallback or not all(candidate.rejection for candidate in candidates):
            break
        if request.pinned and _other_has_room(tables, config.limits):
            break
    return scorer.weights, [*map(scorer.explained, candidates)] if request.explain else candidates


def _other_has_room(tables: Tables, limits: Limits) -> bool:
    """Whether any other node is healthy and has room."""
    others = (member for id, member in tables.members.items() if id != tables.me)
    return any(member.status == Status.ALIVE and not shortage(member.load, limits) for member in others)


def _choose(able: Sequence[Candidate], weights: Mapping[str, float], config: BalanceConfig, sticky: bool) -> Candidate:
    """The best candidate. Among equals it is the node that was asked, unless the client has a session (`sticky`)."""
    if config.algorithm == "twochoice":
        able = _two_choices(able, weights, config.margin)
    lowest = min(candidate.score for candidate in able)
    equals = [candidate for candidate in able if candidate.score <= lowest + config.margin]
    return min(equals, key=lambda candidate: (sticky or not candidate.here, candidate.tie_break))


def _two_choices(able: Sequence[Candidate], weights: Mapping[str, float], margin: float) -> Sequence[Candidate]:
    """Two random candidates among those that differ only in their load, and the asked node if it is one of those."""
    lasting = {name: weight for name, weight in weights.items() if name not in LOAD_TERMS}
    scores = [score({name: it.terms[name] for name in lasting}, lasting) for it in able]
    alike = [it for it, its in zip(able, scores, strict=True) if its <= min(scores) + margin]
    drawn = sorted(candidate.tie_break for candidate in alike)[:2]
    return [candidate for candidate in alike if candidate.here or candidate.tie_break <= drawn[-1]]


def _explained(candidate: Candidate, best: Candidate, weights: Mapping[str, float], margin: float) -> Candidate:
    """The candidate with the reason why it was not chosen: the term by which it is most behind the best one."""
    if candidate.rejection or candidate is best:
        return candidate
    if candidate.score < best.score - margin:
        return candidate._replace(rejection="was not one of the two choices")
    if candidate.score <= best.score + margin:
        return candidate._replace(rejection="is not the node that was asked" if best.here else "loses the tie-break")
    worst = max(weights, key=lambda name: weights[name] * (candidate.terms[name] - best.terms[name]))
    return candidate._replace(rejection=TERMS[worst].reason)


def _reasons(best: Candidate, request: Request, tables: Tables) -> tuple[str, ...]:
    """Why this candidate was chosen."""
    name, problem = tables.display_name(best.node), tables.members[best.node].load.ill
    by_role = {"leader": "leads the stream", "replica": "has a replica of the stream"}
    merit = by_role.get(best.role, "can fetch the stream")
    if request.action == Action.PUBLISH:
        merit = "has room for a publisher"
    fallback = f"no other node can take it, although {name} is unhealthy: {problem}"
    return (f"{name} {merit}", fallback)[: 2 if problem else 1]
