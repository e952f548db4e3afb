"""Streams: all streams of this node. Publishers and players ask here for a stream."""

import asyncio
import logging
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from math import ceil
from time import monotonic
from types import MappingProxyType
from typing import NamedTuple

from mesh.balance.placement import Redirect
from mesh.config import Settings
from mesh.control.holdings import Holding
from mesh.errors import NoRoom, Redirected, StreamNotFound
from mesh.gossip.event import Event, LeadChanged, MemberChanged
from mesh.gossip.member import LeadState, Status
from mesh.leadership import timing
from mesh.net.live.balance import Balance
from mesh.net.live.cursor import Cursor
from mesh.net.live.ends import LogEndQuery
from mesh.net.live.geoip import places_by
from mesh.net.live.ingest import Ingest
from mesh.net.live.stream import Stream
from mesh.net.loop import contained, every
from mesh.net.metrics import Delays, Metric, counter, gauge
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.service import Service
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.hooks import Hooks
from mesh.net.sessions.session import Milestone, Session, Sessions
from mesh.net.until import Watchable, until
from mesh.stream.catalog import Catalog, checked_key
from mesh.stream.end import End

logger = logging.getLogger("mesh.stream")

CROWD, TURNS = 10, 5
"""With more than `CROWD` streams, a sweep updates only a part of the steady ones, each at least once in
`TURNS` sweeps. Otherwise 1,000 streams would take a tenth of a core."""
STREAM_BYTES = 24 << 10
"""The memory for a stream besides its frames, which counts in `cache.total` (measured: 20 kB)."""
MAX_LABELS = 100
"""Streams with metrics of their own, those with the most players. The others have the label stream="" together."""


class Counts(NamedTuple):
    """The numbers that the node counts itself."""

    players: int = 0
    streams: int = 0
    relays: int = 0
    received: int = 0
    """Bytes from publishers and other nodes."""
    sent: int = 0
    """Bytes to players and other nodes."""
    brought: Mapping[str, int] = MappingProxyType({})
    """The received bytes that came from other nodes, by their ids."""


class Streams(Service, Watchable):
    """All streams that this node holds. Listeners are called when the leaders of any stream in the mesh change."""

    def __init__(
        self,
        settings: Settings,
        gossip: Gossip,
        relay: Relay,
        catalog: Catalog,
        fanout: Fanout,
        sessions: Sessions,
        hooks: Hooks,
    ) -> None:
        super().__init__()
        self.tables = gossip.tables
        """The mesh as this node sees it."""
        self.waiting = 0
        """Number of players that wait for a stream which no node has yet."""
        self._config = config = settings.config
        self._catalog = catalog
        self._fanout = fanout
        self._sessions = sessions
        self._hooks = hooks
        self._streams: dict[str, Stream] = {}
        self._sweeps = 0
        self._observers: list[Callable[[Stream], None]] = []
        self._gossip = gossip
        self._relay = relay
        self._ends = LogEndQuery(gossip, self._end)
        self.balance = Balance(settings, gossip, places_by(config.balance.geoip))
        """Chooses the nodes for clients."""
        self.redirect_times = Delays("mesh_redirect_seconds", "Time from the request of a client to its redirect.")
        self.failovers = Delays("mesh_failover_seconds", "Pause in a stream before it continued from another source.")
        gossip.watch(self._heard)

    def __len__(self) -> int:
        return len(self._streams)

    def __iter__(self) -> Iterator[Stream]:
        return iter(list(self._streams.values()))

    def get(self, key: str) -> Stream | None:
        """The stream with this key; None if this node does not hold it."""
        return self._streams.get(key)

    def observe(self, observer: Callable[[Stream], None]) -> None:
        """Call `observer` with each stream that this node begins to hold."""
        self._observers.append(observer)

    def holdings(self, key: str) -> list[Holding]:
        """The stream with this key, or all streams for "", as this node reports them to others."""
        if not key:
            return [stream.report() for stream in self]
        return [stream.report(quality=True)] if (stream := self.get(key)) else []

    async def publishing(self, session: Session) -> Ingest:
        """Open the session of a publisher, which then leads its stream or waits as its standby.

        Raises `Redirected` if another node accepts it, and `StreamError` if the stream is live, no node has room, or
        the client may not publish it, or under this name.
        """
        with self.balance.refusing(session.protocol):
            session.request = replace(session.request, stream=checked_key(*session.stream.partition("/")[::2]))
            self._sessions.admit(session)
            await self._gossip.joined.wait()
            with self._sessions.opening(session):
                ingest = await self._begun(session)
        self._sessions.report(Milestone.SERVED, session)
        logger.info("%s publishes %s as %s", session.address, session.stream, session.protocol)
        return ingest

    async def reading(self, session: Session, wait_s: float = 0) -> Cursor:
        """Open the session of a player, and fetch its stream if necessary.

        Waits `wait_s` seconds for a stream that does not exist yet. Raises `Redirected` if another node serves the
        player, and `StreamError` if none can, or the client may not play it.
        """
        with self.balance.refusing(session.protocol):
            self._book(session, await self._place(session, wait_s))
            with self._sessions.opening(session):
                await self._ask(session)
                stream = await self._attach(session.stream)
        self._sessions.report(Milestone.SERVED, session)
        return Cursor(stream, session, self._sessions, self._fanout)

    async def find(self, session: Session, wait_s: float = 0) -> None:
        """Raise what `reading` would raise, without opening a session or fetching anything."""
        with self.balance.refusing(session.protocol):
            if redirect := await self._place(session, wait_s):
                raise Redirected(redirect.node)

    async def replay(self, session: Session) -> None:
        """Open the session of a player that wants the rest of a stream that has ended. Raises `StreamError`."""
        with self.balance.refusing(session.protocol):
            self._sessions.admit(session)
            with self._sessions.opening(session):
                await self._ask(session)
        self._sessions.report(Milestone.SERVED, session)

    @asynccontextmanager
    async def visit(self, session: Session) -> AsyncIterator[None]:
        """Count a client as a player while the block makes its only answer; fetch nothing. Raises like `find`."""
        with self.balance.refusing(session.protocol):
            self._sessions.admit(session)
            await self._gossip.joined.wait()
            self.balance.require(session.stream)
            with self._sessions.opening(session):
                await self._ask(session)
                yield
            self._sessions.end(session)

    def count(self, size: int) -> None:
        """Count bytes that were sent to players without a cursor, like the files of HLS."""
        self._fanout.sent += size

    def keep(self, key: str, seconds: float) -> None:
        """Hold a stream for some seconds, even without players; do nothing if no node has it."""
        if self.balance.available(key):
            stream = self._wanted(key)
            stream.kept_until = max(stream.kept_until, monotonic() + seconds)

    def counts(self) -> Counts:
        """The present numbers for the load of this node."""
        relay, received, players = self._relay, self._catalog.budget.taken, self._sessions.players()
        relays = sum(link.direction == "out" for link in relay.links)
        return Counts(players, len(self), relays, received, self._fanout.sent + relay.sent, relay.brought)

    def metrics(self) -> Iterator[Metric]:
        yield gauge("mesh_streams", "Streams that this node holds.", len(self))
        yield gauge("mesh_waiting_players", "Players whose stream has not begun.", self.waiting)
        yield gauge("mesh_cache_bytes", "Memory that the streams' logs hold.", self._catalog.budget.used)
        yield counter("mesh_redirects", "Clients sent to another node.", self.balance.redirects, "proto", "reason")
        yield counter("mesh_refusals", "Clients refused.", self.balance.refusals, "proto", "reason")
        yield from (self.redirect_times.metric, self.failovers.metric)
        players, tables = Counter({stream.key: stream.players for stream in self}), self.tables
        busiest = {key for key, _ in players.most_common(MAX_LABELS)}
        served, rates, late = Counter[str](), Counter[str](), Counter[str]()
        for key, count in players.items():
            label, lead = key if key in busiest else "", tables.leader(key)
            if leads := lead if lead and lead.node == tables.me else None:
                rates[label] += 1000 * leads.kbps
            entry = leads or tables.holders(key).get(tables.me)
            served[label] += count
            late[label] += bool(entry and entry.degraded)
        yield gauge("mesh_stream_players", "Players of a stream that this node serves.", served, "stream")
        yield gauge("mesh_stream_bits_per_second", "Bit rate of a stream that is published here.", rates, "stream")
        yield gauge("mesh_stream_degraded", "1 if frames are late here, but not at the upstream.", late, "stream")

    async def run(self) -> None:
        """Update all streams regularly until cancelled."""
        await every(timing.SWEEP_S, self._sweep)

    def close(self) -> None:
        """Drop all streams, and tell their players that these have ended."""
        for stream in self:
            stream.drop("the node is stopping")

    def _sweep(self) -> None:
        self._sweeps += 1
        turns = min(TURNS, ceil(len(self) / CROWD))
        _tend(it for it in self if (hash(it.key) + self._sweeps) % turns == 0 or not it.steady)

    async def _begun(self, session: Session) -> Ingest:
        """Accept a publisher as leader or standby. Raises like `publishing`."""
        stream = self._streams.get(session.stream) or self._hold(session.stream)
        try:
            stale = await stream.find_stale()
            if stale is not None and (redirect := self.balance.elsewhere(replace(session.request, supersedes=stale))):
                self._book(session, redirect)
            await self._ask(session)
            if self._streams.get(session.stream) is not stream:  # it has another name now, or was dropped meanwhile
                return await self._begun(session)
            publication = await stream.publish(session.close, stale)
            self._book(session, None)
            return Ingest(stream, publication, session, self._sessions)
        finally:
            stream.drop_if_unused()

    async def _ask(self, session: Session) -> None:
        """Ask the backend, and check the client again: meanwhile it may have been banned, or given another stream."""
        if not session.own:
            await self._hooks.ask(session)
        self._sessions.check(session)

    def _book(self, session: Session, redirect: Redirect | None) -> None:
        """Count a client for the node that serves it. Raises `Redirected` if that is another one."""
        self.balance.book(session.request, redirect)
        if redirect:
            self.redirect_times.observe(session.seconds)
            self._sessions.report(Milestone.REDIRECTED, session, self.tables.display_name(redirect.node))
            raise Redirected(redirect.node)

    async def _place(self, session: Session, wait_s: float) -> Redirect | None:
        self._sessions.admit(session)
        await self._gossip.joined.wait()
        if wait_s:
            await self._appears(session.stream, wait_s)
            self._sessions.check(session)
        return self.balance.elsewhere(session.request)

    async def _appears(self, key: str, wait_s: float) -> None:
        """Wait until some node has the stream, but no longer than `wait_s` seconds."""
        self.waiting += 1
        try:
            await until(lambda: self.balance.available(key), wait_s, self)
        finally:
            self.waiting -= 1

    async def _attach(self, key: str) -> Stream:
        """Wait for the stream's first frames. Raises `StreamNotFound` if it has ended, `NoRoom` if none come."""
        stream = self._wanted(key)
        try:
            if not stream.opened.is_set():
                async with asyncio.timeout(timing.OPEN_S):
                    await stream.opened.wait()
        except TimeoutError:
            raise NoRoom(f"{key} did not open within {timing.OPEN_S:g} s") from None
        if self._streams.get(key) is not stream:
            if stream.crowded:
                raise NoRoom(f"the nodes with {key} cannot serve another one")
            raise StreamNotFound(f"{key} has ended")
        return stream

    def _hold(self, key: str) -> Stream:
        stream = self._streams[key] = Stream(
            key, self._config.stream, self._catalog, self._gossip, self._relay, self._fanout, self._sessions,
            self._ends, self.failovers.observe, self._dropped,
        )  # fmt: skip
        self._catalog.budget.used += STREAM_BYTES
        for observer in self._observers:
            observer(stream)
        return stream

    def _wanted(self, key: str) -> Stream:
        """Return the stream, and begin to fetch it if necessary; if no node has it, it is dropped at once."""
        stream = self._streams.get(key)
        if stream is None:
            stream = self._hold(key)
            if not stream.follow():
                stream.drop("no node has it")
        elif not (stream.present or stream.published):
            stream.follow()  # it was opened for a publisher that is not accepted yet
        elif stream.publication:
            stream.publication.watched = True
        stream.needed_at = monotonic()
        return stream

    def _dropped(self, key: str) -> None:
        if all(lead.state is LeadState.ENDED for lead in self.tables.leads(key)):
            self.balance.ended(key, self._config.stream.hold_s)
        del self._streams[key]
        self._catalog.drop(key)
        self._catalog.budget.used -= STREAM_BYTES

    def _heard(self, event: Event) -> None:
        """Wake clients that wait for a stream, follow a new leader, and replace a dead upstream."""
        if isinstance(event, MemberChanged) and event.new and event.new.status is Status.DEAD:
            _tend(stream for stream in self if stream.upstream == event.id)
        if not isinstance(event, LeadChanged):
            return
        self._tell()
        if stream := self._streams.get(event.stream):
            stream.tables_changed()

    def _end(self, key: str, step_down: bool) -> End | None:
        """Return where this node's log of a stream ends; if `step_down`, write nothing more to it for a moment."""
        stream = self._streams.get(key)
        return stream.log_end(step_down) if stream else None


def _tend(streams: Iterable[Stream]) -> None:
    for stream in streams:
        with contained():
            stream.tend(monotonic())
