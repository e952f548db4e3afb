"""Malicious outsiders and members, in a process of their own: `python -m tests.e2e.hostile TARGET ATTACK ...`.

An outsider writes ZMTP by hand, because libzmq would not send such data. A member joins the mesh properly, and then
sends forged messages. TARGET is JSON.
"""

import asyncio
import errno
import json
import os
import secrets
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from itertools import cycle
from socket import socket

import zmq

from mesh import config
from mesh.config import Address
from mesh.gossip.member import Load
from mesh.gossip.message import AskChanges, CompareVersions, Delta, Heartbeat, Hello, Leave, SnapshotPart, Vitals
from mesh.net.peers.gossip import Gossip
from mesh.net.peers.security import Options, _cluster_key
from mesh.net.peers.state import NodeState, id_of
from mesh.wire import encode
from tests.net.asynctest import until
from tests.net.stranger import MORE, Sealed, connected, frame, introduced
from tools.testbed.replace import replace

PART = 60_000
"""Bytes that are not too many for one frame."""


@dataclass(frozen=True)
class Target:
    """The node to attack, another node of its mesh, and the duration of the attack."""

    port: int
    id: str
    gossip: int
    """The other's port for gossip."""
    other: str
    """The other's id."""
    mesh: str
    secret: str
    directory: str
    seconds: float
    connections: int
    subscriptions: int
    source: str = "127.0.0.66"
    """Where the attack comes from; honest nodes and clients are at 127.0.0.1."""

    @property
    def control(self) -> Address:
        return Address("127.0.0.1", self.port)

    def until(self, share: float = 1.0) -> Iterator[int]:
        """Count, for as long as this attack lasts."""
        end, number = time.monotonic() + self.seconds * share, 0
        while time.monotonic() < end:
            yield number
            number += 1


class Speaker:
    """A connection to one of the target's ports. It uses the mesh's secret, if there is one."""

    def __init__(self, target: Target, place: int, kind: bytes) -> None:
        self._seal: Sealed | None = None
        port = target.port + place
        if target.secret:
            self._seal = Sealed(port, kind, zmq.curve_public(_cluster_key(target.secret)), target.source)
        self.connection: socket = self._seal.connection if self._seal else introduced(port, kind, target.source)

    def say(self, flags: int, body: bytes, times: int = 1) -> None:
        """Send frames. Raises `OSError` if nobody listens any more."""
        encode = self._seal.encode if self._seal else frame
        self.connection.sendall(b"".join(encode(flags, body) for _ in range(times)))


async def endless(target: Target) -> str:
    """Send an endless message to each port that takes messages, and reconnect when disconnected."""
    return _insist(target, MORE, bytes(PART), 1)


async def empty(target: Target) -> str:
    """Like `endless`, with empty parts, which use far more memory than bytes on the wire."""
    return _insist(target, MORE, b"", 10_000)


async def parts(target: Target) -> str:
    """Messages of ten thousand parts."""
    return _insist(target, MORE, b"", 10_000, last=b"end")


async def oversized(target: Target) -> str:
    """Send the beginning of frames that announce a size of a gigabyte."""
    sent = 0
    for _, (place, kind) in zip(target.until(), cycle(enumerate((b"DEALER", b"SUB", b"PUSH"))), strict=False):
        with suppress(OSError), introduced(target.port + place, kind, target.source) as connection:
            connection.sendall(b"\x02" + (1 << 30).to_bytes(8, "big"))
            for _ in range(64):
                connection.sendall(bytes(1 << 20))
                sent += 1
    return f"{sent} MiB"


async def subscriptions(target: Target) -> str:
    """Subscribe to hundreds of thousands of topics."""
    sub = zmq.Context().socket(zmq.SUB)
    sub.sndhwm = 0
    if target.secret:  # a subscriber is the one who serves with the cluster's key
        sub.curve_server, sub.curve_secretkey = True, _cluster_key(target.secret)
    sub.connect(f"tcp://{target.source}:0;127.0.0.1:{target.port + 1}")
    for _ in range(target.subscriptions):
        sub.subscribe(secrets.token_bytes(32))
    await asyncio.sleep(target.seconds)
    sub.close(0)
    return f"{target.subscriptions} subscriptions"


async def connections(target: Target) -> str:
    """Open as many connections as the system allows, and send nothing."""
    held = []
    for number in range(target.connections):
        with suppress(OSError):
            held.append(connected(target.port + number % 3, target.source))
    await asyncio.sleep(target.seconds)
    return f"{len(held)} connections"


async def noise(target: Target) -> str:
    """Send invalid messages, and some that are expensive to decode."""
    bodies = [os.urandom(300), b"\xdc\x10\x00" + b"\x91\x80" * 30_000, b"\x93\x01\x01\xdc\x0f\xff" + b"\x90" * 60_000]
    async with _member(target) as me:
        return await _tell(target, cycle(bodies), me)


async def giant(target: Target) -> str:
    """More entries, and longer ones, than a node may have."""
    changes = tuple((f"s/{n}", 1000 + n, "x" * 30) for n in range(1000))
    ids = tuple((f"{n:032x}", "b" * 16, 1, 1) for n in range(1000))
    async with _member(target) as me:
        snaps = [SnapshotPart(me.id, me.metadata.instance, 1 << 40, part, 64, changes) for part in range(64)]
        return await _tell(
            target, cycle(map(encode, [Delta(0, 1 << 40, changes), CompareVersions(ids, False), *snaps])), me
        )


async def greedy(target: Target) -> str:
    """Ask for all there is, again and again."""
    async with _member(target) as me:
        ids = [(member.id, member.metadata.instance) for member in me.tables.members.values() if member.id != me.id]
        return await _tell(target, cycle([encode(AskChanges(*who, -1)) for who in ids]), me)


async def forged(target: Target) -> str:
    """Send goodbyes and other messages in another node's name."""
    async with _member(target) as me:
        member = me.tables.members[target.other]
        stranger = bytes.fromhex(member.id + member.metadata.instance)
        heartbeat = Heartbeat(1 << 40, 500, 1 << 40, 0, 1, 1000, Load(mem=1.0))
        gone = Delta(0, 1 << 40, ())
        return await _tell(target, cycle(map(encode, [Leave(), heartbeat, gone])), me, stranger)


async def impostor(target: Target) -> str:
    """Send hellos that claim to come from a later instance of the target."""
    async with _member(target) as me:
        metadata = replace(me.metadata, id=target.id, instance="f" * 16, incarnation=1 << 50)
        hello = Hello(target.mesh, 1, metadata, Vitals(1, 500, 1, 0, 1, 1000, Load()), str(target.control))
        return await _tell(target, cycle([encode(hello)]), me, bytes.fromhex(metadata.id + metadata.instance))


async def replay(target: Target) -> str:
    """Replay the messages of the other node."""
    async with _member(target) as me:
        heard: list[bytes] = []
        sub = me._transport._context.socket(zmq.SUB)
        for option, value in me.security.serving().items():
            sub.set(option, value)
        sub.subscribe(b"")
        sub.connect(f"tcp://127.0.0.1:{target.gossip}")
        while len(heard) < 3:
            with suppress(zmq.Again):
                heard.append(sub.recv(zmq.NOBLOCK))
            await asyncio.sleep(0.01)
        sub.close(0)
        return await _tell(target, cycle(frame[24:] for frame in heard), me, heard[0][:24])


async def stuffing(target: Target) -> str:
    """Members that do not exist."""
    made = 0
    async with _member(target) as me:
        for _ in target.until():
            public, secret = zmq.curve_keypair()
            metadata = replace(
                me.metadata, id=id_of(public), instance=secrets.token_hex(8), name=f"x{made}", incarnation=1
            )
            hello = Hello(target.mesh, 1, metadata, Vitals(1, 500, 1, 0, 1, 1000, Load()), str(target.control))
            options = me.security.dialling()
            if target.secret:
                options |= {zmq.CURVE_PUBLICKEY: public, zmq.CURVE_SECRETKEY: secret}
            try:
                dealer = _dealer(me, target, options)
            except zmq.ZMQError as error:
                if error.errno != errno.EMFILE:
                    raise
                await asyncio.sleep(0.01)  # the last ones are not closed yet
                continue
            dealer.linger = 100
            dealer.send(bytes.fromhex(metadata.id + metadata.instance) + encode(hello))
            dealer.close()
            made += 1
            await asyncio.sleep(0)
    return f"{made} members"


def _insist(target: Target, flags: int, body: bytes, times: int, last: bytes = b"") -> str:
    """Say this again and again to each port, on a new connection whenever one is closed."""
    said = 0
    for place, kind in ((0, b"DEALER"), (2, b"PUSH")):
        speaker = None
        for _ in target.until(0.5):
            try:
                speaker = speaker or Speaker(target, place, kind)
                speaker.say(flags, body, times)
                if last:
                    speaker.say(0, last)
                said += times
            except OSError:
                speaker = None
    return f"{said} parts"


async def _tell(target: Target, bodies: Iterator[bytes], me: Gossip, envelope: bytes = b"") -> str:
    """Send these as a member does, in its own name unless another is given."""
    dealer = _dealer(me, target, me.security.dialling())
    told = 0
    for number, body in zip(target.until(), bodies, strict=False):
        with suppress(zmq.Again):
            dealer.send((envelope or me._transport._envelope) + body, zmq.NOBLOCK)
            told += 1
        if number % 100 == 0:
            await asyncio.sleep(0)
    dealer.close(0)
    return f"{told} messages"


def _dealer(me: Gossip, target: Target, options: Options) -> zmq.Socket[bytes]:
    """A socket on which a member can send arbitrary messages."""
    dealer = me._transport._context.socket(zmq.DEALER)
    dealer.linger = 0
    for option, value in options.items():
        dealer.set(option, value)
    dealer.connect(f"tcp://{target.source}:0;{target.control}")
    return dealer


@asynccontextmanager
async def _member(target: Target) -> AsyncIterator[Gossip]:
    """A node that the target has met."""
    given = {
        "node.name": "hostile",
        "node.data_dir": target.directory,
        "mesh.name": target.mesh,
        "mesh.seeds": str(target.control),
        "mesh.listen": "127.0.0.1:0",
        "mesh.mdns": "false",
    }
    environ = {"MESH_SECRET": target.secret} if target.secret else {}
    settings, _ = config.load(None, [f"{key}={value}" for key, value in given.items()], environ)
    context: zmq.Context[zmq.Socket[bytes]] = zmq.Context()
    gossip = Gossip(settings, NodeState(settings), context, {"rtmp": 1935, "http": 8080})
    await gossip.start()
    try:
        await until(lambda: target.other in gossip.tables.members)
        yield gossip
    finally:
        await gossip.stop()


STRANGERS = (endless, empty, parts, oversized, subscriptions, connections)
MEMBERS = (noise, giant, greedy, forged, impostor, replay, stuffing)
ATTACKS: dict[str, Callable[[Target], Awaitable[str]]] = {attack.__name__: attack for attack in STRANGERS + MEMBERS}


async def main(target: Target, *attacks: str) -> None:
    """Run the attacks in turn, each from another address, and report the results."""
    for number, name in enumerate(attacks, 66):
        print(f"{name}: {await ATTACKS[name](replace(target, source=f'127.0.0.{number}'))}", flush=True)


if __name__ == "__main__":
    asyncio.run(main(Target(**json.loads(sys.argv[1])), *sys.argv[2:]))
    os._exit(0)  # its sockets are in no state to be closed in good order
