"""Publication: a publisher of one stream, on the node that it is connected to."""

import logging
from collections.abc import Callable, Mapping
from dataclasses import replace
from statistics import fmean

from mesh.formats.warnings import left_out, not_taken
from mesh.gossip.member import Lead, LeadState
from mesh.leadership import timing
from mesh.media.frame import AUDIO, VIDEO
from mesh.stream.leader import Leader
from mesh.stream.tracks import Track, inspect

logger = logging.getLogger("mesh.stream")

RATE_S = 1.0
"""The period over which the bit rate is measured, in seconds."""
RATES = 8
"""The most periods whose mean is published: a single one depends on keyframes, and on when the socket was read."""
JUMP = 3
"""If the bit rate rises or falls by more than this factor, earlier periods no longer count."""
INSPECT_S = 10.0
"""How often the tracks are inspected if no header changes, in seconds; more often while the publisher is new."""
KEYLESS = 100
"""How many pictures may come before the first keyframe without a warning."""
NO_KEYFRAME = (
    "The video has had no keyframe yet, so players get no picture. Set the encoder's keyframe interval to 2 s, and turn"
    " off intra refresh."
)


class Publication:
    """The leader that writes a publisher's frames into a log, and the entry that the node publishes about it."""

    def __init__(self, leader: Leader, lead: Lead, now: float, close: Callable[[str], None]) -> None:
        """`close` disconnects the publisher, and gets the reason."""
        self.lead = lead
        """The node's entry about this publisher in the tables of the mesh."""
        self.leader = leader
        self.close = close
        self.reconnect: Callable[[], bool] = lambda: False
        """Asks the publisher to reconnect to another node; returns False if the publisher does not support that."""
        self.watched = True
        """Whether players or other nodes wait for its frames, so that they must be read without delay."""
        self.not_taken: Mapping[int, str] = {}
        """The codecs, by kind, that the publisher sends and that a log cannot take."""
        self.connected_at = now
        self._tracks: dict[int, Track] = {}
        self._inspected: tuple[object, float] = None, now
        """The headers and kinds of frames at the last inspection of the tracks, and the time of the next one."""
        self._warned: list[str] = []
        self._rated = (now, 0)
        self._rates: list[float] = []
        """The bit rates of the last periods, in kb/s."""
        self._pause_again_at = 0.0

    @property
    def heard_at(self) -> float:
        """When the newest message arrived, or the publisher connected."""
        return max(self.connected_at, self.leader.heard_at)

    def pause(self, now: float) -> None:
        """Write nothing for `timing.PAUSE_S`: another node takes the stream back, and asks where this log ends."""
        if now >= self._pause_again_at:
            self._pause_again_at = now + timing.PAUSE_AGAIN_S
            self.leader.pause(now + timing.PAUSE_S)

    def refresh(self, now: float, silence_s: float, degraded: bool = False) -> Lead:
        """Update the entry and return it. After `silence_s` seconds without a message, the stream is stalled."""
        state = LeadState.STALLED if now - self.heard_at > silence_s else LeadState.LIVE
        kbps = self._rate(now)
        if (state, kbps, degraded) != (self.lead.state, self.lead.kbps, self.lead.degraded):
            self.lead = replace(self.lead, state=state, kbps=kbps, degraded=degraded)
        log = self.leader.log
        seen = log.headers, len(log.kinds), self.lead.epoch
        if seen != self._inspected[0] or now >= self._inspected[1]:
            self._inspected = seen, now + min(INSPECT_S, (now - self.connected_at) / 4)
            self._describe()
        return self.lead

    def _describe(self) -> None:
        """Put the tracks and their problems into the entry, and log each warning once."""
        self._tracks |= inspect(self.leader.log, self.leader.log.kinds)
        video, audio = (str(self._tracks.get(kind, "")) for kind in (VIDEO, AUDIO))
        problems = [track.problem for track in self._tracks.values() if track.problem]
        problems += [*not_taken(self.not_taken), *[NO_KEYFRAME] * (self.leader.keyless > KEYLESS)]
        self.lead = replace(self.lead, video=video, audio=audio, problems=tuple(problems))
        for warning in *problems, *left_out(video, audio):
            if warning not in self._warned:
                self._warned = [*self._warned[-7:], warning]
                logger.warning("%s: %s", self.lead.stream, warning)

    def _rate(self, now: float) -> int:
        """The bit rate to publish, in kb/s."""
        (then, count), published = self._rated, self.lead.kbps
        if now - then < RATE_S:
            return published
        self._rated = (now, self.leader.bytes)
        rate = (self.leader.bytes - count) / 125 / (now - then)
        self._rates = [*self._rates, rate][-RATES:] if published / JUMP <= rate <= published * JUMP else [rate]
        mean = round(fmean(self._rates))
        # A change is sent to all nodes, so only one that matters for placement is worth it.
        return mean if abs(mean - published) * 10 > published else published
