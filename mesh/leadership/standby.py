"""Standby: a second publisher of a stream, which takes over when the first one is lost."""

from dataclasses import replace

from mesh.gossip.member import Lead, LeadState
from mesh.leadership import timing
from mesh.leadership.context import logger
from mesh.leadership.publication import Publication
from mesh.stream.alignment import Alignment
from mesh.stream.log import StreamLog


class Standby:
    """A publication that writes into its own log until it takes over."""

    def __init__(self, publication: Publication, log: StreamLog) -> None:
        """`log` is the log of the stream, which has the other publisher's frames."""
        self.publication = publication
        publication.watched = True  # it may have to take over at any frame
        self.alignment = Alignment(publication.leader.log, log)
        self._frames_before = publication.leader.frames
        """Frames that the standby had sent when the stream's newest frame arrived."""
        self._log = log

    @property
    def aligned(self) -> bool:
        """Whether the standby can continue at the next frame, because its times can be converted to the stream's."""
        return self.alignment.shift is not None

    def refresh(self, now: float, silence_s: float) -> Lead:
        """Update the entry and return it. `supersedes` names the leader that it can replace without losing a frame."""
        self.alignment.compare()
        leader = self._log.epochs[-1].leader if self.aligned else ""
        if leader and not self.publication.lead.supersedes:
            logger.info("%s: the standby can take over without losing a frame", self.publication.lead.stream)
        lead = self.publication.refresh(now, silence_s)
        self.publication.lead = replace(lead, epoch=0, state=LeadState.STANDBY, supersedes=leader)
        return self.publication.lead

    def overtaken(self) -> None:
        """Note that the stream has new frames."""
        self._frames_before = self.publication.leader.frames

    def misses(self, silent_s: float, led: bool) -> bool:
        """Whether the stream seems lost: it has been silent for too long, while this publisher has sent frames."""
        enough = timing.LOST_S if led else timing.LEADERLESS_S
        if not self.aligned:
            enough = timing.UNALIGNED_S
        ahead = self.publication.leader.frames - self._frames_before
        return silent_s >= enough and (ahead >= timing.LOST_FRAMES or not led)

    def close(self) -> None:
        """Close the standby's own log."""
        self.alignment.own.close()
