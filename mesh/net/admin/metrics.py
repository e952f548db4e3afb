"""Metrics: serves those of all services to Prometheus; at a port that workers share, those of all workers."""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping
from time import process_time
from typing import NamedTuple

import psutil
from aiohttp import web
from prometheus_client import generate_latest
from prometheus_client.core import InfoMetricFamily
from prometheus_client.parser import text_string_to_metric_families

from mesh import __version__
from mesh.gossip.tables import Tables
from mesh.net import loop
from mesh.net.clients.http_sessions import own_address
from mesh.net.metrics import Metric, counter, gauge
from mesh.net.peers.questions import Questions
from mesh.net.service import Service
from mesh.wire import Message

ANSWER_S = 2.0
"""Seconds in which another worker must answer; without an answer, its metrics are missing."""


class AskMetrics(Message, tag=56, frozen=True):
    """Asks another worker of the same host for its metrics. The answer is their text."""


class _Collector(NamedTuple):
    collect: Callable[[], Iterable[Metric]]


class Metrics(Service):
    """Collects all values when they are requested, and stores none. Its own are those of the process."""

    def __init__(self, tables: Tables, questions: Questions, collect: Callable[[], Iterable[Metric]]) -> None:
        """`collect` returns the metrics of all services."""
        self._tables = tables
        self._questions = questions
        self._collector = _Collector(collect)
        questions.answer(AskMetrics, self._answer)

    def routes(self) -> list[web.RouteDef]:
        return [web.get("/metrics", self.get)]

    def metrics(self) -> Iterator[Metric]:
        me = self._tables.members[self._tables.me]
        labels = {"id": me.id, "name": me.name, "zone": me.zone, "version": __version__}
        yield InfoMetricFamily("mesh_node", "This node.", labels)
        yield gauge("mesh_resident_memory_bytes", "Memory of this node's process.", psutil.Process().memory_info().rss)
        yield counter("mesh_cpu_seconds", "CPU time that this node has used.", process_time())
        yield gauge("mesh_loop_lag_seconds", "How late the event loop was.", me.load.loop_lag_ms / 1000)
        yield gauge("mesh_tasks", "Tasks of the event loop.", len(asyncio.all_tasks()))
        yield counter("mesh_errors", "Errors of this node's code.", loop.failures.total())

    async def get(self, request: web.Request) -> web.Response:
        """Return the metrics for Prometheus."""
        _, port = own_address(request)
        me = self._tables.members[self._tables.me]
        if not me.metadata.host or port == me.metadata.own_http:
            text = generate_latest(self._collector)
        else:
            members = self._tables.members.values()
            names = {it.id: it.name for it in members if it is me or (it.is_beside(me) and it.status.living)}
            answers = await self._questions.ask(AskMetrics(), str, names, ANSWER_S)
            text = merged({names[node]: text for node, text in answers.given.items()})
        return web.Response(body=text, headers={"Content-Type": "text/plain; version=0.0.4; charset=utf-8"})

    async def _answer(self, _: str, asked: AskMetrics) -> str:
        return generate_latest(self._collector).decode()


def merged(texts: Mapping[str, str]) -> bytes:
    """Several texts with metrics as one, in which each sample has the label `worker` with the key of its text."""
    families: dict[str, Metric] = {}
    for worker, text in sorted(texts.items()):
        for found in text_string_to_metric_families(text):
            family = families.setdefault(found.name, Metric(found.name, found.documentation, found.type))
            for sample in found.samples:
                family.add_sample(sample.name, {**sample.labels, "worker": worker}, sample.value)
    return generate_latest(_Collector(families.values))
