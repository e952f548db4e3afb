"""Upstream: sends the frames of this node's logs to other nodes, the followers.

A follower has one link for each stream, with a position in the log and the credit that it has granted. The upstream has
no queues. If a link is out of credit, or its connection is blocked, the frames wait in the log. If the log has dropped
them, or the link lags by more than `lag_s`, the link skips to the newest access point, and the upstream counts that.

The caller takes one delivery at a time, and reports it as `sent` or `blocked`.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from math import inf

from msgspec import Struct

from mesh.limits import MEDIA_BYTES
from mesh.media.frame import Position
from mesh.relay.feed import Feed, FollowerLink, Pack, Source
from mesh.relay.message import AskHead, Close, Credit, Gone, Head, LinkMessage, Media, Moved, Open, Opened, Reason
from mesh.relay.parts import run_to_parts
from mesh.relay.pieces import cut
from mesh.relay.scheduler import Scheduler

MESSAGE_BYTES = 4 << 10, 64 << 10
"""The least and the most payload in one message, in bytes. A slow link seems silent during long messages."""
OVERDRAFT = 256 << 10
"""How far a long message may exceed the credit, in bytes, so that most keyframes need not wait for more credit."""
SILENT_S = 3.0
"""A link is lost if its follower has sent nothing for so long. Followers send credit at least once a second."""
SWEEP_S = 1.0
"""How often the upstream looks for silent followers."""
MAX_LINKS = 1024
"""The most links of one follower."""
MAX_OPENS = 2048
"""The most `Open` messages that the upstream answers to one follower per `SWEEP_S`."""


class Delivery(Struct, frozen=True):
    """One media message to send: a whole pack, or a piece of one."""

    link: FollowerLink
    pack: Pack
    media: Media
    size: int
    """The bytes of credit that it uses."""


class Upstream:
    """All links from this node to its followers."""

    def __init__(
        self,
        me: str,
        find: Callable[[str], Source | None],
        path: Callable[[str], tuple[str, ...]],
        assign: Callable[[str, str], str],
        priority: Callable[[str], int],
        lag_s: float,
    ) -> None:
        """`me` is this node's id. `find` returns this node's log of a stream, and `path` the ids of the nodes from the
        stream's leader to this one.

        `assign` returns the id of the node that serves a new follower of a stream, which may be this one, or "" if none
        has room. On a slow connection, streams of higher `priority` go first.
        """
        self.dropped: Counter[str] = Counter()
        """How many messages were ignored and links lost, by reason."""
        self.total: Counter[str] = Counter()
        """The bytes, frames and skips of all links so far."""
        self._me = me
        self._find = find
        self._path = path
        self._assign = assign
        self._priority = priority
        self._lag_s = lag_s
        self._feeds: dict[str, Feed] = {}
        self._scheduler = Scheduler()
        self._links: Counter[str] = Counter()
        """How many links each follower has."""
        self._opens: Counter[str] = Counter()
        self._sweep_at = inf
        self._outbox: list[tuple[str, LinkMessage]] = []

    def __iter__(self) -> Iterator[FollowerLink]:
        return iter([link for feed in self._feeds.values() for link in feed.links.values()])

    def serves(self, peer: str) -> bool:
        """Whether this follower has a link."""
        return self._links[peer] > 0

    def has_followers(self) -> bool:
        """Whether any stream has a link."""
        return bool(self._links)

    def followers(self, stream: str) -> int:
        """How many links a stream has."""
        feed = self._feeds.get(stream)
        return len(feed.links) if feed else 0

    def lags(self, now: float) -> list[tuple[FollowerLink, int]]:
        """Each link, and how long its next frame has waited, in ms."""
        return [(link, int(1000 * self._feeds[link.stream].lag_s(link, now))) for link in self]

    def receive(self, message: LinkMessage, sender: str, now: float) -> None:
        """Handle a control message of a follower."""
        if isinstance(message, Open):
            self._open(message, sender, now)
        elif isinstance(message, AskHead):
            log, link = self._find(message.stream), self._link(message, sender)
            head = Head(message.stream, message.link, log.position if log else None, link.spent if link else None)
            self._send(sender, head)
        elif link := self._link(message, sender):
            link.heard = now
            if isinstance(message, Credit):
                link.credit = message.total
                self._scheduler.add(link)
            elif isinstance(message, Close):
                self._drop(link)
        elif isinstance(message, Credit):
            self.dropped["unknown link"] += 1
            self._send(sender, Gone(message.stream, message.link, Reason.NO_LINK))

    def advanced(self, stream: str, now: float) -> None:
        """Send the new frames of a stream, or end its links if this node no longer has the same log."""
        feed = self._feeds.get(stream)
        if feed is None:
            return
        log = self._find(stream)
        if log is not feed.log:
            self._end(feed.links.values(), Reason.NO_LINK if log else Reason.NO_STREAM)
            return
        feed.note(now)
        for link in feed.links.values():
            self._scheduler.add(link)

    def rerouted(self, stream: str) -> None:
        """Tell the followers of a stream that its path to this node has changed."""
        if feed := self._feeds.get(stream):
            for link in feed.links.values():
                self._confirm(link)

    def move(self, stream: str, node: str) -> None:
        """Ask the followers of a stream to fetch it from another node. This one serves them until they do."""
        if feed := self._feeds.get(stream):
            for link in feed.links.values():
                self._send(link.peer, Moved(stream, link.id, node))

    def close(self) -> None:
        """End all links."""
        self._end(self, Reason.LEAVING)

    def messages_to_send(self) -> list[tuple[str, LinkMessage]]:
        """Take the control messages that have to be sent, each with the id of its receiver."""
        messages, self._outbox = self._outbox, []
        return messages

    def next_delivery(self, now: float) -> Delivery | None:
        """The next media message; None if no link has both new frames and credit."""
        while link := self._scheduler.next(now):
            feed = self._feeds.get(link.stream)
            if feed is None or feed.links.get(link.peer) is not link:
                continue
            lag_s = feed.lag_s(link, now)
            left = link.credit - link.spent
            place = feed.place(link, lag_s) if left > 0 and not link.long else None
            # A link without a place to start does not lag because of its connection.
            self._scheduler.lags(link, lag_s if place or link.long or left <= 0 else 0.0)
            pack = feed.read(place, portion(left), link.pictures_at) if place else None
            if pack and pack.size > MEDIA_BYTES:
                link.long = pack
            if link.long and left + OVERDRAFT > 0:
                return _piece(link, link.long, portion(left + OVERDRAFT), int(1000 * lag_s))
            if pack:
                media = Media(link.stream, link.id, link.next, int(1000 * lag_s), pack.run)
                return Delivery(link, pack, media, pack.size)
        return None

    def sent(self, delivery: Delivery, now: float) -> None:
        """Note that a delivery was sent. Its link then waits for the next turn, if it has more to send."""
        link, pack = delivery.link, delivery.pack
        link.spent += delivery.size
        if delivery.media.left:
            link.cut_at += delivery.size
        else:
            total, skips = self.total, link.skips
            link.advance(pack, now)
            total["bytes"] += pack.size
            total["frames"] += pack.frames
            total["skips"] += link.skips - skips
        self._scheduler.sent(link, caught_up=link.next >= self._feeds[link.stream].log.head)

    def blocked(self, delivery: Delivery, now: float) -> None:
        """Note that a delivery could not be sent, because the connection to the follower is full."""
        if self._scheduler.blocked(delivery.link, now):
            self.dropped["connection lost"] += 1
            self._end([link for link in self if link.peer == delivery.link.peer], Reason.NO_LINK)

    def get_timer(self) -> float:
        """The time at which the caller must call `handle_timer`."""
        return min(self._scheduler.retry_at, self._sweep_at)

    def handle_timer(self, now: float) -> None:
        """Try blocked connections again, and drop the links of silent followers."""
        if now >= self._scheduler.retry_at:
            self._scheduler.retry()
        if now >= self._sweep_at:
            self._sweep(now)

    def _open(self, message: Open, sender: str, now: float) -> None:
        self._opens[sender] += 1
        self._sweep_at = min(self._sweep_at, now + SWEEP_S)
        log = self._find(message.stream)
        old = self._feeds[message.stream].links.get(sender) if message.stream in self._feeds else None
        if self._opens[sender] > MAX_OPENS:
            self.dropped["too many opens"] += 1
        elif old and old.id == message.link:
            old.heard = now
            self._confirm(old)
        elif log is None:
            self._send(sender, Gone(message.stream, message.link, Reason.NO_STREAM))
        elif old or self._takes(message, sender):
            position = Position(*message.position) if message.position else None
            asked = position.offset if position else 0
            priority = self._priority(message.stream)
            link = FollowerLink(
                sender,
                message.stream,
                message.link,
                position,
                asked,
                message.credit,
                now,
                now,
                priority,
                message.bundles,
            )
            self._admit(link, old, log, now)

    def _takes(self, message: Open, sender: str) -> bool:
        """Whether this node serves a new follower. If not, it tells the follower which node does, if any."""
        node = self._assign(message.stream, sender) if self._links[sender] < MAX_LINKS else ""
        if node == self._me:
            return True
        stream, link = message.stream, message.link
        self._send(sender, Moved(stream, link, node) if node else Gone(stream, link, Reason.TOO_MANY))
        return False

    def _admit(self, link: FollowerLink, old: FollowerLink | None, log: Source, now: float) -> None:
        """Add a link. It replaces the follower's `old` one, and continues its counters."""
        if old:
            link.bytes, link.frames, link.skips = old.bytes, old.frames, old.skips
            link.pictures_at = old.pictures_at
            self._drop(old)
        feed = self._feeds.setdefault(link.stream, Feed(log, self._lag_s, now))
        feed.links[link.peer] = link
        self._links[link.peer] += 1
        self._confirm(link)
        self._scheduler.add(link)

    def _confirm(self, link: FollowerLink) -> None:
        head = self._feeds[link.stream].log.position
        self._send(link.peer, Opened(link.stream, link.id, head, self._path(link.stream)))

    def _link(self, message: LinkMessage, sender: str) -> FollowerLink | None:
        feed = self._feeds.get(message.stream)
        link = feed.links.get(sender) if feed else None
        return link if link and link.id == message.link else None

    def _sweep(self, now: float) -> None:
        self._opens.clear()
        for link in self:
            if now - link.heard > SILENT_S:
                self.dropped["silent follower"] += 1
                self._drop(link)
        for stream in list(self._feeds):
            self.advanced(stream, now)
        self._sweep_at = now + SWEEP_S if self._feeds else inf

    def _end(self, links: Iterable[FollowerLink], reason: Reason) -> None:
        for link in list(links):
            self._send(link.peer, Gone(link.stream, link.id, reason))
            self._drop(link)

    def _drop(self, link: FollowerLink) -> None:
        feed = self._feeds[link.stream]
        del feed.links[link.peer]
        if not feed.links:
            del self._feeds[link.stream]
        self._links[link.peer] -= 1
        self._scheduler.drop(link, last=not self._links[link.peer])
        if not self._links[link.peer]:
            del self._links[link.peer]

    def _send(self, peer: str, message: LinkMessage) -> None:
        self._outbox.append((peer, message))


def _piece(link: FollowerLink, pack: Pack, size: int, lag_ms: int) -> Delivery:
    """The next piece of a pack that is too long for one message, with up to `size` bytes."""
    piece, left = cut(run_to_parts(pack.run), link.cut_at, size)
    return Delivery(link, pack, Media(link.stream, link.id, link.next, lag_ms, piece, link.cut_at, left), len(piece))


def portion(left: int) -> int:
    """The most bytes in one message, for a link with `left` bytes of credit: a quarter of that, within limits."""
    least, most = MESSAGE_BYTES
    return min(left, most, max(left // 4, least))
