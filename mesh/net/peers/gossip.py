"""Gossip: connects the membership protocol to sockets, to discovery and to the node's state on disk."""

import asyncio
import secrets
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from random import Random
from typing import Any

import zmq

from mesh import __version__
from mesh.config import Address, Config, read_secrets
from mesh.control.cause import Cause
from mesh.errors import ConfigError
from mesh.gossip.event import (
    Event,
    Joined,
    LeadChanged,
    MemberChanged,
    ProbePort,
    Raised,
    Reconnect,
    Refused,
    ReplicaChanged,
    Subscribe,
    Superseded,
    Unsubscribe,
)
from mesh.gossip.member import Link, Load, NodeMetadata, Status
from mesh.gossip.membership import Membership
from mesh.gossip.message import PROTO, GossipMessage, Sender
from mesh.net import loop
from mesh.net.metrics import Metric, gauge
from mesh.net.peers.advertised import advertised, watch_addresses
from mesh.net.peers.discovery import Discovery
from mesh.net.peers.ports import free_ports
from mesh.net.peers.probe import refuses
from mesh.net.peers.questions import Questions
from mesh.net.peers.security import Options, Security
from mesh.net.peers.state import NodeState
from mesh.net.peers.transport import Transport
from mesh.net.service import Check, Service

TIDY_S = 10.0
"""Seconds between two checks for idle connections, and for new peers to save."""
WATCHED = MemberChanged | LeadChanged | ReplicaChanged | Reconnect | Superseded
"""The events that watchers get."""
MAX_ENTRIES_SHARE = 0.8
"""The share of its table of streams that a node may use; the rest is for streams that come before others notice."""
LINK_METRICS: tuple[tuple[str, str, Callable[[Link], float]], ...] = (
    ("rtt_seconds", "Round trip to a node.", lambda link: link.rtt_ms / 1000),
    ("jitter_seconds", "Average difference between successive round trips.", lambda link: link.jitter_ms / 1000),
    ("loss_ratio", "Share of a node's heartbeats that were late or lost.", lambda link: link.loss),
    ("media_bits_per_second", "Bit rate of the streams from a node.", lambda link: link.bps),
    ("clock_offset_seconds", "How far a node's clock seems to be ahead.", lambda link: link.offset_ms / 1000),
)


class Gossip(Service):
    """Connects this node to the mesh."""

    def __init__(
        self,
        config: Config,
        state: NodeState,
        context: zmq.Context[zmq.Socket[bytes]],
        ports: Mapping[str, int],
        https: str = "",
    ) -> None:
        """Open the sockets. Raises `ConfigError` if a port is taken.

        `ports` are this node's ports for clients, by name, and `https` is its URL with TLS.
        """
        self.id = state.id
        self.joined = asyncio.Event()
        """Set when this node has joined: its tables are complete, or no other node has answered."""
        self.security = Security(state, read_secrets(config), config.mesh.insecure)
        """Decides which nodes may connect, to all sockets of this ZeroMQ context."""
        self._config, self._state = config, state
        self._ports, self._https = ports, https
        self._tasks = loop.Tasks()
        me = Sender(self.id, secrets.token_hex(8))
        self._transport = Transport(
            context, self.security, me, self._receive, self._disconnected, self.dial, self._tasks.spawn
        )
        metadata = self._make_metadata(me.instance, *self._bind())
        self.membership = Membership(metadata, config.mesh.name, Random(), time.monotonic(), lambda: self._load)
        """The protocol; after publishing an entry there, call `flush`."""
        self.tables = self.membership.tables
        """The mesh as this node sees it."""
        self.report(Load(), {})
        self._alarm = loop.Alarm(self.membership, self.flush)
        self.questions = Questions(self.tables, self.send, self._tasks.spawn)
        """Sends questions to other nodes, and answers theirs."""
        self._callbacks = {**self.questions.handlers}
        self._transport.awaits = self.questions.awaits
        self._watchers: list[Callable[[Event], None]] = []
        self._flushing = False
        self._soon: asyncio.Handle | None = None
        self._acts: dict[type, Callable[[Any], object]] = {
            Joined: lambda event: self.joined.set(),
            Subscribe: lambda event: self._transport.subscribe(event.address),
            Unsubscribe: lambda event: self._transport.unsubscribe(event.address),
            ProbePort: lambda event: self._tasks.spawn(self._probe(event)),
            Reconnect: lambda event: self._transport.renew(event.addresses),
            Raised: lambda event: self._state.remember(incarnation=event.incarnation),
            Refused: self._refused,
        }

    @property
    def rejected(self) -> int:
        """Number of messages that were invalid or too many."""
        return self._transport.rejected.total()

    @property
    def metadata(self) -> NodeMetadata:
        """This node's identity and addresses, as others know them."""
        return self.tables.members[self.id].metadata

    def unready(self) -> str:
        """Why this node accepts no clients: "joining" or "draining"; "" if it does."""
        if self.tables.members[self.id].status is Status.DRAINING:
            return "draining"
        return "" if self.joined.is_set() else "joining"

    def checks(self) -> list[Check]:
        async def full() -> str:
            share = self.membership.filled()
            return f"the table of its streams is {share:.0%} full" if share > MAX_ENTRIES_SHARE else ""

        return [Check(full)]

    def metrics(self) -> Iterator[Metric]:
        tables, members, me = self.tables, self.tables.members, self.tables.members[self.id]
        statuses = Counter(str(member.status) for member in members.values())
        yield gauge("mesh_members", "Nodes, as this one sees them.", statuses, "status")
        links = {
            (tables.display_name(id), "" if me.is_beside(members[id]) else tables.host_name(id)): link
            for id, link in me.links.items()
            if members[id].status.living
        }
        for name, words, value in LINK_METRICS:
            yield gauge(f"mesh_link_{name}", words, {it: value(links[it]) for it in links}, "peer", "peer_host")

    async def start(self) -> None:
        """Begin to look for other nodes."""
        discovery = Discovery(self._config.mesh, self._state, self.tables, self.dial, self.membership.silent)
        for chore in discovery.run(), watch_addresses(self._config.mesh, self._moved), loop.every(TIDY_S, self._tidy):
            self._tasks.spawn(chore)
        self.flush()

    async def stop(self) -> None:
        """Say goodbye to all nodes, and close the sockets."""
        self.membership.leave(time.monotonic())
        self.flush()
        self._flushing = True  # send nothing more
        self._remember()
        self._alarm.cancel()
        self._transport.close()
        await self._tasks.close()
        self._state.close()

    def watch(self, callback: Callable[[Event], None]) -> None:
        """Call `callback` with each event of the membership that is among the `WATCHED`."""
        self._watchers.append(callback)

    def on(self, message_type: type, callback: Callable[[str, Any], None]) -> None:
        """Call `callback` with the sender's id and each message of this type."""
        self._callbacks[message_type] = callback

    def drain(self, on: bool) -> None:
        """Tell all nodes whether this one is draining."""
        self.membership.drain(on, time.monotonic())
        self.flush()

    def report(self, load: Load, bps: Mapping[str, int]) -> None:
        """Set what the next heartbeats report: the load, the bits per second from each peer, and the wall clock."""
        self._load = load
        self.membership.links.epoch_ms = 1000 * (time.time() - time.monotonic())
        self.membership.links.carry(bps)

    def send(self, peer: str, message: Any) -> bool:
        """Send a message to one node; return False if no route to it is known, and look for one."""
        if route := self.route(peer):
            return self._transport.send(route, message, time.monotonic())
        self.membership.need(peer, time.monotonic())
        self.flush()
        return False

    def route(self, peer: str) -> Address | None:
        """The address at which a living peer's control socket has answered; None if there is none."""
        return self.membership.route(peer)

    def media_endpoint(self, peer: str) -> str | None:
        """The address at which a peer receives media; None if it has not been reached."""
        route, member = self.route(peer), self.tables.members.get(peer)
        return f"tcp://{Address(route.host, member.metadata.media)}" if route and member else None

    def media_options(self, peer: str) -> Options:
        """The socket options for connections to that address; they change while the mesh changes its secret."""
        route = self.route(peer)
        return self._transport.dialling(route) if route else self.security.dialling()

    def rtt_s(self, peer: str) -> float:
        """The round-trip time to a peer in seconds; 0 until it is measured."""
        link = self.tables.members[self.id].links.get(peer)
        return link.rtt_ms / 1000 if link else 0.0

    def _bind(self) -> tuple[int, int, int]:
        """Bind the ports for control and gossip, and choose the one for media. Raises `ConfigError`."""
        host, _ = Address.parse(self._config.mesh.listen)
        with ExitStack() as undo:
            undo.callback(self._state.close)
            undo.callback(self._transport.close)
            control, gossip, media = free_ports(self._config)
            try:
                bound = self._transport.bind(host, control, gossip)
            except zmq.ZMQError as error:
                raise ConfigError(f"mesh.listen: cannot listen on ports {control} and {gossip}: {error}") from None
            undo.pop_all()
        return *bound, media

    def _make_metadata(self, instance: str, control: int, gossip: int, media: int) -> NodeMetadata:
        state, node, worker, ports = self._state, self._config.node, self._config.worker, self._ports
        return NodeMetadata(
            state.id, state.name, node.zone, instance, state.incarnation, advertised(self._config.mesh),
            control, gossip, media, ports["rtmp"], ports["http"], PROTO, node.public_url, self._https,
            *((worker.host, worker.own_http) if worker else ("", 0)), __version__, ports.get("rtmps", 0),
            node.worker_ports, tuple(ports.items()),
        )  # fmt: skip

    def _receive(self, message: Any, sender: Sender) -> None:
        """Pass a message to the membership, or to another part of the node if it comes from a member."""
        if isinstance(message, GossipMessage):
            self.membership.receive(message, sender, time.monotonic())
            self.flush()
        elif (callback := self._callbacks.get(type(message))) and self.membership.knows(sender):
            callback(sender.id, message)

    def _refused(self, refused: Refused) -> None:
        cause = Cause.MESH if refused.reason.startswith("this is mesh") else Cause.PROTOCOL
        self.security.problems.note(Address.parse(refused.address), cause, refused.reason)

    def _disconnected(self, address: Address) -> None:
        self.membership.disconnected(address, time.monotonic())
        self.flush()

    def flush(self) -> None:
        """Send all messages and handle all events of the membership, and then set its timer."""
        self._soon = None
        if self._flushing:
            return
        self._flushing = True
        try:
            while self._act_on_all() or self._send_all():  # events first: one may replace a connection
                pass
        finally:
            self._flushing = False
        self._alarm.set()

    def flush_soon(self) -> None:
        """Like `flush`, but after the work that is waiting now. Entries that change until then share a message."""
        self._soon = self._soon or asyncio.get_running_loop().call_soon(self.flush)

    def _send_all(self) -> bool:
        messages = self.membership.messages_to_send(time.monotonic())
        for address, message in messages:
            if address:
                self._transport.send(address, message, time.monotonic())
            else:
                self._transport.publish(message)
        return bool(messages)

    def _act_on_all(self) -> bool:
        acted = False
        while event := self.membership.next_event():
            acted = True
            if act := self._acts.get(type(event)):
                act(event)
            if isinstance(event, WATCHED):
                for watcher in self._watchers:
                    watcher(event)
        return acted

    def _tidy(self) -> None:
        self._transport.close_idle(time.monotonic())
        self._remember()

    def _moved(self, addresses: tuple[str, ...]) -> None:
        """Handle new addresses of this host."""
        if {*self.metadata.addresses} - {*addresses}:
            self._transport.redial()
        self.membership.move(addresses, time.monotonic())
        self.flush()

    def dial(self, addresses: Iterable[Address], kept: bool = False) -> None:
        """Look for nodes at these addresses of control sockets; if `kept`, never give up."""
        self.membership.dial(addresses, time.monotonic(), kept)
        self.flush()

    def _remember(self) -> None:
        """Save what the next start needs, and what other nodes on this host need to find this one."""
        mesh, host = self._config.mesh.name, Address.parse(self._config.mesh.listen).host or "127.0.0.1"
        peers = [route for id in self.tables.members if (route := self.route(id))]
        self._state.remember_mesh(mesh, [Address(host, self.metadata.control)], peers or self._state.peers(mesh))

    async def _probe(self, event: ProbePort) -> None:
        if await refuses(event.address):
            self.membership.refused(event.id, time.monotonic())
            self.flush()
