"""Election: how a node begins to lead a stream while no other node does.

The node publishes a claim, and holds it until all other nodes have had time to receive it and to object. An existing
leader wins against a claim. The claim of a standby wins against that of a new publisher, because a standby continues at
the next frame and a new publisher at a keyframe. Of two equal claims the earlier one wins, or else the higher node id.

Meanwhile the node asks the others where their logs of the stream end, because the next epoch begins after that. It
fetches the frames that it lacks first, since they would be lost once it leads.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from mesh.errors import NoRoom, StreamTaken
from mesh.gossip.member import Lead, LeadState, Status
from mesh.leadership import timing
from mesh.leadership.context import Context
from mesh.leadership.event import Ask
from mesh.leadership.procedure import Steps, Wait
from mesh.leadership.question import EndsQuestion
from mesh.leadership.selector import UpstreamSelector
from mesh.stream.end import End

Ends = Mapping[str, End]
"""Where the logs of a stream end on other nodes, by node."""

TRIES = 3
"""How often a node holds its claim if its event loop was so late that it may have missed an objection."""
FIRST = {
    LeadState.CLAIM: {LeadState.LIVE, LeadState.STANDBY, LeadState.STANDBY_CLAIM},
    LeadState.STANDBY_CLAIM: {LeadState.LIVE},
}
"""The entries of other nodes that win against a claim of each kind."""


def goes_first(theirs: Lead, mine: Lead, known: bool) -> bool:
    """Whether another node's entry wins against a claim; if `known`, the entry was there before the claim."""
    equal = theirs.state == mine.state
    return theirs.state in FIRST[mine.state] or (equal and (known or theirs.node > mine.node))


class Election:
    """This node's claims to one stream."""

    def __init__(self, context: Context, selector: UpstreamSelector) -> None:
        self.claimed = False
        """Whether the node is claiming the stream now."""
        self._context = context
        self._selector = selector

    def find_stale(self) -> Steps[str]:
        """Find a leader with a stale publisher, which a new publisher can replace; "" if no node leads.

        A publisher is stale after a silence of `timing.STALE_S`, for which this method waits if necessary. Raises
        `StreamTaken` as soon as the publisher sends again, so an encoder that reconnects is not refused because of its
        own old connection.
        """
        context, began = self._context, self._context.now
        while lead := context.tables.publishing(context.key):
            # Data that the old connection sent just before it broke may still arrive. The time is taken before the
            # question, because the answer may be long on its way.
            waited_s = context.now - began - timing.LOOK_S
            here = lead.node == context.me
            end = context.end if here else (yield from self._answers(self._ask({lead.node}))).get(lead.node)
            if end and end.age_ms >= 1000 * timing.STALE_S:
                return lead.node
            if end.age_ms < 1000 * waited_s if end else waited_s >= timing.STALE_S:
                raise self._taken(lead)
            # A leader that does not answer may be dead, which the tables will soon say.
            rest_s = timing.STALE_S - end.age_ms / 1000 if end else timing.LOOK_S
            yield Wait(context.now + min(rest_s, timing.LOOK_S))
        return ""

    @contextmanager
    def claim(self, state: LeadState, supersedes: str) -> Iterator[Lead]:
        """Claim the stream during the block, in which the caller begins to lead. An error withdraws the claim.

        Raises `StreamTaken` if another node's entry wins, except for the one of the node that the claim `supersedes`.
        """
        if self.claimed:
            raise StreamTaken(f"{self._context.key} is already being claimed by this node")
        claim = Lead(self._context.me, self._context.key, 0, state)
        self._respect_others(claim, supersedes, known=True)
        self.claimed = True
        try:
            self._context.membership.put(claim)
            yield claim
        except BaseException:
            self._context.withdraw_lead()
            raise
        finally:
            self.claimed = False

    def win(self, claim: Lead, supersedes: str, complete: bool = False) -> Steps[Ends]:
        """Hold a claim, and return where the other logs end. Raises `StreamTaken` if another entry wins.

        If the publisher that is to be replaced (on node `supersedes`) sends again, it keeps the stream.
        A `complete` node does not fetch missing frames first.
        """
        context = self._context
        question = self._ask(self._holders)
        yield from self._hear_objections()
        ends = yield from self._answers(question)
        if supersedes and claim.state is LeadState.CLAIM:
            ends = {**ends, **(yield from self.ask_ends())}
            supersedes = "" if _sends(ends.get(supersedes)) else supersedes
        if _flows(ends) and self._leader_is_lost(supersedes):
            # The leader's publisher may have been lost together with its node just now.
            yield Wait(context.now + timing.FLOWS_S)
            ends = yield from self.ask_ends()
        if not complete:
            yield from self._catch_up(ends)
        self._respect_others(claim, supersedes, known=False, flows=_flows(ends))
        if context.tables.members[context.me].status in (Status.DRAINING, Status.LEFT):
            raise NoRoom(f"{context.name(context.me)} takes no new publishers")
        return ends

    def ask_ends(self, rival: str = "") -> Steps[Ends]:
        """Ask the other nodes where their logs end, and return the answers that arrive in time.

        `rival` is the node from which this one takes the stream back. It stops writing, so its end does not change.
        """
        return (yield from self._answers(self._ask(self._holders, rival)))

    def goes_on(self, ends: Ends, leader: str) -> bool:
        """Whether the stream is still live.

        If the leader has answered, its newest frame must be younger than `stream.silence_s`. Otherwise another node
        must have received a frame clearly later than this one.
        """
        if leader in ends:
            return ends[leader].age_ms < 1000 * self._context.config.silence_s
        return any(end.age_ms < 1000 * self._context.silent_s * 2 / 3 for end in ends.values())

    @property
    def _holders(self) -> set[str]:
        """The other nodes that have the stream."""
        tables, key = self._context.tables, self._context.key
        leading, holding = ({it.node for it in entries} for entries in (tables.leads(key), tables.replicas(key)))
        return (leading | holding) - {self._context.me}

    def _ask(self, nodes: set[str], rival: str = "") -> EndsQuestion:
        expected = {node for node in nodes if self._context.reachable(node)}
        question = EndsQuestion(sorted(nodes), expected, self._context.now + timing.ANSWER_S, rival)
        self._context.events.append(Ask(question))
        return question

    def _answers(self, question: EndsQuestion) -> Steps[Ends]:
        """Wait for the answers, but not for those of nodes that have been lost since the question."""
        members = self._context.tables.members
        yield Wait(question.until, lambda: not any(map(self._context.reachable, question.missing & members.keys())))
        return question.ends(self._context.now)

    def _hear_objections(self) -> Steps[None]:
        """Wait until objections must have arrived; wait again if this node's own event loop was late."""
        links = self._context.tables.members[self._context.me].links.values()
        round_trip_s = max((link.rtt_ms / 1000 for link in links), default=0.0)
        wait_s = min(max(timing.MIN_CLAIM_S, 2 * round_trip_s), timing.MAX_CLAIM_S)
        for _ in range(TRIES):
            due = self._context.now + wait_s
            yield Wait(due)
            if self._context.now < due + wait_s:
                return

    def _catch_up(self, ends: Ends) -> Steps[None]:
        """Fetch the missing frames from the node with the latest log end, for at most `timing.CATCH_UP_S`."""
        if node := self._selector.farthest(ends):
            self._selector.fetch(node)
            yield Wait(self._context.now + timing.CATCH_UP_S, lambda: not self._selector.lacks(ends[node]))

    def _respect_others(self, claim: Lead, supersedes: str, known: bool, flows: bool = False) -> None:
        """Raise `StreamTaken` if another entry wins; those of unreachable nodes count only while the stream `flows`."""
        for lead in self._context.tables.leads(self._context.key):
            respected = flows or self._context.reachable(lead.node)
            if respected and lead.node != supersedes and goes_first(lead, claim, known):
                raise self._taken(lead)

    def _leader_is_lost(self, supersedes: str) -> bool:
        """Whether the leader of the stream is unreachable."""
        leads = [lead for lead in self._context.tables.leads(self._context.key) if lead.node != supersedes]
        return any(lead.state == LeadState.LIVE and not self._context.reachable(lead.node) for lead in leads)

    def _taken(self, lead: Lead) -> StreamTaken:
        how = "is live on" if lead.state == LeadState.LIVE else "is being published to"
        return StreamTaken(f"{self._context.key} {how} {self._context.name(lead.node)}")


def _sends(end: End | None) -> bool:
    """Whether the publisher that writes this log is not stale."""
    return end is not None and end.age_ms < 1000 * timing.STALE_S


def _flows(ends: Ends) -> bool:
    """Whether any node has received a frame within `timing.FLOWS_S`."""
    return any(end.last and end.age_ms < 1000 * timing.FLOWS_S for end in ends.values())
