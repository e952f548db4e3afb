"""Leadership: decides whether this node leads a stream, or else from where it fetches the stream.

A publisher on this node leads the stream, or is its standby (`publishers`). If another node leads, this one fetches the
stream from an upstream. If no node leads, every node keeps its log for players, and for a publisher that returns.

The driver passes in events and the time, and gets events back from `next_event`. Entries for other nodes go into the
membership's tables. To lead or to take over needs time, and is therefore a procedure: the driver starts it with `run`,
calls `handle_timer` at the time `get_timer`, and gets `Decided` when it has finished. The driver calls `tend` every
`timing.SWEEP_S`, or less often if it has many streams. Times are in seconds.
"""

from collections.abc import Callable
from math import inf
from random import Random
from typing import Any, TypeVar

from mesh.config.section import StreamConfig
from mesh.errors import NoRoom, StreamTaken
from mesh.gossip.member import LeadState, Status
from mesh.gossip.membership import Membership
from mesh.leadership import timing
from mesh.leadership.context import Context
from mesh.leadership.election import Election
from mesh.leadership.event import Decided, Ended, Event
from mesh.leadership.procedure import Procedure, Steps, Wait
from mesh.leadership.publication import Publication
from mesh.leadership.publishers import Publishers
from mesh.leadership.question import EndsQuestion
from mesh.leadership.selector import Upstreams, UpstreamSelector
from mesh.leadership.split import SplitBrain
from mesh.relay.link import State
from mesh.stream.end import End
from mesh.stream.log import StreamLog

T = TypeVar("T")


class Leadership:
    """The leadership of one stream, as this node sees it."""

    def __init__(
        self,
        log: StreamLog,
        config: StreamConfig,
        membership: Membership,
        upstreams: Upstreams,
        open_log: Callable[[], StreamLog],
        random: Random,
        now: float,
    ) -> None:
        """`open_log` returns a separate log for a standby; the driver reports that log's frames to `standby_grown`."""
        self._context = Context(log, config, membership, now)
        self._tables = membership.tables
        self.selector = UpstreamSelector(self._context, upstreams, random)
        self.publishers = Publishers(self._context, self.selector, open_log)
        self._election = Election(self._context, self.selector)
        self._split = SplitBrain(self._context, self.publishers, self._election)
        self._procedures: list[Procedure[Any]] = []
        self._proceeding = False
        self._ended = False
        """Whether the last publisher has ended the stream; that publisher's node may withdraw its entry earlier."""
        self._not_before = 0.0
        """The earliest time for another takeover."""
        self._led_at = now
        """When a node last led the stream, or claimed it."""
        self._put_off = False
        """Whether there is another leader, but this node does not know yet whether to follow it."""

    @property
    def end(self) -> End:
        """Where this node's log ends, at the time of the last call."""
        return self._context.end

    @property
    def late_ms(self) -> int:
        """How late the newest frames are here, compared with the most punctual ones of the last minute."""
        return self._context.punctuality.late_ms

    @property
    def busy(self) -> bool:
        """Whether a procedure is running, so that the stream must be kept."""
        return bool(self._procedures)

    def silent_s(self, now: float) -> float:
        """Seconds since this node received the newest frame."""
        return now - self._context.grown_at

    def grown(self, now: float) -> bool:
        """Note new frames in the stream's log; return whether there may be new events."""
        self._context.grown_at = now
        if standby := self.publishers.standby:
            standby.overtaken()
        return bool(self._procedures) and self._proceed(now)

    def standby_grown(self, now: float) -> bool:
        """Note new frames of the standby, which may take over; return whether there may be events."""
        self._context.now = now
        if standby := self.publishers.standby:
            led = self._tables.leader(self._context.key) is not None
            if not self._acting and now >= self._not_before and standby.misses(self._context.silent_s, led):
                self.run(self.take_over(), now)
                return True
        return bool(self._procedures) and self._proceed(now)

    def tables_changed(self, now: float) -> None:
        """Note that the entries of other nodes about the stream have changed."""
        self._context.now = now
        self._settle_leader()
        self._notice_end(now)  # the publisher's node may withdraw its entry before the next `tend`
        self._proceed(now)

    def upstream_changed(self, state: State, now: float) -> None:
        """Note the new state of the follower that fetches the stream."""
        self._context.now = now
        self.selector.changed(state)
        self._proceed(now)

    def answered(self, question: EndsQuestion, node: str, end: End, now: float) -> None:
        """Note a node's answer to the question where its log ends."""
        question.answer(node, end, now)
        self._proceed(now)

    def asked(self, step_down: bool, now: float) -> End:
        """Tell another node where this log ends. To `step_down` is to write nothing for a moment."""
        self._context.now = now
        if step_down and self.publishers.leading and not self._acting:
            self.publishers.leading.pause(now)
        return self._context.end

    def left(self, publication: Publication, now: float, ended: bool = False) -> None:
        """Note that a publisher has left: it has `ended` the stream, or was disconnected. May be called repeatedly."""
        self._context.now = now
        # A node that drains or stops has sent its publisher to another node, where the stream continues.
        self.publishers.left(publication, ended and self._tables.members[self._context.me].status is Status.ALIVE)

    def run(self, steps: Steps[T], now: float) -> Procedure[T]:
        """Start a procedure with the steps of one of the methods below."""
        procedure = Procedure(steps)
        self._procedures.append(procedure)
        self._proceed(now)
        return procedure

    def find_stale(self) -> Steps[str | None]:
        """Find out how a new publisher can have the stream, which takes up to `timing.STALE_S`.

        Returns the node with the stale publisher to replace, "" if no node leads the stream, or None if the new one can
        only be a standby. Raises `StreamTaken` if `stream.standby` is off.
        """
        try:
            return (yield from self._election.find_stale())
        except StreamTaken:
            if self._context.config.standby:
                return None
            raise

    def publish(self, close: Callable[[str], None], supersedes: str | None) -> Steps[Publication]:
        """Accept a new publisher, with the result of `find_stale`; `close` disconnects it, and gets the reason.

        The publisher leads the stream, or becomes its standby if `stream.standby` is on. Raises `StreamError`.
        """
        try:
            if supersedes is not None:
                return (yield from self._begin(close, supersedes))
        except StreamTaken:
            if not self._context.config.standby:
                raise
        return (yield from self._stand_by(close))

    def take_over(self, asked: bool = False) -> Steps[None]:
        """Let the standby lead, because the stream seems lost or the standby is `asked` to. Raises `StreamError`."""
        context, lead = self._context, self._tables.leader(self._context.key)
        supersedes = lead.node if lead else ""
        try:
            complete = self.publishers.waiting.aligned
            with self._election.claim(LeadState.STANDBY_CLAIM, supersedes) as claim:
                ends = yield from self._election.win(claim, supersedes, complete)
                if lead and not asked and self._election.goes_on(ends, lead.node):
                    raise StreamTaken(f"{context.key} continues on another node")
                self.publishers.promote(ends)
        finally:
            self._not_before = context.now + timing.RETRY_S
            if self.publishers.standby:
                context.publish(self.publishers.standby.publication.lead)

    def abandon(self, procedure: Procedure[Any], now: float) -> None:
        """Cancel a procedure because its publisher has left."""
        self._context.now = now
        if procedure in self._procedures:
            self._procedures.remove(procedure)
            procedure.cancel(NoRoom("the client has left"))
        elif procedure.error is None and isinstance(publication := procedure.result(), Publication):
            self.left(publication, now)

    def tend(self, now: float) -> None:
        """Update this node's entry, check the upstream, and end the stream if its publisher stays away for too long."""
        context, publishers = self._context, self.publishers
        context.now = now
        context.punctuality.check(now, context.config.late_s)
        if publishers.leading:
            context.publish(publishers.leading.refresh(now, context.config.silence_s, context.punctuality.degraded))
        elif publishers.standby and not self._acting:
            context.publish(publishers.standby.refresh(now, context.config.silence_s))
        if publishers.leading or self._put_off:
            self._settle_leader()
        self._notice_end(now)
        if publishers.leading is None:
            if self._ended and now - self._led_at > min(context.config.end_s, context.config.hold_s):
                context.events.append(Ended("the publisher has ended the stream"))
            elif now - self._led_at > context.config.hold_s:
                context.events.append(Ended("the publisher did not return"))
            else:
                self.selector.tend()
        self._proceed(now)

    def close(self, reason: str, now: float) -> None:
        """Disconnect the publishers, and stop fetching the stream."""
        self._context.now = now
        procedures, self._procedures = self._procedures, []
        for procedure in procedures:
            procedure.cancel(NoRoom(reason))
            self._context.events.append(Decided(procedure))
        self.send_away(reason, now)
        self._context.withdraw_lead()
        self.selector.stop()

    def send_away(self, reason: str, now: float) -> None:
        """Disconnect the publishers."""
        self._context.now = now
        for publication in self.publishers.all:
            self.publishers.disconnect(publication, reason)

    def get_timer(self) -> float:
        """The time at which the driver must call `handle_timer`."""
        return min(procedure.due for procedure in self._procedures) if self._procedures else inf

    def handle_timer(self, now: float) -> None:
        """Continue the procedures that are due."""
        self._proceed(now)

    def next_event(self) -> Event | None:
        """Return the next event for the driver; None if there is none."""
        while events := self._context.events:
            event = events.popleft()
            # While a publisher connects to this node, the stream does not end, even if all other nodes have lost it.
            if not isinstance(event, Ended) or not (self.busy or self.publishers.leading):
                return event
        return None

    @property
    def _acting(self) -> bool:
        """Whether this node is about to lead the stream, or to take it back."""
        return self._election.claimed or self._split.resolving

    def _proceed(self, now: float) -> bool:
        """Continue the procedures. Does nothing if a procedure itself has caused the call, by writing a frame."""
        if self._proceeding:
            return False
        self._context.now = now
        self._proceeding = True
        for procedure in list(self._procedures):
            if procedure.proceed(now):
                self._procedures.remove(procedure)
                self._context.events.append(Decided(procedure))
        self._proceeding = False
        return True

    def _begin(self, close: Callable[[str], None], supersedes: str) -> Steps[Publication]:
        """Lead the stream with a new publisher, which replaces the silent one on the node `supersedes`, if any."""
        self.publishers.dismiss_stale(supersedes)
        supersedes = "" if supersedes == self._context.me else supersedes
        if not self._context.log.epochs and self._tables.held(self._context.key):
            self.selector.follow()
        with self._election.claim(LeadState.CLAIM, supersedes) as claim:
            ends = yield from self._election.win(claim, supersedes)
            return self.publishers.begin(close, ends, supersedes)

    def _stand_by(self, close: Callable[[str], None]) -> Steps[Publication]:
        """Make a publisher the standby. Raises `StreamTaken` if this node has a publisher already, or else `NoRoom`."""
        key, tables = self._context.key, self._tables
        yield Wait(self._context.now + timing.BEGIN_S, lambda: tables.leader(key) is not None)
        if self.publishers.standby:
            yield from self.publishers.outlast(self.publishers.standby.publication)
            self.publishers.dismiss_stale()
        if not tables.held(key) or tables.members[self._context.me].status is not Status.ALIVE:
            raise NoRoom(f"{key} cannot have a standby on this node")
        publication = self.publishers.stand_by(close)
        if not self.selector.found:
            self.selector.follow()
        return publication

    def _notice_end(self, now: float) -> None:
        """Note whether the stream has a publisher, or whether the last one has ended it."""
        leads = self._tables.leads(self._context.key)
        if any(lead.state is not LeadState.ENDED for lead in leads):
            self._led_at, self._ended = now, False
        elif leads:
            # Only the last publisher can end the stream, and not an earlier one.
            self._ended = leads[0].epoch >= self._tables.epoch(self._context.key)

    def _settle_leader(self) -> None:
        """Follow the leader on another node, or resolve the conflict if this node leads too."""
        context = self._context
        if self.publishers.leading:
            steps = None if self._acting else self._split.face(self.publishers.leading)
            if steps:
                self._procedures.append(Procedure(steps))
        elif (lead := self._tables.leader(context.key)) and lead.node != context.me:
            conflict = any(epoch.number == lead.epoch and epoch.leader != lead.node for epoch in context.log.epochs)
            self._put_off = conflict or self._split.unsettled(lead)
            if conflict and not self._split.rivals(lead):
                # Both nodes began the same epoch before they heard of each other: this log was never part of the
                # stream.
                context.events.append(Ended(f"{context.name(lead.node)} leads it in epoch {lead.epoch}"))
            elif not self._put_off:
                self.selector.led(lead)
