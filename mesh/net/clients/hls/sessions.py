"""HlsSessions: finds the session of an HLS player, which has no connection of its own, for each of its requests."""

from functools import partial
from typing import NamedTuple

from mesh.net.sessions.session import Milestone, Session, Sessions


class Device(NamedTuple):
    """The sender of a request for a stream. Requests for files say no more than this."""

    stream: str
    address: str
    user_agent: str
    doubt: str = ""
    """Why it does not count as private."""


class Credentials(NamedTuple):
    """All that may have admitted the sender of a request for a playlist."""

    device: Device
    sid: str
    token: str
    """Its token or ticket."""
    more: str | None
    """The rest of its query, which a backend may have judged; None for a stream that is open to all."""


class HlsSessions:
    """The admitted HLS players of this node. A request with other credentials must be admitted anew."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._admitted: dict[Credentials, Session] = {}
        self._credentials: dict[Session, Credentials] = {}
        self._newest: dict[Device, Session] = {}
        """The session for which each device has last asked for a playlist."""
        sessions.observe(self._observed)

    def add(self, credentials: Credentials, session: Session) -> None:
        """Remember a session that has passed all checks, unless it has ended meanwhile."""
        if self._sessions.get(session.id) is not session:
            return
        if before := self._admitted.get(credentials):
            self._sessions.end(before, "the player has begun again")
        self._admitted[credentials], self._credentials[session] = session, credentials
        session.close = partial(self._sessions.end, session)

    def touch(self, credentials: Credentials) -> Session | None:
        """Note a request for a playlist, and return its session; None if it has none."""
        if session := self._admitted.get(credentials):
            self._newest[credentials.device] = session
            session.touch()
        return session

    def count(self, device: Device, size: int) -> None:
        """Add the bytes of a file to the session of a device, if it has one."""
        if session := self._newest.get(device):
            session.touch(size)

    def _observed(self, milestone: Milestone, session: Session, detail: str) -> None:
        if milestone is Milestone.ENDED and (credentials := self._credentials.pop(session, None)):
            del self._admitted[credentials]
            if self._newest.get(credentials.device) is session:
                del self._newest[credentials.device]
