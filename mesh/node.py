"""Node: builds the parts, joins them, starts and stops them in order."""

import asyncio
import logging
import socket
from collections.abc import Callable, Iterable
from contextlib import AsyncExitStack
from dataclasses import replace
from time import monotonic, time
from typing import Any, Protocol

import zmq
from aiohttp import web

from mesh.access.command import Signer
from mesh.access.rules import Rules, Visitor
from mesh.access.token import host_key
from mesh.balance.request import Action
from mesh.config import Address, Config, TlsConfig, changes, read_secrets
from mesh.config.worker import OWN
from mesh.control.url import ClientPath, node_url
from mesh.errors import IdentityTaken, NotAllowed
from mesh.gossip.bucket import TokenBucket
from mesh.gossip.event import Event, MemberChanged, Superseded
from mesh.gossip.member import Member, Status
from mesh.net import loop
from mesh.net.addresses import in_container, lan_of, own_names, private_to
from mesh.net.admin.api import Api
from mesh.net.admin.archive import Archive
from mesh.net.admin.auth import AdminToken, ApiAuth
from mesh.net.admin.commands import Commands
from mesh.net.admin.doctor import Doctor
from mesh.net.admin.drain import Drain
from mesh.net.admin.events import Events
from mesh.net.admin.health import HTTP, RTMP, Check, Health, answers, disk, entries, passes
from mesh.net.admin.holdings import HoldingsQuery
from mesh.net.admin.jwks import JwksLoader
from mesh.net.admin.load import Counts, LoadMeter
from mesh.net.admin.metrics import Metrics
from mesh.net.admin.mirror import Mirror
from mesh.net.admin.persisted import HostCommands, PersistedCommands
from mesh.net.admin.replicator import Replicator
from mesh.net.admin.scrape import WorkerMetrics
from mesh.net.admin.sessions import SessionsApi
from mesh.net.admin.tokens import Tokens
from mesh.net.admin.traffic import TrafficMeter
from mesh.net.clients.connection import Connections, Port
from mesh.net.clients.hls.packager import Packager
from mesh.net.clients.hls.routes import HlsRoutes
from mesh.net.clients.http import MediaRoutes, runner
from mesh.net.clients.http_server import refusal
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.clients.pages import Pages
from mesh.net.clients.reader import SocketReader
from mesh.net.clients.rtmp import RtmpServer
from mesh.net.clients.snapshots import Snapshots
from mesh.net.clients.tls import SecurePorts
from mesh.net.clients.watch import WatchRoute
from mesh.net.descriptor import raise_limit, shortage
from mesh.net.listen import listen, port_of
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.peers.sockets import end
from mesh.net.peers.state import NodeState
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.hooks import Hooks
from mesh.net.sessions.quota import Quotas
from mesh.net.sessions.session import Sessions
from mesh.net.until import until
from mesh.stream.catalog import Catalog

logger = logging.getLogger("mesh.node")

FLUSH_S = 1.0
"""Seconds for which a stopping node waits until its players have received the rest of their streams."""
NEWS = 0.5, 100
"""How many changes of other nodes are logged per second, and at once. The rest is logged at the level "debug"."""


class Routed(Protocol):
    """A part that answers HTTP requests."""

    def routes(self) -> Iterable[web.RouteDef]:
        """Its routes."""


class Node:
    """One node of the mesh, with all its parts."""

    def __init__(self, config: Config) -> None:
        self.config = config
        self._leaving = asyncio.Event()
        self._stopping = asyncio.Event()
        self._host_token = config.worker.token if config.worker else ""
        """The admin token that all workers of a host have; "" without workers."""
        self._original = ""
        """The address of another node with the same identity: this one has a copy of its state directory."""
        self._news = TokenBucket(*NEWS, 0.0)
        self._tasks = loop.Tasks()

    def drain(self) -> None:
        """Accept no new clients, and stop when all have left or after `node.drain_s`. A second call stops at once."""
        if self._leaving.is_set():
            self.stop()
        self._leaving.set()

    def stop(self) -> None:
        """Stop at once."""
        self._leaving.set()
        self._stopping.set()

    def adopt(self, config: Config) -> None:
        """Use those settings that can change while the node runs, and log which others need a restart."""
        old = self.config
        balance = replace(config.balance, geoip=old.balance.geoip)
        stream = replace(old.stream, patterns=config.stream.patterns)
        auth = replace(config.auth, admin=old.auth.admin, jwks=old.auth.jwks, private=old.auth.private)
        self.config = new = replace(old, log=config.log, balance=balance, stream=stream, auth=auth)
        self._rules.adopt(auth, stream.patterns)
        self.streams.balance.adopt(new.balance)
        self.relay.config = new
        self.replicator.adopt(new)
        applied, waiting = changes(old, new), changes(new, config)
        if applied or not waiting:
            logger.info("read the configuration again: %s changed", ", ".join(applied) or "nothing")
        if waiting:
            logger.warning("read the configuration again: %s changed, which takes a restart", ", ".join(waiting))

    async def run(self, on_ready: Callable[[], None]) -> None:
        """Run until `stop` or `drain`. Raises `ConfigError` if a setting cannot be applied, like a used port."""
        config = self.config
        raise_limit()
        async with AsyncExitStack() as opened:

            def listener(section: str) -> socket.socket:
                if config.worker:
                    return opened.enter_context(socket.socket(fileno=config.worker.sockets[section]))
                key, address = f"{section}.listen", getattr(config, section).listen
                return opened.enter_context(listen(key, address, config.may_move(key), config.limits.player_lag_s))

            rtmp, http = listener("rtmp"), listener("http")
            self._own_http = listener(OWN) if config.worker else http
            # A worker that starts again may read of a certificate for which its host has not opened any ports.
            secure = config.worker is None or "https" in config.worker.sockets
            self._secure = SecurePorts(config.tls if secure else TlsConfig(), listener)
            context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
            opened.callback(end, context)
            opened.push_async_callback(self._tasks.close)
            await self._enter_mesh(opened, context, port_of(rtmp), port_of(http))
            await self._run(rtmp, http, on_ready)
        if self._original:
            copy = self._state.directory
            remedy = f"remove {copy / 'key'} to start as a new node"
            raise IdentityTaken(f"node.data_dir: {copy} is a copy of that of the node at {self._original}: {remedy}")

    async def _enter_mesh(
        self, opened: AsyncExitStack, context: zmq.Context[zmq.Socket[bytes]], rtmp: int, http: int
    ) -> None:
        """Make the core parts, listen for other nodes, and begin to search for them.

        `opened` stops them after any error too: libzmq aborts the process if it ends while its sockets are in use.
        """
        self._secrets = read_secrets(self.config)
        self._state = NodeState.open(self.config)
        self.gossip = Gossip(self.config, self._state, context, rtmp, http, self._secure.url, self._secure.rtmps)
        opened.push_async_callback(self.gossip.stop)
        self._build(context)
        opened.push_async_callback(self.relay.stop)
        await self.relay.start(Address.parse(self.config.mesh.listen).host, self.gossip.metadata.media)
        self._socket_reader.start()
        opened.callback(self._socket_reader.stop)
        self.gossip.start()

    def _build(self, context: zmq.Context[zmq.Socket[bytes]]) -> None:
        """Make the core parts. Each uses only those above it."""
        config = self.config
        self.catalog = Catalog(config.cache)
        self.relay = Relay(context, self.gossip, config, self.catalog.get)
        private = private_to(config.auth.private, in_container())
        hooked = {action for action in Action if getattr(config.hooks, action)}
        self._rules = Rules(config.auth, config.stream.patterns, self._secrets, private, hooked, lan_of)
        hosts = *own_names(config), *self.gossip.metadata.addresses
        self._hooks = Hooks(config.hooks, self._state.name, hosts, self.gossip.questions)
        self.quotas = Quotas(config.limits, config.http.proxies)
        self._connections = Connections(self.quotas, self._tasks.spawn)
        self.sessions = Sessions(self._rules, self.quotas)
        self.fanout = Fanout(config.egress, config.limits.player_lag_s, self.quotas.memory)
        self.streams = Streams(config, self.gossip, self.relay, self.catalog, self.fanout, self.sessions, self._hooks)
        self.replicator = Replicator(config, self.gossip, self.streams)
        self._socket_reader = SocketReader(self.fanout, relaying=self.relay.has_followers)
        self._rtmp = RtmpServer(self.streams, self.quotas, self.fanout, self._socket_reader, self._tasks.spawn)
        self._health = Health()
        self._load = LoadMeter(self._counts, self._health, self.gossip.report, config.node.capacity)

    async def _run(self, rtmp: socket.socket, http: socket.socket, on_ready: Callable[[], None]) -> None:
        await self._serve(rtmp, http)
        try:
            health = self._health.run(*self._checks(rtmp))
            clients = self.fanout.sweep(), self.sessions.sweep(), self.quotas.memory.sweep()
            keys = JwksLoader(self.config.auth.jwks, self._rules)
            history = self._traffic, self._archive, self._mirror
            parts = self.streams, self.replicator, self._packager, self._snapshots, self._hooks, keys, *history
            for chore in (health, self._load.run(), *clients, *[part.run() for part in parts]):
                self._tasks.spawn(chore)
            on_ready()
            await self._leaving.wait()
            await self._send_away()
        finally:
            await self._stop()

    async def _serve(self, rtmp: socket.socket, http: socket.socket) -> None:
        """Answer at this node's own HTTP port at once, and at its other ports when it has joined the mesh."""
        config, certificate = self.config, self._secure.certificate
        names = own_names(config) | {*(certificate.names if certificate else ())}
        http_sessions = HttpSessions(config.http.proxies, names, config.node.worker_ports, self.gossip.tables)
        self._token = AdminToken(self._host_token)
        self._rules.host_keys = (host_key(self._token.text),)
        if self.config.worker is None:  # with workers, their parent process writes the token
            self._token.leave(self._state.directory, port_of(http))
        parts = (
            *self._build_admin(http_sessions),
            *self._build_media(http_sessions),
        )  # the routes of streams match all others too
        routes = [route for part in parts for route in part.routes()]
        guard = ApiAuth(self._rules, http_sessions, self._token, private_to(config.auth.private, False))
        self._http = runner(routes, self.quotas, guard.install)
        await self._http.setup()
        self._rtmp.start()
        serve = self._connections.serve
        await serve("http.listen", self._own_http, Port(self._http.protocol, refusal=refusal))
        self.gossip.watch(self._heard)
        await self.gossip.joined.wait()
        self.events.begin()
        if http is not self._own_http:
            await serve("http.listen", http, Port(self._http.protocol, refusal=refusal))
        await serve("rtmp.listen", rtmp, Port(self._rtmp.protocol))
        if certificate:
            await serve("rtmps.listen", self._secure.sockets["rtmps"], Port(self._rtmp.protocol, certificate))
            await serve("https.listen", self._secure.sockets["https"], Port(self._http.protocol, certificate))

    def _build_admin(self, http_sessions: HttpSessions) -> tuple[Routed, ...]:
        """Make the parts for operators and for other programs: the API, events, metrics and the Redis mirror."""
        gossip, tables, relay, sessions = self.gossip, self.gossip.tables, self.relay, self.sessions
        balance, fanout = self.streams.balance, self.fanout
        signer = Signer(self._secrets, self.config.auth.admin or self._host_token)
        self.events = events = Events(gossip, sessions, http_sessions)
        commands = Commands(gossip, signer, self.streams, self.replicator, events)
        self._drain = Drain(
            self.config.node.drain_s, gossip, self.streams, relay, sessions, commands, self._leaving, http_sessions.ways
        )
        gossip.watch(HostCommands(tables, commands, self._drain, sessions, self._tasks.spawn).heard)
        self._traffic = TrafficMeter(gossip, sessions, relay, balance.knows)
        self._archive = Archive(self._state.directory, traffic=self._traffic, events=events.log)
        standing = PersistedCommands(self._drain, self.replicator)
        self._mirror = Mirror(self.config, gossip, events, self.streams.holdings, standing, self._archive)
        metrics = Metrics(
            gossip, self.catalog, sessions, self.quotas, self._hooks, fanout, relay, self.streams, self._mirror,
            self._traffic, self._secure.certificate,
        )  # fmt: skip
        holdings, doctor = HoldingsQuery(gossip.questions, self.streams.holdings), Doctor(self.config.mesh, gossip)
        scrape = WorkerMetrics(tables, gossip.questions, metrics.text)
        api = Api(tables, holdings, doctor, balance, self._unready, scrape, http_sessions)
        clients, tokens = (
            SessionsApi(gossip, sessions, commands, events),
            Tokens(self._rules, tables, http_sessions, events),
        )
        watch = WatchRoute(self.streams, sessions, http_sessions, holdings.players, bool(self.config.hooks.play))
        return commands, clients, tokens, events, self._traffic, watch, api, Pages()

    def _build_media(self, http_sessions: HttpSessions) -> tuple[Routed, ...]:
        """Make the parts that serve streams over HTTP."""
        streams, sessions, fanout = self.streams, self.sessions, self.fanout
        self._packager = Packager(self.config.hls, self.catalog.budget, streams, self.gossip)
        playlists = HlsRoutes(streams, sessions, http_sessions, self._packager)
        self._snapshots = Snapshots(streams, http_sessions, self.gossip.questions, self.relay.upstreams)
        media = MediaRoutes(streams, self.quotas, fanout, self._socket_reader, http_sessions)
        return playlists, self._snapshots, media

    async def _send_away(self) -> None:
        """Drain this node, unless it must stop at once."""
        if not self._stopping.is_set():
            await self._unless_stopped(self._drain.start())

    async def _unless_stopped(self, work: asyncio.Task[Any]) -> None:
        """Wait for this task, but no longer than until `stop`."""
        stopping = self._tasks.spawn(self._stopping.wait())
        await asyncio.wait([work, stopping], return_when=asyncio.FIRST_COMPLETED)

    async def _stop(self) -> None:
        """End all streams and sessions, so that clients continue at other nodes."""
        await self._drain.give_up()
        self.gossip.drain(True)
        self.streams.close()
        patience_s = min(self.config.node.drain_s, FLUSH_S)
        await self._unless_stopped(
            self._tasks.spawn(until(lambda: not self.sessions.players(), patience_s, self.sessions))
        )
        self._connections.stop()
        await self._rtmp.stop()
        self.events.close()
        await self._http.cleanup()
        self._token.remove()
        self.sessions.close("the node is stopping")
        self._connections.abort()
        with loop.contained():
            await self._archive.save()

    def _counts(self) -> Counts:
        relay, received, players = self.relay, self.catalog.budget.taken, self.sessions.players()
        relays = sum(link.direction == "out" for link in relay.links)
        return Counts(players, len(self.streams), relays, received, self.fanout.sent + relay.sent, relay.brought)

    def _checks(self, rtmp: socket.socket) -> tuple[list[Check], list[Check]]:
        """The health checks, and those for resources without which the node cannot serve any client."""
        listeners = [answers("http.listen", self._own_http, HTTP)]
        if self.config.worker is None:  # at a shared port, another worker could answer
            listeners.append(answers("rtmp.listen", rtmp, RTMP))
        waiting = passes(lambda: self.fanout.full, self.config.egress.pass_max_ms)
        table = entries(self.gossip.membership.filled)
        return [disk(self._state.directory), table, *listeners], [shortage, waiting]

    def _unready(self) -> str:
        if self.gossip.tables.members[self.gossip.id].status is Status.DRAINING:
            return "draining"
        return "" if self.gossip.joined.is_set() else "joining"

    @property
    def greeting(self) -> str:
        """The URLs for publishing and watching, for the operator."""
        me = self.gossip.tables.members[self.gossip.id]
        host = next(iter(me.metadata.addresses), "127.0.0.1")
        rtmp, http = (
            node_url(me, scheme, self.gossip.tables, ClientPath(host, secure=True)) for scheme in ("rtmp", "http")
        )
        return (
            f"{self.gossip.tables.host_name(me.id)} is a node of {self.config.mesh.name!r}\n"
            f"  publish    {rtmp}/live/NAME  (OBS: server {rtmp}/live, stream key NAME){self._refusal(host)}\n"
            f"  watch      {http}/watch/live/NAME  (HLS: {http}/live/NAME.m3u8)\n"
            f"  dashboard  {http}/  (this node has met {self._met()})"
        )

    def _refusal(self, address: str) -> str:
        """A line that says why a publisher at this address, without a token, would be refused; "" if it would not."""
        try:
            self._rules.admit(Visitor("publish", "live/NAME", address), time())
        except NotAllowed as error:
            return f"\n             but {error}"
        return ""

    def _met(self) -> str:
        tables = self.gossip.tables
        names = {tables.host_name(m.id) for m in tables.listed() if m.status.living} - {tables.host_name(tables.me)}
        return ", ".join(sorted(names)) or "nobody yet"

    def _heard(self, event: Event) -> None:
        """Log changes of other nodes, and stop if another node has this one's identity."""
        if isinstance(event, Superseded):
            self._original = event.address
            self.stop()
        elif isinstance(event, MemberChanged) and event.id != self.gossip.id:
            before, member = event.old, event.new
            if member and member.status.living and not (before and before.status.living):
                self._compare_names(member)
            if member and member.status != Status.JOINING and (before is None or before.status != member.status):
                name = self.gossip.tables.display_name(event.id)
                level = logging.INFO if self._news.take(monotonic()) else logging.DEBUG
                logger.log(level, "%s is %s", f"{name} at {member.address}" if member.address else name, member.status)

    def _compare_names(self, member: Member) -> None:
        """Warn if another node has the same name as this one. The other one warns too."""
        tables, me = self.gossip.tables, self.gossip.metadata
        if member.name == me.name:
            here, there = map(tables.display_name, (me.id, member.id))
            says = "the node at %s is called %s too: for meshctl it is %s, and this one %s; node.name changes that"
            logger.warning(says, member.address, me.name, there, here)
