"""Network: simulated hosts, and connections between their processes, which can be slow, interrupted or reset.

A pipe is one direction of a TCP connection. It delivers messages in order, so a lost packet delays all that follow it.
While a link is cut, messages wait. If that lasts too long, the pipe is reset, and all messages in it are lost.
"""

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from hashlib import blake2b
from random import Random
from typing import Any, Protocol

from mesh.config import Address
from mesh.gossip.message import GossipMessage, Sender
from mesh.wire import encode
from tools.testbed.sim.schedule import Schedule

CONTROL = 7400
GOSSIP = 7401
MEDIA = 7402
ENVELOPE = 24
"""Bytes of the node id and instance id of the sender, which are part of every message."""
RTO = 0.2
"""Seconds until TCP sends a lost packet again; this time doubles with each further attempt."""
RESET = 4.0
"""Seconds after which a pipe through a cut link is reset."""
RECONNECT = (0.1, 1.0)
"""The shortest and the longest pause between two attempts to connect, in seconds."""
PATIENT = 30.0
"""Seconds for which a message waits for a connection."""


@dataclass(slots=True)
class Weather:
    """The delay and the losses of the whole network."""

    latency: tuple[float, float] = (0.0002, 0.001)
    """The shortest and the longest delay in one direction, in seconds."""
    loss: float = 0.0
    """Share of packets that TCP must send again."""
    drop: float = 0.0
    """Share of published messages that are dropped by their sender, as ZeroMQ does when a queue is full."""


class Process(Protocol):
    """A process on a simulated host, as the network uses it."""

    host: int
    alive: bool
    bytes: int
    subscriptions: set[Address]
    sender: Sender
    """The node id, instance id and host in its messages."""

    def receive(self, message: GossipMessage, sender: Sender) -> None:
        """Handle a message that has arrived."""

    def disconnected(self, address: Address) -> None:
        """Note that the subscription at this address was interrupted."""

    def refused(self, peer: str) -> None:
        """Note that the host of a peer has refused a test connection (`probe`)."""


@dataclass(slots=True)
class Pipe:
    """One direction of one connection."""

    source: Process
    target: Process
    address: Address
    """The address to which the subscriber or sender has connected."""
    left: float = 0.0
    """When the newest message was sent, or sent again by TCP for the last time."""
    last: float = 0.0
    """When the newest message arrives."""
    open: bool = True
    stuck: deque[GossipMessage] = field(default_factory=deque)
    """The messages that wait until a cut link works again."""


class Network:
    """All simulated hosts, and the connections between them."""

    def __init__(self, schedule: Schedule, random: Random, weather: Weather) -> None:
        self.weather = weather
        self.counting = False
        """Whether the bytes of messages are counted in their senders' `bytes`."""
        self.down: set[int] = set()
        """Hosts that are switched off, so that they do not even refuse connections."""
        self.trace = blake2b(digest_size=8)
        self._schedule = schedule
        self._random = random
        self._went_down: dict[int, float] = {}
        self._cuts: set[tuple[int, int]] = set()
        self._hosts: set[str] = set()
        self._listeners: dict[str, Process] = {}
        self._control: dict[tuple[int, Address], Pipe] = {}
        self._gossip: dict[int, dict[int, Pipe]] = {}

    def listen(self, process: Process) -> None:
        """Let a new process accept connections; its host is running from now on."""
        self.down.discard(process.host)
        self._hosts.add(host_name(process.host))
        self._listeners[host_name(process.host)] = process

    def close(self, process: Process, fin: bool) -> None:
        """End the connections of a process; without `fin`, its host is switched off, so other hosts are not told."""
        if not fin:
            self.down.add(process.host)
            self._went_down[process.host] = self._schedule.now
        del self._listeners[host_name(process.host)]
        for pipe in [*self._gossip.pop(id(process), {}).values()]:
            if fin:
                self._fly(pipe, self._disconnect, pipe)
            else:
                self._schedule.after(RESET, self._disconnect, pipe)
        for pipes in self._gossip.values():
            pipes.pop(id(process), None)
        for key, pipe in [*self._control.items()]:
            if process in (pipe.source, pipe.target):
                pipe.open = False
                del self._control[key]

    def cut(self, sources: Iterable[int], targets: Iterable[int], both: bool = True) -> None:
        """Cut the links from `sources` to `targets`; if `both`, also those in the other direction."""
        pairs = {(a, b) for a in sources for b in targets if a != b}
        pairs |= {(b, a) for a, b in pairs} if both else set()
        for pair in sorted(pairs - self._cuts):
            self._schedule.after(RESET, self._reset, pair)
        self._cuts |= pairs

    def heal(self) -> None:
        """Repair all links. Messages that have waited are sent when TCP tries again."""
        self._cuts.clear()
        for pipe in self._pipes():
            if pipe.stuck:
                self._schedule.after(self._random.uniform(0.01, 4 * RTO), self._unstick, pipe)

    def send(self, source: Process, address: Address, message: GossipMessage, since: float | None = None) -> None:
        """Send a message to an address, and connect first if necessary."""
        now = self._schedule.now
        since = now if since is None else since
        pipe = self._control.get((id(source), address))
        if pipe is None or not pipe.open:
            target = self._listeners.get(address.host)
            if target is None or address.port not in (CONTROL, MEDIA) or self._blocked(source.host, target.host):
                if now < since + PATIENT and source.alive:
                    wait = self._random.uniform(*RECONNECT)
                    self._schedule.after(wait, self.send, source, address, message, since)
                return
            pipe = self._control[id(source), address] = Pipe(source, target, address)
            pipe.last = now + 2 * self._flight()
        self._put(pipe, message)

    def publish(self, source: Process, message: GossipMessage) -> None:
        """Send a message to all subscribers of a process."""
        for pipe in self._gossip.get(id(source), {}).values():
            if not self.weather.drop or self._random.random() >= self.weather.drop:
                self._put(pipe, message)

    def datagram(self, source: Process, host: int, packet: Any, again: bool = False) -> None:
        """Send a single packet without a connection. If it is lost, it is only sent again if `again` is true."""
        left, rto = 0.0, RTO
        while self.weather.loss and self._random.random() < self.weather.loss:
            if not again:
                return
            left, rto = left + rto, 2 * rto
        self._schedule.after(left + self._flight(), self._deliver, source, host, packet)

    def subscribe(self, process: Process, address: Address, wait: float = RECONNECT[0]) -> None:
        """Subscribe to the process at an address; retry until that works."""
        if not process.alive or address not in process.subscriptions:
            return
        source = self._listeners.get(address.host)
        pipes = self._gossip.setdefault(id(source), {}) if source else {}
        if source and id(process) in pipes:
            return
        if source is None or address.port != GOSSIP or self._blocked(process.host, source.host):
            self._schedule.after(wait, self.subscribe, process, address, min(2 * wait, RECONNECT[1]))
            return
        pipe = Pipe(source, process, address)
        pipe.last = self._schedule.now + 2 * self._flight()
        self._schedule.at(pipe.last, pipes.setdefault, id(process), pipe)

    def unsubscribe(self, process: Process, address: Address) -> None:
        """End the subscription at an address."""
        for pipes in self._gossip.values():
            pipe = pipes.get(id(process))
            if pipe and pipe.address == address:
                pipe.open = False
                del pipes[id(process)]

    def probe(self, process: Process, peer: str, address: Address) -> None:
        """Call `refused` of the process if no process listens at this address, and its host says so."""
        host = host_number(address.host)
        listens = address.host in self._listeners
        if address.host in self._hosts and not listens and not self._blocked(process.host, host):
            self._schedule.after(2 * self._flight(), process.refused, peer)

    def _put(self, pipe: Pipe, message: GossipMessage) -> None:
        if self.counting:
            pipe.source.bytes += len(encode(message)) + ENVELOPE
        if (pipe.source.host, pipe.target.host) in self._cuts or pipe.stuck:
            pipe.stuck.append(message)
        else:
            self._fly(pipe, self._arrive, pipe, message, pipe.source.sender)

    def _fly(self, pipe: Pipe, act: Callable[..., None], *arguments: Any) -> None:
        """Call `act` when a message that is sent now arrives, which is after all earlier ones."""
        left, rto = self._schedule.now, RTO
        while self.weather.loss and self._random.random() < self.weather.loss:
            left, rto = left + rto, 2 * rto
        pipe.left = max(left, pipe.left)
        pipe.last = max(pipe.left + self._flight(), pipe.last)
        self._schedule.at(pipe.last, self._land, pipe, pipe.left, act, arguments)

    def _land(self, pipe: Pipe, left: float, act: Callable[..., None], arguments: tuple[Any, ...]) -> None:
        """Call `act`, unless the sending host was switched off before it could send a lost packet again."""
        if pipe.source.host not in self.down or left <= self._went_down[pipe.source.host]:
            act(*arguments)

    def _arrive(self, pipe: Pipe, message: GossipMessage, sender: Sender) -> None:
        if not pipe.open:
            return
        ends = pipe.source.host, pipe.target.host
        if ends in self._cuts:
            pipe.stuck.append(message)
            return
        self.trace.update(f"{self._schedule.now:.6f} {ends} {type(message).__name__}\n".encode())
        pipe.target.receive(message, sender)

    def _deliver(self, source: Process, host: int, packet: Any) -> None:
        target = self._listeners.get(host_name(host))
        if target and (source.host, host) not in self._cuts:
            target.receive(packet, source.sender)

    def _unstick(self, pipe: Pipe) -> None:
        held, pipe.stuck = pipe.stuck, deque()
        for message in held if pipe.open else ():
            self._put(pipe, message)

    def _reset(self, pair: tuple[int, int]) -> None:
        """Reset the pipes from one host to another, if that link is still cut."""
        for pipe in self._pipes() if pair in self._cuts else ():
            if (pipe.source.host, pipe.target.host) == pair:
                self._control.pop((id(pipe.source), pipe.address), None)
                self._disconnect(pipe)

    def _disconnect(self, pipe: Pipe) -> None:
        """Close a pipe. A subscriber is told, and subscribes again."""
        pipe.open = False
        pipes = self._gossip.get(id(pipe.source), {})
        if pipes.get(id(pipe.target)) is pipe:
            del pipes[id(pipe.target)]
        if pipe.address.port == GOSSIP and pipe.target.alive:
            pipe.target.disconnected(pipe.address)
            self.subscribe(pipe.target, pipe.address)

    def _pipes(self) -> list[Pipe]:
        return [*self._control.values(), *(pipe for pipes in self._gossip.values() for pipe in pipes.values())]

    def _blocked(self, one: int, other: int) -> bool:
        return bool({one, other} & self.down or {(one, other), (other, one)} & self._cuts)

    def _flight(self) -> float:
        return self._random.uniform(*self.weather.latency)


def host_name(host: int) -> str:
    """The IP address of the host with this number."""
    return f"10.0.{host // 250}.{host % 250 + 1}"


def host_number(name: str) -> int:
    """The number of the host with this IP address."""
    _, _, high, low = name.split(".")
    return 250 * int(high) + int(low) - 1
