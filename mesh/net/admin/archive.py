"""Archive: keeps the history of a node across restarts, on its disk and, through the mirror, in Redis."""

import asyncio
import logging
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Protocol

from msgspec import json

from mesh.net import loop
from mesh.net.peers.state import read, save
from mesh.net.service import Service

logger = logging.getLogger("mesh.archive")

SAVE_S = 60.0
"""Seconds between two writes, which is the most that a crash can lose."""


class Archived(Protocol):
    """A part of the history, like the traffic or the events."""

    def dump(self) -> dict[str, Any]:
        """The part in a form that JSON can hold."""

    def restore(self, dumped: Any) -> None:
        """Add what `dump` has returned before the restart. Raises `ValueError` if it is anything else."""


class Archive(Service):
    """The history of this node."""

    def __init__(self, directory: Path, **parts: Archived) -> None:
        """Restore each part from the file in `directory` that has its name."""
        self.saved: dict[str, str] = {}
        """The parts as they were saved last, as JSON by name; each `save` makes a new dictionary."""
        self._parts = parts
        self._files = {name: directory / f"{name}.json" for name in parts}
        self._lost = {*parts}
        """The parts that were not on the disk."""
        self._saving = asyncio.Lock()
        self._running = False
        for name, file in self._files.items():
            self._restore(name, str(file), partial(read, file))

    async def recall(self, copies: Mapping[str, str]) -> None:
        """Restore the parts that were not on the disk from their copies in Redis, which are JSON."""
        for name in self._lost & copies.keys():
            self._restore(name, f"the copy of the {name} in Redis", copies[name].encode)
        await self.save()

    async def start(self) -> None:
        self._running = True

    async def run(self) -> None:
        """Save regularly until cancelled. Not at once: empty files would hide the copies in Redis."""
        while True:
            await asyncio.sleep(SAVE_S)
            with loop.contained():
                await self.save()

    async def stop(self) -> None:
        if self._running:
            await self.save()

    async def save(self) -> None:
        """Write all parts to the disk, in a thread, because the disk may be slow."""
        async with self._saving:
            self.saved = {name: json.encode(part.dump()).decode() for name, part in self._parts.items()}
            for name, text in self.saved.items():
                await asyncio.to_thread(save, self._files[name], text.encode(), durable=True)

    def _restore(self, name: str, source: str, content: Callable[[], bytes]) -> None:
        try:
            self._parts[name].restore(json.decode(content()))
            self._lost.remove(name)
        except FileNotFoundError:
            pass
        except Exception as error:  # no history is worth more than the node
            logger.warning("%s is ignored: %s", source, error)
