"""Commands from the API, which this node carries out or forwards to the node that they are for.

`mesh.net.admin.auth` has checked the client's admin token. A node signs the commands that it forwards.
"""

from collections.abc import Awaitable, Callable
from secrets import randbits
from time import time
from typing import Annotated

from aiohttp import web
from msgspec import UNSET, Meta, UnsetType

from mesh.access.command import Signer
from mesh.control.command import CommandResult, NodeCommand, Verb
from mesh.control.drain import AskForecast, Forecast, warnings
from mesh.control.reply import Accepted
from mesh.errors import NotAllowed, StreamError, StreamNotFound
from mesh.net.admin.events import Events
from mesh.net.admin.replicator import Replicator
from mesh.net.clients.endpoint import Arguments, endpoint
from mesh.net.clients.errors import STATUS, Failure, stream_key
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service

ANSWER_S = 3.0
"""Seconds in which a node must carry out a command; a standby may first have to fetch missing frames."""
NO_ANSWER = 504
"""The status of a command if its node has not answered."""

Execute = Callable[[str], Awaitable[None]]
"""Carries out a command, and gets its `NodeCommand.argument`. Raises `StreamError`."""


class Switch(Arguments):
    """The standby that takes over."""

    node: str


class Preload(Arguments):
    """Where and how long to hold a stream: at a `node`, or at the best one of a `zone`."""

    node: str = ""
    zone: str | UnsetType = UNSET
    duration_s: Annotated[int, Meta(ge=1, le=99_999)] = 60

    def __post_init__(self) -> None:
        if not self.node and self.zone is UNSET:
            raise ValueError("expected node=NAME or zone=ZONE")


class Commands(Service):
    """Sends commands to other nodes, and carries out those for this one."""

    def __init__(
        self, gossip: Gossip, signer: Signer, streams: Streams, replicator: Replicator, events: Events
    ) -> None:
        self._events = events
        self._gossip = gossip
        self._signer = signer
        self._replicator = replicator
        self._streams = streams
        self._executors: dict[str, Execute] = {Verb.SWITCH: self._take_over, Verb.PRELOAD: self._pin}
        gossip.questions.answer(NodeCommand, self._ordered)

    def on(self, verb: Verb, execute: Execute) -> None:
        """Carry out the commands of this kind with this function."""
        self._executors[verb] = execute

    def routes(self) -> list[web.RouteDef]:
        """The calls that give a node a command."""
        return [
            endpoint("POST", "/api/v1/nodes/{node}/drain", self.drain),
            endpoint("POST", "/api/v1/nodes/{node}/undrain", self.undrain),
            endpoint("POST", "/api/v1/streams/{stream:.+}/switch", self.switch),
            endpoint("POST", "/api/v1/streams/{stream:.+}/preload", self.preload),
        ]

    async def drain(self, request: web.Request, node: str) -> Accepted:
        """Make a node send its clients to other nodes."""
        forecasts = await self._gossip.questions.ask(AskForecast(), Forecast, self._named(node))
        await self._send_to_host(node, Verb.DRAIN)
        return self._accepted(request, node, Verb.DRAIN, "", *warnings(node, [*forecasts.given.values()]))

    async def undrain(self, request: web.Request, node: str) -> Accepted:
        """Make a node accept clients again."""
        await self._send_to_host(node, Verb.UNDRAIN)
        return self._accepted(request, node, Verb.UNDRAIN, "")

    async def switch(self, request: web.Request, stream: str, asked: Switch) -> Accepted:
        """Make a standby lead a stream."""
        key = stream_key(stream)
        for id in self._named(asked.node):  # of the workers of a host, the first one with a standby takes over
            result = await self.send(id, Verb.SWITCH, key)
            if not result.problem:
                return self._accepted(request, asked.node, Verb.SWITCH, key)
        raise Failure(result.status, result.problem)

    async def preload(self, request: web.Request, stream: str, asked: Preload) -> Accepted:
        """Make a node hold a stream, even if it has no players for it."""
        key = stream_key(stream)
        if asked.node:
            self._named(asked.node)
        elif asked.zone not in self._gossip.tables.zones:
            raise Failure(404, f"no node in zone {asked.zone!r:.70}", "unknown_node")
        node = self._replicator.choose(key, asked.node, asked.zone or "")
        result = await self.send(node, Verb.PRELOAD, f"{asked.duration_s} {key}")
        if result.problem:
            raise Failure(result.status, result.problem)
        return self._accepted(request, self._gossip.tables.display_name(node), Verb.PRELOAD, key)

    async def send(self, node: str, verb: Verb, argument: str = "") -> CommandResult:
        """Send a command to the node with this id (which may be this one), and return the result."""
        nonce = randbits(63)
        command = NodeCommand(nonce, verb, argument, self._signer.sign(node, verb, argument, nonce, time()))
        answers = await self._gossip.questions.ask(command, CommandResult, [node], ANSWER_S)
        return answers.given.get(node) or CommandResult(
            NO_ANSWER, f"{self._gossip.tables.display_name(node)} does not answer"
        )

    async def _send_to_host(self, name: str, verb: Verb) -> None:
        """Send a command to a node, or to all its workers. Raises an HTTP error if any of them fails."""
        ids = self._named(name)
        if (host := self._gossip.tables.host_name(ids[0])) != name:
            raise Failure(400, f"{name} is a worker, which shares its ports with others, expected its host {host}")
        for result in [await self.send(id, verb) for id in ids]:
            if result.problem:
                raise Failure(result.status, result.problem)

    def _named(self, name: str) -> list[str]:
        """The id of the living node with this name, or the ids of its workers. Raises an HTTP error without any."""
        ids = [member.id for member in self._gossip.tables.by_name(name) if member.status.living]
        if not ids:
            raise Failure(404, f"no node {name!r}", "unknown_node")
        return ids

    def _accepted(self, request: web.Request, node: str, verb: Verb, stream: str, *warned: str) -> Accepted:
        self._events.ordered(request, f"{verb} {node}", stream)
        return Accepted(node, verb, stream, warned)

    async def _ordered(self, sender: str, command: NodeCommand) -> CommandResult:
        if command.verb not in self._executors:
            return CommandResult(400, f"unknown command {command.verb[:20]!r}")
        try:
            self._check(sender, command)
            await self._executors[command.verb](command.argument)
        except NotAllowed as error:
            return CommandResult(403, f"{self._gossip.tables.display_name(self._gossip.id)} refuses: {error}")
        except StreamError as error:
            return CommandResult(STATUS.get(type(error), 400), str(error))
        return CommandResult(200, "")

    async def _take_over(self, key: str) -> None:
        stream = self._streams.get(key)
        if stream is None:
            raise StreamNotFound(f"{self._gossip.tables.host_name(self._gossip.id)} has no standby publisher of {key}")
        await stream.take_over()

    async def _pin(self, argument: str) -> None:
        seconds, _, key = argument.partition(" ")
        if not (seconds.isdecimal() and len(seconds) <= 5):
            raise StreamError(f"a preload for {seconds[:20]!r} seconds, expected a number up to 99999")
        self._replicator.pin(key, int(seconds))

    def _check(self, sender: str, command: NodeCommand) -> None:
        """Raise `NotAllowed` unless the sender may give this command.

        The leader of a stream needs no proof to hand it over, which it does when it drains.
        """
        lead = self._gossip.tables.leader(command.argument) if command.verb == Verb.SWITCH else None
        if sender != self._gossip.id and (lead is None or lead.node != sender):
            self._signer.check(command.proof, self._gossip.id, command.verb, command.argument, command.nonce, time())
