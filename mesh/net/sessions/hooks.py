"""Hooks: asks a backend whether clients may publish or play, and reports when they start and stop."""

import asyncio
import hmac
import logging
from asyncio import Queue
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from aiohttp import ClientError, ClientSession, ClientTimeout

from mesh.access.hooks import FORMS, Visit, redirected
from mesh.balance.request import Action
from mesh.config.section import HooksConfig
from mesh.control.sessions import AskSessions, SessionRow
from mesh.errors import NoRoom, NotAllowed
from mesh.net.loop import completed, together
from mesh.net.metrics import Metric, counter
from mesh.net.peers.questions import Questions
from mesh.net.service import Service
from mesh.net.sessions.session import Session
from mesh.stream.catalog import checked_key

logger = logging.getLogger("mesh.hooks")

ANSWER_S = 5.0
"""Seconds that a backend may take to answer."""
MAX_ANSWER = 64 << 10
"""Longest answer of a backend, in bytes."""
MAX_ASKING = 100
"""Most simultaneous requests to a backend; further clients wait."""
WORKERS = 8
"""Events that are sent simultaneously. Those of one session are sent in their order."""
MAX_WAITING = 1000
"""Most events that wait for each worker; further ones are dropped."""
RETRIES_S = 1.0, 5.0, 20.0
"""Seconds before each new attempt to send an event."""
MOVE_S = 2.0
"""Seconds in which an HLS player that was redirected reaches the next node; only then can it have stopped."""
LOCAL = {"localhost", "127.0.0.1", "::1", "0.0.0.0"}
"""The hosts by which any backend can name this node."""
ENDS = {"publish": "unpublish", "play": "stop"}
"""The event at the end of each action."""


class Answer(NamedTuple):
    """The answer of a backend."""

    lets_in: bool
    location: str = ""
    """Where a redirect leads, in a form that has them."""


class Notice(NamedTuple):
    """An event that waits to be sent."""

    body: str
    unless_open: str
    """The id of a session that may only have moved; the event is dropped if any node has it. Usually ""."""


class Hooks(Service):
    """Sends requests and events to the backend of this node."""

    def __init__(self, config: HooksConfig, node: str, hosts: Iterable[str], questions: Questions) -> None:
        """`node` is the name of this node in requests, and `hosts` are its host names and addresses."""
        self._hosts = {*LOCAL, *hosts}
        self._questions = questions
        self.failures: Counter[str] = Counter()
        """Number of requests and events that the backend did not accept, by the key of the hook."""
        self._config = config
        self._form = FORMS[config.form]
        self._node = node
        self._asking = asyncio.Semaphore(MAX_ASKING)
        self._queues: list[Queue[Notice]] = [Queue(MAX_WAITING) for _ in range(WORKERS)]

    async def ask(self, session: Session) -> None:
        """Ask the backend about a client, once for each session.

        It may give a publisher another stream. Raises `NotAllowed` if it refuses, and `NoRoom` if it does not answer.
        """
        if session.ticketed:  # the node that issued the ticket has asked
            session.on_end = partial(self._ended, session.stream)
        if session.on_end:
            return
        url: str = getattr(self._config, session.action)
        admission = self._admit(url, session)
        # Even if the client leaves meanwhile, a backend that admits it must be told of its end.
        await (completed(admission) if url else admission)

    async def _admit(self, url: str, session: Session) -> None:
        answer = await self._decision(url, session) if url else Answer(True)
        if not answer.lets_in:
            raise self._form.refusal(f"the backend of this mesh refuses to let you {session.action} {session.stream}")
        session.on_end = partial(self._ended, session.stream)
        if url != self._config.events:
            self._tell(session, session.action, session.stream)
        if answer.location:
            self._rename(session, redirected(session.stream, answer.location, self._hosts))

    async def _decision(self, url: str, session: Session) -> Answer:
        try:
            async with asyncio.timeout(ANSWER_S), self._asking:
                return await self._post(url, self._body(session, session.action, session.stream))
        except (ClientError, OSError, TimeoutError) as error:
            self._failed(session.action, error)
            if self._config.fail == "closed":
                raise NoRoom("the backend that decides about clients does not answer") from None
            return Answer(True)

    def _rename(self, session: Session, stream: str) -> None:
        """Let a publisher have the stream to which the backend redirects it. Raises `StreamError`."""
        if not stream:
            raise NotAllowed("the backend redirects to another server, expected a NAME or rtmp://127.0.0.1/APP/NAME")
        if session.action is Action.PUBLISH:
            app, _, name = stream.partition("/")
            # It stays at this node, because another one would ask the backend about the new name.
            session.request = replace(session.request, stream=checked_key(app, name), redirect=False)
        elif stream != session.stream:
            raise NotAllowed("the backend redirects to another stream, which only publishers can follow")

    def metrics(self) -> Iterator[Metric]:
        yield counter("mesh_hook_failures", "Failed calls to a hook's backend.", self.failures, "hook")

    async def run(self) -> None:
        """Send events until cancelled."""
        await together(*map(self._work, self._queues))

    def _ended(self, asked: str, session: Session) -> None:
        if session.ticketed:
            asyncio.get_running_loop().call_later(MOVE_S, self._tell, session, ENDS[session.action], asked)
        else:
            self._tell(session, ENDS[session.action], asked)

    def _tell(self, session: Session, event: str, asked: str) -> None:
        """Queue an event. It names the stream that the client has `asked` for, by which the backend knows it."""
        if self._config.events:
            notice = Notice(self._body(session, event, asked), session.id if session.ticketed else "")
            try:
                self._queues[int(session.id, 16) % WORKERS].put_nowait(notice)
            except asyncio.QueueFull:
                self.failures["events"] += 1

    async def _work(self, queue: Queue[Notice]) -> None:
        while True:
            body, unless_open = await queue.get()
            if unless_open and await self._is_open(unless_open):
                continue
            for pause in (*RETRIES_S, None):
                try:
                    if (await self._post(self._config.events, body)).lets_in:
                        break
                    error: Exception = ValueError("the answer is an error")
                except (ClientError, OSError, TimeoutError) as failure:
                    error = failure
                if pause is None:
                    self._failed("events", error)
                else:
                    await asyncio.sleep(pause)

    async def _is_open(self, id: str) -> bool:
        answers = await self._questions.ask(AskSessions(id, "", ""), list[SessionRow])
        return any(answers.given.values())

    def _body(self, session: Session, event: str, asked: str) -> str:
        client = session.address, session.protocol, asked, session.greeting
        return self._form.write(Visit(event, session.id, self._node, *client, session.bytes, round(session.seconds)))

    async def _post(self, url: str, body: str) -> Answer:
        """Send a request. Raises the errors of connections, also for an invalid answer."""
        data, headers = body.encode(), {"Content-Type": self._form.content_type}
        if self._config.secret:
            digest = hmac.digest(self._config.secret.encode(), data, "sha256").hex()
            headers["X-Mediamesh-Signature"] = f"sha256={digest}"
        async with (
            ClientSession(timeout=ClientTimeout(ANSWER_S)) as client,
            client.post(url, data=data, headers=headers, allow_redirects=False) as response,
        ):
            answer = b""
            async for part in response.content.iter_any():
                answer += part
                if len(answer) > MAX_ANSWER:
                    raise OSError(f"the answer is longer than {MAX_ANSWER} bytes")
            if response.status >= 500:
                raise OSError(f"the answer has status {response.status}")
            location = response.headers.get("Location", "") if self._form.renames and response.status >= 300 else ""
            return Answer(self._form.lets_in(response.status, answer), location)

    def _failed(self, hook: str, error: Exception) -> None:
        """Count a failure, and log the first and then every hundredth, without URLs, as these may contain passwords."""
        self.failures[hook] += 1
        if self.failures[hook] % 100 == 1:
            logger.warning("hooks.%s failed: %s", hook, str(error) or type(error).__name__)
