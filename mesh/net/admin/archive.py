"""Archive: keeps the history of a node across restarts, on its disk and, through the mirror, in Redis."""

import asyncio
import json
import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Protocol

from mesh.net import loop
from mesh.net.peers.state import load, save

logger = logging.getLogger("mesh.archive")

SAVE_S = 60.0
"""Seconds between two writes, which is the most that a crash can lose."""


class Archived(Protocol):
    """A part of the history, like the traffic or the events."""

    def dump(self) -> dict[str, Any]:
        """The part in a form that JSON can hold."""

    def restore(self, dumped: Any) -> None:
        """Add what `dump` has returned before the restart. Raises `ValueError` if it is anything else."""


class Archive:
    """The history of this node."""

    def __init__(self, directory: Path, **parts: Archived) -> None:
        """Restore each part from the file in `directory` that has its name."""
        self.saved: dict[str, dict[str, Any]] = {}
        """The parts as they were saved last, by name; each `save` makes a new dictionary."""
        self._parts = parts
        self._files = {name: directory / f"{name}.json" for name in parts}
        self._lost = {*parts}
        """The parts that were not on the disk."""
        for name, file in self._files.items():
            try:
                if dumped := load(file):
                    self._restore(name, dumped)
            except ValueError as error:
                logger.warning("%s is ignored: %s", file, error)

    def recall(self, copies: Mapping[str, str]) -> None:
        """Restore the parts that were not on the disk from their copies in Redis, which are JSON."""
        for name in self._lost & copies.keys():
            try:
                self._restore(name, json.loads(copies[name]))
            except ValueError as error:
                logger.warning("the copy of the %s in Redis is ignored: %s", name, error)
        self.save()

    async def run(self) -> None:
        """Save regularly until cancelled. Not at once: empty files would hide the copies in Redis."""
        while True:
            await asyncio.sleep(SAVE_S)
            with loop.contained():
                self.save()

    def save(self) -> None:
        """Write all parts to the disk."""
        self.saved = {name: part.dump() for name, part in self._parts.items()}
        for name, dumped in self.saved.items():
            save(self._files[name], dumped)

    def _restore(self, name: str, dumped: Any) -> None:
        self._parts[name].restore(dumped)
        self._lost.remove(name)
