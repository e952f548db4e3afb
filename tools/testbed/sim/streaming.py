"""Streaming: nodes in a simulated world that publish, relay and play one stream.

Membership, relay, balancing and leadership are the code of real nodes, which this module calls as `mesh/net` does. Only
the network, the time and the clients are simulated.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from random import Random
from typing import Any

from mesh.balance.upstream import alternates, upstreams
from mesh.config import Address
from mesh.config.section import StreamConfig
from mesh.gossip.event import Event, LeadChanged
from mesh.gossip.message import GossipMessage, Sender
from mesh.leadership import timing
from mesh.leadership.event import Ask, Decided, Disconnect, Ended, StartFetching, StopFetching
from mesh.leadership.leadership import Leadership
from mesh.leadership.procedure import Procedure
from mesh.leadership.question import AskEnd, EndAnswer, EndsQuestion
from mesh.net.peers import questions
from mesh.relay.credit import FAST
from mesh.relay.follower import Follower
from mesh.relay.message import AskHead, Bundle, Close, Credit, LinkMessage, Open
from mesh.relay.upstream import Upstream
from mesh.stream.log import Budget, StreamLog
from mesh.wire import decode, encode
from tools.testbed.sim.network import CONTROL, MEDIA
from tools.testbed.sim.process import Process

KEY = "live/x"
STALLED_S = 0.1
"""Seconds between two checks whether a stalled process can continue."""


class Node(Process):
    """A process that can hold the stream `KEY`."""

    def __init__(self, *arguments: Any, config: StreamConfig, **options: Any) -> None:
        self.config = config
        self.stream: Stream | None = None
        self.readers: list[Callable[[StreamLog], None]] = []
        """The functions of players, which get the stream's log whenever it has grown."""
        self._questions: dict[int, EndsQuestion] = {}
        self._ring_at = inf
        super().__init__(*arguments, **options)
        path = lambda key: (*(self.stream.path if self.stream else ()), self.id)  # noqa: E731
        find = lambda key: self.stream.log if self.stream else None  # noqa: E731
        self.upstream = Upstream(self.id, find, path, lambda key, follower: self.id, lambda key: 0, inf)
        self._schedule.after(timing.SWEEP_S * Random(self.key).random(), self._tend)

    def hold(self) -> "Stream":
        """Return the stream, and hold it from now on."""
        if self.stream is None:
            self.stream = Stream(self)
        return self.stream

    def send(self, peer: str, message: Any, port: int = CONTROL) -> None:
        """Send a message to another node, if a route to it is known."""
        if not self.alive:
            return
        if route := self.membership.route(peer):
            self._network.send(self, Address(route.host, port), message)
        else:
            self.membership.need(peer, self.now)

    def ask(self, question: EndsQuestion) -> None:
        """Ask other nodes where their logs end."""
        nonce = len(self._questions)
        self._questions[nonce] = question
        for node in question.nodes:
            self.send(node, questions.Question(nonce, encode(AskEnd(KEY, question.rival))))

    def settle(self) -> None:
        """Send the messages of the membership and the relay, and set the timer."""
        while delivery := self.upstream.next_delivery(self.now):
            self.upstream.sent(delivery, self.now)
            self.send(delivery.link.peer, Bundle(0, [delivery.media]), MEDIA)
        for peer, message in self.upstream.messages_to_send():
            self.send(peer, message)
        self._pump()
        cores = [self.upstream, *(self.stream.cores if self.stream else ())]
        due = max(min(core.get_timer() for core in cores) - self.clock, self._schedule.now)
        if due < self._ring_at:
            self._ring_at = due
            self._schedule.at(due, self._ring, due)

    def _ring(self, due: float) -> None:
        if due != self._ring_at:
            return
        self._ring_at = inf
        if self.stalled:
            self._schedule.after(STALLED_S, self.settle)
        elif self.alive:
            self.upstream.handle_timer(self.now)
            if self.stream:
                self.stream.handle_timer()
            self.settle()

    def _tend(self) -> None:
        if self.alive:
            self._schedule.after(timing.SWEEP_S, self._tend)
            if self.stalled:
                return
            if self.stream:
                self.stream.do(Leadership.tend)
            elif self.readers and self.membership.tables.leader(KEY):
                self.hold().follow()

    def _take(self, message: Any, sender: Sender) -> None:
        if isinstance(message, GossipMessage):
            super()._take(message, sender)
        elif self.membership.knows(sender):
            self._hear(message, sender.id)
            self.settle()

    def _hear(self, message: Any, sender: str) -> None:
        stream = self.stream
        if isinstance(message, Open | Credit | Close | AskHead):
            self.upstream.receive(message, sender, self.now)
        elif isinstance(message, questions.AnswerPart):
            if stream and (end := decode(message.body).end):
                stream.do(Leadership.answered, self._questions[message.number], sender, end)
        elif stream and isinstance(message, questions.Question):
            end = stream.do(Leadership.asked, decode(message.body).rival == self.id)
            self.send(sender, questions.AnswerPart(message.number, encode(EndAnswer.of(end)), last=True))
        elif stream:
            stream.receive(message, sender)

    def _act(self, event: Event) -> None:
        super()._act(event)
        if isinstance(event, LeadChanged) and self.stream:
            self._schedule.after(0, self.stream.do, Leadership.tables_changed)


class Stream:
    """The stream on one node: its log, its leadership, and the follower that fetches it."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.log = self._open_log(self._grown)
        self.follower: Follower | None = None
        self.decisions: dict[Procedure[Any], Callable[[], None]] = {}
        """The function to call when each procedure has ended."""
        open_log = partial(self._open_log, self._standby_grown)
        ranked = lambda key, besides=(): upstreams(key, node.membership.tables, besides)  # noqa: E731
        self.leadership = Leadership(
            self.log, node.config, node.membership, ranked, open_log, Random(node.key), node.now
        )  # fmt: skip

    @property
    def path(self) -> tuple[str, ...]:
        """The ids of the nodes from the leader to the upstream."""
        return self.follower.path if self.follower else ()

    @property
    def cores(self) -> list[Any]:
        """The parts with timers."""
        return [self.leadership, self.follower] if self.follower else [self.leadership]

    def do(self, act: Callable[..., Any], *arguments: Any) -> Any:
        """Call a method of the leadership, and handle the events that follow."""
        result = act(self.leadership, *arguments, self.node.now)
        self._settle()
        return result

    def follow(self) -> None:
        """Fetch it for a player."""
        self.leadership.selector.follow()
        self._settle()

    def receive(self, message: LinkMessage | Bundle, sender: str) -> None:
        """Handle a message from an upstream."""
        if self.follower is None:
            return
        if isinstance(message, Bundle):
            self.follower.receive_media(message.media[0], self.node.now)
        else:
            self.follower.receive(message, sender, self.node.now)
        self._settle_follower()

    def handle_timer(self) -> None:
        """Handle the timers of all parts."""
        if self.follower:
            self.follower.handle_timer(self.node.now)
            self._settle_follower()
        self.do(Leadership.handle_timer)

    def _settle(self) -> None:
        while event := self.leadership.next_event():
            match event:
                case Ask(question):
                    self.node.ask(question)
                case StartFetching(upstream):
                    self._fetch(upstream)
                case StopFetching() if self.follower:
                    follower, self.follower = self.follower, None
                    follower.close()
                    self._send(follower)
                case Disconnect(publication, reason):
                    publication.close(reason)
                case Decided(procedure) if procedure in self.decisions:
                    self.decisions.pop(procedure)()
                case Ended(reason) if self.node.stream is self:
                    self.node.stream = None
                    self.do(lambda leadership, now: leadership.close(reason, now))
        self.node.settle()

    def _fetch(self, upstream: str) -> None:
        if self.follower is None:
            others = partial(alternates, KEY, self.node.membership.tables)
            random = Random(self.node.random.random())
            self.follower = Follower(self.node.id, KEY, self.log, others, lambda peer: 0.002, random, lambda peer: FAST)
            self.leadership.selector.following = self.follower
        self.follower.open(upstream, self.node.now)
        self._settle_follower()

    def _settle_follower(self) -> None:
        follower = self.follower
        if follower:
            self._send(follower)
            while follower is self.follower and (state := follower.next_event()):
                self.node.upstream.rerouted(KEY)
                self.do(Leadership.upstream_changed, state)

    def _send(self, follower: Follower) -> None:
        for peer, message in follower.messages_to_send():
            self.node.send(peer, message)

    def _open_log(self, grown: Callable[[], None]) -> StreamLog:
        log = StreamLog(KEY, 10, 1 << 30, Budget(1 << 40))
        log.watch(grown)
        return log

    def _standby_grown(self) -> None:
        if self.leadership.standby_grown(self.node.now):
            self._settle()

    def _grown(self) -> None:
        if self.leadership.grown(self.node.now):
            self._settle()
        self.node.upstream.advanced(KEY, self.node.now)
        for read in self.node.readers:
            read(self.log)
