"""Load: runs many players or publishers, and measures them after all have joined."""

import resource
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from time import monotonic

from tools.bench.load.clip import Clip
from tools.bench.load.hls import is_hls
from tools.bench.load.loop import Loop
from tools.bench.load.player import FlvPlayer, HlsPlayer, Player
from tools.bench.load.process import Cost, cost
from tools.bench.load.publisher import Feed, Publisher
from tools.bench.load.report import Report, spread

PATIENCE_S = 20.0
"""Seconds that clients have to join after the last one has begun to connect."""
STEP_S = 0.5
"""Seconds between two reports of the progress during the measurement."""
STAMPED = 8
"""Most streams with stamps, because each of them must be encoded separately."""

Heard = Callable[[str], None]
"""Gets the progress as a short text."""


@dataclass(frozen=True, slots=True)
class Plan:
    """The settings of a load."""

    urls: Sequence[str]
    """The URL of each client."""
    seconds: float = 10.0
    """How long the measurement takes."""
    ramp_s: float = 0.0
    """Seconds over which the connections are spread evenly; no client waits for another one to join."""
    settle_s: float = 2.0
    """Seconds between the last join and the measurement."""
    pid: int | None = None
    """The pid of the server, if its CPU time and memory are measured."""


def play(plan: Plan, probes: int, lazy_kbps: int | None, hear: Heard) -> Report:
    """Play each URL. Of FLV players, the first `probes` measure delays, and the others read at `lazy_kbps`."""
    loop = Loop()
    players: list[Player] = []

    def join(number: int) -> None:
        url = plan.urls[number]
        players.append(HlsPlayer(loop, url) if is_hls(url) else FlvPlayer(loop, url, number < probes, lazy_kbps))

    begun = _begin(loop, plan, join)
    _until_all(loop, plan, begun, lambda: sum(bool(player.keyframe_at or player.error) for player in players), hear)
    before, after, seconds = _measured(loop, plan, players, hear)
    ended = monotonic()
    joined = [player for player in players if player.keyframe_at]
    return Report(
        clients=len(plan.urls),
        seconds=seconds,
        joined=len(joined),
        redirects=sum(player.redirects for player in players),
        mbps=sum(player.bytes for player in joined) * 8e-6 / seconds,
        kbps=spread(player.bytes * 8e-3 / seconds for player in joined),
        first_byte_ms=spread((player.first_byte_at - player.began_at) * 1e3 for player in joined),
        keyframe_ms=spread((player.keyframe_at - player.began_at) * 1e3 for player in joined),
        gap_ms=spread(max(player.gap, ended - player.arrived_at) * 1e3 for player in joined if not player.error),
        delay_ms=spread(delay * 1e3 for player in joined for delay in player.delays),
        errors=_errors(players),
        before=before,
        after=after,
    )


def publish(plan: Plan, clip: Clip, stamps: bool, chunk_size: int, burst_ms: int, hear: Heard) -> Report:
    """Publish the clip to each URL, with the time in the pictures of the first `STAMPED` ones if `stamps`."""
    loop = Loop()
    publishers: list[Publisher] = []
    first, others = Feed(clip, stamps, burst_ms), Feed(clip, False, burst_ms)

    def join(number: int) -> None:
        publishers.append(Publisher(loop, plan.urls[number], first if number < STAMPED else others, chunk_size))

    begun = _begin(loop, plan, join)
    _until_all(loop, plan, begun, lambda: sum(bool(one.accepted_at or one.error) for one in publishers), hear)
    before, after, seconds = _measured(loop, plan, publishers, hear)
    joined = [publisher for publisher in publishers if publisher.accepted_at]
    return Report(
        clients=len(plan.urls),
        seconds=seconds,
        joined=len(joined),
        redirects=sum(publisher.redirects for publisher in publishers),
        mbps=sum(publisher.bytes for publisher in joined) * 8e-6 / seconds,
        kbps=spread(publisher.bytes * 8e-3 / seconds for publisher in joined),
        first_byte_ms=spread((publisher.accepted_at - publisher.began_at) * 1e3 for publisher in joined),
        keyframe_ms=None,
        gap_ms=None,
        delay_ms=None,
        errors=_errors(publishers),
        before=before,
        after=after,
    )


def _begin(loop: Loop, plan: Plan, join: Callable[[int], None]) -> float:
    """Plan the connections of all clients, and return the time of the last one."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    now, count = monotonic(), len(plan.urls)
    for number in range(count):
        loop.at(now + plan.ramp_s * number / count, partial(join, number))
    return now + plan.ramp_s


def _until_all(loop: Loop, plan: Plan, begun: float, settled: Callable[[], int], hear: Heard) -> None:
    while (done := settled()) < len(plan.urls) and monotonic() < begun + PATIENCE_S:
        hear(f"{done} of {len(plan.urls)} joined")
        loop.run(monotonic() + STEP_S / 10)


def _measured(
    loop: Loop, plan: Plan, clients: Sequence[Player | Publisher], hear: Heard
) -> tuple[Cost | None, Cost | None, float]:
    """Measure; return the cost of the server before and after that, and the duration in seconds."""
    loop.run(monotonic() + plan.settle_s)
    for client in clients:
        client.measure()
    began, before = monotonic(), cost(plan.pid) if plan.pid else None
    while monotonic() < began + plan.seconds:
        loop.run(min(began + plan.seconds, monotonic() + STEP_S))
        mbps = sum(client.bytes for client in clients) * 8e-6 / (monotonic() - began)
        closed = sum(bool(client.error) for client in clients)
        hear(f"{monotonic() - began:.0f} s, {mbps:.1f} Mb/s" + (f", {closed} closed" if closed else ""))
        if closed == len(clients):
            break
    return before, cost(plan.pid) if plan.pid else None, monotonic() - began


def _errors(clients: Sequence[Player | Publisher]) -> dict[str, int]:
    return dict(Counter(client.error for client in clients if client.error))
