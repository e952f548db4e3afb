"""PersistedCommands: commands of operators that stay valid until they are revoked or expire.

The Redis mirror stores them, so that they are still valid after a restart of all nodes. The workers of a host repeat a
drain and their bans to one that was started again.
"""

import asyncio
import logging
import time
from contextlib import suppress

from mesh.control.command import Verb
from mesh.errors import StreamError
from mesh.gossip.event import Event, MemberChanged
from mesh.net.admin.commands import NO_ANSWER, Commands
from mesh.net.admin.drain import Drain
from mesh.net.admin.replicator import Replicator
from mesh.net.loop import Tasks
from mesh.net.peers.gossip import Gossip
from mesh.net.service import Service
from mesh.net.sessions.session import Sessions
from mesh.stream.catalog import checked_key

logger = logging.getLogger("mesh.drain")

PRELOAD = "preload "
"""The prefix of a command that is followed by a stream."""
MAX_PRELOAD_S = 100_000
"""Seconds beyond the longest preload that the API accepts."""
RETRY_S = 0.2
"""Seconds after which commands are repeated to a worker that is still starting."""


class PersistedCommands(Service):
    """Reads and restores the standing commands of this node, and repeats them to workers of its host that start."""

    def __init__(
        self, gossip: Gossip, commands: Commands, drain: Drain, replicator: Replicator, sessions: Sessions
    ) -> None:
        self._tables = gossip.tables
        self._commands = commands
        self._drain = drain
        self._replicator = replicator
        self._sessions = sessions
        self._tasks = Tasks()
        gossip.watch(self._on_event)

    def standing(self) -> dict[str, str]:
        """Each command, and the UNIX time in seconds at which it expires, or "" if it does not."""
        drain = {str(Verb.DRAIN): ""} if self._drain.ordered else {}
        pinned, offset = self._replicator.pinned, time.time() - time.monotonic()
        return drain | {PRELOAD + stream: str(round(until + offset)) for stream, until in pinned.items()}

    def restore(self, commands: dict[str, str]) -> None:
        """Carry out stored commands, unless operators have given this node other ones since its start."""
        if str(Verb.DRAIN) in commands and self._drain.ordered is None:
            logger.info("draining, because an operator ordered it before the restart; `meshctl undrain` ends this")
            self._drain.order()
        for command, until in commands.items():
            if command.startswith(PRELOAD):
                with suppress(ValueError, StreamError):  # another program has written it
                    app, _, name = command.removeprefix(PRELOAD).partition("/")
                    if 0 < (seconds := float(until) - time.time()) <= MAX_PRELOAD_S:  # or else the clock was wrong
                        self._replicator.pin(checked_key(app, name), seconds)

    async def stop(self) -> None:
        await self._tasks.close()

    def _on_event(self, event: Event) -> None:
        """Notice a worker that has started among the events of the membership."""
        if not isinstance(event, MemberChanged) or not event.new:
            return
        started = event.old is None or event.old.metadata.instance != event.new.metadata.instance
        if started and event.new.is_beside(self._tables.members[self._tables.me]):
            self._tasks.spawn(self._repeat(event.id))

    async def _repeat(self, worker: str) -> None:
        while (member := self._tables.members.get(worker)) and member.status.living:
            if await self._tell(worker):
                return
            await asyncio.sleep(RETRY_S)

    async def _tell(self, worker: str) -> bool:
        """Send the commands that are valid now; return whether the worker has answered all of them."""
        drain = [(Verb.DRAIN, "")] if self._drain.ordered else []
        for verb, argument in drain + [(Verb.KICK, ban.text()) for ban in self._sessions.bans]:
            if (await self._commands.send(worker, verb, argument)).status == NO_ANSWER:
                return False
        return True
