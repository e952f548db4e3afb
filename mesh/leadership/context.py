"""Context: what the parts of a stream's leadership share: its log, the membership, pending events and the time."""

import logging
from collections import deque

from mesh.config.section import StreamConfig
from mesh.errors import StreamError
from mesh.gossip.entry import LEAD, REPLICA
from mesh.gossip.member import Lead, Replica
from mesh.gossip.membership import Membership
from mesh.leadership.event import Event
from mesh.stream.end import End
from mesh.stream.log import StreamLog
from mesh.stream.quality import Punctuality

logger = logging.getLogger("mesh.stream")


class Context:
    """One stream on this node. `now` is the time of the current call, in seconds."""

    def __init__(self, log: StreamLog, config: StreamConfig, membership: Membership, now: float) -> None:
        self.key = log.key
        self.log = log
        self.config = config
        self.membership = membership
        self.tables = membership.tables
        self.me = self.tables.me
        """The id of this node."""
        self.events: deque[Event] = deque()
        self.now = now
        self.punctuality = Punctuality(log)
        self.grown_at = now
        """When this node received the newest frame, or accepted the publisher."""

    @property
    def end(self) -> End:
        """Where this node's log ends."""
        return self.log.end(round(1000 * self.silent_s))

    @property
    def silent_s(self) -> float:
        """Seconds since this node received the newest frame."""
        return self.now - self.grown_at

    def reachable(self, node: str) -> bool:
        """Whether a node can be heard from here."""
        return self.tables.members[node].status.reachable

    def name(self, node: str) -> str:
        """The name of a node in logs and messages."""
        return self.tables.display_name(node)

    def publish(self, entry: Lead | Replica) -> None:
        """Publish this node's entry for the stream if it has changed. Without room for another entry, only log that."""
        known = self.tables.leads(self.key) if isinstance(entry, Lead) else self.tables.replicas(self.key)
        try:
            if entry not in known:
                self.membership.put(entry)
        except StreamError as error:
            logger.debug("%s: not published: %s", self.key, error)

    def withdraw_lead(self) -> None:
        """Tell the mesh that this node does not lead the stream, and has no standby for it."""
        self.membership.delete(LEAD + self.key)

    def withdraw_replica(self) -> None:
        """Tell the mesh that this node holds no copy of the stream."""
        self.membership.delete(REPLICA + self.key)
