"""Load: measures the load of this node's machine and event loop, for its heartbeats."""

import asyncio
import os
from collections import deque
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from statistics import median
from time import monotonic

import psutil

from mesh.gossip.member import Load
from mesh.net import loop
from mesh.net.addresses import outward
from mesh.net.admin.health import Health
from mesh.net.live.streams import Counts
from mesh.net.service import Service

PERIOD_S = 0.5
TICK_S, CLOSE_TICK_S = 0.1, 0.025
"""Seconds between two measurements of the event loop's delay; the second value applies after one above `LATE_S`."""
LATE_S = 0.02
LAGS = 5
"""Number of periods whose median delay is reported, because a single long delay does not mean a high load."""
SMOOTHING = 0.5
INTERFACES_S = 10.0
"""Seconds between two checks of the interfaces' speed."""
INTERFACES = "/sys/class/net"

Report = Callable[[Load, Mapping[str, int]], None]
"""Gets each measured load, and the bits per second that each other node sends to this one."""


class LoadMeter(Service):
    """Measures the load twice a second."""

    def __init__(self, counts: Callable[[], Counts], health: Health, report: Report, capacity_bps: int = 0) -> None:
        """If `capacity_bps` is 0, the speed of the fastest interface is used."""
        self._counts = counts
        self._health = health
        self._report = report
        self._capacity_bps = capacity_bps
        self._peer_bps: dict[str, int] = {}
        self._brought: dict[str, int] = {}
        self._lag_s = 0.0
        self._lags = deque([0.0], maxlen=LAGS)
        self._next_look: asyncio.TimerHandle
        self._carried = (0.0, 0, 0, 0, 0)
        self._process = psutil.Process()
        self._machine = (0.0, 0.0, 0.0, 0, 0)
        """The last values that could be read: CPU, own cores, memory, and the received and sent bits per second."""
        self.load = Load()

    async def run(self) -> None:
        """Measure until cancelled."""
        self._cpu()  # each call returns the load since the previous one
        self._look(monotonic())
        try:
            chores = [loop.every(PERIOD_S, self._measure)]
            if not self._capacity_bps:
                chores.append(loop.every(INTERFACES_S, self._look_at_the_interfaces))
            await loop.together(*chores)
        finally:
            self._next_look.cancel()

    def _measure(self) -> None:
        counts = self._counts()
        with suppress(OSError):  # if no file can be opened, the last values stay
            self._machine = *self._cpu(), psutil.virtual_memory().percent / 100, *self._rates(counts)
        cpu, cores, mem, rx, tx = self._machine
        self._lags.append(self._lag_s)
        self._lag_s = 0.0
        self.load = Load(
            cpu=_smooth(self.load.cpu, min(max(cpu, cores), 1.0)),  # a node can only use one core
            mem=mem,
            rx_bps=rx,
            tx_bps=tx,
            capacity_bps=self._capacity_bps,
            players=counts.players,
            streams=counts.streams,
            loop_lag_ms=round(1000 * median(self._lags), 1),
            ill=self._health.problems,
            relays=counts.relays,
            usable=self._health.usable,
            cores=_smooth(self.load.cores, cores),
        )
        self._report(self.load, self._peer_bps)

    def _cpu(self) -> tuple[float, float]:
        """The used share of the machine, and the cores that this process uses."""
        return psutil.cpu_percent() / 100, self._process.cpu_percent() / 100

    def _look(self, due: float) -> None:
        """Measure how late the event loop runs a timer. This is no task, because it also wakes an idle node."""
        now = monotonic()
        self._lag_s = max(self._lag_s, now - due)
        wait = loop.next_tick(CLOSE_TICK_S if max(self._lag_s, self._lags[-1]) > LATE_S else TICK_S)
        self._next_look = asyncio.get_running_loop().call_later(wait, self._look, now + wait)

    def _look_at_the_interfaces(self) -> None:
        """Find the speed of the fastest interface to other hosts; 0 if it is unknown."""
        with suppress(OSError):
            stats = psutil.net_if_stats()
            speeds = [stats[name].speed for name in carriers(stats) if stats[name].isup]
            self._capacity_bps = max(speeds, default=0) * 1_000_000

    def _rates(self, counts: Counts) -> tuple[int, int]:
        """The received and sent bits per second: of the interfaces, or of this node if it has more, on loopback."""
        now = monotonic()
        counters = psutil.net_io_counters(pernic=True, nowrap=False)
        nics = [counters[name] for name in carriers(counters)]
        carried = sum(nic.bytes_recv for nic in nics), sum(nic.bytes_sent for nic in nics)
        then, *before = self._carried
        brought, self._brought = self._brought, dict(counts.brought)
        self._carried = (now, *carried, counts.received, counts.sent)
        if not then or now <= then:
            return 0, 0
        rates = [int((new - old) * 8 / (now - then)) for new, old in zip(self._carried[1:], before, strict=True)]
        self._peer_bps = {id: int((new - brought.get(id, 0)) * 8 / (now - then)) for id, new in self._brought.items()}
        received, sent, taken, served = [max(rate, 0) for rate in rates]
        return max(received, taken), max(sent, served)


def carriers(interfaces: Iterable[str]) -> list[str]:
    """The interfaces to other hosts, without bonds and bridges, so that each byte is counted once.

    These are the physical devices. In a container, which has none, they are chosen by their names.
    """
    interfaces = list(interfaces)
    devices = [name for name in interfaces if os.path.exists(f"{INTERFACES}/{name}/device")]
    return devices or [name for name in interfaces if outward(name)]


def _smooth(old: float, new: float) -> float:
    return round(old + SMOOTHING * (new - old), 3)
