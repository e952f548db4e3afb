"""Metrics for Prometheus about this node, its links, and its view of the mesh."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from time import process_time

import psutil
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, InfoMetricFamily, Metric

from mesh import __version__
from mesh.gossip.member import Link
from mesh.net import loop
from mesh.net.admin.mirror import Mirror
from mesh.net.admin.traffic import TrafficMeter
from mesh.net.clients.tls import Certificate
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.relay import Relay
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.hooks import Hooks
from mesh.net.sessions.quota import Quotas
from mesh.net.sessions.session import Sessions
from mesh.stream.catalog import Catalog

RELAYED = {
    "bytes": "Bytes of frames between nodes.",
    "frames": "Frames between nodes.",
    "skips": "Times that a node fell behind and skipped to a keyframe.",
    "losses": "Messages that were lost between nodes, and fetched again.",
}
MAX_STREAMS = 100
"""Streams with metrics of their own, those with the most players. The others have the label stream="" together."""
LINK_METRICS: tuple[tuple[str, str, Callable[[Link], float]], ...] = (
    ("rtt_seconds", "Round trip to a node.", lambda link: link.rtt_ms / 1000),
    ("jitter_seconds", "Average difference between successive round trips.", lambda link: link.jitter_ms / 1000),
    ("loss_ratio", "Share of a node's heartbeats that were late or lost.", lambda link: link.loss),
    ("media_bits_per_second", "Bit rate of the streams from a node.", lambda link: link.bps),
    ("clock_offset_seconds", "How far a node's clock seems to be ahead.", lambda link: link.offset_ms / 1000),
)


class Metrics:
    """Collects all values when they are requested, and stores none."""

    def __init__(
        self,
        gossip: Gossip,
        catalog: Catalog,
        sessions: Sessions,
        quotas: Quotas,
        hooks: Hooks,
        fanout: Fanout,
        relay: Relay,
        streams: Streams,
        mirror: Mirror,
        traffic: TrafficMeter,
        certificate: Certificate | None,
    ) -> None:
        self._gossip = gossip
        self._tables = gossip.tables
        self._catalog = catalog
        self._sessions = sessions
        self._quotas = quotas
        self._hooks = hooks
        self._fanout = fanout
        self._relay = relay
        self._streams = streams
        self._histograms = fanout.first_frames, streams.redirect_times, streams.failovers
        self._mirror = mirror
        self._traffic = traffic
        self._certificate = certificate
        self._registry = CollectorRegistry()
        self._registry.register(self)

    def text(self) -> bytes:
        """The metrics in the text format of Prometheus."""
        return generate_latest(self._registry)

    def collect(self) -> Iterator[Metric]:
        """All metrics; prometheus_client calls this method."""
        me = self._tables.members[self._tables.me]
        labels = {"id": me.id, "name": me.name, "zone": me.zone, "version": __version__}
        yield InfoMetricFamily("mesh_node", "This node.", labels)
        expiry = GaugeMetricFamily("mesh_certificate_expiry_timestamp_seconds", "When the TLS certificate expires.")
        if self._certificate:
            expiry.add_metric([], self._certificate.expires)
        yield expiry
        resident = psutil.Process().memory_info().rss
        yield GaugeMetricFamily("mesh_resident_memory_bytes", "Memory of this node's process.", resident)
        yield CounterMetricFamily("mesh_cpu_seconds", "CPU time that this node has used.", process_time())
        yield GaugeMetricFamily("mesh_loop_lag_seconds", "How late the event loop was.", me.load.loop_lag_ms / 1000)
        yield GaugeMetricFamily("mesh_tasks", "Tasks of the event loop.", len(asyncio.all_tasks()))
        yield CounterMetricFamily("mesh_errors", "Errors of this node's code.", loop.failures.total())
        yield GaugeMetricFamily("mesh_streams", "Streams that this node holds.", len(list(self._catalog)))
        yield GaugeMetricFamily("mesh_players", "Players that this node serves.", self._sessions.players())
        yield GaugeMetricFamily("mesh_waiting_players", "Players whose stream has not begun.", self._streams.waiting)
        yield GaugeMetricFamily("mesh_cache_bytes", "Memory that the streams' logs hold.", self._catalog.budget.used)
        held = self._quotas.memory.used
        yield GaugeMetricFamily("mesh_client_bytes", "Memory that clients take besides the streams' logs.", held)
        yield _counted("limit", "mesh_limits_met", "Clients refused or closed by a limit.", self._quotas.hits)
        yield _counted("hook", "mesh_hook_failures", "Failed calls to a hook's backend.", self._hooks.failures)
        yield CounterMetricFamily("mesh_received_bytes", "Bytes received from publishers.", self._traffic.received)
        yield CounterMetricFamily("mesh_sent_bytes", "Bytes sent to players.", self._fanout.sent)
        yield CounterMetricFamily("mesh_passes", "Rounds of sending new frames to players.", self._fanout.passes)
        yield CounterMetricFamily("mesh_player_skips", "Skips of players that fell behind.", self._fanout.skips)
        yield _turned("mesh_redirects", "Clients redirected to another node.", self._streams.balance.redirects)
        yield _turned("mesh_refusals", "Clients refused.", self._streams.balance.refusals)
        statuses = Counter(str(member.status) for member in self._tables.members.values())
        yield _by("status", "mesh_members", "Nodes, as this one sees them.", statuses)
        yield self._dropped()
        yield GaugeMetricFamily("mesh_redis_lag_seconds", "Age of this node's data in Redis.", self._mirror.lag_s)
        yield CounterMetricFamily("mesh_redis_errors", "Failed attempts to write to Redis.", self._mirror.errors)
        for histogram in self._histograms:
            (family,) = histogram.collect()
            family.samples = [sample for sample in family.samples if not sample.name.endswith("_created")]
            yield family
        yield from self._of_streams()
        yield from self._relayed()
        yield from self._ways(me.links)

    def _of_streams(self) -> Iterator[Metric]:
        """Metrics of the streams that this node holds."""
        players = Counter({log.key: self._sessions.players(log.key) for log in self._catalog})
        leads = {key: lead for key in players if (lead := self._tables.leader(key)) and lead.node == self._tables.me}
        busiest = {key for key, _ in players.most_common(MAX_STREAMS)}
        served, rates, late = Counter[str](), Counter[str](), Counter[str]()
        for key, count in players.items():
            served[key if key in busiest else ""] += count
            entry = leads.get(key) or self._tables.holders(key).get(self._tables.me)
            late[key if key in busiest else ""] += bool(entry and entry.degraded)
        for key, lead in leads.items():
            rates[key if key in busiest else ""] += 1000 * lead.kbps
        yield _by("stream", "mesh_stream_players", "Players of a stream that this node serves.", served)
        yield _by("stream", "mesh_stream_bits_per_second", "Bit rate of a stream that is published here.", rates)
        yield _by("stream", "mesh_stream_degraded", "1 if frames are late here, but not at the upstream.", late)

    def _ways(self, links: Mapping[str, Link]) -> Iterator[Metric]:
        """Metrics of the connections to other nodes."""
        tables = self._tables
        me, living = tables.members[tables.me], [id for id in links if tables.members[id].status.living]
        for name, words, figure in LINK_METRICS:
            gauge = GaugeMetricFamily(f"mesh_link_{name}", words, labels=["peer", "peer_host"])
            for id in living:
                host = "" if me.is_beside(tables.members[id]) else tables.host_name(id)
                gauge.add_metric([tables.display_name(id), host], figure(links[id]))
            yield gauge

    def _dropped(self) -> Metric:
        """Metrics of dropped messages."""
        counter = CounterMetricFamily("mesh_dropped", "Messages from other nodes that were dropped.", labels=["reason"])
        for reason, count in {**self._relay.dropped, "rejected message": self._gossip.rejected}.items():
            counter.add_metric([reason], count)
        return counter

    def _relayed(self) -> Iterator[Metric]:
        """Metrics of the streams between this node and others."""
        links = self._relay.links
        directions = Counter(link.direction for link in links)
        yield _by("direction", "mesh_relay_links", "Streams fetched (in) and sent to nodes (out).", directions)
        worst = max((link.lag_ms for link in links), default=0)
        yield GaugeMetricFamily("mesh_relay_lag_seconds", "Highest delay of these links.", worst / 1000)
        totals = self._relay.totals
        for name, words in RELAYED.items():
            counter = CounterMetricFamily(f"mesh_relay_{name}", words, labels=["direction"])
            for direction in ("in", "out"):
                counter.add_metric([direction], totals[direction, name])
            yield counter


def _by(label: str, name: str, words: str, values: Mapping[str, float]) -> Metric:
    gauge = GaugeMetricFamily(name, words, labels=[label])
    for value, count in values.items():
        gauge.add_metric([value], count)
    return gauge


def _counted(label: str, name: str, words: str, counts: Mapping[str, int]) -> Metric:
    counter = CounterMetricFamily(name, words, labels=[label])
    for value, count in counts.items():
        counter.add_metric([value], count)
    return counter


def _turned(name: str, words: str, counts: Mapping[tuple[str, str], int]) -> Metric:
    counter = CounterMetricFamily(name, words, labels=["proto", "reason"])
    for labels, count in counts.items():
        counter.add_metric(labels, count)
    return counter
