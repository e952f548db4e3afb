"""Ingest: the one way into a stream, for publishers of every protocol and for the node itself."""

from collections.abc import Iterable
from contextlib import AbstractContextManager
from time import monotonic

from mesh.errors import MeshError
from mesh.leadership.publication import Publication
from mesh.media.framer import Coded, Framer
from mesh.net.live.stream import Stream
from mesh.net.sessions.session import Session, Sessions


class Ingest(AbstractContextManager["Ingest"]):
    """Takes the media of one publisher, which leads a stream or is its standby. `Streams.publishing` opens it.

    Like a file, it must be closed, or be used in a `with` block. The regular end of the block ends the stream. After an
    error, the stream waits for its publisher to return.
    """

    def __init__(self, stream: Stream, publication: Publication, session: Session, sessions: Sessions) -> None:
        self.session = session
        self.publication = publication
        self._leader = leader = publication.leader
        self._stream: Stream | None = stream
        self._sessions = sessions
        self._framer = Framer()
        self._disconnect = session.close
        session.close = publication.close = self._kicked
        publication.not_taken = self._framer.left_out
        session.carried = lambda: leader.bytes

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        reason = str(error) if isinstance(error, MeshError) else "the connection was closed"
        self.close(reason if error else "it ended", ended=error is None)

    def write(self, samples: Iterable[Coded]) -> None:
        """Write coded pictures and sound, in the order of their arrival. Raises `MediaError`."""
        self.write_tags(tag for sample in samples for tag in self._framer.frame(sample))

    def write_tags(self, tags: Iterable[tuple[int, int, bytes]]) -> None:
        """Write FLV tags or RTMP messages, each a kind, a timestamp in ms and a payload. Raises `MediaError`."""
        if self._stream:
            self._leader.write(tags, monotonic())

    def close(self, reason: str, ended: bool = False) -> None:
        """End the session, because the publisher has `ended` the stream, or was lost. May be called repeatedly."""
        stream, self._stream = self._stream, None
        if stream:
            self.session.close = self.publication.close = self._disconnect  # or they would keep this in memory
            self._sessions.end(self.session, reason)
            stream.unpublish(self.publication, ended)

    def _kicked(self, reason: str) -> None:
        self.close(reason)
        self._disconnect(reason)
