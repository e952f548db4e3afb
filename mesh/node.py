"""Node: makes all parts, and stops them in order."""

import asyncio
from asyncio import FIRST_COMPLETED
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Self

import zmq

from mesh.access.command import Signer
from mesh.access.rules import Rules
from mesh.config import Config, Settings, read_secrets
from mesh.errors import IdentityTaken
from mesh.gossip.event import Event, Superseded
from mesh.net.addresses import in_container, lan_of, own_names, private_to
from mesh.net.admin.api import Api
from mesh.net.admin.archive import Archive
from mesh.net.admin.auth import AdminToken, ApiAuth
from mesh.net.admin.commands import Commands
from mesh.net.admin.console import MemberLog, greeting
from mesh.net.admin.doctor import Doctor
from mesh.net.admin.drain import Drain
from mesh.net.admin.events import Events
from mesh.net.admin.health import Health
from mesh.net.admin.holdings import HoldingsQuery
from mesh.net.admin.jwks import JwksLoader
from mesh.net.admin.load import LoadMeter
from mesh.net.admin.metrics import Metrics
from mesh.net.admin.mirror import Mirror
from mesh.net.admin.persisted import PersistedCommands
from mesh.net.admin.replicator import Replicator
from mesh.net.admin.sessions import SessionsApi
from mesh.net.admin.tokens import Tokens
from mesh.net.admin.traffic import TrafficMeter
from mesh.net.clients.connection import Connections
from mesh.net.clients.hls.packager import Packager
from mesh.net.clients.hls.routes import HlsRoutes
from mesh.net.clients.http import MediaRoutes
from mesh.net.clients.http_server import HttpServer
from mesh.net.clients.http_sessions import HttpSessions
from mesh.net.clients.listeners import Listeners
from mesh.net.clients.pages import Pages
from mesh.net.clients.reader import SocketReader
from mesh.net.clients.rtmp import RtmpServer
from mesh.net.clients.snapshots import Snapshots
from mesh.net.clients.watch import WatchRoute
from mesh.net.descriptor import raise_limit
from mesh.net.live.streams import Streams
from mesh.net.loop import together
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.peers.sockets import end
from mesh.net.peers.state import NodeState
from mesh.net.service import Services
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.hooks import Hooks
from mesh.net.sessions.quota import Quotas
from mesh.net.sessions.session import Sessions
from mesh.net.until import until
from mesh.stream.catalog import Catalog

FLUSH_S = 1.0
"""Seconds for which a stopping node waits until its players have received the rest of their streams."""


class Node:
    """One node of the mesh: `async with Node.open(config) as node: await node.run(on_ready)`."""

    def __init__(self, config: Config, context: zmq.Context[zmq.Socket[bytes]], services: Services) -> None:
        """Make every part. Each uses only those above it, starts after them, and stops before them."""
        self.settings = settings = Settings(config)
        self._services, add = services, services.add
        self._leaving, self._stopping = asyncio.Event(), asyncio.Event()
        self._original = ""
        """The address of another node with the same identity: this one has a copy of its state directory."""

        # The mesh.
        self.listeners = listeners = add(Listeners(config))
        secrets, state = read_secrets(config), NodeState(config)
        self._directory = state.directory
        self.gossip = gossip = add(Gossip(config, state, context, listeners.ports, listeners.https))
        tables, questions = gossip.tables, gossip.questions
        gossip.watch(self._on_event)
        gossip.watch(MemberLog(tables).on_event)
        self.catalog = catalog = Catalog(config.cache)

        # Sessions and streams.
        self.rules = rules = Rules(settings, secrets, private_to(config.auth.private, in_container()), lan_of)
        add(JwksLoader(config.auth.jwks, rules))
        hooks = add(Hooks(config.hooks, state.name, (*own_names(config), *gossip.metadata.addresses), questions))
        self.quotas = quotas = add(Quotas(config.limits, config.http.proxies))
        self.sessions = sessions = add(Sessions(rules, quotas))
        self.fanout = fanout = add(Fanout(config.egress, config.limits.player_lag_s, quotas.memory))
        self.relay = relay = add(Relay(context, gossip, settings, catalog.get, fanout))
        self.streams = streams = add(Streams(settings, gossip, relay, catalog, fanout, sessions, hooks))
        self.replicator = replicator = add(Replicator(settings, gossip, streams))
        reader = add(SocketReader(fanout, relaying=relay.has_followers))
        self.connections = connections = add(Connections(listeners, quotas))

        # HTTP. The services after it start when the node has joined the mesh.
        names = own_names(config) | {*(listeners.certificate.names if listeners.certificate else ())}
        http_sessions = HttpSessions(config.http.proxies, names, config.node.worker_ports, tables)
        host_token = config.worker.token if config.worker else ""
        self.token = add(AdminToken(state.directory, listeners.ports["http"], given=host_token))
        auth = ApiAuth(rules, http_sessions, self.token, private_to(config.auth.private, False))
        self.http = add(HttpServer(connections, services.routes, auth.install, gossip.joined))

        # For operators and other programs.
        self.events = events = add(Events(gossip, sessions, http_sessions))
        commands = add(Commands(gossip, Signer(secrets, config.auth.admin or host_token), streams, replicator, events))
        self._drain = Drain(config.node, gossip, streams, relay, sessions, commands, self._leaving, http_sessions.ways)
        persisted = add(PersistedCommands(gossip, commands, self._drain, replicator, sessions))
        traffic = add(TrafficMeter(gossip, sessions, relay, streams.balance.knows))
        self.archive = archive = add(Archive(state.directory, traffic=traffic, events=events.log))
        self.mirror = add(Mirror(config, gossip, events, streams.holdings, persisted, archive))
        health = add(Health(services.checks, state.directory))
        add(LoadMeter(streams.counts, health, gossip.report, config.node.capacity))
        add(Metrics(tables, questions, services.metrics))
        holdings = HoldingsQuery(questions, streams.holdings)
        add(SessionsApi(gossip, sessions, commands, events))
        add(Tokens(rules, http_sessions, events))
        add(WatchRoute(streams, sessions, http_sessions, holdings.players, bool(config.hooks.play)))
        add(Api(tables, holdings, Doctor(config.mesh, gossip), streams.balance, gossip.unready, http_sessions))
        add(Pages())

        # For publishers and players.
        self.rtmp = add(RtmpServer(connections, streams, fanout, reader))
        self.packager = add(Packager(config.hls, catalog.budget, streams, gossip))
        add(HlsRoutes(streams, sessions, http_sessions, self.packager))
        add(Snapshots(streams, http_sessions, questions, relay.upstreams))
        add(MediaRoutes(streams, quotas, fanout, reader, http_sessions))

    @classmethod
    @asynccontextmanager
    async def open(cls, config: Config) -> AsyncIterator[Self]:
        """A node with open sockets, which stops with the block. Raises `ConfigError`, as for a port that is in use."""
        raise_limit()
        context, services = zmq.Context[zmq.Socket[bytes]](), Services()
        try:
            yield cls(config, context, services)
        finally:
            await services.stop()  # libzmq aborts the process if it ends while its sockets are in use
            end(context)

    async def run(self, on_ready: Callable[[str], None]) -> None:
        """Run until `stop` or `drain`. `on_ready` gets the greeting for the operator. Raises `ConfigError`."""
        config = self.settings.config
        await self._services.start()
        try:
            on_ready(greeting(config.mesh.name, self.gossip.tables, self.rules))
            await self._leaving.wait()
            if not self._stopping.is_set():
                await together(asyncio.wait([self._drain.start()]), self._stopping.wait(), until=FIRST_COMPLETED)
        finally:
            await self._drain.give_up()
            self.gossip.drain(True)
            self.streams.close()
            flushed = until(lambda: not self.sessions.players(), min(config.node.drain_s, FLUSH_S), self.sessions)
            await together(flushed, self._stopping.wait(), until=FIRST_COMPLETED)
            self.connections.close()
            self.sessions.close("the node is stopping")
        if self._original:
            copy, remedy = self._directory, f"remove {self._directory / 'key'} to start as a new node"
            raise IdentityTaken(f"node.data_dir: {copy} is a copy of that of the node at {self._original}: {remedy}")

    def drain(self) -> None:
        """Accept no new clients, and stop when all have left or after `node.drain_s`. A second call stops at once."""
        if self._leaving.is_set():
            self.stop()
        self._leaving.set()

    def stop(self) -> None:
        """Stop at once."""
        self._leaving.set()
        self._stopping.set()

    def _on_event(self, event: Event) -> None:
        if isinstance(event, Superseded):
            self._original = event.address
            self.stop()
