"""Cursor: the one way out of a stream, for players of every protocol and for the node itself."""

import asyncio
import logging
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager
from functools import partial

from mesh.media.frame import AccessPoint, Span
from mesh.net.live.stream import Stream
from mesh.net.sessions.fanout import Fanout
from mesh.net.sessions.player import Encryption, Player
from mesh.net.sessions.session import Session, Sessions
from mesh.stream.log import START
from mesh.stream.muxed import NEVER, TURN, MuxedStream

logger = logging.getLogger("mesh.stream")


class Cursor(AbstractContextManager["Cursor"]):
    """The place of one player in a stream. `Streams.reading` opens it.

    Like a file, it must be closed, or be used in a `with` block. A player with a TCP socket lets the fan-out `serve`
    that. Any other reader iterates over the cursor. Both end with the stream, a kick or a drain.
    """

    def __init__(self, stream: Stream, session: Session, sessions: Sessions, fanout: Fanout) -> None:
        self.stream = stream
        self.session = session
        self.player: Player | None = None
        """The player in the fan-out, once it is served there."""
        self._sessions = sessions
        self._fanout = fanout
        self._last = NEVER
        """The offset before which the iteration ends."""
        self._changed = asyncio.Event()

    def __exit__(self, *error: object) -> None:
        self.close()

    async def __aiter__(self) -> AsyncIterator[Span]:
        """The frames from the newest access point on, as they arrive. A reader that is too slow skips.

        The first span, and the one after a skip, have the headers that apply to their frames.
        """
        log, offset = self.stream.log, START
        self.session.close = partial(self._kicked, self.session.close)
        unwatch = log.watch(self._changed.set)
        self.stream.add_reader(self.end)
        try:
            while offset < self._last:
                self._changed.clear()
                span = log.read(offset, TURN)
                if frames := [frame for frame in span.frames if frame.offset < self._last]:
                    offset = span.end
                    yield Span(span.start, span.headers, frames, min(offset, self._last))
                elif self._last != NEVER:
                    return
                else:
                    await self._changed.wait()
        finally:
            unwatch()

    def count(self, size: int) -> None:
        """Count bytes that the reader has sent on, for its session and for the load of the node."""
        self.session.touch(size)
        self._fanout.sent += size

    def serve(
        self, sock: socket.socket, encryption: Encryption | None, muxed: MuxedStream, closed: Callable[[str], None],
        ending: Callable[[], bytes], head: bytes = b"", place: AccessPoint | None = None,
    ) -> None:  # fmt: skip
        """Let the fan-out write to a socket: `head`, the muxed stream from `place` or its newest keyframe, `ending()`.

        When the fan-out closes the socket, the session ends, and `closed` gets the reason.
        """
        session, sessions = self.session, self._sessions

        def left(reason: str) -> None:
            sessions.end(session, reason)
            closed(reason)

        self.player = player = Player(sock, muxed, left, ending, encryption, control=head, owner=session.owner)
        if place:
            player.control, player.offset = head + muxed.opening(place), place.offset
        session.close, session.carried = partial(self._fanout.remove, player), lambda: player.sent
        self._fanout.add(player, session.opened_at)
        logger.info("%s plays %s as %s", session.address, session.stream, session.protocol)

    def end(self, offset: int) -> None:
        """End the iteration before this offset."""
        self._last = min(offset, self._last)
        self._changed.set()

    def close(self, reason: str = "the request ended") -> None:
        """End the session, and stop serving the player. May be called repeatedly."""
        if self.player:
            self._fanout.remove(self.player, reason)
        self._sessions.end(self.session, reason)
        self.stream.readers.discard(self.end)
        self.end(START)

    def _kicked(self, disconnect: Callable[[str], None], reason: str) -> None:
        self.close(reason)
        disconnect(reason)
