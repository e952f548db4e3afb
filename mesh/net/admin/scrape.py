"""Scrape: the metrics of all workers of a host in one text, because they share the port that Prometheus asks."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from itertools import chain

import aiohttp
from prometheus_client import CollectorRegistry, Metric, generate_latest
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.registry import Collector

from mesh.config import Address
from mesh.gossip.member import Member
from mesh.gossip.tables import Tables

ANSWER_S = 2.0
"""Seconds in which another worker must answer; without an answer, its metrics are missing."""


class Scrape:
    """Collects the metrics for each request of Prometheus."""

    def __init__(self, tables: Tables, own: Callable[[], bytes], token: str) -> None:
        """`own` returns the metrics of this node as text; `token` is the admin token of all workers."""
        self._headers = {"Authorization": f"Bearer {token}"}
        self._tables = tables
        self._own = own

    async def text(self, port: int) -> bytes:
        """The metrics for a request to this port: of this node or, at the shared port, of all workers of the host."""
        me = self._tables.members[self._tables.me]
        if not me.metadata.host or port == me.metadata.own_http:
            return self._own()
        others = [it for it in self._tables.members.values() if it.is_beside(me) and it.status.living]
        texts = {me.name: self._own().decode()}
        async with aiohttp.ClientSession(
            headers=self._headers, timeout=aiohttp.ClientTimeout(total=ANSWER_S)
        ) as session:
            for member in others:
                with suppress(aiohttp.ClientError, TimeoutError):
                    texts[member.name] = await _ask(session, member)
        return merged(texts)


async def _ask(session: aiohttp.ClientSession, member: Member) -> str:
    url = f"http://{Address(member.address, member.metadata.own_http)}/metrics"
    async with session.get(url, raise_for_status=True) as reply:
        return await reply.text()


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
