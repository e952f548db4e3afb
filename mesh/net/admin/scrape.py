"""WorkerMetrics: the metrics of all workers of a host in one text, because they share the port that Prometheus asks."""

from collections.abc import Callable, Mapping
from itertools import chain

from prometheus_client import CollectorRegistry, Metric, generate_latest
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.registry import Collector

from mesh.gossip.tables import Tables
from mesh.net.peers.questions import Questions
from mesh.wire import Message

ANSWER_S = 2.0
"""Seconds in which another worker must answer; without an answer, its metrics are missing."""


class AskMetrics(Message, tag=56, frozen=True):
    """Asks another worker of the same host for its metrics. The answer is their text."""


class WorkerMetrics:
    """Collects the metrics for each request of Prometheus."""

    def __init__(self, tables: Tables, questions: Questions, own: Callable[[], bytes]) -> None:
        """`own` returns the metrics of this node as text."""
        self._tables = tables
        self._questions = questions
        self._own = own
        questions.answer(AskMetrics, self._answer)

    async def text(self, port: int) -> bytes:
        """The metrics for a request to this port: of this node or, at the shared port, of all workers of the host."""
        me = self._tables.members[self._tables.me]
        if not me.metadata.host or port == me.metadata.own_http:
            return self._own()
        members = self._tables.members.values()
        names = {it.id: it.name for it in members if it is me or (it.is_beside(me) and it.status.living)}
        answers = await self._questions.ask(AskMetrics(), str, names, ANSWER_S)
        return merged({names[node]: text for node, text in answers.given.items()})

    async def _answer(self, _: str, asked: AskMetrics) -> str:
        return self._own().decode()


def merged(texts: Mapping[str, str]) -> bytes:
    """Several texts with metrics as one, in which each sample has the label `worker` with the key of its text."""
    families: dict[str, Metric] = {}
    for worker, text in sorted(texts.items()):
        for found in text_string_to_metric_families(text):
            family = families.setdefault(found.name, Metric(found.name, found.documentation, found.type))
            for sample in found.samples:
                family.add_sample(sample.name, {**sample.labels, "worker": worker}, sample.value)

    class Families(Collector):
        def collect(self) -> chain[Metric]:
            return chain(families.values())

    registry = CollectorRegistry()
    registry.register(Families())
    return generate_latest(registry)
