"""FailureDetector: distinguishes a dead member from a slow one, a broken link, and a fault of this node.

If a peer is silent for longer than normal, this node *checks* it. First it examines itself: was its own event loop
late, or are most peers silent at once? Then it pings the peer, and asks three others when they last heard it. If
another node hears the peer, the peer is only unreachable from here. If enough others do not hear it either, it is
suspect: it is told so, and has two heartbeat periods to answer. If a peer has closed its connection and refuses a new
one, the check begins at once, and the peer is dead when the others see the same.

A node never adopts the verdict of another one, but only checks for itself. Any message from the peer ends the check.
"""

from dataclasses import dataclass, field
from enum import Enum, auto

from mesh.config import Address
from mesh.gossip.arrivals import PERIOD
from mesh.gossip.dialer import Dialer
from mesh.gossip.event import ProbePort, Reconnect
from mesh.gossip.member import Status
from mesh.gossip.memberlist import MemberList, Peer
from mesh.gossip.message import AskLastHeard, Dead, LastHeard, Ping, Suspect

ASKED = 3
"""Number of other peers that are asked about a silent one."""
VERIFY_S = 0.4
"""Seconds in which the peer can answer the ping, and the others the question."""
PROBE_S = 0.1
"""Seconds in which other nodes can confirm that a peer refuses connections; that takes them milliseconds."""
ANSWER_S = 0.1
"""Seconds that a peer still has to answer the ping after another node has said that it hears the peer."""
PROBES = 4
RETRY_S = 1.0
"""Seconds between two checks of an unreachable peer."""
FRESH_PERIODS = 1.9
"""A peer is not dead if any node has heard it within this many heartbeat periods."""
CUT_PERIODS = 1.5
"""After a silence of more periods, a heartbeat is missing, and the network may have failed."""
RECONNECT_S = 2.0
"""Seconds for which messages do not cause another new connection to a peer: a slow one may take that long."""
WINDOW_PERIODS = 2.0
"""Heartbeat periods in which a suspect can answer."""
REROUTE_TIMEOUTS = 2.0
"""A peer whose heartbeats are missing for this many timeouts, but not its other messages, needs another route."""
ISOLATED_FROM = 4
"""With at least this many peers, this node considers itself cut off if more than half are silent at once."""
ISOLATED_TIMEOUTS = 3.0
SOONEST_S = 0.02
"""Shortest time between two checks of all peers, in seconds."""
LATE_S = 0.15
"""Delay of this node's event loop, in seconds, from which its observations do not count."""
GRACE_S = 2 * PERIOD + 0.2
"""Seconds after a delay of its event loop in which this node suspects no peer."""


class Step(Enum):
    VERIFYING = auto()
    UNREACHABLE = auto()
    SUSPECT = auto()


@dataclass(slots=True)
class Check:
    """What this node knows about a peer that may be dead."""

    since: float
    until: float
    """When this step ends."""
    step: Step = Step.VERIFYING
    refused: bool = False
    """Whether it has closed its connection and refuses a new one."""
    tries: int = 0
    fresh: bool = False
    """Whether another node hears it."""
    stale: set[str] = field(default_factory=set)
    """The other nodes that have not heard it lately."""
    refusers: set[str] = field(default_factory=set)
    """The other nodes whose connections it refuses."""


class FailureDetector:
    """Detects the failure of peers."""

    def __init__(self, members: MemberList, dialer: Dialer, now: float) -> None:
        self.due = now
        self._members = members
        self._dialer = dialer
        self._checks: dict[str, Check] = {}
        self._grace = float("-inf")
        self._renewed_at = float("-inf")
        """When a death last caused new connections to other peers. The workers of a host die together."""
        self._isolated = False

    def is_checked(self, id: str) -> bool:
        """Whether this peer may be dead, and is being checked."""
        return id in self._checks

    def excuses(self, now: float) -> bool:
        """Whether this node was late itself a moment ago, so that other nodes seem less regular than they are."""
        return now < self._grace

    def heard(self, peer: Peer, now: float) -> None:
        """End the check of a peer, because a message has come from it.

        If the peer seemed to have ended, only a heartbeat that it has sent since then counts.
        """
        if peer.refuses and not peer.living and peer.arrivals.sent <= peer.gone:
            return
        if self._was_cut_off(peer, now):
            self._reconnect(peer, now)
        peer.arrivals.heard = now
        peer.refuses = False
        self.due = min(self.due, now + peer.arrivals.timeout)
        self._checks.pop(peer.id, None)
        if peer.member.status not in (peer.announced_status, Status.LEFT):
            self._members.set_status(peer, peer.announced_status, now)

    def need(self, id: str, now: float) -> None:
        """Look for a route to a peer at once, over new connections, because a message must be sent to it."""
        peer = self._members.peers.get(id)
        if peer and peer.living and peer.route is None and now >= peer.reconnected_at + RECONNECT_S:
            self._reconnect(peer, now)

    def late(self, now: float) -> None:
        """Note that this node's event loop was late: messages from silent peers may be waiting to be read."""
        self._grace = now + GRACE_S

    def disconnected(self, peer: Peer, now: float) -> None:
        """Test whether a peer refuses connections, because one has closed here or at another node."""
        if peer.living and peer.route and now >= peer.probe_at:
            peer.probe_at = now + PROBE_S
            self._members.outbox.tell(ProbePort(peer.id, peer.route))

    def refused(self, peer: Peer, now: float) -> None:
        """Note that a peer's address refuses connections."""
        if not peer.living:
            return
        if not peer.refuses and now >= self._renewed_at + PROBE_S:
            self._renewed_at = now
            # Its streams must now come from other nodes, perhaps over a network that has only just been repaired.
            for other in self._members.living():
                if other is not peer and not other.refuses and (other.route is None or self._was_cut_off(other, now)):
                    self._reconnect(other, now)
                    self._members.send(other, Ping(0))
        peer.refuses = True
        check = self._checks.get(peer.id)
        if check is None or check.step is not Step.SUSPECT:
            self._verify(peer, now, PROBE_S)

    def answer_last_heard(self, peer: Peer, question: AskLastHeard, now: float) -> None:
        """Tell a peer when this node last heard a third one."""
        subject = self._members.peers.get(question.id)
        if subject is None or subject.member.status is Status.LEFT:
            return
        if question.refused and not subject.refuses:
            self.disconnected(subject, now)
        age_ms = None if now < self._grace else self._age_ms(subject, now)
        self._members.send(peer, LastHeard(question.id, age_ms, subject.refuses))

    def last_heard(self, peer: Peer, answer: LastHeard, now: float) -> None:
        """Handle what a peer says about a third one that may be dead."""
        subject, check = self._members.peers.get(answer.id), self._checks.get(answer.id)
        if subject is None or check is None or answer.age_ms is None or answer.age_ms < 0:
            return
        if answer.refused:
            check.refusers.add(peer.id)
            check.stale.add(peer.id)
            self._judge_refusal(subject, check, now)
        elif answer.age_ms > 1000 * FRESH_PERIODS * subject.arrivals.period:
            check.stale.add(peer.id)
        elif check.refused and answer.age_ms >= 1000 * (now - check.since):
            return
        elif check.step is Step.VERIFYING:
            check.fresh, check.until = True, min(check.until, now + ANSWER_S)
            self.due = min(self.due, check.until)
        else:
            self._unreachable(subject, check, now)

    def suspect(self, peer: Peer, claim: Suspect | Dead, now: float) -> None:
        """Handle the suspicion of a peer about a third one: contradict it, or check the third one too."""
        subject, check = self._members.peers.get(claim.id), self._checks.get(claim.id)
        if subject is None or not subject.living or now < self._grace:
            return
        age_ms = self._age_ms(subject, now)
        if check and subject.refuses and isinstance(claim, Dead):
            check.refusers.add(peer.id)
            self._judge_refusal(subject, check, now)
        elif age_ms > 1000 * FRESH_PERIODS * subject.arrivals.period:
            if check is None or check.step is Step.UNREACHABLE:
                self._verify(subject, now)
            if check := self._checks.get(subject.id):
                check.stale.add(peer.id)  # the suspecting peer has not heard it either
        elif subject.refuses:
            return
        elif isinstance(claim, Suspect):
            self._members.send(peer, LastHeard(claim.id, age_ms, False))
        else:
            self.disconnected(subject, now)  # this node may have had no connection that could close

    def tick(self, now: float) -> None:
        """Begin to check silent peers, and advance the checks that have timed out."""
        if now < self.due:
            return
        living = self._members.living()
        silent = [peer for peer in living if now - peer.arrivals.heard > peer.arrivals.timeout]
        self._isolated = len(living) >= ISOLATED_FROM and 2 * len(silent) > len(living)
        if now >= self._grace:
            for peer in silent:
                if peer.id not in self._checks and now >= self._timeout_at(peer):
                    self._verify(peer, now)
            for peer in living:
                if peer.route and now - peer.arrivals.heartbeat_at > REROUTE_TIMEOUTS * peer.arrivals.timeout:
                    self._lose(peer, now)
        for id, check in [*self._checks.items()]:
            if now >= check.until:
                self._judge(self._members.peers[id], check, now)
        waits = [self._timeout_at(peer) for peer in living if peer.id not in self._checks]
        waits += [check.until for check in self._checks.values()]
        self.due = max(min(waits, default=float("inf")), now + SOONEST_S)

    def forget(self, id: str) -> None:
        """End the check of a peer that has left or restarted."""
        self._checks.pop(id, None)

    def _was_cut_off(self, peer: Peer, now: float) -> bool:
        silent = now - peer.arrivals.heard > CUT_PERIODS * peer.arrivals.period
        return silent and (peer.route is None or not self.excuses(now))

    def _reconnect(self, peer: Peer, now: float) -> None:
        """Replace the connections to a peer: after a network failure, TCP waits long before it sends again."""
        peer.reconnected_at = now
        self._members.outbox.tell(Reconnect(peer.id, tuple(addresses(peer))))
        if peer.route is None:
            self._dialer.add(addresses(peer), now, peer.id, lost=True)

    def _timeout_at(self, peer: Peer) -> float:
        return peer.arrivals.heard + peer.arrivals.timeout * (ISOLATED_TIMEOUTS if self._isolated else 1.0)

    def _age_ms(self, subject: Peer, now: float) -> int:
        return round(1000 * (now - subject.arrivals.heard))

    def _verify(self, peer: Peer, now: float, wait: float = VERIFY_S) -> None:
        """Ping a peer, and ask others about it."""
        check = self._checks.setdefault(peer.id, Check(now, now + wait))
        check.step, check.until, check.refused, check.fresh = Step.VERIFYING, now + wait, peer.refuses, False
        self.due = min(self.due, check.until)
        self._members.send(peer, Ping(0))
        others = self._helpers()
        for other in self._members.random.sample(others, min(ASKED, len(others))):
            self._members.send(other, AskLastHeard(peer.id, peer.refuses))
        self._judge_refusal(peer, check, now)

    def _helpers(self) -> list[Peer]:
        return [peer for peer in self._members.living() if peer.id not in self._checks]

    def _quorum(self, check: Check) -> int:
        """Number of other nodes that must agree that the peer is dead."""
        quorum = min(2, len(self._helpers()))
        return max(1, quorum) if self._isolated and not check.refused else quorum

    def _judge_refusal(self, peer: Peer, check: Check, now: float) -> None:
        if check.refused and now >= self._grace and len(check.refusers) >= self._quorum(check):
            self._dead(peer, now)

    def _judge(self, peer: Peer, check: Check, now: float) -> None:
        """Choose the next step about a peer."""
        check.tries += 1
        if now < self._grace:
            check.until = self._grace + VERIFY_S
        elif check.step is Step.SUSPECT:
            self._dead(peer, now)
        elif check.step is Step.UNREACHABLE:
            self._verify(peer, now)
        elif check.fresh:
            self._unreachable(peer, check, now)
        elif now - peer.arrivals.heard <= peer.arrivals.timeout:
            self._probe_again(peer, check, now)
        elif now < self._timeout_at(peer):
            check.until = self._timeout_at(peer)
        elif len(check.stale) >= self._quorum(check):
            self._suspect(peer, check, now)
        elif check.tries > 1:
            self._unreachable(peer, check, now)
        else:
            self._verify(peer, now)

    def _probe_again(self, peer: Peer, check: Check, now: float) -> None:
        """Check again whether a peer that was heard a moment ago refuses connections; give up after some attempts."""
        if check.refused and check.tries < PROBES:
            self._verify(peer, now, PROBE_S)
        else:
            del self._checks[peer.id]

    def _unreachable(self, peer: Peer, check: Check, now: float) -> None:
        """Mark a peer as unreachable, because others hear it or none answers; try other routes, and check again."""
        check.step, check.until = Step.UNREACHABLE, now + RETRY_S
        check.stale.clear()
        self._members.set_status(peer, Status.UNREACHABLE, now)
        self._lose(peer, now)

    def _suspect(self, peer: Peer, check: Check, now: float) -> None:
        check.step, check.until = Step.SUSPECT, now + WINDOW_PERIODS * peer.arrivals.period
        self._members.set_status(peer, Status.SUSPECT, now)
        self._members.send(peer, Suspect(peer.id))
        self._members.outbox.publish(Suspect(peer.id))
        self._lose(peer, now)

    def _dead(self, peer: Peer, now: float) -> None:
        self._checks.pop(peer.id, None)
        self._members.set_status(peer, Status.DEAD, now)
        self._members.outbox.publish(Dead(peer.id))
        self._lose(peer, now, wait=1.0)

    def _lose(self, peer: Peer, now: float, wait: float = 0.0) -> None:
        """Try all addresses of a peer that does not answer; the first that does becomes its route."""
        self._dialer.add(addresses(peer), now, peer.id, wait=wait)
        peer.route = None


def addresses(peer: Peer) -> list[Address]:
    """Possible addresses of a peer's control socket, best first."""
    hosts = [peer.member.address, *peer.member.metadata.addresses]
    own = [Address(host, peer.member.metadata.control) for host in hosts if host]
    return list(dict.fromkeys([peer.route, *own] if peer.route else own))
