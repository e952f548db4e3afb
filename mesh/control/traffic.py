"""Traffic statistics: what a node counts, how nodes tell each other of it, and what `/api/v1/traffic` shows.

A node adds up its traffic by the minute for the last hour, by the quarter of an hour for the last day, and in all.
Bytes that go from one node to another are counted by the node that sends them.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from operator import add
from typing import Annotated, Any, NamedTuple

from msgspec import Meta, convert
from msgspec.structs import astuple

from mesh.control.reply import DEPRECATED, Reply, Time, time_of
from mesh.limits import STREAM_KEY
from mesh.wire import Finite, Message

SPANS = {"hour": (60, 60), "day": (900, 96), "total": (1 << 40, 1)}
"""For each span of time, the seconds of a step and the number of steps. The total is one step that never ends."""
SPARE_STEPS = 2
"""Steps that are kept in addition, so that those of a clock that was wrong for a while displace no others."""
GROUPS = "node", "stream", "protocol", "zone"
"""What traffic can be divided by."""
MAX_FLOWS = 100
"""Flows that a step tells apart. The smallest others are counted together, under the name ""."""
FOLDED = MAX_FLOWS // 4
"""Flows that are added to others at once."""


class Flow(NamedTuple):
    """A part of a node's traffic."""

    stream: str
    protocol: str
    """What the clients speak, as in `mesh.formats.FORMATS`, or "relay" for other nodes."""
    zone: str
    """The zone of the clients or of the other node; empty if it is unknown."""


REST = Flow("", "", "")
Name = Annotated[str, Meta(max_length=STREAM_KEY)]
Count = Annotated[int, Meta(ge=0, le=1 << 62)]
Dumped = dict[str, list[tuple[Count, Name, Name, Name, Count, Count, Count, Annotated[float, Meta(ge=0, le=1e18)]]]]
"""For each span of time, rows with a step and the fields of a flow and of an amount."""


class Amount(Reply, frozen=True, omit_defaults=False):
    """An amount of traffic."""

    received: int = 0
    """Bytes of media from publishers."""
    sent: int = 0
    """Bytes of media to players."""
    relayed: int = 0
    """Bytes of media to other nodes."""
    watched_s: Finite = 0
    """Seconds that players watched, all players added up."""

    def __add__(self, other: "Amount") -> "Amount":
        return Amount(*map(add, astuple(self), astuple(other)))


NOTHING = Amount()


class AskTraffic(Message, tag=83, frozen=True):
    """Ask a node for its traffic. The answer is a list of `Portion`."""

    span: str
    """A key of `SPANS`."""
    by: str
    """One of `GROUPS`."""
    stream: str
    """The key of one stream, or "" for all streams."""


@dataclass(frozen=True, slots=True)
class Portion:
    """The traffic of one node in one step: all of it, or that of one stream, protocol or zone."""

    step: int
    """The number of the step: its beginning in UNIX time, divided by its length."""
    name: str
    amount: Amount


class History:
    """The traffic of one node."""

    def __init__(self) -> None:
        self._spans: dict[str, dict[int, dict[Flow, Amount]]] = {span: {} for span in SPANS}
        """For each span of time, the traffic by step and flow. Both are in the order of their writing."""

    def add(self, flow: Flow, amount: Amount, now: float) -> None:
        """Count traffic of just before `now`, which is in UNIX time."""
        for span, (step_s, _) in SPANS.items():
            self._count(span, int(now // step_s), flow, amount)

    def answer(self, asked: AskTraffic) -> list[Portion]:
        """The traffic that another node has asked for."""
        found: defaultdict[tuple[int, str], Amount] = defaultdict(Amount)
        for step, flows in self._spans[asked.span].items():
            for flow, amount in flows.items():
                if flow.stream == asked.stream or not asked.stream:
                    found[step, getattr(flow, asked.by, "")] += amount
        return [Portion(step, name, amount) for (step, name), amount in found.items()]

    def dump(self) -> dict[str, list[list[Any]]]:
        """The whole history in a form that JSON can hold."""
        return {
            span: [[step, *flow, *astuple(amount)] for step, flows in steps.items() for flow, amount in flows.items()]
            for span, steps in self._spans.items()
        }

    def restore(self, dumped: Any) -> None:
        """Add the traffic that `dump` has returned. Raises `ValueError`, and adds nothing, if it is anything else."""
        histories: tuple[dict[str, list[Any]], ...] = convert(dumped, Dumped), self.dump()
        for span in SPANS:
            self._spans[span] = {}
            for history in histories:
                for step, stream, protocol, zone, *figures in history.get(span, ()):
                    self._count(span, step, Flow(stream, protocol, zone), Amount(*figures))

    def _count(self, span: str, step: int, flow: Flow, amount: Amount) -> None:
        """Add traffic to a step, within the limits. Old steps go by count, not by age: the clock may be wrong."""
        steps = self._spans[span]
        flows = steps.setdefault(step, {})
        if len(steps) > SPANS[span][1] + SPARE_STEPS:
            del steps[next(iter(steps))]
        flows[flow] = flows.pop(flow, NOTHING) + amount
        while len(flows) > MAX_FLOWS:
            _fold(flows)


def _fold(flows: dict[Flow, Amount]) -> None:
    """Make room: the smallest flows lose their stream, or else all fields. The last ones written get time to grow."""
    older = [flow for flow in flows if flow != REST][:-FOLDED]
    for flow in sorted(older, key=lambda flow: (not flow.stream, sum(astuple(flows[flow]))))[:FOLDED]:
        rest = flow._replace(stream="") if flow.stream else REST
        flows[rest] = flows.pop(flow) + flows.get(rest, NOTHING)


class TrafficRow(Reply, frozen=True):
    """The traffic of one node, stream, protocol, or pair of zones in a span of time; see `Amount`."""

    name: str
    received: int
    sent: int
    relayed: int
    watched_s: int
    players: Annotated[float, DEPRECATED]
    peak_players: float
    """The average number of players in the busiest step, so it can be a fraction; 0 for the total."""


class TrafficReport(Reply, frozen=True):
    """The traffic of the mesh in a span of time."""

    span: str
    by: str
    step_s: int
    """Seconds from one step to the next; 0 for the total."""
    started_at: Time | None
    """The beginning of the first step; None for the total."""
    start: Annotated[int, DEPRECATED]
    rows: tuple[TrafficRow, ...]
    """Those with the most bytes to players first."""
    steps: tuple[Amount, ...]
    """The traffic of all rows together in each step, oldest first. The last step is not over yet."""
    partial: tuple[str, ...] = ()
    """Nodes that did not answer."""


def traffic(asked: AskTraffic, found: Iterable[Portion], now: float, missing: Collection[str] = ()) -> TrafficReport:
    """The answers of all nodes, in which the names are unambiguous, as the API shows them."""
    step_s, count = SPANS[asked.span]
    first = int(now // step_s) - count + 1
    steps = [NOTHING] * count
    named: defaultdict[str, defaultdict[int, Amount]] = defaultdict(lambda: defaultdict(Amount))
    for portion in found:
        if first <= portion.step < first + count:
            steps[portion.step - first] += portion.amount
            named[portion.name][portion.step] += portion.amount
    rows = [_row(name, amounts.values(), step_s) for name, amounts in named.items()]
    rows.sort(key=lambda row: (-row.sent, -row.received, row.name))
    endless = count == 1
    return TrafficReport(
        span=asked.span,
        by=asked.by,
        step_s=0 if endless else step_s,
        started_at=None if endless else time_of(first * step_s),
        start=0 if endless else first * step_s,
        rows=tuple(rows),
        steps=tuple(steps),
        partial=tuple(sorted(missing)),
    )


def _row(name: str, amounts: Collection[Amount], step_s: int) -> TrafficRow:
    whole = sum(amounts, NOTHING)
    peak = round(max(amount.watched_s for amount in amounts) / step_s, 1)
    return TrafficRow(name, whole.received, whole.sent, whole.relayed, round(whole.watched_s), peak, peak)
