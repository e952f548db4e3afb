"""Relay: fetches streams from other nodes, and sends streams to them.

Control messages use the connections of gossip. Media uses one ZeroMQ PUSH socket for each follower, which connects to
that follower's only PULL socket. Between the workers of a host, media uses shared memory instead.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Container, Iterator, Sequence
from functools import partial
from random import SystemRandom
from time import monotonic
from typing import NamedTuple, Protocol

import zmq
from msgspec import msgpack

from mesh.balance.alternate import assign_upstream
from mesh.balance.idle import bypass, linger_s
from mesh.balance.inflight import InFlight
from mesh.balance.upstream import alternates, upstreams
from mesh.config import Address, Config, Settings
from mesh.config.pattern import policy_for
from mesh.errors import ConfigError, WireError
from mesh.gossip.event import Event, Reconnect
from mesh.limits import MEDIA_BYTES
from mesh.net import loop
from mesh.net.metrics import Metric, counter, gauge
from mesh.net.peers.fetch import Fetch, FetchPeers
from mesh.net.peers.inbox import Inbox
from mesh.net.peers.limiter import ConnectionLimiter
from mesh.net.peers.push import PULL, Pushes
from mesh.net.peers.sockets import Socket
from mesh.net.service import Service
from mesh.net.until import Watchable
from mesh.relay.congestion import CongestionDetector
from mesh.relay.credit import FAST, SLOW, CreditPolicy
from mesh.relay.feed import Source
from mesh.relay.follower import Follower
from mesh.relay.link import State
from mesh.relay.message import AskHead, Bundle, Close, Credit, Gone, Head, LinkMessage, Media, Moved, Open, Opened
from mesh.relay.parts import media_from_parts
from mesh.relay.upstream import Delivery, Upstream
from mesh.relay.writer import FetchedLog
from mesh.wire import decode_as

logger = logging.getLogger("mesh.relay")

COUNTED = {
    "bytes": "Bytes of frames between nodes.",
    "frames": "Frames between nodes.",
    "skips": "Times that a node fell behind and skipped to a keyframe.",
    "losses": "Messages that were lost between nodes, and fetched again.",
}
UNREAD = 4 << 20
"""Most bytes of unfinished media messages from all other nodes together."""
TURN_S = 0.005
"""Seconds after which a pass lets the event loop do other work."""


class Traffic(NamedTuple):
    """The traffic of one link, for metrics."""

    stream: str
    peer: str
    direction: str
    """Either "in" or "out"."""
    bytes: int
    frames: int
    skips: int
    losses: int
    lag_ms: int


class Hop(NamedTuple):
    """The quality of the link on which a stream arrives."""

    lag_ms: int = 0
    """How late the upstream sent the newest frames, in ms."""
    skips: int = 0
    losses: int = 0


class Sink(Protocol):
    """Sends the received frames on to players: the fan-out."""

    def hold(self) -> None:
        """Note that frames are about to arrive, perhaps of several streams."""

    def release(self) -> None:
        """Note that all of them have arrived."""


class Relay(Service, Watchable):
    """All streams that this node fetches from other nodes, and sends to them."""

    def __init__(
        self,
        context: zmq.Context[zmq.Socket[bytes]],
        peers: FetchPeers,
        settings: Settings,
        find: Callable[[str], Source | None],
        sink: Sink,
    ) -> None:
        """`find` returns this node's log of a stream, or None."""
        super().__init__()
        self.dropped: Counter[str] = Counter()
        """Number of dropped media messages, ignored requests and lost links, by reason."""
        self.brought: Counter[str] = Counter()
        """Received bytes of media, by the node that sent them."""
        self.sent = 0
        """Bytes of media sent to other nodes."""
        self.delivered: Counter[tuple[str, str]] = Counter()
        """Bytes of media sent, by stream and node; the traffic statistics take this counter and leave an empty one."""
        self._context = context
        self._peers = peers
        self._sink = sink
        self._settings = settings
        self._upstream = Upstream(peers.id, find, self._path, self._assign, self._priority, self._config.relay.lag_s)
        self._upstream.dropped = self.dropped
        self._promised = InFlight()
        self._fetched: Counter[str] = Counter()
        """The totals of fetches that have ended."""
        self._alarm = loop.Alarm(self._upstream, self._book)
        self._fetches: dict[str, Fetch] = {}
        self._congestion = CongestionDetector()
        self._doubts = loop.Alarm(self._congestion, self._regrant)
        self._fast: set[str] = set()
        """The upstreams that have got the credit for a fast connection."""
        self._random = SystemRandom()
        self._pull: Socket | None = None
        self._inbox: Inbox | None = None
        self._pushes = Pushes(
            context, peers.security.accounting, peers.media_endpoint, peers.media_options, self._upstream.serves
        )
        self._pass: asyncio.Handle | None = None
        for request in (Open, Credit, Close, AskHead):
            peers.on(request, self._ask_upstream)
        for reply in (Opened, Head, Moved, Gone):
            peers.on(reply, self._tell_fetch)
        peers.watch(self._heard)

    @property
    def _config(self) -> Config:
        return self._settings.config

    async def start(self) -> None:
        """Listen for media, at the port in this node's metadata. Raises `ConfigError` if that is taken."""
        security, port = self._peers.security, self._peers.tables.members[self._peers.id].metadata.media
        self._pull = Socket(self._context, zmq.PULL, self._take, PULL | security.binding | security.serving())
        security.accounting.watch(self._pull, UNREAD)
        ConnectionLimiter(self._pull, security.encrypted, security.problems.note, security.accounting.bars)
        try:
            self._pull.bind(Address.parse(self._config.mesh.listen).host, port)
        except zmq.ZMQError as error:
            self._pull.close()
            raise ConfigError(f"mesh.listen: cannot listen on port {port} (media): {error}") from None
        self._pushes.tidy()
        if worker := self._config.worker:
            self._inbox = Inbox(worker.inboxes, worker.number - 1, self._take_shared)

    async def stop(self) -> None:
        """End all links, and close the sockets."""
        for fetch in list(self._fetches.values()):
            fetch.close()
        self._upstream.close()
        self._settle()
        self._alarm.cancel()
        self._doubts.cancel()
        if self._pass:
            self._pass.cancel()
        self._pushes.close()
        if self._inbox:
            self._inbox.close()
        if self._pull:
            self._pull.close()
            self._pull = None

    def upstreams(self, stream: str, besides: Container[str] = ()) -> tuple[str, ...]:
        """The nodes from which this one can fetch a stream, best first."""
        return upstreams(stream, self._peers.tables, besides, self._config.balance)

    def fetch(self, stream: str, upstream: str, into: FetchedLog, changed: Callable[[Fetch, State], None]) -> Fetch:
        """Fetch a stream into a log, from this upstream until it fails and another node has more.

        If the stream is fetched already, returns that fetch.
        """
        if old := self._fetches.get(stream):
            return old

        def report(fetch: Fetch, state: State) -> None:
            logger.debug("= %s from %s is %s %s", stream, fetch.upstream, state, fetch.reason)
            if state is State.CLOSED:
                del self._fetches[stream]
                self._fetched.update({name: getattr(fetch.follower, name) for name in COUNTED})
            self._upstream.rerouted(stream)
            self._book()
            changed(fetch, state)

        others = partial(self._others, stream)
        follower = Follower(self._peers.id, stream, into, others, self._peers.rtt_s, self._random, self._policy)
        follower.dropped = self.dropped
        fetch = self._fetches[stream] = Fetch(follower, self._peers, report)
        fetch.switch(upstream)
        return fetch

    def advanced(self, stream: str) -> None:
        """Send the new frames of a log to its followers."""
        if self._upstream.followers(stream):
            self._upstream.advanced(stream, monotonic())
            self._book()

    def ended(self, stream: str) -> None:
        """Stop fetching a dropped stream, and tell its followers."""
        if fetch := self._fetches.get(stream):
            fetch.close()
        self.advanced(stream)

    def move(self, stream: str, node: str) -> None:
        """Ask the followers of a stream to switch to another node; until then they still get frames from this one."""
        self._upstream.move(stream, node)
        self._settle()

    def linger_s(self, stream: str, most: float) -> float:
        """Seconds for which a stream without players is still fetched."""
        return linger_s(stream, self._peers.tables, most, self._config.balance)

    def hand_over(self, stream: str) -> int:
        """Ask the followers of a stream to bypass this node if that costs less; return the number of followers."""
        if self.followers(stream) and (node := bypass(stream, self._peers.tables, self._config.balance)):
            self.move(stream, node)
        return self.followers(stream)

    def has_followers(self) -> bool:
        """Whether any node fetches a stream from this one."""
        return self._upstream.has_followers()

    def followers(self, stream: str) -> int:
        """Number of nodes that fetch a stream from this one."""
        return self._upstream.followers(stream)

    @property
    def links(self) -> list[Traffic]:
        """The traffic of each present link."""
        now = monotonic()
        followers = [fetch.follower for fetch in self._fetches.values()]
        return [
            *(Traffic(f.stream, f.upstream, "in", f.bytes, f.frames, f.skips, f.losses, f.lag_ms) for f in followers),
            *(
                Traffic(link.stream, link.peer, "out", link.bytes, link.frames, link.skips, 0, lag_ms)
                for link, lag_ms in self._upstream.lags(now)
            ),
        ]

    @property
    def totals(self) -> dict[tuple[str, str], int]:
        """The traffic of all links since the start, by direction and name."""
        followers = [fetch.follower for fetch in self._fetches.values()]
        came = {name: self._fetched[name] + sum(getattr(f, name) for f in followers) for name in COUNTED}
        return {("in", name): came[name] for name in COUNTED} | {("out", n): self._upstream.total[n] for n in COUNTED}

    def metrics(self) -> Iterator[Metric]:
        links, totals = self.links, self.totals
        directions = Counter(link.direction for link in links)
        yield gauge("mesh_relay_links", "Streams fetched (in) and sent to nodes (out).", directions, "direction")
        worst_ms = max((link.lag_ms for link in links), default=0)
        yield gauge("mesh_relay_lag_seconds", "Highest delay of these links.", worst_ms / 1000)
        for name, words in COUNTED.items():
            yield counter(f"mesh_relay_{name}", words, {way: totals[way, name] for way in ("in", "out")}, "direction")
        dropped = {**self.dropped, "rejected message": self._peers.rejected}
        yield counter("mesh_dropped", "Messages from other nodes that were dropped.", dropped, "reason")

    def hop(self, stream: str) -> Hop:
        """The quality of the link on which a stream arrives; perfect if there is none."""
        fetch = self._fetches.get(stream)
        return Hop(fetch.follower.lag_ms, fetch.follower.skips, fetch.follower.losses) if fetch else Hop()

    def _others(self, stream: str) -> tuple[str, ...]:
        return alternates(stream, self._peers.tables, self._config.balance)

    def _same_host(self, node: str) -> bool:
        return self._worker_index(node) is not None

    def _policy(self, upstream: str) -> CreditPolicy:
        return FAST if upstream in self._fast or self._same_host(upstream) else SLOW

    def _worker_index(self, node: str) -> int | None:
        """The index of a node among the workers of this host; None if it is none of them."""
        worker, member = self._config.worker, self._peers.tables.members.get(node)
        if worker and member and member.metadata.host == worker.host and member.metadata.own_http in worker.http:
            return worker.http.index(member.metadata.own_http)
        return None

    def _path(self, stream: str) -> tuple[str, ...]:
        fetch = self._fetches.get(stream)
        return (*(fetch.path if fetch else ()), self._peers.id)

    def _assign(self, stream: str, follower: str) -> str:
        """The id of the node from which a new follower must fetch: this one, or another follower."""
        tables, now = self._peers.tables, monotonic()
        me, lead = tables.members[self._peers.id], tables.leader(stream)
        upstream = assign_upstream(stream, follower, tables, self._promised.load(me, now), self._config.balance.limits)
        if upstream == me.id and lead:
            self._promised.add_player(me, 1000 * lead.kbps, now)
        return upstream

    def _priority(self, stream: str) -> int:
        return policy_for(stream, self._config.stream.patterns).priority

    def _heard(self, event: Event) -> None:
        if isinstance(event, Reconnect):
            self._pushes.renew(event.id)

    def _ask_upstream(self, sender: str, message: LinkMessage) -> None:
        if isinstance(message, Open):
            self._pushes.check(sender)
        self._upstream.receive(message, sender, monotonic())
        self._book()

    def _tell_fetch(self, sender: str, message: LinkMessage) -> None:
        if self._pull and isinstance(message, Opened | Gone):
            # The frames that were sent before this message take another way.
            (self._inbox if self._inbox and self._same_host(sender) else self._pull).drain()
        if fetch := self._fetches.get(message.stream):
            fetch.follower.receive(message, sender, monotonic())
            fetch.settle()

    def _take(self, parts: list[zmq.Frame]) -> None:
        """Handle a message from the network. An invalid one is not counted, and so works against its sender."""
        security = self._peers.security
        if self._handle([part.buffer for part in parts], partial(security.proves, parts[0])):
            security.accounting.count(parts)

    def _take_shared(self, parts: list[bytes]) -> None:
        """Handle a message from shared memory. Only workers of this host can write there, so it needs no proof."""
        self._handle(parts, lambda node: True)

    def _handle(self, parts: Sequence[bytes | memoryview], comes_from: Callable[[str], bool]) -> bool:
        """Handle a message; return whether it is valid. `comes_from` tells whether a node can be its sender."""
        self._sink.hold()
        try:
            if len(parts) > 1:
                self._apply([media_from_parts([bytes(part) for part in parts])], comes_from)
            else:
                bundle = decode_as(Bundle, parts[0], "Bundle")
                if (sender := self._apply(bundle.media, comes_from)) and not self._same_host(sender):
                    backlog = len(parts[0]) > MEDIA_BYTES and self._pull is not None and self._pull.readable
                    self._congestion.heard(sender, bundle.sent_ms / 1000, monotonic(), waited_here=backlog)
                    self._regrant()
        except WireError as error:
            self.dropped["malformed"] += 1
            logger.debug("< %s", error)
            return False
        finally:
            self._sink.release()
        return True

    def _apply(self, messages: list[Media], comes_from: Callable[[str], bool]) -> str:
        """Pass messages to their followers, and return their sender's id; "" if it is unknown. Raises `WireError`."""
        sender, now = "", monotonic()
        for media in messages:
            fetch = self._fetches.get(media.stream)
            if fetch is None:
                self.dropped["unknown stream"] += 1
                continue
            follower = fetch.follower
            if (upstream := follower.upstream_of(media.link)) and upstream != sender:
                if not comes_from(upstream):
                    self.dropped["forged"] += 1
                    continue
                sender = upstream
            before = follower.bytes
            follower.receive_media(media, now)
            self.brought[sender] += follower.bytes - before
            fetch.settle()
        return sender

    def _regrant(self) -> None:
        """Renew the credit of the upstreams whose connections have become fast, or are no longer."""
        if changed := self._fast ^ self._congestion.fast:
            self._fast ^= changed
            for fetch in [fetch for fetch in self._fetches.values() if fetch.upstream in changed]:
                fetch.follower.grant(monotonic())
                fetch.settle()
        self._doubts.set()

    def _book(self) -> None:
        """Plan a pass, unless one is planned or the relay has stopped."""
        if self._pull and not self._pass:
            self._pass = asyncio.get_running_loop().call_soon(self._feed)

    def _feed(self) -> None:
        """Send each follower the frames that it lacks, as far as its credit allows."""
        self._pass = None
        now = monotonic()
        over = now + TURN_S
        while delivery := self._upstream.next_delivery(now):
            if self._send(delivery):
                self._upstream.sent(delivery, now)
                self.sent += delivery.size
                self.delivered[delivery.link.stream, delivery.link.peer] += delivery.size
            else:
                self._upstream.blocked(delivery, now)
            now = monotonic()
            if now >= over:
                self._book()
                break
        self._pushes.flush()
        if self._inbox:
            self._inbox.flush()
        self._settle()

    def _send(self, delivery: Delivery) -> bool:
        """Send one media message; return False if the way to the follower is full."""
        if self._inbox and (index := self._worker_index(delivery.link.peer)) is not None:
            return self._inbox.send(index, [msgpack.encode(Bundle(int(1000 * monotonic()), [delivery.media]))])
        return self._pushes.send(delivery.link.peer, delivery.media, delivery.size, delivery.link.bundles)

    def _settle(self) -> None:
        """Send this node's control messages to its followers, and set the timer of `Upstream`."""
        for peer, message in self._upstream.messages_to_send():
            self._peers.send(peer, message)
        self._alarm.set()
        self._tell()
