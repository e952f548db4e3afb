"""Follower: fetches one stream from another node, the upstream, into this node's log.

After any failure the follower sends `Open` again, with a new link id and the log's next position. It keeps the previous
link until the new one delivers, so it loses nothing that is still on its way. It recognizes repeated frames by their
offsets, fetches lost ones again, and counts those that the upstream has skipped.

The follower repeats `Open` until the upstream answers. If an open link is silent, it sends `AskHead`. If the upstream
does not answer that, or has nothing new, while another node has more frames, then that node becomes the upstream.
"""

from collections import Counter, deque
from collections.abc import Callable, Sequence
from math import inf
from random import Random

from mesh.media.frame import Frame
from mesh.relay.credit import SLOW, CreditPolicy, CreditWindow
from mesh.relay.failover import UpstreamFailover
from mesh.relay.link import State, UpstreamLink
from mesh.relay.message import Gone, Head, LinkMessage, Media, Moved, Opened, Reason, Run
from mesh.relay.rate import RateEstimator
from mesh.relay.stall import ASK_S, MAX_ASK_S, StallDetector
from mesh.relay.writer import FetchedLog, GapFilter, contradicts, write

MAX_RTT_S = 1.0
"""The greatest round trip that timeouts allow for."""
RETRY_S = 1.0
"""How long a new link may take to deliver. Over a slow connection, more links would deliver more frames twice."""
MAX_FAILED = 3
"""The upstream counts as lost after so many links in a row on which it has sent frames and none arrived."""


class Follower:
    """Fetches one stream."""

    def __init__(
        self,
        me: str,
        stream: str,
        log: FetchedLog,
        others: Callable[[], Sequence[str]],
        rtt_s: Callable[[str], float],
        random: Random,
        policy: Callable[[str], CreditPolicy] = lambda node: SLOW,
    ) -> None:
        """`me` is this node's id. `others` returns the nodes with the stream, the best first, and `rtt_s` the round
        trip time to a node. `random` draws the link ids. `policy` returns how to grant credit to a node now.
        """
        self.stream = stream
        self.upstream = ""
        self.path: tuple[str, ...] = ()
        """The nodes from the leader down to the upstream."""
        self.state = State.OPENING
        self.reason = ""
        """Why the state is `LOST` or `GONE`."""
        self.bytes = 0
        self.frames = 0
        self.skips = 0
        """How often the upstream has skipped frames, because this node lagged."""
        self.losses = 0
        """How often a message was missing."""
        self.lag_ms = 0
        """How long the newest message has waited at the upstream, in ms."""
        self.dropped: Counter[str] = Counter()
        """How many messages and headers were ignored, by reason."""
        self._me = me
        self._log = log
        self._rtt: Callable[[str], float] = lambda upstream: min(rtt_s(upstream), MAX_RTT_S)
        self._random = random
        self._policy = policy
        self._links: dict[int, UpstreamLink] = {}
        """The link in use, and the one that will replace it, by id."""
        self._link: UpstreamLink | None = None
        """The newest link."""
        self._stall = StallDetector()
        self._failover = UpstreamFailover(stream, others, random)
        self._gaps = GapFilter(log)
        self._failed_links = 0
        """How many links in a row have delivered nothing although the upstream has sent something."""
        self._rates = RateEstimator()
        self._credit_at = inf
        self._outbox: list[tuple[str, LinkMessage]] = []
        self._events: deque[State] = deque()

    def open(self, upstream: str, now: float) -> None:
        """Fetch from this upstream. The previous one continues to send until this one delivers."""
        self.upstream = upstream
        self.state = State.OPENING
        self._stall = StallDetector()
        self._open(now)

    def close(self) -> None:
        """Stop fetching. A second call does nothing."""
        if self.state is State.CLOSED:
            return
        for link in list(self._links.values()):
            self._hang_up(link)
        self._link = None
        self._stall.ask_at = self._credit_at = inf
        self._events.clear()
        self._enter(State.CLOSED)

    def upstream_of(self, link: int) -> str | None:
        """The id of the upstream of this link; None if there is no such link."""
        return self._links[link].upstream if link in self._links else None

    def messages_to_send(self) -> list[tuple[str, LinkMessage]]:
        """Take the control messages that have to be sent, each with the id of its receiver."""
        messages, self._outbox = self._outbox, []
        return messages

    def next_event(self) -> State | None:
        """Take the next change of state; None if there is none."""
        return self._events.popleft() if self._events else None

    def get_timer(self) -> float:
        """The time at which the caller must call `handle_timer`."""
        return min(self._stall.ask_at, self._credit_at)

    def handle_timer(self, now: float) -> None:
        """Repeat questions and credit that are due."""
        if now >= self._stall.ask_at:
            self._ask(now)
        if now >= self._credit_at:
            self.grant(now)

    def grant(self, now: float) -> None:
        """Renew the credit of all links, which also lowers it if the policy has changed."""
        self._credit_at = now + self._policy(self.upstream).repeat_s if self._links else inf
        for link in self._links.values():
            # An upstream drops the old link when it opens a new one.
            if link.opened and (link is self._link or link.upstream != self.upstream):
                self._grant(link)

    def receive(self, message: LinkMessage, sender: str, now: float) -> None:
        """Handle a control message of an upstream, or the answer of another node to `AskHead`."""
        if isinstance(message, Head) and self._failover.answered(message, sender):
            self._replace_upstream(now)
            return
        link = self._links.get(message.link)
        if link is None or link.upstream != sender:
            self.dropped["unknown link"] += 1
        elif isinstance(message, Opened):
            self._opened(message, link, now)
        elif isinstance(message, Head):
            self._compare(message, link, now)
        elif isinstance(message, Moved):
            self._move(message, link, now)
        elif isinstance(message, Gone):
            self._gone(message, link, now)

    def receive_media(self, media: Media, now: float) -> None:
        """Handle a media message. Raises `WireError` if it is invalid."""
        link, body = self._links.get(media.link), media.body
        if link is None:
            self.dropped["unknown link"] += 1
        elif media.after != link.next or media.sent != link.collected:
            self.losses += 1
            self._reopen(link, now)
        elif isinstance(body, Run):
            self._apply(link, media, body.check(), body, now)
        elif run := link.collect(body, media.left):
            run.check()
            self._apply(link, media, len(body), run, now)
        else:
            self._took(link, len(body), (), now)

    def _apply(self, link: UpstreamLink, media: Media, size: int, run: Run, now: float) -> None:
        # The previous link may have delivered the frames that this one has skipped.
        skipped = run.start > media.after > 0 and run.start > self._log.head
        if contradicts(self._log, run.leaders):
            self._refuse(link, "it has another leader in the same epoch", now)
            return
        self.skips += skipped
        link.next = run.end
        taken, malformed = write(self._log, self._gaps.filter(run.frames, skipped), run.leaders)
        self.frames += taken
        if malformed:
            self.dropped["malformed header"] += malformed
        self.lag_ms = media.lag_ms
        self._took(link, size, run.frames, now)

    def _opened(self, message: Opened, link: UpstreamLink, now: float) -> None:
        if message.forms_loop(self._me):
            self._refuse(link, "its path leads through this node, or is too long", now)
            return
        link.opened = True
        if link is self._link:
            rerouted = self.state is State.OPEN and self.path != message.path
            self.path = message.path
            self._answered(now)
            if rerouted:
                self._enter(State.OPEN)

    def _compare(self, message: Head, link: UpstreamLink, now: float) -> None:
        """Compare the upstream's log end with this one.

        If the upstream has more frames, then it has lost the link, or its messages were lost or are still on their way.
        """
        if link is not self._link or not link.opened:
            return
        ahead = message.head is not None and message.head[2] > self._log.head
        if not ahead:
            self._stall.idle()
        self._answered(now)
        spent, arrived = message.spent, link.window.received
        if ahead and (spent is None or self._rates.overdue(spent - arrived, link.since, now)):
            self._failed_links += spent is not None
            if self._failed_links < MAX_FAILED:
                self._open(now)
            else:
                self._refuse(link, "its frames do not arrive", now)
        elif not ahead:
            self._replace_upstream(now)

    def _move(self, message: Moved, link: UpstreamLink, now: float) -> None:
        if link is self._link and message.node != self._me:
            self.open(message.node, now)
            self._enter(State.MOVED)

    def _gone(self, message: Gone, link: UpstreamLink, now: float) -> None:
        if message.reason == Reason.NO_LINK:
            self._stall.begin()
            self._reopen(link, now)
            return
        del self._links[link.id]
        if link is self._link:
            self._link = None
            self._stall = StallDetector()
            self._stall.ask_at = now if link.opened else now + ASK_S
            self.path = ()
            self._enter(State.GONE, message.reason)

    def _took(self, link: UpstreamLink, size: int, frames: Sequence[Frame], now: float) -> None:
        """Count `size` bytes of media that arrived on a link, and close the older link if this is the newest."""
        self._rates.heard(size, frames, now)
        self.bytes += size
        self._stall.delivered()
        self._failover.end()
        self._failed_links = 0
        link.window.received += size
        if link.window.low:
            self._grant(link)
            if len(self._links) == 1:
                self._credit_at = now + self._policy(self.upstream).repeat_s
        if link is self._link:
            while len(self._links) > 1:
                self._hang_up(next(iter(self._links.values())))  # the oldest
            if link.opened:
                self._answered(now)

    def _open(self, now: float) -> None:
        """Open a new link at the log's next position. The previous one stays only if it has delivered."""
        if self._link and not self._link.window.received:
            self._hang_up(self._link)
        policy = self._policy(self.upstream)
        window = CreditWindow(policy, self._rtt(self.upstream), self._rates.peak)
        self._link = UpstreamLink(
            self.stream, self._random.getrandbits(64), self.upstream, self._log.position, window, now
        )
        self._links[self._link.id] = self._link
        self._credit_at = min(self._credit_at, now + policy.repeat_s)
        self._ask(now)

    def _reopen(self, link: UpstreamLink, now: float) -> None:
        """Replace a lost link, but not more often than every `ASK_S`, even if a faulty upstream loses each one."""
        del self._links[link.id]
        if link is self._link:
            self._link = None
            self._stall.ask_at = max(now, link.since + ASK_S)
            if self._stall.ask_at <= now:
                self._open(now)

    def _refuse(self, link: UpstreamLink, reason: str, now: float) -> None:
        """Close a link because its upstream is unusable now. The follower retries later, or uses another upstream."""
        self._hang_up(link)
        if link is self._link:
            self._link = None
            self._stall.ask_at = now + MAX_ASK_S
            self._enter(State.LOST, reason)

    def _hang_up(self, link: UpstreamLink) -> None:
        del self._links[link.id]
        self._outbox.append((link.upstream, link.close()))

    def _ask(self, now: float) -> None:
        """Ask the silent upstream, and then also some of the other nodes. This is repeated until `_answered`."""
        if self.state is not State.GONE and self._link is None:
            self._open(now)
            return
        if self._replace_upstream(now):
            return
        link, overdue = self._link, self._stall.may_fail_over(now)
        lost = self._stall.asked(self._rtt(self.upstream), now)
        if link:
            self._outbox.append((link.upstream, link.question()))
            if lost and self.state is not State.LOST:
                self._enter(State.LOST, "it does not answer")
        if link is None or link.opened or overdue:
            self._outbox += self._failover.questions(besides=self.upstream)

    def _replace_upstream(self, now: float) -> bool:
        """Fetch from a node with more frames if there is one and the upstream has not delivered in time.

        Returns whether there is one.
        """
        recent = self._link is not None and now < self._link.since + RETRY_S
        if self.state not in (State.LOST, State.GONE) and (recent or not self._stall.may_fail_over(now)):
            return False
        better = self._failover.ahead_of(self._log.head)
        if better:
            self.open(better, now)
        return better is not None

    def _answered(self, now: float) -> None:
        """Note that the upstream has answered."""
        self._stall.answered(self._rates.interval_s, now)
        if self.state is not State.OPEN:
            self._enter(State.OPEN)

    def _grant(self, link: UpstreamLink) -> None:
        credit = link.credit(self._policy(link.upstream), self._rtt(link.upstream), self._rates.expected)
        self._outbox.append((link.upstream, credit))

    def _enter(self, state: State, reason: str = "") -> None:
        self.state = state
        self.reason = reason
        self._events.append(state)
