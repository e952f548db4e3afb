"""Snapshots: returns the newest keyframe of a stream as a JPEG, from any node.

A node that has the stream decodes the keyframe, in a thread and one at a time. Any other node asks a node that has it,
and does not fetch the stream.
"""

import asyncio
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from fractions import Fraction
from typing import cast

from aiohttp import web

from mesh.balance.request import Action
from mesh.errors import MediaError, NoRoom, StreamNotFound
from mesh.formats.jpg import JPG
from mesh.media.sample import Picture
from mesh.net.clients.entrance import Entrance
from mesh.net.clients.errors import OWN, failure, refusals, stream_key
from mesh.net.live.streams import Streams
from mesh.net.peers.questions import Questions
from mesh.net.shared import Shared
from mesh.stream.log import StreamLog
from mesh.stream.tracks import keyframe
from mesh.wire import message

KEPT_S = 2.0
"""Seconds for which a picture is cached."""
WAIT_S = 3.0
"""Seconds that a picture may take, including those before it in the queue."""
SIDE = 640
"""Longest side of the picture, in pixels."""
MAX_PIXELS = 8192 * 4320
"""Largest keyframe that is decoded: a few bytes may claim to be a picture that fills the memory."""
DECODERS = {"h264": "h264", "hevc": "hevc", "vp9": "vp9", "av1": "libdav1d"}
"""FFmpeg's decoder for each codec. Publishers must not be able to choose any of its hundreds of other ones."""
MATRICES = {1: "ITU709", 4: "FCC", 7: "SMPTE240M", 9: "BT2020", 10: "BT2020"}
"""FFmpeg's names for the matrices of ITU-T H.273 that differ from that of JPEG."""
CHUNK = 32 << 10
"""Bytes of a picture in one message between nodes."""


@message(92)
@dataclass(frozen=True, slots=True)
class AskSnapshot:
    """Asks a node that has a stream for a picture."""

    stream: str


@message(93)
@dataclass(frozen=True, slots=True)
class Snapshot:
    """A picture of a stream, or a part of it in a message."""

    jpeg: bytes
    fault: str = ""
    """The reason if there is no picture."""


class Snapshots:
    """Makes pictures of this node's streams, and gets those of others from other nodes."""

    def __init__(
        self,
        streams: Streams,
        entrance: Entrance,
        questions: Questions,
        upstreams: Callable[[str], Iterable[str]],
    ) -> None:
        """`upstreams` returns the nodes that have a stream, best first."""
        self._streams = streams
        self._entrance = entrance
        self._questions = questions
        self._upstreams = upstreams
        self._thread = ThreadPoolExecutor(1, "snapshots")
        self._newest: dict[str, Shared[Snapshot]] = {}
        questions.answer(AskSnapshot, self._answer)

    def routes(self) -> list[web.RouteDef]:
        """The routes for the HTTP application."""
        return [web.get(f"/{{key:.+}}{JPG.suffix}", self.get)]

    async def get(self, request: web.Request) -> web.Response:
        """Return the newest picture, if the client may play the stream."""
        key = stream_key(request.match_info["key"])
        with refusals():
            session = self._entrance.session(request, key, Action.PLAY, JPG.name, self._streams)
            async with self._streams.visit(session):
                taken = await self._take(key)
                session.touch(len(taken.jpeg))
        if taken.fault:
            raise failure(415, f"there is no picture of {key}: {taken.fault}")
        return web.Response(body=taken.jpeg, content_type=JPG.content_type, headers=OWN)

    async def _take(self, key: str) -> Snapshot:
        """The newest picture. Raises `StreamError` if no node has the stream, or the picture takes too long."""
        if key not in self._newest:
            self._newest = {known: shared for known, shared in self._newest.items() if not shared.idle}
            self._newest[key] = Shared(lambda: self._make(key), KEPT_S)
        try:
            async with asyncio.timeout(WAIT_S):
                return await self._newest[key].get()
        except TimeoutError:
            raise NoRoom(f"no picture of {key} within {WAIT_S:g} s") from None

    async def _make(self, key: str) -> Snapshot:
        log = self._log(key)
        if log is None:
            return await self._ask(key)
        try:
            return Snapshot(await asyncio.get_running_loop().run_in_executor(self._thread, _jpeg, keyframe(log)))
        except MediaError as error:
            return Snapshot(b"", str(error))

    def _log(self, key: str) -> StreamLog | None:
        """The log of a stream; None if this node has no frames of it."""
        stream = self._streams.get(key)
        return stream.log if stream and stream.log.access_point else None

    async def _ask(self, key: str) -> Snapshot:
        """Ask other nodes for the picture."""
        for node in self._upstreams(key):
            answers = await self._questions.ask(AskSnapshot(key), Snapshot, [node], WAIT_S / 2)
            parts = answers.given.get(node)
            if parts and node not in answers.missing:
                return Snapshot(b"".join([part.jpeg for part in parts]), parts[0].fault)
        raise StreamNotFound(f"no node has a picture of {key}")

    async def _answer(self, _: str, asked: AskSnapshot) -> Iterable[Snapshot]:
        if self._log(asked.stream) is None:
            return []
        taken = await self._take(asked.stream)
        places = range(0, max(1, len(taken.jpeg)), CHUNK)
        return [Snapshot(taken.jpeg[place : place + CHUNK], taken.fault) for place in places]


def _jpeg(picture: Picture) -> bytes:
    """Decode a keyframe, and make a small JPEG with square pixels of it. Raises `MediaError` if that fails."""
    import av  # noqa: PLC0415 - it takes 20 MB, and most nodes are never asked for a picture

    video, data = picture.coding, picture.data
    try:
        decoder = cast(av.VideoCodecContext, av.CodecContext.create(DECODERS[video.codec], "r"))
        # Without `showall`, a picture at which intra refresh begins gives nothing.
        decoder.thread_count, decoder.options = 1, {"max_pixels": f"{MAX_PIXELS}", "flags2": "+showall"}
        decoder.extradata = video.record
        (frame, *_) = [*decoder.decode(av.Packet(data)), *decoder.decode(None)]
        size = video.display_width, video.height
        encoder = av.CodecContext.create("mjpeg", "w")
        encoder.width, encoder.height = (max(1, round(side * min(1, SIDE / max(size)))) for side in size)
        encoder.pix_fmt, encoder.time_base = "yuvj420p", Fraction(1)
        # The way through RGB converts the matrix and the range to those of JPEG, which has no field for them.
        shown = frame.reformat(
            encoder.width, encoder.height, "rgb24", MATRICES.get(video.colours.matrix, "ITU601"),
            src_color_range="JPEG" if video.colours.full_range else "MPEG", dst_color_range="JPEG",
        )  # fmt: skip
        small = shown.reformat(format=encoder.pix_fmt, dst_colorspace="ITU601", dst_color_range="JPEG")
        return b"".join(map(bytes, [*encoder.encode(small), *encoder.encode(None)]))
    except (av.FFmpegError, ValueError) as error:
        raise MediaError(f"its keyframe of {len(data)} bytes cannot be decoded as {video.codec}") from error
