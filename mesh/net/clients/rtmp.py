"""RTMP connections: pass received bytes to an RTMP session, publishers to the streams, and players to the fan-out."""

import asyncio
import logging
from collections.abc import Callable, Coroutine
from functools import partial
from itertools import groupby
from random import SystemRandom
from typing import Any, TypeVar, cast

from mesh.access.greeting import Greeting
from mesh.balance.request import Action
from mesh.config.worker import OWN
from mesh.control.url import ClientPath, node_url
from mesh.errors import NoRoom, ProtocolError, StreamError, StreamNotFound, StreamTaken
from mesh.formats.rtmp import RTMP
from mesh.net.clients.connection import Connection, Connections, PortProtocol
from mesh.net.clients.listeners import answers
from mesh.net.clients.query import request_of, variant, wait_s
from mesh.net.clients.reader import UNWATCHED, SocketReader
from mesh.net.descriptor import check
from mesh.net.live.cursor import Cursor
from mesh.net.live.ingest import Ingest
from mesh.net.live.streams import Streams
from mesh.net.loop import Spawn, Tasks
from mesh.net.service import Check, Service
from mesh.net.sessions.fanout import MAX_CONTROL, Fanout
from mesh.net.sessions.session import Session
from mesh.rtmp.event import Event, Paused, PlayEnded, PlayRequested, PublishEnded, PublishRequested
from mesh.rtmp.message import Message
from mesh.rtmp.session import Connect, ServerSession
from mesh.rtmp.url import login_of
from mesh.stream.catalog import checked_key

logger = logging.getLogger("mesh.rtmp")

Requested = TypeVar("Requested", PublishRequested, PlayRequested)

CONNECT_S = 10.0
"""Seconds in which a new client must send `connect`."""
IDLE_S = 300.0
"""Seconds that a connected client may neither publish nor play: some encoders have separate buttons for this."""
EVENT_BYTES = 200
"""The memory for an event that waits for a decision, besides its payload."""
HELLO = b"\x03" + bytes(1536)
"""The first two parts of a handshake, which a server answers."""
CODES = {
    (Action.PLAY, StreamNotFound): "NetStream.Play.StreamNotFound",
    (Action.PUBLISH, StreamTaken): "NetStream.Publish.BadName",
    (Action.PLAY, NoRoom): "NetConnection.Connect.Rejected",
}
FAILED = {Action.PLAY: "NetStream.Play.Failed", Action.PUBLISH: "NetStream.Publish.Denied"}
"""The codes for all other reasons. OBS logs the description of few codes; these and `BadName` are among them."""


class RtmpServer(Service):
    """Serves RTMP clients."""

    def __init__(self, connections: Connections, streams: Streams, fanout: Fanout, socket_reader: SocketReader) -> None:
        self.streams = streams
        self.quotas = connections.quotas
        self.fanout = fanout
        self.readers = {True: socket_reader, False: SocketReader(fanout, UNWATCHED)}
        """The reader for a publisher, by `Publication.watched`."""
        self.clients: set[RtmpClient] = set()
        self._connections = connections
        self._random = SystemRandom()
        self._tasks = Tasks()

    def checks(self) -> list[Check]:
        sockets = self._connections.listeners.sockets
        # At a port that workers share, another one could answer.
        return [] if OWN in sockets else [Check(answers("rtmp.listen", sockets["rtmp"], HELLO))]

    async def start(self) -> None:
        await self.readers[False].start()
        await self._connections.serve(PortProtocol(self._client), "rtmp", "rtmps")

    async def stop(self) -> None:
        """Close all connections."""
        for client in list(self.clients):
            client.close("the node is stopping")
        await self._tasks.close()
        await self.readers[False].stop()

    def _client(self) -> "RtmpClient":
        return RtmpClient(self, ServerSession(self._random), self._tasks.spawn)


class RtmpClient(asyncio.Protocol):
    """One RTMP client."""

    def __init__(self, server: RtmpServer, protocol: ServerSession, spawn: Spawn) -> None:
        self.decision: asyncio.Task[None] | None = None
        """The task that decides about a request to publish or play."""
        self._streams = server.streams
        self._quotas = server.quotas
        self._fanout = server.fanout
        self._readers = server.readers
        self._reader: SocketReader | None = None
        self._clients = server.clients
        self._protocol = protocol
        self._spawn = spawn
        self._transport: Connection
        self._timers: list[asyncio.TimerHandle] = []
        """Timers that close the connection if the client neither publishes nor plays."""
        self._events: list[Any] = []
        self._flushed = asyncio.Event()
        self._flushed.set()
        self._ingest: Ingest | None = None
        self._cursor: Cursor | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport = cast(Connection, transport)
        self._fd: int = transport.get_extra_info("socket").fileno()
        self._address, self._name = transport.peer.host, str(transport.peer)
        self._allocation = self._quotas.memory.open(transport.drop, self._quotas.config.message_s, transport.owner)
        self._clients.add(self)
        self._await_request()
        self._timers.append(asyncio.get_running_loop().call_later(CONNECT_S, self._expect_connect))

    def connection_lost(self, error: Exception | None) -> None:
        self._stop_waiting()
        self._cancel_decision()
        self._clients.discard(self)
        self._allocation.release()
        self._flushed.set()
        self._leave(f"{error}" if error else "the client left")

    def pause_writing(self) -> None:
        self._flushed.clear()

    def resume_writing(self) -> None:
        self._flushed.set()

    def receive(self, data: memoryview) -> None:
        """Handle bytes from the socket reader, which must pass the connection like all others."""
        self._transport.data_received(data)

    def data_received(self, data: bytes | memoryview) -> None:
        try:
            self._events += self._protocol.receive_data(data)
            self._handle_events()
        except ProtocolError as error:
            self.close(f"{error}", logging.WARNING)
        except Exception:
            logger.exception("cannot handle the data of %s", self._name)
            self.close("this node failed")
        else:
            waiting = sum([EVENT_BYTES + len(getattr(it, "payload", b"")) for it in self._events])
            self._allocation.resize(self._protocol.partial + waiting)
            self._send()

    def close(self, reason: str, level: int = logging.INFO) -> None:
        """Close the connection after sending what is left."""
        if self._transport.is_closing():
            return
        logger.log(level, "%s closed: %s", self._name, reason)
        self._send()
        self._leave(reason)
        self._transport.close()

    def _send(self) -> None:
        data = self._protocol.data_to_send()
        if not data or self._transport.is_closing():
            return
        if self._cursor and self._cursor.player:
            self._fanout.control(self._cursor.player, data)
        else:
            self._transport.write(data)
            if (unread := self._transport.get_write_buffer_size()) > MAX_CONTROL:
                logger.warning("%s closed: left %d bytes of answers unread", self._name, unread)
                self._transport.abort()

    def _handle_events(self) -> None:
        """Handle events up to the first one that needs a decision; the others wait for it."""
        events, self._events = self._events, []
        for kind, alike in groupby(events, type):
            if kind is Message and self._ingest and not self.decision:
                if (reader := self._readers[self._ingest.publication.watched]) is not self._reader:
                    self._read_with(reader)
                self._ingest.write_tags([(it.kind, it.timestamp, it.payload) for it in alike])
            else:
                for event in alike:
                    self._handle(event)

    def _handle(self, event: Event) -> None:
        if isinstance(event, PlayEnded) and not self._events:
            self._cancel_decision()
        if self.decision:
            # Only reading shows that a waiting player has left, but its commands must not pile up.
            self._transport.pause_reading()
            self._events.append(event)
        elif isinstance(event, PublishRequested):
            self._transport.pause_reading()
            self._decide(self._publish, event)
        elif isinstance(event, PlayRequested):
            self._decide(self._play, event)
        elif isinstance(event, Paused) and self._cursor and self._cursor.player:
            self._fanout.pause(self._cursor.player, event.paused)
        elif isinstance(event, PublishEnded | PlayEnded):
            self._leave(event.reason, ended=True)
            self._transport.resume_reading()
            self._await_request()

    def _read_with(self, reader: SocketReader | None) -> None:
        if self._reader:
            self._reader.remove(self._fd)
        self._reader = reader
        if reader:
            reader.add(self._fd, self)

    def _await_request(self) -> None:
        reason = f"neither published nor played for {IDLE_S:g} s"
        self._timers.append(asyncio.get_running_loop().call_later(IDLE_S, self.close, reason))

    def _expect_connect(self) -> None:
        if not self._protocol.connected:
            self.close(f"did not connect within {CONNECT_S:g} s")

    def _stop_waiting(self) -> None:
        while self._timers:
            self._timers.pop().cancel()

    def _decide(self, decide: Callable[[Requested], Coroutine[Any, Any, None]], event: Requested) -> None:
        self._stop_waiting()
        self.decision = self._spawn(self._decided(decide, event))

    def _cancel_decision(self) -> None:
        if self.decision:
            self.decision.cancel()
            self.decision = None

    async def _decided(self, decide: Callable[[Requested], Coroutine[Any, Any, None]], event: Requested) -> None:
        try:
            await decide(event)
        except StreamError as error:
            self.close(f"refused: {error}")
        except Exception:
            logger.exception("cannot answer %s", self._name)
            self.close("this node failed")
        self.decision = None
        if self._transport.is_closing():
            self._leave("the client left")
        else:
            if not self._ingest:
                self._transport.resume_reading()
            self.data_received(b"")

    def _asked(self, event: Requested, action: Action) -> Session:
        check(self._fd)
        key, zone = checked_key(event.app, event.name), self._streams.balance.zone_of(self._address)
        greeting = _greeting(self._protocol.connect, event)
        return Session(request_of(key, action, "rtmp", greeting.parameters, zone), self._address, greeting, self.close)

    async def _publish(self, event: PublishRequested) -> None:
        try:
            session = self._asked(event, Action.PUBLISH)
            self._ingest = ingest = await self._streams.publishing(session)
        except StreamError as error:
            self._protocol.reject(_code(Action.PUBLISH, error), str(error))
            raise
        ingest.publication.reconnect = partial(self._reconnect, session)
        self._transport.publish(session)
        self._read_with(self._readers[ingest.publication.watched])
        self._protocol.accept_publish()
        self._send()

    def _reconnect(self, session: Session) -> bool:
        """Ask the publisher to reconnect to another node; return False if it does not support that."""
        tables = self._streams.tables
        node = self._streams.balance.successor(session.stream, session.request.zone)
        way = ClientPath(self._protocol.asked_host, secure=bool(self._transport.get_extra_info("sslcontext")))
        origin = node_url(tables.members[node], "rtmp", tables, way) if node else ""
        if way.secure and not origin.startswith("rtmps:"):
            origin = ""  # the publisher would send its token without encryption
        asked = self._protocol.request_reconnect(origin, "the node is draining")
        self._send()
        return asked

    async def _play(self, event: PlayRequested) -> None:
        try:
            session = self._asked(event, Action.PLAY)
            query = session.greeting.parameters
            self._cursor = cursor = await self._streams.reading(session, wait_s(query))
        except StreamError as error:
            self._protocol.reject(_code(Action.PLAY, error), str(error))
            raise
        self._transport.pause_reading()  # answers would fill the transport's buffer again
        self._protocol.accept_play()
        self._send()
        await self._flushed.wait()  # the fan-out must not write before that
        if self._transport.is_closing():
            return
        muxed = cursor.stream.muxed(RTMP.complete if self._protocol.takes_all_tracks else variant(RTMP, query))
        cursor.serve(*self._transport.take(), muxed, self.close, self._ending)

    def _ending(self) -> bytes:
        self._protocol.end_play("the stream has ended at this node")
        return self._protocol.data_to_send()

    def _leave(self, reason: str, ended: bool = False) -> None:
        """End publishing and playing. A publisher has either `ended` its stream, or lost its connection."""
        if ingest := self._ingest:
            self._ingest, self._transport.publishes = None, False
            self._read_with(None)
            ingest.close(reason, ended)
        if cursor := self._cursor:
            self._cursor = None
            cursor.close(reason)


def _greeting(connect: Connect, event: Requested) -> Greeting:
    said = Greeting(event.query, connect.tc_url, "", *login_of(connect.tc_url), connect.flash_ver, connect.page_url)
    if isinstance(event, PublishRequested):
        return said._replace(swf=connect.swf_url, type=event.type)
    return said._replace(swf=connect.swf_url, playback=(event.start, event.duration, event.reset))


def _code(action: Action, error: StreamError) -> str:
    return CODES.get((action, type(error)), FAILED[action])
