"""Commands from the API, which this node carries out or forwards to the node that they are for.

`mesh.net.admin.auth` has checked the client's admin token. A node signs the commands that it forwards.
"""

import re
from collections.abc import Awaitable, Callable
from secrets import randbits
from time import time

from aiohttp import web

from mesh.access.command import Signer
from mesh.control import reply
from mesh.control.command import CommandResult, NodeCommand, Verb
from mesh.control.drain import AskForecast, Forecast, warnings
from mesh.errors import NotAllowed, StreamError, StreamNotFound
from mesh.net.admin.events import Events
from mesh.net.admin.replicator import Replicator
from mesh.net.clients.errors import STATUS, failure, refusals, stream_key
from mesh.net.clients.parameters import takes
from mesh.net.live.streams import Streams
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service

ANSWER_S = 3.0
"""Seconds in which a node must carry out a command; a standby may first have to fetch missing frames."""
NO_ANSWER = 504
"""The status of a command if its node has not answered."""
PRELOAD_S = 60
"""The default duration of a preload, in seconds."""

Execute = Callable[[str], Awaitable[None]]
"""Carries out a command, and gets its `NodeCommand.stream`. Raises `StreamError`."""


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
        self._executors: dict[Verb, Execute] = {Verb.SWITCH: self._take_over, Verb.PRELOAD: self._pin}
        gossip.questions.answer(NodeCommand, self._ordered)

    def on(self, verb: Verb, execute: Execute) -> None:
        """Carry out the commands of this kind with this function."""
        self._executors[verb] = execute

    def routes(self) -> list[web.RouteDef]:
        """The routes, which must come before those of the streams."""
        return [
            web.post("/api/v1/nodes/{node}/{verb:drain|undrain}", self.drain),
            web.post("/api/v1/streams/{stream:.+}/switch", self.switch),
            web.post("/api/v1/streams/{stream:.+}/preload", self.preload),
        ]

    async def drain(self, request: web.Request) -> web.Response:
        """Make a node drain, or accept clients again."""
        name, verb = request.match_info["node"], Verb(request.match_info["verb"])
        ids = self._named(name)
        if (host := self._gossip.tables.host_name(ids[0])) != name:
            raise failure(400, f"{name} is a worker, which shares its ports with others, expected its host {host}")
        forecasts = await self._gossip.questions.ask(AskForecast(), Forecast, ids if verb is Verb.DRAIN else [])
        for result in [await self.send(id, verb) for id in ids]:
            if result.problem:
                raise failure(result.status, result.problem)
        return self._accepted(request, name, verb, "", *warnings(name, [*forecasts.given.values()]))

    @takes("node")
    async def switch(self, request: web.Request) -> web.Response:
        """Make a standby lead a stream."""
        name, stream = request.query.get("node", ""), stream_key(request.match_info["stream"])
        for id in self._named(name):  # of the workers of a host, the first one with a standby takes over
            result = await self.send(id, Verb.SWITCH, stream)
            if not result.problem:
                return self._accepted(request, name, Verb.SWITCH, stream)
        raise failure(result.status, result.problem)

    @takes("node", "zone", "seconds")
    async def preload(self, request: web.Request) -> web.Response:
        """Make a node hold a stream, even if it has no players for it."""
        query, stream = request.query, stream_key(request.match_info["stream"])
        seconds = query.get("seconds") or f"{PRELOAD_S}"
        if not re.fullmatch("[1-9][0-9]{0,4}", seconds):
            raise failure(400, f"seconds={seconds[:20]}, expected a number from 1 to 99999")
        if not query.keys() & {"node", "zone"}:
            raise failure(400, "expected node=NAME or zone=ZONE")
        with refusals():
            node = self._replicator.choose(stream, query.get("node", ""), query.get("zone", ""))
        result = await self.send(node, Verb.PRELOAD, f"{seconds} {stream}")
        if result.problem:
            raise failure(result.status, result.problem)
        return self._accepted(request, self._gossip.tables.display_name(node), Verb.PRELOAD, stream)

    async def send(self, node: str, verb: Verb, stream: str = "") -> CommandResult:
        """Send a command to the node with this id (which may be this one), and return the result."""
        nonce = randbits(63)
        command = NodeCommand(nonce, verb, stream, self._signer.sign(node, verb, stream, nonce, time()))
        answers = await self._gossip.questions.ask(command, CommandResult, [node], ANSWER_S)
        return answers.given.get(node) or CommandResult(
            NO_ANSWER, f"{self._gossip.tables.display_name(node)} does not answer"
        )

    def _named(self, name: str) -> list[str]:
        """The id of the living node with this name, or the ids of its workers. Raises an HTTP error without any."""
        ids = [member.id for member in self._gossip.tables.by_name(name) if member.status.living]
        if not ids:
            raise failure(404, f"no node {name!r}" if name else "node is missing, expected ?node=NAME")
        return ids

    def _accepted(self, request: web.Request, node: str, verb: Verb, stream: str, *warned: str) -> web.Response:
        self._events.ordered(request, f"{verb} {node}", stream)
        body = reply.body(reply.Accepted(node, verb, stream, warned))
        return web.Response(text=body, content_type="application/json")

    async def _ordered(self, sender: str, command: NodeCommand) -> CommandResult:
        try:
            self._check(sender, command)
            await self._executors[Verb(command.verb)](command.stream)
        except NotAllowed as error:
            return CommandResult(403, f"{self._gossip.tables.display_name(self._gossip.id)} refuses: {error}")
        except StreamError as error:
            return CommandResult(STATUS.get(type(error), 400), str(error))
        except ValueError:
            return CommandResult(400, f"unknown command {command.verb[:20]!r}")
        return CommandResult(200, "")

    async def _take_over(self, key: str) -> None:
        stream = self._streams.get(key)
        if stream is None:
            raise StreamNotFound(f"{self._gossip.tables.host_name(self._gossip.id)} has no standby publisher of {key}")
        await stream.take_over()

    async def _pin(self, argument: str) -> None:
        seconds, _, key = argument.partition(" ")
        self._replicator.pin(key, int(seconds))

    def _check(self, sender: str, command: NodeCommand) -> None:
        """Raise `NotAllowed` unless the sender may give this command.

        The leader of a stream needs no proof to hand it over, which it does when it drains.
        """
        lead = self._gossip.tables.leader(command.stream) if command.verb == Verb.SWITCH else None
        if sender != self._gossip.id and (lead is None or lead.node != sender):
            self._signer.check(command.proof, self._gossip.id, command.verb, command.stream, command.nonce, time())
