"""Scorer: decides whether a node can take a client, and how good it would be for that client."""

from collections.abc import Iterable, Iterator, Mapping
from random import Random
from typing import NamedTuple

from mesh.balance.headroom import HeadroomCache
from mesh.balance.load import shortage
from mesh.balance.locality import client_zone, cost, highest_cost, link, observer
from mesh.balance.request import Action, Request
from mesh.balance.ring import rank
from mesh.balance.term import LOAD_TERMS, ZONE_TERMS, NodeFeatures, score, values
from mesh.config.section import BalanceConfig
from mesh.config.weight import POLICIES
from mesh.gossip.member import Load, Member, Status
from mesh.gossip.tables import Tables

MIN_SLOW_START = 0.05
"""The share of its capacity that a node may use as soon as it has started."""
MAX_REJECTED = 48
"""How many rejected nodes an explained decision lists."""
SAMPLE = 3
"""Nodes of a zone whose links are read to estimate its distance."""
IDLE = Load()


class Candidate(NamedTuple):
    """One node, assessed for one client."""

    node: str
    zone: str
    role: str
    """The node's role for the stream: "leader", "replica", or "" if it does not hold the stream."""
    here: bool
    """Whether this is the node that the client has asked."""
    terms: Mapping[str, float]
    """The parts of the score, each from 0 to 1."""
    score: float
    """The lowest score is the best."""
    tie_break: float
    """Decides between equal nodes, the lowest wins: a hash if the client has a session, else a random number."""
    rejection: str = ""
    """Why the node was not chosen; empty for the chosen one."""


def roles(stream: str, tables: Tables) -> dict[str, str]:
    """The role, "leader" or "replica", of each node that holds the stream; some of these nodes may be dead."""
    found = dict.fromkeys(tables.holders(stream), "replica")
    if leader := tables.leader(stream):
        found[leader.node] = "leader"
    return found


def weights(config: BalanceConfig, request: Request) -> dict[str, float]:
    """The weight of each term for this request.

    For publishers, being the asked node counts as much as holding the stream does for players. Sessions must find the
    same node again, so the terms that change with every heartbeat do not count for them.
    """
    weighted = POLICIES[config.policy] or config.weights
    renamed = {"stream": "asked", "players": "streams"} if request.action == Action.PUBLISH else {}
    ignored = LOAD_TERMS if request.sid else ()
    return {renamed.get(name, name): weight for name, weight in weighted.items() if weight and name not in ignored}


class Scorer:
    """Scores nodes for one request, in one fallback tier."""

    def __init__(
        self,
        request: Request,
        tables: Tables,
        config: BalanceConfig,
        headroom: HeadroomCache,
        random: Random,
        now: float,
        tier: int = 0,
    ) -> None:
        """`tier` is an index into `headroom.tiers`; `now` is the time of the event loop's clock, in seconds."""
        self.has_fallback = False
        """Whether a rejected node could take the client in a later tier."""
        self.rejected: list[Candidate] = []
        """Rejected nodes, at most `MAX_REJECTED`; only filled if the request asks for an explanation."""
        self.zone = client_zone(request.zone, tables)
        self.weights = weights(config, request)
        self.roles = roles(request.stream, tables)
        self._zone_terms = [name for name in self.weights if name in ZONE_TERMS]
        self._request = request
        self._tables = tables
        self._me = tables.members[tables.me]
        self._config = config
        self._headroom = headroom
        self._inflight = headroom.inflight
        self._random = random
        self._now = now
        self._tier = tier
        self._limits = config.limits
        self._tier_limits, self._accept_unhealthy = headroom.tiers[tier]
        self._replicas = tables.holders(request.stream)
        self._costs: dict[str, float] = {}
        self._highest_cost = highest_cost(config.cost)
        # If this node is no older than another one, the whole mesh has just started, and needs no slow start.
        self._ramp_s = min(config.ramp_s, now - self._me.born)
        self._observer = observer(self.zone, tables)
        reachable = any(tables.members[node].status.reachable for node in self.roles if node in tables.members)
        self._cannot_fetch = request.action == Action.PLAY and not reachable

    def __call__(self, member: Member) -> Candidate:
        """Assess one node. A node that cannot take the client gets the reason, and no score."""
        load = self._inflight.load(member, self._now)
        rejection = self._rejection(member, load)
        return self._candidate(member, rejection.format(load=load)) if rejection else self._scored(member, load)

    def able(self, nodes: Iterable[str]) -> Iterator[Candidate]:
        """Those of these nodes that can take the client, with their scores."""
        for member, first_tier in self._headroom.first_tiers(nodes, self._tables.members):
            here = member.metadata.id == self._tables.me
            if first_tier <= self._tier or here:
                load = self._inflight.load(member, self._now)
                if not self._rejection(member, load):
                    yield self._scored(member, load)
                    continue
            elif first_tier < len(self._headroom.tiers):
                self.has_fallback = True
            if self._request.explain and len(self.rejected) < MAX_REJECTED and not here:
                self.rejected.append(self(member))

    def can_skip(self, zone: str) -> bool:
        """Whether all nodes of this zone are full, and no explanation is wanted that would have to list them."""
        return not self._request.explain and self._headroom.full(zone, self._tables)

    def explained(self, candidate: Candidate) -> Candidate:
        """The candidate with its terms and score, also if it was rejected without them."""
        if candidate.terms:
            return candidate
        member = self._tables.members[candidate.node]
        scored = self._scored(member, self._inflight.load(member, self._now))
        return candidate._replace(terms=scored.terms, score=scored.score)

    def bound(self, zone: str) -> float:
        """A score that no node of this zone can improve on, estimated from the links of a few of its nodes."""
        sample = (link(self._observer, self._tables.members[node]) for node in self._tables.zones[zone][:SAMPLE])
        rtt_ms = min(way.rtt_ms for way in sample)
        ideal = NodeFeatures(IDLE, self._limits, away=zone != self.zone, cost=self._cost(zone), rtt_ms=rtt_ms)
        return score(values(ideal, self._zone_terms), self.weights)

    def _scored(self, member: Member, load: Load) -> Candidate:
        candidate = self._candidate(member)
        terms = values(self._features(member, load, candidate), self.weights)
        return candidate._replace(terms=terms, score=score(terms, self.weights))

    def _candidate(self, member: Member, rejection: str = "") -> Candidate:
        sid, role = self._request.sid, self.roles.get(member.id, "")
        tie_break = int(rank(sid, member.id), 16) / 2**128 if sid else self._random.random()
        return Candidate(member.id, member.zone, role, member.id == self._tables.me, {}, 0.0, tie_break, rejection)

    def _rejection(self, member: Member, load: Load) -> str:
        """Why a node cannot take the client, as a template for `str.format`; empty if it can."""
        here = member.id == self._tables.me
        if self._request.pinned and not here:
            return f"is not the node that was asked: {self._request.pinned}"
        if member.is_beside(self._me) and not (self._request.worker_ports and self._me.status == Status.ALIVE):
            return "is another worker of the same host"
        if member.status != Status.ALIVE:
            return f"is {member.status}"
        reached = self._request.reaches
        if not (reached is None or member.id in reached or here or member.is_beside(self._me)):
            return "has no URL that the client can reach"
        if resource := shortage(load, self._limits, accept_unhealthy=True):
            return f"is full: {resource}"
        if resource := shortage(load, self._limits if here else self._tier_limits, self._accept_unhealthy):
            self.has_fallback = True
            return f"is {'unhealthy' if load.ill else 'nearly full'}: {resource}"
        return "cannot get the stream" if self._cannot_fetch and member.id not in self.roles else ""

    def _features(self, member: Member, load: Load, candidate: Candidate) -> NodeFeatures:
        way, age_s, ramp_s = link(self._observer, member), self._now - member.born, self._ramp_s
        replica = self._replicas.get(member.id)
        return NodeFeatures(
            load=load,
            limits=self._limits,
            slow_start=max(age_s / ramp_s, MIN_SLOW_START) if age_s < ramp_s > 0 else 1.0,
            away=member.zone != self.zone,
            cost=self._cost(member.zone),
            rtt_ms=way.rtt_ms,
            loss=way.loss,
            jitter_ms=way.jitter_ms,
            here=candidate.here,
            role=candidate.role,
            depth=len(replica.path) if replica else 0,
            tie_break=candidate.tie_break,
        )

    def _cost(self, zone: str) -> float:
        """The cost of traffic between this zone and the client, as a share of the highest cost."""
        if zone not in self._costs:
            ends = (zone, self.zone) if self._request.action == Action.PLAY else (self.zone, zone)
            self._costs[zone] = cost(*ends, self._config.cost) / self._highest_cost
        return self._costs[zone]
