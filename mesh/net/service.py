"""Service: a part of a node, which declares what it brings: routes, health checks, metrics and background work."""

from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import NamedTuple, TypeVar

from aiohttp import web

from mesh.net.loop import Tasks, contained
from mesh.net.metrics import Metric


class Check(NamedTuple):
    """A health check, which runs about once a second."""

    problem: Callable[[], Awaitable[str]]
    """Returns the reason why the node should get no more clients, or ""."""
    vital: bool = False
    """Whether that problem keeps the node from serving clients even if no other node can."""


class Service:
    """A part of a node. It overrides the methods that it needs."""

    def routes(self) -> Iterable[web.RouteDef]:
        """Its HTTP routes."""
        return ()

    def checks(self) -> Iterable[Check]:
        """Its health checks."""
        return ()

    def metrics(self) -> Iterable[Metric]:
        """Its metrics for Prometheus, with their present values."""
        return ()

    async def start(self) -> None:
        """Get ready, after the services that were added before it. Raises `ConfigError`."""

    async def run(self) -> None:
        """Work in the background, from when all services have started until all have stopped."""

    async def stop(self) -> None:
        """Stop, before the services that were added before it. This is called even if it has not started."""


S = TypeVar("S", bound=Service)


class Services(Service):
    """All services of a node, as one."""

    def __init__(self) -> None:
        self._all: list[Service] = []
        self._tasks = Tasks()

    def add(self, service: S) -> S:
        """Add a service, and return it."""
        self._all.append(service)
        return service

    def routes(self) -> Iterator[web.RouteDef]:
        return (route for service in self._all for route in service.routes())

    def checks(self) -> Iterator[Check]:
        return (check for service in self._all for check in service.checks())

    def metrics(self) -> Iterator[Metric]:
        return (metric for service in self._all for metric in service.metrics())

    async def start(self) -> None:
        for service in self._all:
            await service.start()
        for service in self._all:
            self._tasks.spawn(service.run())

    async def stop(self) -> None:
        for service in reversed(self._all):
            with contained():
                await service.stop()
        await self._tasks.close()
