"""Stream: one stream on this node, with its publishers and players; `mesh.leadership` decides which node leads it."""

import asyncio
import logging
from collections.abc import Callable, Sequence
from functools import partial
from random import Random
from time import monotonic, time
from typing import Any, Protocol, TypeVar, cast

from mesh.config.section import StreamConfig
from mesh.control.holdings import Holding
from mesh.errors import StreamNotFound
from mesh.formats.format import Format, Muxer
from mesh.gossip.member import LeadState
from mesh.leadership import timing
from mesh.leadership.event import Ask, Decided, Disconnect, Ended, Event, StartFetching, StopFetching, StreamOpened
from mesh.leadership.leadership import Leadership
from mesh.leadership.procedure import Procedure, Steps
from mesh.leadership.publication import Publication
from mesh.leadership.question import EndsQuestion
from mesh.media.frame import EPOCH_SHIFT, AccessPoint
from mesh.net.live.ends import LogEndQuery
from mesh.net.loop import Alarm, contained, weakly
from mesh.net.peers.fetch import Fetch
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.session import Sessions
from mesh.net.until import until
from mesh.relay.link import State
from mesh.stream import resume
from mesh.stream.catalog import Catalog
from mesh.stream.end import End
from mesh.stream.muxed import MuxedStream, offered
from mesh.stream.quality import Pictures, pictures
from mesh.stream.tracks import Track, flowing

logger = logging.getLogger("mesh.stream")

CLEAR_S = 30.0
"""Seconds that the last players of a dropped stream have to read the rest of it."""
FLUSH_S = 0.3
"""Seconds without a frame after which players get the newest picture, which otherwise waits for the next one."""


class Derived(Protocol):
    """Something that a node makes once from a stream, for all its readers: HLS segments, or RTP packets."""

    def complete(self) -> None:
        """Note that the leading publisher leaves, and no standby continues. Its leader can still write into the log."""

    def end(self) -> None:
        """Note that the node drops the stream. Its log can still be read."""


T = TypeVar("T")
D = TypeVar("D", bound=Derived)
_RANDOM = Random()  # one for all streams: seeding another would delay the first player


class Stream:
    """One stream that this node holds."""

    def __init__(
        self,
        key: str,
        config: StreamConfig,
        catalog: Catalog,
        gossip: Gossip,
        relay: Relay,
        fanout: Fanout,
        sessions: Sessions,
        ends: LogEndQuery,
        failed_over: Callable[[float], None],
        dropped: Callable[[str], None],
    ) -> None:
        """`failed_over` gets the seconds without frames before each new source, `dropped` the key at the end."""
        now = monotonic()
        self.key = key
        self.log = catalog.open(key)
        self.needed_at = now
        """When a client last needed the stream."""
        self.kept_until = now
        """The time until which the stream is held even without players."""
        self.opened = asyncio.Event()
        """Set when the stream has frames, or cannot get any."""
        self.readers: set[Callable[[int], None]] = set()
        """For each reader outside the fan-out, the function that ends it before an offset; see `add_reader`."""
        self._config = config
        self._gossip = gossip
        self._relay = relay
        self._fanout = fanout
        self._sessions = sessions
        self._ends = ends
        self._dropped = dropped
        self._failed_over = failed_over
        self._source: tuple[int, str] | None = None
        """The epoch of the newest frame, and the node that it came from; "" for a publisher."""
        self._grown_at = now
        self._head = self.log.head
        """The log end before the newest frames."""
        self._empty_epochs = 0
        """How many of the stream's first epochs have ended here without a frame."""
        self._over = False
        self._muxed: list[MuxedStream] = []
        self._derived: dict[object, Derived] = {}
        self._dismissed: Callable[[int], None] | None = None
        """Ends the players that leave at the next keyframe, and gets its offset."""
        self._settled_at = now
        """When the stream last had no frames, or was known to have all of its tracks."""
        self._fetch: Fetch | None = None
        self._decisions: dict[Procedure[Any], asyncio.Event] = {}
        open_log = partial(catalog.apart, key, weakly(self._standby_grown))
        self._leadership = Leadership(self.log, config, gossip.membership, relay.upstreams, open_log, _RANDOM, now)
        self._alarm = Alarm(self._leadership, weakly(self._settle))
        self.log.watch(self._grown)

    @property
    def publication(self) -> Publication | None:
        """The publication with which this node leads the stream; None if it does not."""
        return self._leadership.publishers.leading

    @property
    def published(self) -> bool:
        """Whether a publisher of the stream is connected to this node, as leader or standby."""
        return bool(self._leadership.publishers.all)

    @property
    def players(self) -> int:
        """Number of clients that play the stream here, or wait for it."""
        return self._sessions.players(self.key)

    @property
    def upstream(self) -> str:
        """The id of the node from which the stream is fetched; "" if there is none."""
        return self._fetch.upstream if self._fetch else ""

    @property
    def present(self) -> bool:
        """Whether this node has the stream, or is fetching it."""
        return bool(self.log.epochs) or self._leadership.selector.following is not None

    @property
    def steady(self) -> bool:
        """Whether this node leads the stream, or fetches it over an open link without having a standby."""
        if self.publication:
            return True
        return self._fetch is not None and self._fetch.state is State.OPEN and not self.published

    @property
    def crowded(self) -> bool:
        """Whether fetching failed because the nodes with the stream have no room for another follower."""
        return self._leadership.selector.crowded

    def report(self, quality: bool = False) -> Holding:
        """The stream as this node reports it to others. With `quality`, this inspects each of the newest frames."""
        log, hop = self.log, self._relay.hop(self.key)
        rhythm, dts = (pictures(log), max(log.last_dts.values(), default=0)) if quality else (Pictures(), 0)
        since = int(time() - monotonic() + self.publication.connected_at) if self.publication else 0
        times = {**rhythm._asdict(), "dts": dts, "published_at": since}
        return Holding(self.key, log.head, self.players, *hop, self._leadership.late_ms, **times)

    def muxed(self, form: Muxer) -> MuxedStream:
        """The stream in this format, shared by all its players. Raises `StreamNotFound` if the stream was dropped."""
        if self._over:
            raise StreamNotFound(f"{self.key} has ended")
        self._muxed = [muxed for muxed in self._muxed if muxed.format.codecs is None or self._fanout.players(muxed)]
        muxed = next((each for each in self._muxed if each.format is form and each.fits), None)
        if muxed is None:
            muxed = MuxedStream(self.log, form)
            self._muxed.append(muxed)
        return muxed

    def derived(self, make: Callable[["Stream"], D]) -> D:
        """What `make` has made of this stream; it is called only once. Raises `StreamNotFound` after `drop`."""
        if self._over:
            raise StreamNotFound(f"{self.key} has ended")
        if make not in self._derived:
            self._derived[make] = make(self)
        return cast(D, self._derived[make])

    def add_reader(self, end: Callable[[int], None]) -> None:
        """Call `end` with the offset before which a reader must end, when the stream is dropped or the node drains."""
        if self._over:
            end(self.log.head)
        else:
            self.readers.add(end)

    async def tracks(self, form: Format) -> list[Track]:
        """The tracks of the stream, as soon as a player of this format could begin; none if that takes too long."""
        await until(lambda: bool(offered(self.log, form)), timing.PLAYER_WAIT_S, self.log)
        return [*offered(self.log, form).values()]

    async def resumed(self, offset: str | None) -> AccessPoint | None:
        """Where a player starts if its URL has `offset`; otherwise None.

        Raises `StreamError` if the position is invalid.
        """
        if offset is None:
            return None
        position = resume.read(offset)
        log = self.log
        await until(lambda: bool(log.access_point) and not resume.ahead(log, position), timing.PLAYER_WAIT_S, log)
        place = resume.place(log, position)
        return flowing(place, log.tracks, log.headers) if place else None

    async def find_stale(self) -> str | None:
        """Find out how a new publisher can have the stream; see `Leadership.find_stale`. Raises `StreamTaken`."""
        return await self._done(self._leadership.find_stale())

    async def publish(self, close: Callable[[str], None], supersedes: str | None) -> Publication:
        """Accept a new publisher; see `Leadership.publish`. Raises `StreamError`."""
        return await self._done(self._leadership.publish(close, supersedes))

    async def take_over(self) -> None:
        """Make the standby on this node lead the stream. Raises `StreamError`."""
        await self._done(self._leadership.take_over(asked=True))

    def unpublish(self, publication: Publication, ended: bool) -> None:
        """Note that a publisher has left; the stream is kept for a while, or briefly if that publisher `ended` it."""
        if self._over:
            return
        if publication.lead.epoch == self._empty_epochs + 1 and not publication.leader.frames:
            self._empty_epochs, ended = publication.lead.epoch, True  # a stream without any frame need not be kept
        standby = any(lead.state is LeadState.STANDBY for lead in self._gossip.tables.leads(self.key))
        if publication is self.publication and not standby:
            for derived in self._derived.values():
                with contained():
                    derived.complete()
        self._leadership.left(publication, monotonic(), ended)
        self._settle()

    def reconnect(self) -> bool:
        """Ask the publishers to reconnect to another node; return False if none of them supports that."""
        return any([publication.reconnect() for publication in self._leadership.publishers.all])

    def send_off(self, reason: str) -> None:
        """Disconnect the publishers."""
        self._leadership.send_away(reason, monotonic())
        self._settle()

    def follow(self) -> bool:
        """Fetch the stream; return False if no other node has frames that this one lacks."""
        found = self._leadership.selector.follow()
        self._settle()
        return found

    def tables_changed(self) -> None:
        """Note that the entries of other nodes about the stream have changed."""
        self._leadership.tables_changed(monotonic())
        self._settle()

    def log_end(self, step_down: bool) -> End:
        """Return where the log ends; if `step_down`, write nothing more to it for a moment."""
        return self._leadership.asked(step_down, monotonic())

    def tend(self, now: float) -> None:
        """Update the stream regularly, and drop it if no client needs it any more."""
        leadership = self._leadership
        if leading := leadership.publishers.leading:
            leading.watched = bool(self.players or self._relay.followers(self.key))
        if self.players or leadership.publishers.standby or leadership.busy:
            self.needed_at = now
        self.needed_at = max(self.needed_at, min(now, self.kept_until))
        if leading is None and leadership.selector.found and self._lingered(now):
            self.drop("no player needs it")
        else:
            leadership.tend(now)
            self._settle(urgent=False)
            self._begin_players(now)
            self._tend_players(now)

    def dismiss_players(self, *, directed: bool, at_once: bool = False) -> bool:
        """Disconnect players at the next keyframe, or `at_once`; if `directed`, only those that can be redirected.

        Must be called repeatedly until it returns True. Then all of them have been sent the end, but may still have to
        read it.
        """
        leaving = [each for each in self._muxed if each.format.names_successor or not directed]
        self._dismissed = partial(self._end_players, leaving, not directed)
        if at_once or self._leadership.silent_s(monotonic()) > timing.SILENT_S:
            self._dismissed(self.log.head)
        return not self._dismissed or not (any(map(self._fanout.players, leaving)) or (self.readers and not directed))

    def stay(self) -> None:
        """Cancel `dismiss_players`: players stay."""
        self._dismissed = None

    def drop(self, reason: str) -> None:
        """Drop the stream, and tell its players and publishers that it has ended. May be called repeatedly."""
        if self._over:
            return
        logger.log(logging.INFO if self.present else logging.DEBUG, "%s dropped: %s", self.key, reason)
        self._over = True
        self._dropped(self.key)
        self._leadership.close(reason, monotonic())
        self._settle()
        self._alarm.cancel()
        self._end_players(self._muxed, True, self.log.head)
        while self._derived:
            with contained():
                self._derived.popitem()[1].end()
        read = self.players or self._relay.followers(self.key)
        self._relay.ended(self.key)
        self.opened.set()
        asyncio.get_running_loop().call_later(CLEAR_S if read else 0, self.log.clear)

    def drop_if_unused(self) -> None:
        """Drop the stream if it was only opened for a publisher that was then refused or redirected."""
        if not (self.present or self.published or self.players or self._leadership.busy):
            self.drop("no publisher was accepted")

    def _end_players(self, ended: Sequence[MuxedStream], readers: bool, offset: int) -> None:
        """End these muxed streams, and perhaps the other `readers`, before an offset. Later players get new ones."""
        self.log.settle()  # players that wait for a late audio or video track get what there is
        self._dismissed = None
        while readers and self.readers:
            self.readers.pop()(offset)
        self._muxed = [muxed for muxed in self._muxed if muxed not in ended]
        for muxed in ended:
            muxed.end(offset)
            self._fanout.end(muxed)

    def _begin_players(self, now: float) -> None:
        """Start players that have waited for a late track for `PLAYER_WAIT_S`, even without new frames."""
        if self.log.tracks or not self.log.access_point:
            self._settled_at = now
        elif now - self._settled_at > timing.PLAYER_WAIT_S:
            self.log.settle()
            for muxed in self._muxed:
                muxed.forget()
                self._fanout.advanced(muxed)

    def _tend_players(self, now: float) -> None:
        """Disconnect players that cannot go on, and send what has waited in vain for further frames."""
        for muxed in [*self._muxed]:
            if muxed.ended:
                self._muxed.remove(muxed)
                self._fanout.end(muxed)
            elif now - self._grown_at > FLUSH_S and muxed.flush():
                self._fanout.advanced(muxed)

    def _lingered(self, now: float) -> bool:
        """Whether no client has needed the stream for long enough, and no other node fetches it from here any more."""
        if now - self.needed_at <= self._relay.linger_s(self.key, self._config.linger_s):
            return False
        return not self._relay.hand_over(self.key)

    async def _done(self, steps: Steps[T]) -> T:
        """Run a procedure, and wait for its result."""
        procedure = self._leadership.run(steps, monotonic())
        decided = self._decisions[procedure] = asyncio.Event()
        try:
            self._settle()
            await decided.wait()
        except asyncio.CancelledError:
            self._leadership.abandon(procedure, monotonic())
            self._settle()
            raise
        finally:
            del self._decisions[procedure]
        return procedure.result()

    def _settle(self, urgent: bool = True) -> None:
        """Handle the events of the leadership, and send the entries that it has published; at once if `urgent`."""
        while event := self._leadership.next_event():
            self._act(event)
        if urgent:
            self._gossip.flush()
        else:
            self._gossip.flush_soon()
        if not self._over:
            self._alarm.set()

    def _act(self, event: Event) -> None:
        match event:
            case Ask(question):
                self._ends.ask(self.key, question, partial(self._answered, question))
            case StartFetching(node) if self._fetch:
                self._fetch.switch(node)
            case StartFetching(node):
                self._fetch = self._relay.fetch(self.key, node, self.log, self._fetch_changed)
                self._leadership.selector.following = self._fetch
            case StopFetching() if self._fetch:
                self._fetch.close()
                self._fetch = None
            case Disconnect(publication, reason):
                publication.close(reason)
            case StreamOpened():
                self.opened.set()
            case Ended(reason):
                self.drop(reason)
            case Decided(procedure) if procedure in self._decisions:
                self._decisions[procedure].set()

    def _answered(self, question: EndsQuestion, node: str, end: End) -> None:
        self._leadership.answered(question, node, end, monotonic())
        self._settle()

    def _fetch_changed(self, fetch: Fetch, state: State) -> None:
        if fetch is self._fetch:
            self._leadership.upstream_changed(state, monotonic())
            self._settle(urgent=False)  # waiting players get their first frame before

    def _standby_grown(self) -> None:
        if self._leadership.standby_grown(monotonic()):
            self._settle()

    def _grown(self) -> None:
        now, source = monotonic(), (self.log.head >> EPOCH_SHIFT, self.upstream)
        if source != self._source and self._source:
            self._failed_over(now - self._grown_at)
        self._source, self._grown_at = source, now
        if self._leadership.grown(now):
            self._settle()
        if self._dismissed and self.log.access_point and self.log.access_point.offset >= self._head:
            self._dismissed(self.log.access_point.offset)
        self._head = self.log.head
        for muxed in self._muxed:
            self._fanout.advanced(muxed)
        self._relay.advanced(self.key)
