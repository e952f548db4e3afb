"""Traffic: counts the traffic of this node, and reports that of all nodes."""

import csv
import io
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any, Literal

from aiohttp import web
from msgspec.structs import astuple

from mesh.balance.request import Action
from mesh.control.traffic import (
    GROUPS,
    NOTHING,
    SPANS,
    Amount,
    AskTraffic,
    Flow,
    History,
    Portion,
    TrafficReport,
    TrafficRow,
    traffic,
)
from mesh.net import loop
from mesh.net.clients.endpoint import Arguments, endpoint
from mesh.net.clients.errors import stream_key
from mesh.net.metrics import Metric, counter
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.service import Service
from mesh.net.sessions.session import Milestone, Session, Sessions

COUNT_S = 5.0
"""Seconds between two counts for connected clients."""
FORMULA = tuple("=+-@\t\r")
"""How a cell begins that spreadsheets take for a formula. Publishers choose the names of streams."""


class WantedTraffic(Arguments):
    """Which traffic to report, and what its rows stand for."""

    span: Literal[*SPANS] = "hour"  # type: ignore[valid-type]
    by: Literal[*GROUPS] = "node"  # type: ignore[valid-type]
    stream: str = ""
    format: Literal["json", "csv"] = "json"

    def __post_init__(self) -> None:
        self.stream = self.stream and stream_key(self.stream)


class TrafficMeter(Service):
    """Keeps the history of this node's traffic, and answers the API call about that of all nodes."""

    def __init__(self, gossip: Gossip, sessions: Sessions, relay: Relay, known: Callable[[str], bool]) -> None:
        """Clients count for their zone only if that is `known`."""
        self._known = known
        self._gossip = gossip
        self._sessions = sessions
        self._relay = relay
        self._counted: dict[str, tuple[int, float]] = {}
        """For each session, the bytes that are counted already, and the time of that count by `monotonic`."""
        self._history = History()
        self._received = 0
        sessions.observe(self._observed)
        gossip.questions.answer(AskTraffic, self._answer)

    def metrics(self) -> Iterator[Metric]:
        self._count()
        yield counter("mesh_received_bytes", "Bytes received from publishers.", self._received)

    async def run(self) -> None:
        """Count until cancelled."""
        await loop.every(COUNT_S, self._count)

    def dump(self) -> dict[str, Any]:
        """The history up to now, for the archive."""
        self._count()
        return self._history.dump()

    def restore(self, dumped: Any) -> None:
        """Add the history from before a restart. Raises `ValueError` if it is invalid."""
        self._history.restore(dumped)

    def routes(self) -> list[web.RouteDef]:
        """The call for the traffic."""
        return [endpoint("GET", "/api/v1/traffic", self.get_traffic, "text/csv")]

    async def get_traffic(self, request: web.Request, asked: WantedTraffic) -> TrafficReport | web.Response:
        """Report the traffic of all nodes, as JSON or CSV."""
        shown = await self._ask(AskTraffic(asked.span, asked.by, asked.stream))
        return web.Response(text=_csv(shown), content_type="text/csv") if asked.format == "csv" else shown

    async def _ask(self, question: AskTraffic) -> TrafficReport:
        answers = await self._gossip.questions.ask(question, list[Portion])
        tables = self._gossip.tables

        def named(node: str, portion: Portion) -> Portion:
            """Name a row of a node's answer so that the name is unique in the mesh."""
            if question.by == "node":
                return replace(portion, name=tables.host_name(node))
            if question.by == "zone":
                return replace(portion, name=f"{tables.members[node].zone or '-'} > {portion.name or '-'}")
            return portion

        found = [named(node, row) for node, rows in answers.given.items() if node in tables.members for row in rows]
        return traffic(question, found, time.time(), [*map(tables.display_name, answers.missing)])

    async def _answer(self, node: str, asked: AskTraffic) -> list[Portion]:
        if asked.span not in SPANS or asked.by not in GROUPS:  # from a newer version
            return []
        self._count()
        return self._history.answer(asked)

    def _count(self) -> None:
        """Count the traffic since the last count."""
        for session in self._sessions:
            with loop.contained():
                self._count_session(session)
        members = self._gossip.tables.members
        delivered, self._relay.delivered = self._relay.delivered, Counter()
        for (stream, node), size in delivered.items():
            zone = members[node].zone if node in members else ""
            self._history.add(Flow(stream, "relay", zone), Amount(relayed=size), time.time())

    def _count_session(self, session: Session) -> None:
        now, size = time.monotonic(), session.bytes
        before, then = self._counted.get(session.id, (0, session.opened_at))
        self._counted[session.id] = size, now
        plays = session.action is Action.PLAY
        amount = Amount(sent=size - before, watched_s=now - then) if plays else Amount(received=size - before)
        self._received += amount.received
        if amount != NOTHING:
            zone = session.request.zone if self._known(session.request.zone) else ""
            self._history.add(Flow(session.stream, session.protocol, zone), amount, time.time())

    def _observed(self, milestone: Milestone, session: Session, detail: str) -> None:
        if milestone is Milestone.ENDED:
            self._count_session(session)
            del self._counted[session.id]


def _csv(shown: TrafficReport) -> str:
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(TrafficRow.__struct_fields__)
    for name, *figures in map(astuple, shown.rows):
        writer.writerow([f"'{name}" if name.startswith(FORMULA) else name, *figures])
    return text.getvalue()
