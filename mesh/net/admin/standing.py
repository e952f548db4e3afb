"""Standing commands: commands of operators that stay valid until they are revoked or expire.

The Redis mirror stores them, so that they are still valid after a restart of all nodes.
"""

import logging
import time

from mesh.control.command import Verb
from mesh.net.admin.drain import Drain
from mesh.net.admin.replicator import Replicator

logger = logging.getLogger("mesh.drain")

PRELOAD = "preload "
"""The prefix of a command that is followed by a stream."""


class StandingCommands:
    """Reads and restores the standing commands of this node."""

    def __init__(self, drain: Drain, replicator: Replicator) -> None:
        self._drain = drain
        self._replicator = replicator

    def standing(self) -> dict[str, str]:
        """Each command, and the UNIX time in seconds at which it expires, or "" if it does not."""
        drain = {str(Verb.DRAIN): ""} if self._drain.ordered else {}
        return drain | {PRELOAD + stream: str(round(until)) for stream, until in self._replicator.pinned.items()}

    def restore(self, commands: dict[str, str]) -> None:
        """Carry out stored commands, unless operators have given this node other ones since its start."""
        if str(Verb.DRAIN) in commands and self._drain.ordered is None:
            logger.info("draining, because an operator ordered it before the restart; `meshctl undrain` ends this")
            self._drain.order()
        for command, until in commands.items():
            if command.startswith(PRELOAD) and until.isdecimal():
                self._replicator.pin(command.removeprefix(PRELOAD), int(until) - time.time())
