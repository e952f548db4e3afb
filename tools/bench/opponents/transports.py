"""Transports: the ways in which one process can send media messages to another on the same host."""

import asyncio
import multiprocessing
import os
import socket
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

import uvloop
import zmq

from mesh.limits import MEDIA_BYTES
from mesh.net.listen import listen, port_of
from mesh.net.peers.inbox import Inbox, open_inboxes
from mesh.net.peers.push import PULL, PUSH
from mesh.net.peers.security import Options
from mesh.net.peers.sockets import Socket
from mesh.relay.ring import to_parts, to_record

MESSAGE = [bytes(size) for size in (30, 200, *[8300] * 3, *[260] * 5)]
"""A tenth of a second of a stream of 2.1 Mb/s: two headers, three pictures and five frames of audio."""
PASS, PAUSE_S = 10, 0.005
"""The messages in one pass, and the pause after it."""

Parts = list[bytes]


class Transport(NamedTuple):
    """Two ends, each of which is opened in a process of its own, on its event loop."""

    sender: Callable[[], tuple[Callable[[Parts], bool], Callable[[], None]]]
    """Returns a function that sends a message if there is room, and one that ends a pass."""
    receiver: Callable[[Callable[[Parts], None]], object]
    """Calls its argument with each message."""


def shared_memory() -> Transport:
    """What workers use."""
    inboxes = open_inboxes(2)

    def sender() -> tuple[Callable[[Parts], bool], Callable[[], None]]:
        inbox = Inbox(inboxes, 0, print)
        return partial(inbox.send, 1), inbox.flush

    return Transport(sender, partial(Inbox, inboxes, 1))


def unix_socket() -> Transport:
    """A bare Unix socket that keeps the boundaries of messages. It blocks if it is full."""
    near, far = socket.socketpair(type=socket.SOCK_SEQPACKET)
    near.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4 << 20)
    far.setblocking(False)

    def read(receive: Callable[[Parts], None]) -> None:
        try:
            while True:
                receive(to_parts(far.recv(MEDIA_BYTES)))
        except BlockingIOError:
            return

    return Transport(
        lambda: (lambda parts: near.send(to_record(parts)) > 0, lambda: None),
        lambda receive: asyncio.get_running_loop().add_reader(far, read, receive),
    )


def zeromq(endpoint: str, curve: bool = False) -> Transport:
    """What nodes on different hosts use, without the accounting of bytes."""
    public, secret = zmq.curve_keypair()
    server: Options = {zmq.CURVE_SERVER: 1, zmq.CURVE_SECRETKEY: secret} if curve else {}
    client: Options = {zmq.CURVE_SERVERKEY: public, zmq.CURVE_PUBLICKEY: public, zmq.CURVE_SECRETKEY: secret}

    def sender() -> tuple[Callable[[Parts], bool], Callable[[], None]]:
        push = Socket(zmq.Context(), zmq.PUSH, options=PUSH | (client if curve else {}))
        push.connect(endpoint)
        return push.send, lambda: None

    def receiver(receive: Callable[[Parts], None]) -> None:
        pull = Socket(zmq.Context(), zmq.PULL, lambda parts: receive([part.bytes for part in parts]), PULL | server)
        pull.zmq.bind(endpoint)
        pull.drain()

    return Transport(sender, receiver)


def all_transports(directory: Path) -> dict[str, Transport]:
    """All transports by name, first that of the workers. `directory` is for the file of a socket."""
    with listen("a free port", "127.0.0.1:0") as listener:
        tcp = f"tcp://127.0.0.1:{port_of(listener)}"
    return {
        "shared memory": shared_memory(),
        "bare Unix socket": unix_socket(),
        "ZeroMQ, Unix socket": zeromq(f"ipc://{directory}/socket"),
        "ZeroMQ, TCP": zeromq(tcp),
        "ZeroMQ, TCP with CURVE": zeromq(tcp, curve=True),
    }


def measure(transport: Transport, passes: int) -> tuple[float, float]:
    """The CPU time of all threads of the sender and of the receiver, in µs per message."""
    forking, messages = multiprocessing.get_context("fork"), passes * PASS
    spent, received = forking.Array("d", 2), forking.Event()

    async def send() -> None:
        put, flush = transport.sender()
        left = messages
        while left:
            left -= sum(put(MESSAGE) for _ in range(min(left, PASS)))
            flush()
            await asyncio.sleep(PAUSE_S)
        received.wait(60)

    async def receive() -> None:
        sizes, done = list[int](), asyncio.Event()

        def take(parts: Parts) -> None:
            sizes.append(len(parts))
            if len(sizes) == messages and parts == MESSAGE:
                done.set()

        transport.receiver(take)
        await asyncio.wait_for(done.wait(), 60)
        received.set()

    def run(end: int) -> None:
        uvloop.new_event_loop().run_until_complete((send, receive)[end]())
        spent[end] = 1e6 * time.process_time() / messages
        os._exit(0)  # without waiting for ZeroMQ

    processes = [forking.Process(target=run, args=(end,), daemon=True) for end in (0, 1)]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    assert received.is_set(), "not all messages have arrived"
    return spent[0], spent[1]
