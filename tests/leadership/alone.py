"""Alone: a node's leadership of one stream, in a mesh that the test writes itself."""

from collections.abc import Callable, Mapping
from random import Random
from typing import Any

from mesh.config.section import StreamConfig
from mesh.gossip.member import Lead, LeadState, Member, NodeMetadata, Replica, Status
from mesh.gossip.membership import Membership
from mesh.leadership.event import Ask, Event
from mesh.leadership.leadership import Leadership
from mesh.leadership.procedure import Procedure, Steps
from mesh.stream.end import End
from mesh.stream.log import StreamLog
from tests.stream.frames import AAC_HEADER, AVC_HEADER, roomy

KEY = "live/x"
STEP_S = 0.01


def metadata(id: str) -> NodeMetadata:
    """The metadata of a node that has its id as its name."""
    return NodeMetadata(id, id, "", "0" * 16, 1, (), 0, 0, 0, 0, 0, 1)


class Alone:
    """Node a, the node under test. The test controls the clock and simulates the other nodes."""

    def __init__(self, **settings: Any) -> None:
        self.now = 100.0
        self.log = roomy(KEY)
        self.membership = Membership(metadata("a"), "test", Random(1), self.now)
        self.tables = self.membership.tables
        self.member("a", Status.ALIVE)
        self.upstreams: tuple[str, ...] = ()
        self.told: Mapping[str, End] = {}
        """What other nodes answer when they are asked where their logs end."""
        self.events: list[Event] = []
        """All events of the leadership except `Ask`."""
        self.leadership = Leadership(
            self.log, StreamConfig(**settings), self.membership, self._ranked, self._open_log, Random(1), self.now
        )
        self.log.watch(lambda: self.leadership.grown(self.now))

    def member(self, id: str, status: Status = Status.ALIVE) -> None:
        """Another node, as this one sees it."""
        self.tables.set_member(Member(metadata(id), status))

    def says(self, *entries: Lead | Replica) -> None:
        """Set the entries of other nodes about the stream."""
        for entry in entries:
            if entry.node not in self.tables.members:
                self.member(entry.node)
            self.tables.set_entry(entry)
        self.leadership.tables_changed(self.now)
        self.settle()

    @property
    def entry(self) -> Lead | None:
        """This node's entry about the stream."""
        return next((lead for lead in self.tables.leads(KEY) if lead.node == "a"), None)

    def settle(self) -> None:
        """Answer the questions of the leadership, and record its other events."""
        while event := self.leadership.next_event():
            if not isinstance(event, Ask):
                self.events.append(event)
                continue
            for node, end in self.told.items():
                if node in event.question.nodes:
                    self.leadership.answered(event.question, node, end, self.now)

    def run(self, seconds: float, until: Callable[[], bool] = lambda: False) -> None:
        """Let time pass, but stop early if the condition holds."""
        end = self.now + seconds
        while self.now < end and not until():
            self.now += STEP_S
            self.leadership.handle_timer(self.now)
            self.settle()

    def decide(self, steps: Steps[Any]) -> Any:
        """Run a procedure, and return its result or raise its error."""
        procedure: Procedure[Any] = self.leadership.run(steps, self.now)
        self.settle()
        self.run(10, lambda: procedure.done)
        return procedure.result()

    def publishing(self) -> Steps[Any]:
        """The steps that accept a new publisher."""
        stale = yield from self.leadership.find_stale()
        return (yield from self.leadership.publish(lambda reason: None, stale))

    def publish(self) -> Any:
        """A publisher comes, and begins with its headers."""
        publication = self.decide(self.publishing())
        for kind, header in ((9, AVC_HEADER), (8, AAC_HEADER)):
            publication.leader.write([(kind, 0, header)], self.now)
        return publication

    def _ranked(self, stream: str, besides: Any = ()) -> tuple[str, ...]:
        return tuple(node for node in self.upstreams if node not in besides)

    def _open_log(self) -> StreamLog:
        log = roomy(KEY)
        log.watch(lambda: self.leadership.standby_grown(self.now))
        return log


def leads(node: str, epoch: int = 1, state: LeadState = LeadState.LIVE, supersedes: str = "") -> Lead:
    """The entry of a node that leads or claims the stream."""
    return Lead(node, KEY, epoch, state, supersedes=supersedes)
