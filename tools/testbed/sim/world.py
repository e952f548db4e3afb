"""World: a simulated network with nodes, in which a test can cause all kinds of failures.

The same seed always gives the same world. To check this, its trace hash covers every received message and every event,
with their times.
"""

import gc
from collections.abc import Iterable
from random import Random
from typing import Any, TypeVar

from mesh.gossip.member import Status
from tools.testbed.sim.network import Network, Weather
from tools.testbed.sim.process import Process
from tools.testbed.sim.schedule import Schedule

YEAR_S = 1 << 25
"""The least offset of a clock, and the range of offsets. As a power of two, it gives all clocks the same precision."""
FORM_S = 3.0
"""Seconds in which nodes that know a seed must have found each other."""

P = TypeVar("P", bound=Process)


class World(Schedule):
    """A network and its processes. Hosts have numbers, and the key of a node has the number of its first host."""

    def __init__(self, seed: int, weather: Weather | None = None, clocks: int = 1) -> None:
        """The clocks of processes differ by up to `clocks` years."""
        super().__init__()
        self.seed = seed
        self.random = Random(seed)
        self.network = Network(self, self.random, weather or Weather())
        self.processes: list[Process] = []
        self.harm: list[tuple[float, str]] = []
        """The failures and other changes that the test has caused, with their times."""
        self._clocks = clocks

    @property
    def trace_hash(self) -> str:
        return self.network.trace.hexdigest()

    def start(
        self, host: int, incarnation: int = 1, key: int | None = None, process: type[P] = Process, **options: Any
    ) -> P:
        """Start a node on a host. For a clone, `key` is the number of the original host."""
        clock = float(YEAR_S + self._clocks * self.random.randrange(YEAR_S))
        key = host if key is None else key
        self._note(f"n{key} starts on host {host}, incarnation {incarnation}")
        started = process(self, self.network, self.random, host, key, incarnation, clock, **options)
        self.processes.append(started)
        self.network.listen(started)
        return started

    def crash(self, process: Process, fin: bool = True) -> None:
        """End a process; without `fin`, its host is switched off too, so other hosts are not told."""
        self._note(f"n{process.key} {'ends' if fin else 'goes down'}")
        process.alive = False
        self.network.close(process, fin)

    def restart(self, process: Process, disk: bool = True, **options: Any) -> Process:
        """Start a node again on its host, with or without the state on its disk."""
        return self.start(process.host, process.incarnation + 1 if disk else 1, process.key, **options)

    def cut(self, sources: Iterable[Process], targets: Iterable[Process], both: bool = True) -> None:
        """Cut the links from `sources` to `targets`; if `both`, also those in the other direction."""
        here, there = ([process.host for process in side] for side in (sources, targets))
        self._note(f"hosts {here} {'and' if both else 'to'} {there} are cut")
        self.network.cut(here, there, both)

    def heal(self) -> None:
        """Repair all links."""
        self._note("all cuts heal")
        self.network.heal()

    def mesh(self, size: int, **options: Any) -> list[Process]:
        """Make a mesh of `size` nodes, each of which knows the first two; no messages are lost until it is complete."""
        weather, self.network.weather = self.network.weather, Weather()
        nodes = [self.start(host, **options) for host in range(size)]
        for node in nodes:
            node.dial(*[host for host in (0, 1) if host != node.host], kept=True)
        assert self.run(FORM_S, lambda: agree(nodes)), "no mesh formed"
        self.network.weather = weather
        self.run(self.random.uniform(1, 3))
        return nodes

    def story(self) -> str:
        """All failures, and how each node has seen the others since then, as text."""
        names = {process.id: f"n{process.key}" for process in self.processes}
        lines = [(when, text) for when, text in self.harm]
        for node in self.processes:
            for when, id, held in node.verdicts():
                lines.append((when, f"n{node.key} holds {names.get(id, id[:6])} for {held}"))
        return "\n".join(f"{when:9.3f} {text}" for when, text in sorted(lines, key=lambda line: line[0]))

    def _note(self, text: str) -> None:
        self.harm.append((self.now, text))


def collect_seldom() -> None:
    """Make garbage collection rare, and exclude present objects from it, because worlds are large and short-lived."""
    gc.collect()
    gc.freeze()
    gc.set_threshold(100_000)


def agree(nodes: Iterable[Process]) -> bool:
    """Whether all of these nodes have the same tables, and consider each other alive."""
    nodes = [*nodes]
    if len({node.membership.digest() for node in nodes}) > 1:
        return False
    return all(one.status(other) is Status.ALIVE for one in nodes for other in nodes)


def everyone_holds(nodes: Iterable[Process], subject: Process, status: Status) -> bool:
    """Whether one node has this status for all of these nodes."""
    return all(node.status(subject) is status for node in nodes)
