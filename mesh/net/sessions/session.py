"""Sessions: one object for each client that publishes to this node or plays from it, with any protocol.

`Sessions.admit` decides for every client whether it may do what it asks for. If this node then serves the client, its
session is opened, and counts until it ends. The session of a client with a connection ends with that connection. An HLS
player only sends requests. Each of them touches its session, which ends when there has been none for a while.
"""

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from enum import Enum, auto
from math import ceil, inf
from secrets import token_hex
from time import monotonic, time
from typing import NamedTuple, Self

from mesh.access.greeting import Greeting
from mesh.access.rules import Rules, Visitor
from mesh.balance.request import Action, Request
from mesh.control.sessions import Selection
from mesh.errors import NoRoom, NotAllowed
from mesh.net.addresses import canonical, subscriber
from mesh.net.loop import contained, every
from mesh.net.metrics import Metric, gauge
from mesh.net.service import Service
from mesh.net.sessions.memory import Allocation
from mesh.net.sessions.quota import Quotas
from mesh.net.until import Watchable

logger = logging.getLogger("mesh.session")

SWEEP_S = 1.0
"""Seconds between two checks of all sessions."""
SILENT_S = 10.0
"""Seconds after its start in which a publisher must send a frame."""
RATE_S = 5.0
"""Seconds over which the bit rate of a publisher is measured."""
KICKED_S = 300.0
"""Seconds for which a disconnected HLS player cannot continue its session; players give up before that."""
USUAL_TEXT, TEXT_BYTES = 1024, 6
"""Beyond so many characters of what a client says, each counts as so many bytes in `limits.memory`."""
QUOTAS = {Action.PUBLISH: "publishers", Action.PLAY: "players"}
"""The keys in `[limits]` that limit the sessions of an address."""


class Milestone(Enum):
    """What has happened to a client."""

    REDIRECTED = auto()
    SERVED = auto()
    """It has passed all checks, and begins to publish or play here."""
    ENDED = auto()
    """Its session has ended, whether or not it was served."""


class Ban(NamedTuple):
    """The clients that an operator has banned; "" stands for all streams or addresses."""

    stream: str
    address: str
    until: float
    """When it ends, by `monotonic`."""


class Session:
    """One client of this node: a publisher or a player."""

    def __init__(
        self,
        request: Request,
        address: str,
        greeting: Greeting,
        close: Callable[[str], None],
        expires_s: float = inf,
        doubt: str = "",
    ) -> None:
        """`close` disconnects the client, and gets the reason; the code that serves the client then calls
        `Sessions.end`.

        The session of a client without a connection ends `expires_s` seconds after the last `touch`. `doubt` says
        why the client does not count as private, whatever its address is.
        """
        self.id = token_hex(8)
        self.request = request
        """The request to the balancer."""
        self.address = canonical(address)
        """The client's IP address."""
        self.owner = ""
        """The owner of the memory that it uses, once it is open."""
        self.own = False
        """Whether it is the node itself that publishes or plays; see `of_job`."""
        self.greeting = greeting
        self.token = greeting.token
        self.doubt = doubt
        self.user = ""
        """The name of the user, if the token or backend that admitted the client gives one."""
        self.since = time()
        """When the client connected, in seconds since 1970."""
        self.close = close
        self.carried: Callable[[], int] = int
        """Returns the bytes of media on its connection; set by the code that serves the client."""
        self.received: Callable[[], int] = int
        """Returns all bytes that a publisher has sent, with those that are no media; set like `carried`."""
        self.opened_at = monotonic()
        """When this node began to serve it, by `monotonic`."""
        self.expires_at = self.opened_at + expires_s
        self.rated = self.opened_at, 0
        """When its bit rate was last measured, and the bytes that it had sent by then."""
        self.continuing = False
        """Whether it asks for a media playlist of HLS, as a player does that has begun at another node."""
        self.ticketed = False
        """Whether it has a ticket, with which it can continue under the same id at any node."""
        self.served = False
        """Whether it has passed all checks, and has begun to publish or play."""
        self.on_end: Callable[[Session], None] | None = None
        """Called when the session ends."""
        self._expires_s = expires_s
        self._answered = 0

    @classmethod
    def of_job(cls, kind: str, stream: str, action: Action, cancel: Callable[[str], None]) -> Self:
        """A session in which the node acts for its operator. No rule, ban, backend or redirect applies to it."""
        session = cls(Request(stream, action, kind, redirect=False), "", Greeting(), cancel)
        session.own = True
        return session

    @property
    def stream(self) -> str:
        """The stream that it publishes or plays, as APP/NAME."""
        return self.request.stream

    @property
    def action(self) -> Action:
        """Whether it publishes or plays."""
        return self.request.action

    @property
    def protocol(self) -> str:
        """The name of its protocol or format, like those in `mesh.formats.FORMATS`, or the kind of its job."""
        return self.request.proto

    @property
    def bytes(self) -> int:
        """Bytes of media that it has sent, if it publishes, or received."""
        return self.carried() + self._answered

    @property
    def seconds(self) -> float:
        """Seconds since the session was opened or, before that, since the client asked."""
        return monotonic() - self.opened_at

    def touch(self, size: int = 0) -> None:
        """Note a request of a client without a connection, and the bytes in the answer."""
        self._answered += size
        self.expires_at = monotonic() + self._expires_s


Observer = Callable[[Milestone, Session, str], None]
"""Gets a milestone, the client, and the name of its new node or the reason for its end."""


class Sessions(Service, Watchable):
    """All sessions of this node."""

    def __init__(self, rules: Rules, quotas: Quotas) -> None:
        super().__init__()
        self._observers: list[Observer] = []
        self._rules = rules
        self._quotas = quotas
        self._bans: dict[tuple[str, str], Ban] = {}
        """The bans, by stream and `subscriber`; "" stands for all."""
        self._kicked: dict[str, float] = {}
        """Until when each disconnected session cannot be continued, by its id or `sid`."""
        self._open: dict[str, Session] = {}
        self._texts: dict[Session, Allocation] = {}
        self._playing: dict[str, set[Session]] = {}

    def observe(self, observer: Observer) -> None:
        """Call `observer` at each milestone of each client."""
        self._observers.append(observer)

    def report(self, milestone: Milestone, session: Session, detail: str = "") -> None:
        """Tell all observers of a milestone."""
        session.served |= milestone is Milestone.SERVED
        for observer in self._observers:
            observer(milestone, session, detail)

    def admit(self, session: Session) -> None:
        """Decide whether a client may publish or play, here or at another node.

        Raises `NotAllowed` or `TooMany`, with the reason for the client.
        """
        self._quotas.join(session.address)
        self.check(session)

    def check(self, session: Session) -> None:
        """Like `admit`, but `limits.joins` does not count it: for a question about a stream, and after a wait."""
        if session.own:
            return
        now = monotonic()
        self.check_bans(session.stream, session.address)
        session.user = self._rules.admit(_visitor(session), time())
        if session.continuing and (id := self._rules.session_in(session.token, session.since)):
            session.id, session.ticketed = id, True
        if session.continuing and any(self._kicked.get(name, now) > now for name in (session.id, session.request.sid)):
            raise NotAllowed("an operator has disconnected this player")

    def check_bans(self, stream: str, address: str) -> None:
        """Raise `NotAllowed` if an operator has banned this client, or all clients of this stream."""
        if self.is_banned(stream, address):
            raise NotAllowed("an operator has banned this client for a while")

    def is_banned(self, stream: str, address: str) -> bool:
        """Whether a ban applies to a client. As for limits, all addresses in one /64 of IPv6 count as one."""
        if not self._bans:
            return False
        keys = (stream, subscriber(address)), (stream, ""), ("", subscriber(address))
        return any(self._bans[key].until > monotonic() for key in keys if key in self._bans)

    def is_open(self, stream: str) -> bool:
        """Whether every client may play a stream, so that caches may share its playlists."""
        return self._rules.is_open(stream)

    def count_join(self, address: str) -> None:
        """Count a request that makes this node ask others. Raises `TooMany` above `limits.joins`."""
        self._quotas.join(address)

    def ticket(self, session: Session) -> str:
        """A token with which an admitted client can continue at any node; "" if it needs none."""
        ticket = self._rules.ticket(_visitor(session), session.id, session.since)
        session.ticketed = ticket != session.token
        return ticket

    def open(self, session: Session) -> None:
        """Open the session of an admitted client that this node serves. Raises `TooMany` or `NoRoom`."""
        if before := self._open.get(session.id):
            self.end(before)  # an HLS player from another node may send two requests at once
        self._check_room(session)
        self._quotas.take(QUOTAS[session.action], session.address)
        session.opened_at, session.owner = monotonic(), self._quotas.owner(session.address)
        session.rated = session.opened_at, 0
        self._open[session.id] = session
        self._count_text(session)
        if session.action is Action.PLAY:
            self._playing.setdefault(session.stream, set()).add(session)
        self._tell()

    def _count_text(self, session: Session) -> None:
        """Count the memory for a session whose client has said much, as it may outlast its request."""
        if (more := sum(len(it) for it in session.greeting if isinstance(it, str)) - USUAL_TEXT) > 0:
            allocation = self._quotas.memory.open(lambda why: session.close(why), owner=subscriber(session.address))
            self._texts[session] = allocation
            allocation.resize(TEXT_BYTES * more)

    def _check_room(self, session: Session) -> None:
        """Raise `NoRoom` if a stream has as many players as `stream.patterns` allows at this node."""
        most = self._rules.policy(session.stream).players
        if most and not session.own and session.action is Action.PLAY and self.players(session.stream) >= most:
            self._quotas.hits["stream_players"] += 1
            raise NoRoom(f"{session.stream} has {most} players at this node, and stream.patterns allows no more")

    @contextmanager
    def opening(self, session: Session) -> Iterator[None]:
        """Open a session while the block begins to serve the client; end it if the block fails."""
        self.open(session)
        try:
            yield
        except BaseException:
            self.end(session)
            raise

    def end(self, session: Session, reason: str = "the request ended") -> None:
        """End a session, and log it if the client was served. May be called repeatedly."""
        if self._open.get(session.id) is session:
            del self._open[session.id]
            if allocation := self._texts.pop(session, None):
                allocation.release()
            self._quotas.give_back(QUOTAS[session.action], session.address)
            if session.served:
                _log(session, reason)
            self.report(Milestone.ENDED, session, reason)
            if session.on_end:
                session.on_end(session)
        if playing := self._playing.get(session.stream):
            playing.discard(session)
            if not playing:
                del self._playing[session.stream]
        self._tell()

    def __iter__(self) -> Iterator[Session]:
        return iter(list(self._open.values()))

    def get(self, id: str) -> Session | None:
        """The session with this id; None if this node has none."""
        return self._open.get(id)

    def fitting(self, id: str = "", stream: str = "", address: str = "") -> list[Session]:
        """The sessions with this id, stream and address; "" matches all."""
        return [
            it
            for it in self._open.values()
            if it.id == (id or it.id) and it.stream == (stream or it.stream) and it.address == (address or it.address)
        ]

    def kick(self, selection: Selection) -> None:
        """Disconnect the selected clients, and ban them if the selection has a time for that."""
        now = monotonic()
        self._kicked = {name: until for name, until in self._kicked.items() if until > now}
        if selection.ban_s:
            self._bans = {key: ban for key, ban in self._bans.items() if ban.until > now}
            ban = Ban(selection.stream, selection.address, now + selection.ban_s)
            self._bans[ban.stream, subscriber(ban.address)] = ban
        banned = [it for it in self if selection.ban_s and self.is_banned(it.stream, it.address)]
        for session in dict.fromkeys([*self.fitting(selection.id, selection.stream, selection.address), *banned]):
            self._kicked[session.id] = now + KICKED_S
            if session.continuing and session.request.sid:
                self._kicked[session.request.sid] = now + KICKED_S
            session.close("disconnected by an operator")

    @property
    def bans(self) -> list[Selection]:
        """The bans that are in force, each with the rest of its time."""
        now = monotonic()
        return [
            Selection("", it.stream, it.address, ceil(it.until - now)) for it in self._bans.values() if it.until > now
        ]

    def players(self, stream: str = "") -> int:
        """Number of players of this stream, or of all streams."""
        return len(self._playing.get(stream, ())) if stream else sum(map(len, self._playing.values()))

    def close(self, reason: str) -> None:
        """Disconnect all clients."""
        for session in self:
            session.close(reason)

    def metrics(self) -> Iterator[Metric]:
        yield gauge("mesh_players", "Players that this node serves.", self.players())

    async def run(self) -> None:
        """Check all sessions regularly until cancelled."""
        await every(SWEEP_S, lambda: self.look(monotonic()))

    def look(self, now: float) -> None:
        """End expired sessions, and check the publishers."""
        for session in [it for it in self if it.expires_at <= now or it.request.action is Action.PUBLISH]:
            with contained():
                if session.expires_at <= now:
                    self.end(session, "the client sent no more requests")
                else:
                    self._look_at(session, now)

    def _look_at(self, publisher: Session, now: float) -> None:
        """Disconnect a publisher that sends no frame, or more than it may."""
        sent, (then, before) = max(publisher.bytes, publisher.received()), publisher.rated
        own = self._rules.policy(publisher.stream).publisher_rate
        most, key = (
            (self._quotas.config.publisher_rate, "limits.publisher_rate") if own is None else (own, "stream.patterns")
        )
        if not publisher.bytes and now >= publisher.opened_at + SILENT_S:
            self._quotas.hits["silent"] += 1
            publisher.close(f"sent no frame within {SILENT_S:g} s")
        elif now >= then + RATE_S:
            publisher.rated = now, sent
            if most and (sent - before) * 8 > most * (now - then):
                self._quotas.hits["publisher_rate"] += 1
                publisher.close(f"sends more than the {most / 1e6:g} Mb/s that {key} allows")


def _log(session: Session, reason: str) -> None:
    """Write the line about a session that has ended; as JSON, it has each value in a field."""
    fields = {
        "address": session.address,
        "action": session.action,
        "stream": session.stream,
        "protocol": session.protocol,
        "seconds": round(session.seconds, 1),
        "bytes": session.bytes,
    }
    logger.info("%s %sed %s as %s for %s s, %d bytes: %s", *fields.values(), reason, extra={"fields": fields})


def _visitor(session: Session) -> Visitor:
    return Visitor(session.action, session.stream, session.address, session.token, session.doubt, session.continuing)
