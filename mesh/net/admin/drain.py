"""Drain: moves all clients of a node to other nodes, with the shortest possible interruption.

First, streams with a standby on another node are handed over to it, and nodes that fetch from this one find other
upstreams. Then players that can be redirected leave at the next keyframe, with the URL of another node. RTMP players
cannot be redirected, and are disconnected at the keyframe after that. Publishers leave last, and are asked to reconnect
if they support that. By then other nodes have all of their frames, and the stream continues where they reconnect.

All of this has one time limit, and no step takes more than a third of it. Streams may have no keyframes, and players
may read slowly, but publishers still get their time.
"""

import asyncio
import logging
from collections.abc import Callable, Collection
from contextlib import suppress
from math import inf
from time import monotonic

from mesh.balance.request import Action
from mesh.config.section import NodeConfig
from mesh.control.command import Verb
from mesh.control.drain import TIED_AGENTS, AskForecast, Forecast, strands, successors
from mesh.control.url import ClientPath
from mesh.errors import StreamNotFound
from mesh.formats import FORMATS
from mesh.formats.format import Muxer
from mesh.formats.hls import HLS
from mesh.gossip.member import LeadState
from mesh.net import loop
from mesh.net.admin.commands import Commands
from mesh.net.live.stream import Stream
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.sessions.session import Sessions
from mesh.net.until import Watched, until

logger = logging.getLogger("mesh.drain")

LOOK_S = 0.5
"""Seconds between two checks whether a stream is silent, or a step's time is over."""
MOVE_S = 1.0
"""Seconds in which other nodes must find another upstream."""
RECONNECT_S = 3.0
"""Seconds in which publishers that can reconnect must send a keyframe to another node."""
FLUSH_S = 0.5
"""Seconds in which other nodes must receive the last frames of a publisher that is disconnected."""
ARRIVAL_S = 0.2
"""Seconds for the last frames to arrive. The message that ends a link uses another connection, and may be faster."""


class Drain:
    """Drains this node."""

    def __init__(
        self,
        config: NodeConfig,
        gossip: Gossip,
        streams: Streams,
        relay: Relay,
        sessions: Sessions,
        commands: Commands,
        leaving: asyncio.Event,
        ways: Collection[ClientPath],
    ) -> None:
        """`leaving` is set when the node is about to stop.

        `ways` are those by which players have come to this node; the caller adds to them.
        """
        self.ordered: bool | None = None
        """Whether an operator wants this node drained; None if no operator has said so since its start."""
        self._tasks = loop.Tasks()
        self._running: asyncio.Task[None] | None = None
        self._limit_s = config.drain_s
        self._over_at = inf
        """When the present step must end."""
        self._gossip = gossip
        self._streams = streams
        self._relay = relay
        self._sessions = sessions
        self._commands = commands
        self._leaving = leaving
        self._ways = ways
        gossip.questions.answer(AskForecast, self._forecast)
        commands.on(Verb.DRAIN, self._drain)
        commands.on(Verb.UNDRAIN, self._undrain)

    def start(self) -> asyncio.Task[None]:
        """Start to drain, unless that runs already; the task ends when no client is left."""
        if self._running is None:
            self._gossip.drain(True)
            self._running = self._tasks.spawn(self._run())
        return self._running

    def order(self) -> None:
        """Start to drain, on an operator's command."""
        self.ordered = True
        self.start()

    async def _drain(self, _: str) -> None:
        self.order()

    async def _forecast(self, node: str, asked: AskForecast) -> Forecast:
        tables, ways = self._gossip.tables, [*self._ways]
        if public := tables.members[tables.me].metadata.public:  # players will come there
            ways.append(ClientPath(secure=public.startswith("https:"), direct=False))
        formats = [FORMATS.get(it.protocol) for it in self._sessions if it.action is Action.PLAY]
        # The watch page, which plays MP4 over WebSocket, finds another node by itself.
        players = sum(isinstance(it, Muxer) and not it.names_successor and it.scheme != "ws" for it in formats)
        publishers = sum(it.action is Action.PUBLISH for it in self._sessions)
        hls = [it.greeting for it in self._sessions if it.protocol == HLS.name]
        tied = any(it.agent.startswith(TIED_AGENTS) and not it.proxied for it in hls)
        return Forecast(not successors(tables), strands(tables, ways), players, publishers, tied)

    async def _undrain(self, _: str) -> None:
        if self._leaving.is_set():
            raise StreamNotFound("the node is stopping")
        self.ordered = False
        if self._running:
            await self.give_up()
            for stream in self._streams:
                stream.stay()
            self._gossip.drain(False)

    async def give_up(self) -> None:
        """Stop draining, and keep the clients that are left."""
        if self._running:
            self._running.cancel()
            await asyncio.wait([self._running])
            self._running = None

    async def _run(self) -> None:
        now, third_s = monotonic(), self._limit_s / 3
        self._over_at = now + self._limit_s - min(RECONNECT_S + FLUSH_S, third_s)
        with suppress(TimeoutError):
            async with asyncio.timeout(third_s):
                await loop.together(*[self._hand_over(stream) for stream in self._streams])
        moving = [stream for stream in self._streams if not stream.publication]
        await self._until(lambda: not any(self._relay.followers(stream.key) for stream in moving), MOVE_S)
        await self._dismiss_players(directed=True)
        await self._dismiss_players(directed=False)
        await self._until(lambda: not self._sessions.players())
        self._over_at = now + self._limit_s
        asked = [stream for stream in self._streams if stream.reconnect()]
        await self._until(lambda: not any(stream.published for stream in asked), min(RECONNECT_S, 0.9 * third_s))
        for stream in self._streams:
            stream.send_off("the node is draining")
        await self._until(self._fed, FLUSH_S)
        await self._until(lambda: not any(self._relay.followers(stream.key) for stream in self._streams), ARRIVAL_S)
        await self._until(lambda: not self._sessions.players())
        self._sessions.close("the node is draining")
        logger.info("all clients have left")

    async def _hand_over(self, stream: Stream) -> None:
        """Make a standby on another node lead a stream that this node leads."""
        if not stream.publication:
            return
        for node in self._standbys(stream.key):
            result = await self._commands.send(node, Verb.SWITCH, stream.key)
            logger.info("%s: %s", stream.key, result.problem or f"{self._gossip.tables.display_name(node)} takes over")
            if not result.problem:
                await self._until(lambda: not stream.publication, MOVE_S, stream.log)
                return

    def _standbys(self, key: str) -> list[str]:
        """The ids of nodes with a standby, first those that would lose no frame."""
        me = self._gossip.id
        leads = [lead for lead in self._gossip.tables.leads(key) if lead.state == LeadState.STANDBY and lead.node != me]
        return [lead.node for lead in sorted(leads, key=lambda lead: lead.supersedes != me)]

    async def _dismiss_players(self, *, directed: bool) -> None:
        """Disconnect all players (`directed`: those that can be redirected) at a keyframe, or when time is up."""
        until = min(monotonic() + self._limit_s / 3, self._over_at)

        def dismissed() -> bool:
            at_once = monotonic() >= until
            return all([stream.dismiss_players(directed=directed, at_once=at_once) for stream in self._streams])

        await self._until(dismissed)

    def _fed(self) -> bool:
        """Whether all nodes that fetch from this one have received everything."""
        return not any(link.lag_ms for link in self._relay.links if link.direction == "out")

    async def _until(self, done: Callable[[], bool], patience_s: float = inf, *watched: Watched) -> None:
        """Wait until `done`, for `patience_s` at most; changes of clients, followers and `watched` wake this up."""
        over_at = min(monotonic() + patience_s, self._over_at)
        watched = self._sessions, self._relay, *watched
        while not await until(done, min(over_at - monotonic(), LOOK_S), *watched) and monotonic() < over_at:
            pass
