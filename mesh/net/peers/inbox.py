"""Inbox: carries media between the workers of a host, through shared memory.

Each worker has one ring from each other worker (`mesh.relay.ring`), and a pipe. After some messages, a sender writes
the new head of its ring to the receiver's pipe. This wakes the receiver, and is also the memory barrier between them.
The parent of the workers opens the memory and the pipes, and no other process has them. So nothing is encrypted, and
there is no connection that could be lost.
"""

import asyncio
import ctypes
import mmap
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from struct import Struct
from time import monotonic

from mesh.config import Inboxes
from mesh.errors import ConfigError
from mesh.limits import MEDIA_BYTES
from mesh.net import loop
from mesh.net.peers.sockets import TURN_S
from mesh.relay.ring import Ring

INBOX_BYTES = 8 << 20
"""The size that the rings to one worker share, as long as each gets `MIN_RING_BYTES`."""
MIN_RING_BYTES = 4 * MEDIA_BYTES
"""The size of the smallest ring, which holds a few of the largest messages."""
NOTICE = Struct("II")
"""What a sender writes to a pipe: its index among the workers, and the head of its ring."""
PIPE_BYTES = 1 << 16
"""The most bytes of notices that are read at once: the usual capacity of a pipe."""


def open_inboxes(count: int) -> Inboxes:
    """Open the memory and the pipes for this many workers. Raises `ConfigError` if the system does not allow it."""
    ring_bytes = max(INBOX_BYTES // count // MEDIA_BYTES * MEDIA_BYTES, MIN_RING_BYTES)
    try:
        # `os.memfd_create` is missing in some builds of Python, and /dev/shm is too small in most containers.
        if (memory := ctypes.CDLL(None, use_errno=True).memfd_create(b"mediamesh", 0)) < 0:
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        os.ftruncate(memory, count * count * ring_bytes)  # only the pages that are written use memory
        readers, writers = zip(*[os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC) for _ in range(count)], strict=True)
    except OSError as error:
        raise ConfigError(f"node.workers: cannot open shared memory and pipes: {error.strerror}") from None
    return Inboxes(memory, readers, writers)


class Inbox:
    """One worker's end of the rings to and from the other workers, which it knows by their indexes, from 0 on."""

    def __init__(self, inboxes: Inboxes, me: int, receive: Callable[[list[bytes]], None]) -> None:
        """`me` is the index of this worker. `receive` gets the parts of each message, on the running event loop."""
        count, memory = len(inboxes.readers), memoryview(mmap.mmap(inboxes.memory, 0))
        size = len(memory) // count**2

        def ring(sender: int, receiver: int) -> Ring:
            start = (sender * count + receiver) * size
            return Ring(memory[start : start + size])

        self._incoming = [ring(sender, me) for sender in range(count)]
        self._outgoing = [ring(me, receiver) for receiver in range(count)]
        self._me, self._reader, self._writers = me, inboxes.readers[me], inboxes.writers
        self._receive = receive
        self._written: set[int] = set()
        """The workers that get a notice at the next `flush`."""
        self._heads: dict[int, int] = {}
        """The position up to which each sender's ring is still to be read, in the order of their turns."""
        self._turn: asyncio.Handle | None = None
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(self._reader, self.drain)

    def send(self, worker: int, parts: Sequence[bytes | memoryview]) -> bool:
        """Write a message for a worker, which learns of it at `flush`; return False if its ring is full."""
        self._written.add(worker)  # also if it is full: the last notice may have gone to a process that has died
        return self._outgoing[worker].put(parts)

    def flush(self) -> None:
        """Wake the workers that have new messages."""
        while self._written:
            worker = self._written.pop()
            with suppress(BlockingIOError):  # the worker has not read for long; the next notice includes this one
                os.write(self._writers[worker], NOTICE.pack(self._me, self._outgoing[worker].head))

    def drain(self) -> None:
        """Pass the messages that have arrived to the callback, as many as one turn allows."""
        self._cancel_turn()
        heads, over = self._heads, monotonic() + TURN_S
        with suppress(BlockingIOError):
            heads.update(NOTICE.iter_unpack(os.read(self._reader, PIPE_BYTES)))
        while heads and monotonic() < over:
            sender = next(iter(heads))
            head, ring = heads.pop(sender), self._incoming[sender]
            if ring.tail != head:
                heads[sender] = head
                with loop.contained():
                    self._receive(ring.take())
        if heads:
            self._turn = self._loop.call_soon(self.drain)

    def close(self) -> None:
        """Stop receiving."""
        self._loop.remove_reader(self._reader)
        self._cancel_turn()

    def _cancel_turn(self) -> None:
        if self._turn:
            self._turn.cancel()
            self._turn = None
