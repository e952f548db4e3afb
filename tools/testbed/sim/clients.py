"""Clients of simulated nodes: encoders that publish the stream, and players that store the frames that they get."""

from typing import Any

from mesh.config.section import StreamConfig
from mesh.errors import StreamError
from mesh.leadership.leadership import Leadership
from mesh.leadership.procedure import Procedure, Steps
from mesh.leadership.publication import Publication
from mesh.media.frame import Frame, Kind
from mesh.stream.log import START, StreamLog
from tools.testbed.sim.streaming import Node
from tools.testbed.sim.world import World

FRAME_S = 0.1
GOP = 10
AVC_HEADER = bytes.fromhex("17 00 000000 01640028")
AAC_HEADER = bytes.fromhex("af 00 1190")
KEYFRAME, PICTURE, SOUND = bytes.fromhex("17 01 000000"), bytes.fromhex("27 01 000000"), bytes.fromhex("af 01")


class Player:
    """A player at one node, with every frame that it has received."""

    def __init__(self, node: Node) -> None:
        self.frames: list[Frame] = []
        self._offset = START
        node.readers.append(self.read)

    def read(self, log: StreamLog) -> None:
        """Read the new frames of the log. Like real players, begin only when the tracks of the stream are known."""
        if self._offset == START and not log.tracks:
            return
        span = log.read(self._offset, 1 << 30)
        self._offset = span.end
        self.frames += [frame for frame in span.frames if not frame.config]

    @property
    def payloads(self) -> list[bytes]:
        """The payloads of all received frames."""
        return [frame.payload for frame in self.frames]


class Output:
    """An encoder's connection to a node. When it is lost or refused, the encoder connects to the next node."""

    def __init__(self, encoder: "Encoder", nodes: list[Node]) -> None:
        self.publication: Publication | None = None
        self.refusals: list[str] = []
        self._unread: list[tuple[int, int, bytes]] = []
        self._encoder = encoder
        self._nodes = nodes
        self._begun = False
        self._connect()

    @property
    def node(self) -> Node:
        """The node to which it is connected, or tries to connect."""
        return self._nodes[0]

    def feed(self, kind: int, time_ms: int, payload: bytes) -> None:
        """Send a message if the node accepts any. Like real encoders, begin with a keyframe."""
        self._begun = self._begun or payload.startswith(KEYFRAME)
        if self._begun:
            self._unread.append((kind, time_ms, payload))
        if not self.node.alive:
            self._lost("the node is gone")
        elif self.publication and not self.node.stalled:
            unread, self._unread = self._unread, []
            for message in unread:
                self.publication.leader.write([message], self.node.now)
            self.node.settle()

    def close(self, ended: bool = False) -> None:
        """Disconnect without reconnecting; `ended` says whether the encoder has ended the stream properly."""
        self._nodes = self._nodes[:1]
        if self.publication and self.node.stream:
            publication = self.publication
            self.node.stream.do(lambda leadership, now: leadership.left(publication, now, ended))
        self._encoder.outputs.remove(self)

    def _connect(self) -> None:
        stream = self.node.hold()
        procedure = stream.leadership.run(self._publish(stream.leadership), self.node.now)
        stream.decisions[procedure] = lambda: self._decided(procedure)
        stream.do(Leadership.handle_timer)

    def _publish(self, leadership: Leadership) -> Steps[Publication]:
        stale = yield from leadership.find_stale()
        return (yield from leadership.publish(self._lost, stale))

    def _decided(self, procedure: Procedure[Publication]) -> None:
        try:
            self.publication = procedure.result()
        except StreamError as error:
            self.refusals.append(str(error))
            self._lost(str(error))
        else:
            time_ms, self._begun = self._encoder.time_ms, False
            self._unread = [(Kind.VIDEO, time_ms, AVC_HEADER), (Kind.AUDIO, time_ms, AAC_HEADER)]

    def _lost(self, reason: str) -> None:
        self.publication, self._unread = None, []
        if len(self._nodes) > 1:
            self._nodes = self._nodes[1:]
            self._encoder.world.after(0.5, self._connect)


class Encoder:
    """Sends a picture and a sound every 100 ms to all outputs, with a keyframe each second; all payloads differ."""

    def __init__(self, world: World, name: str = "") -> None:
        self.world = world
        self.sent: list[bytes] = []
        self.outputs: list[Output] = []
        self.running = True
        self._name = name.encode()
        self._n = 0
        self._run()

    @property
    def time_ms(self) -> int:
        """The timestamp of the next frame."""
        return round(1000 * FRAME_S * self._n)

    def publish(self, *nodes: Node) -> Output:
        """Publish to the first of these nodes; if that connection is lost or refused, to the next."""
        output = Output(self, [*nodes])
        self.outputs.append(output)
        return output

    def _run(self) -> None:
        self.world.after(FRAME_S, self._run)
        if not self.running:
            return
        for kind, payload in ((Kind.VIDEO, PICTURE if self._n % GOP else KEYFRAME), (Kind.AUDIO, SOUND)):
            payload += self._name + b"%d" % self._n
            self.sent.append(payload)
            for output in [*self.outputs]:
                output.feed(kind, self.time_ms, payload)
        self._n += 1


def streaming(world: World, size: int, **settings: Any) -> tuple[list[Node], list[Player]]:
    """Make a mesh of `size` nodes that can hold the stream, and a player at each node."""
    nodes = world.mesh(size, process=Node, config=StreamConfig(**settings))
    return nodes, [Player(node) for node in nodes]
