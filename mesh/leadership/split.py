"""Split brain: two nodes that could not reach each other both lead a stream, and one of them must step down.

Both compare the same entries by the same rule. If one of them took over from the other before the split was noticed,
it keeps the stream. Otherwise a node can take the stream back only if its publisher still sends. If both publishers
do, the older leader (the lower epoch, then the higher node id) takes it back: it asks where the other log ends, and
begins an epoch above both.
"""

from enum import Enum

from mesh.gossip.member import Lead, LeadState
from mesh.gossip.tables import LEADING
from mesh.leadership import timing
from mesh.leadership.context import Context
from mesh.leadership.election import Election
from mesh.leadership.procedure import Steps
from mesh.leadership.publication import Publication
from mesh.leadership.publishers import Publishers


class Verdict(Enum):
    """What a node does about a rival leader."""

    STAY = "stay"
    """Continue to lead; the rival steps down, or takes the stream back."""
    STEP_DOWN = "step down"
    TAKE_BACK = "take back"


def judge(mine: Lead, sends: bool, rival: Lead) -> Verdict:
    """Decide between this node's entry and that of a rival; `sends` says whether this node's publisher still sends."""
    above = (mine.epoch, mine.node) > (rival.epoch, rival.node)
    rival_sends = rival.state == LeadState.LIVE
    if above and mine.supersedes == rival.node:
        return Verdict.STAY
    if not above and (rival.supersedes == mine.node or (rival_sends and not sends)):
        return Verdict.STEP_DOWN
    older = (mine.epoch, rival.node) < (rival.epoch, mine.node)
    if sends and (older if rival_sends else not above):
        return Verdict.TAKE_BACK
    return Verdict.STAY


class SplitBrain:
    """Finds and resolves conflicts with other leaders of a stream."""

    def __init__(self, context: Context, publishers: Publishers, election: Election) -> None:
        self.resolving = False
        """Whether this node is taking the stream back."""
        self._context = context
        self._publishers = publishers
        self._election = election
        self._asking_since: float | None = None
        """Since when the node has waited for a rival to say where its log ends."""

    def face(self, publication: Publication) -> Steps[None] | None:
        """Step down if a rival leader wins, or return the steps that take the stream back from it."""
        context = self._context
        rivals = [lead for lead in self._others(context.me) if lead.state in LEADING]
        if not rivals:
            self._asking_since = None
            return None
        sends = context.now - publication.heard_at < context.config.silence_s
        verdicts = {judge(publication.lead, sends, rival): rival for rival in reversed(rivals)}
        if rival := verdicts.get(Verdict.STEP_DOWN):
            self._publishers.step_down(publication, rival)
        elif rival := verdicts.get(Verdict.TAKE_BACK):
            self.resolving = True
            return self._take_back(publication, rival)
        self._asking_since = None
        return None

    def unsettled(self, lead: Lead) -> bool:
        """Whether the leader that this node follows will probably take the stream back from the one in `lead`."""
        epochs = self._context.log.epochs
        mine = epochs[-1].leader if epochs else ""
        flows = self._context.silent_s < timing.FLOWS_S
        return flows and mine != lead.supersedes and any(rival.node == mine for rival in self.rivals(lead))

    def rivals(self, lead: Lead) -> list[Lead]:
        """The other leaders that have a sending publisher."""
        return [other for other in self._others(lead.node) if other.state == LeadState.LIVE]

    def _others(self, node: str) -> list[Lead]:
        """The entries of reachable nodes other than this one."""
        leads = self._context.tables.leads(self._context.key)
        return [lead for lead in leads if lead.node != node and self._context.reachable(lead.node)]

    def _take_back(self, publication: Publication, rival: Lead) -> Steps[None]:
        """Take the stream back in a new epoch. Step down if the rival does not answer for `timing.RESOLVE_S`."""
        context, publishers = self._context, self._publishers
        began = self._asking_since = self._asking_since or context.now
        try:
            ends = yield from self._election.ask_ends(rival.node)
            if publishers.leading is not publication:
                return
            if rival.node in ends:
                publishers.take_back(publication, ends, rival.node)
                self._asking_since = None
            elif context.now - began > timing.RESOLVE_S and rival.epoch > publication.lead.epoch:
                publishers.step_down(publication, rival)
        finally:
            self.resolving = False
