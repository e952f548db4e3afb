"""UpstreamSelector: chooses the node from which this one fetches a stream, and publishes that choice."""

from collections.abc import Callable, Container, Mapping
from math import inf
from random import Random
from typing import Protocol

from mesh.gossip.member import Lead, Replica, Status
from mesh.leadership import timing
from mesh.leadership.context import Context, logger
from mesh.leadership.event import Ended, StartFetching, StopFetching, StreamOpened
from mesh.relay.link import State
from mesh.relay.message import Reason
from mesh.stream.end import End

LOST = {State.LOST, State.GONE}
"""States in which no frames arrive until another upstream is found."""


class Following(Protocol):
    """A relay's follower, which fetches the stream from another node."""

    @property
    def upstream(self) -> str:
        """The id of the node that it fetches from."""

    @property
    def path(self) -> tuple[str, ...]:
        """The ids of the nodes from the leader to the upstream."""

    @property
    def state(self) -> State:
        """The state of the connection to the upstream."""

    @property
    def reason(self) -> str:
        """Why the stream is lost or gone."""


Upstreams = Callable[[str, Container[str]], tuple[str, ...]]
"""Returns the nodes from which a stream can be fetched, except the given ones, best first."""


class UpstreamSelector:
    """Chooses the upstream of one stream, and replaces it if it is lost or there is a better one."""

    def __init__(self, context: Context, upstreams: Upstreams, random: Random) -> None:
        self.following: Following | None = None
        """The follower, which the driver sets when it begins to fetch."""
        self.opened = False
        """Whether this node has received frames."""
        self.crowded = False
        """Whether the last upstream refused this node because it has too many followers."""
        self._context = context
        self._upstreams = upstreams
        self._random = random
        self._since = context.now
        self._last = ""
        """The previous upstream."""
        self._better: tuple[str, float] = "", inf
        """A node that would be a better upstream, and the time at which to switch to it."""
        self._late_before = False
        """Whether the frames that are late here were late already at another node."""
        self._cooldowns: dict[str, float] = {}
        """Previous upstreams, and the time until which the node does not return to them."""

    @property
    def found(self) -> bool:
        """Whether the stream arrives, or is about to."""
        return self.following is not None and self.following.state not in LOST

    def follow(self, besides: str = "") -> bool:
        """Fetch the stream from the best node except `besides`; return False if no node has any missing frames."""
        log, tables, key = self._context.log, self._context.tables, self._context.key
        if log.epochs and not tables.leader(key):
            # If another node has more of the log, the follower finds that node by itself.
            return False
        through = {replica.node: replica.path for replica in tables.replicas(key)}
        others = self._upstreams(key, {besides})
        # A node that gets the stream through the lost one has lost it too. But if only the connection from this node to
        # the lost one is broken, a node without any frames can get the stream from no other.
        found = [n for n in others if besides not in through.get(n, ())] or ([] if log.epochs else others)
        if found:
            self.fetch(found[0])
        return bool(found)

    def fetch(self, node: str) -> None:
        """Fetch the stream from this node."""
        self._context.events.append(StartFetching(node))

    def stop(self) -> None:
        """Stop fetching the stream, and withdraw this node's entry as a replica."""
        self.following = None
        self._context.events.append(StopFetching())
        self._context.withdraw_replica()

    def led(self, lead: Lead) -> None:
        """Follow a new leader, directly or through other nodes."""
        if self.following is None or self.following.state in LOST:
            self.follow()
        elif lead.node not in (*self.following.path, self.following.upstream):
            self.fetch(lead.node)

    def lacks(self, end: End) -> bool:
        """Whether this node's log ends earlier than the given end."""
        return self._context.end.reach < end.reach

    def farthest(self, ends: Mapping[str, End]) -> str:
        """The node with the latest log end; "" if this node has all of its frames."""
        node = max(ends, key=lambda node: ends[node].reach, default="")
        return node if node and self.lacks(ends[node]) else ""

    def tend(self) -> None:
        """Find another upstream if this one is lost or there is a better one, and publish this node's entry."""
        following, tables = self.following, self._context.tables
        if following is None or following.state is State.GONE:
            self.follow()
        elif (upstream := tables.members.get(following.upstream)) is None or not upstream.status.living:
            self._lose(following)
        elif self.opened:
            self._improve(following)
            self.announce()

    def announce(self) -> None:
        """Publish which part of the stream this node holds as a replica, and where it comes from."""
        log = self._context.log
        epoch = log.epochs[-1].number if log.epochs else 0
        if not epoch and self._context.now > self._since + timing.EMPTY_S:
            self._context.withdraw_replica()
            return
        following = self.following if self.found else None
        upstream, path = (following.upstream, following.path) if following else ("", ())
        self._context.publish(Replica(self._context.me, self._context.key, epoch, upstream, path, self._degrades(path)))

    def _degrades(self, path: tuple[str, ...]) -> bool:
        """Whether frames are late at this node, although they were on time at all nodes of `path`."""
        tables, key, punctuality = self._context.tables, self._context.key, self._context.punctuality
        entries: list[Lead | Replica] = [*tables.leads(key), *tables.replicas(key)]
        if not punctuality.degraded:
            self._late_before = False
        elif any(entry.degraded for entry in entries if entry.node in path):
            self._late_before = True
        return self._context.now > punctuality.since + timing.BLAME_S and not self._late_before

    def changed(self, state: State) -> None:
        """Note the new state of the follower."""
        following = self.following
        if following is None:
            return
        if state is State.OPEN:
            self._arrived(following.upstream)
        elif state in LOST:
            key, name = self._context.key, self._context.name(following.upstream)
            logger.info("%s: %s is %s: %s", key, name, state, following.reason)
            self.crowded = following.reason == Reason.TOO_MANY
            self._lose(following)

    def _arrived(self, upstream: str) -> None:
        if self._last != upstream:
            self._cooldowns[self._last] = self._context.now + timing.COOLDOWN_S
            self._last = upstream
            logger.info("%s: fetched from %s", self._context.key, self._context.name(upstream))
        self.announce()
        if not self.opened:
            self.opened = True
            self._context.events.append(StreamOpened())

    def _improve(self, following: Following) -> None:
        """Switch to an upstream that has been the best for a while; at once if the present one is draining."""
        context, now = self._context, self._context.now
        self._cooldowns = {node: until for node, until in self._cooldowns.items() if until > now}
        best = next(iter(self._upstreams(context.key, self._cooldowns)), following.upstream)
        if following.state is not State.OPEN or best == following.upstream:
            self._better = "", inf
            return
        if best != self._better[0]:
            leaving = context.tables.members[following.upstream].status is Status.DRAINING
            pause_s = 0.0 if leaving else self._random.uniform(timing.MIN_BETTER_S, timing.MAX_BETTER_S)
            self._better = best, now + pause_s
        if now >= self._better[1]:
            logger.info("%s: %s is better than %s", context.key, *map(context.name, (best, following.upstream)))
            self.fetch(best)

    def _lose(self, following: Following) -> None:
        """Replace a lost upstream. Without another one, keep what the log has."""
        if self.follow(besides=following.upstream):
            return
        if self._context.log.epochs:
            self.announce()
        elif following.state is not State.LOST:
            self._context.events.append(Ended("no node has the stream any more"))
