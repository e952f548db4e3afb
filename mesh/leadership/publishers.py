"""Publishers: the publishers of one stream on this node, of which one leads the stream or is its standby."""

from collections.abc import Callable
from dataclasses import replace

from mesh.errors import StreamNotFound, StreamTaken
from mesh.gossip.member import Lead, LeadState
from mesh.leadership import timing
from mesh.leadership.context import Context, logger
from mesh.leadership.election import Ends
from mesh.leadership.event import Disconnect, StreamOpened
from mesh.leadership.procedure import Steps, Wait
from mesh.leadership.publication import Publication
from mesh.leadership.selector import UpstreamSelector
from mesh.leadership.standby import Standby
from mesh.stream.end import End, farthest
from mesh.stream.leader import Leader
from mesh.stream.log import StreamLog


class Publishers:
    """Decides into which log each publisher writes: the stream's, or a separate one for the standby."""

    def __init__(self, context: Context, selector: UpstreamSelector, open_log: Callable[[], StreamLog]) -> None:
        """`open_log` returns a separate log for a standby."""
        self.leading: Publication | None = None
        """The publication with which this node leads the stream."""
        self.standby: Standby | None = None
        self._context = context
        self._selector = selector
        self._open_log = open_log

    @property
    def all(self) -> list[Publication]:
        """The leading publisher and the standby, as far as they exist."""
        waiting = self.standby.publication if self.standby else None
        return [publication for publication in (self.leading, waiting) if publication]

    @property
    def waiting(self) -> Standby:
        """The standby. Raises `StreamNotFound` if there is none (any more)."""
        if self.standby is None:
            raise StreamNotFound(f"this node has no standby for {self._context.key}")
        return self.standby

    def left(self, publication: Publication, ended: bool = False) -> None:
        """Note that a publisher has left, and whether it has `ended` the stream. May be called repeatedly."""
        if publication is self.leading:
            self.leading = None
            self._selector.announce()
            self._context.withdraw_lead()
            if ended:
                self._context.publish(replace(publication.lead, state=LeadState.ENDED))
        elif self.standby and publication is self.standby.publication:
            self._dismiss_standby()
            self._context.withdraw_lead()

    def disconnect(self, publication: Publication, reason: str) -> None:
        """Ask the driver to disconnect a publisher."""
        self.left(publication)
        self._context.events.append(Disconnect(publication, reason))

    def outlast(self, old: Publication) -> Steps[None]:
        """Wait until a publisher of this node has sent a frame, has left, or has been silent for `timing.STALE_S`."""
        frames = old.leader.frames
        yield Wait(old.heard_at + timing.STALE_S, lambda: old.leader.frames > frames or old not in self.all)

    def dismiss_stale(self, supersedes: str = "") -> None:
        """Disconnect silent publishers; if a new one `supersedes` this node, disconnect all."""
        now, enough_s = self._context.now, min(timing.STALE_S, self._context.config.silence_s)
        for old in self.all:
            if supersedes == self._context.me or now >= old.heard_at + enough_s:
                self.disconnect(old, f"silent for {now - old.heard_at:.1f} s, and another publisher has connected")

    def begin(self, close: Callable[[str], None], ends: Ends, supersedes: str) -> Publication:
        """Lead the stream with a new publisher, in an epoch after all known logs; `close` disconnects the publisher."""
        context, after = self._context, self._after(ends)
        lead = self._lead(ends, supersedes)
        leader = Leader(context.log, lead.epoch, lead.node, after)
        context.grown_at = context.now
        self.leading = Publication(leader, lead, context.now, close)
        context.events.append(StreamOpened())
        return self.leading

    def stand_by(self, close: Callable[[str], None]) -> Publication:
        """Make a new publisher the standby. Raises `StreamTaken` if this node has a publisher already."""
        context = self._context
        if self.all:
            raise StreamTaken(f"{context.key} already has a publisher on this node; the standby needs another")
        if not context.log.epochs:
            context.grown_at = context.now  # this node only begins to fetch the stream
        lead = Lead(context.me, context.key, 0, LeadState.STANDBY)
        publication = Publication(Leader(self._open_log(), 1, lead.node), lead, context.now, close)
        self._wait(publication)
        return publication

    def promote(self, ends: Ends) -> None:
        """Write the standby's frames into the stream: from the next one if it is aligned, or from a keyframe on."""
        context, standby = self._context, self.waiting
        publication, before = standby.publication, context.tables.leader(context.key)
        standby.alignment.compare()
        shift = standby.alignment.shift
        # An aligned standby loses no frame, so there is no conflict to resolve, even if the old leader is still alive.
        lead = self._lead(ends, before.node if before and shift is not None else "")
        if shift is None:
            logger.info("%s: the standby takes over at its next keyframe", context.key)
            publication.leader.begin(context.log, lead.epoch, lead.node, self._after(ends))
        else:
            logger.info("%s: the standby takes over", context.key)
            publication.leader.go_on(context.log, lead.epoch, lead.node, shift, standby.alignment.rest())
        self._dismiss_standby()
        publication.lead = lead
        self.leading = publication
        context.events.append(StreamOpened())

    def take_back(self, publication: Publication, ends: Ends, rival: str) -> None:
        """Continue the stream after the end of a rival leader's log, in a higher epoch."""
        context = self._context
        publication.leader.resume()
        shift = context.end.shift(farthest(ends.values()))
        publication.lead = self._lead(ends, rival)
        logger.info("%s: taken back from %s", context.key, context.name(rival))
        publication.leader.go_on(context.log, publication.lead.epoch, context.me, shift)

    def step_down(self, publication: Publication, lead: Lead) -> None:
        """Let another node lead the stream; the publisher becomes its standby, or leaves if `stream.standby` is off."""
        context = self._context
        reason = f"{context.name(lead.node)} leads it in epoch {lead.epoch}"
        logger.info("%s: %s", context.key, reason)
        if context.config.standby:
            self.leading = None
            publication.leader.go_on(self._open_log(), 1, context.me)
            self._wait(publication)
            self._selector.announce()
        else:
            self.disconnect(publication, reason)
        self._selector.led(lead)

    def _after(self, ends: Ends) -> End:
        """The latest end of all known logs of the stream."""
        return farthest([*ends.values(), self._context.end])

    def _lead(self, ends: Ends, supersedes: str) -> Lead:
        """Publish that this node leads the stream, in an epoch above all known ones."""
        context, tables = self._context, self._context.tables
        before = tables.leader(context.key)
        if not supersedes and before and before.node in ends:
            supersedes = before.node
        epoch = 1 + max(tables.epoch(context.key), self._after(ends).epoch)
        lead = Lead(context.me, context.key, epoch, LeadState.LIVE, supersedes=supersedes)
        context.membership.put(lead)
        self._selector.stop()
        return lead

    def _wait(self, publication: Publication) -> None:
        """Make a publisher the standby that writes into a separate log already."""
        self.standby = Standby(publication, self._context.log)
        self._context.publish(self.standby.refresh(self._context.now, self._context.config.silence_s))

    def _dismiss_standby(self) -> None:
        """Close the standby's log, and forget the standby."""
        if self.standby:
            self.standby.close()
            self.standby = None
