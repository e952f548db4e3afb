"""JwksLoader: reads the public keys of other token issuers (`auth.jwks`) again and again, from a file or URL."""

import logging
from pathlib import Path

import aiohttp

from mesh.access.rules import Rules
from mesh.access.token import parse_jwks
from mesh.config.rule import key_source
from mesh.errors import ConfigError
from mesh.net.loop import tick
from mesh.net.service import Service

logger = logging.getLogger("mesh.access")

FILE_S, URL_S = 5.0, 300.0
"""Seconds between two reads of a file, and of a URL."""
RETRY_S = 10.0
"""Seconds between two reads of a URL that fails."""
TIMEOUT_S = 10.0
MAX_BYTES = 1 << 20


class JwksLoader(Service):
    """Keeps the foreign keys in the access rules up to date."""

    def __init__(self, source: str, rules: Rules) -> None:
        """`source` is a path or URL; "" means that there are no such keys."""
        self._source = source
        self._rules = rules

    async def run(self) -> None:
        """Read the keys regularly until cancelled. If that fails, the last ones stay in use."""
        remote, problem = "://" in self._source, ""
        while self._source:
            try:
                self._take(await self._fetched() if remote else self._read())
                problem = ""
            except (OSError, RuntimeError, ConfigError, aiohttp.ClientError) as error:
                known, problem = problem, str(error) or type(error).__name__
                if problem != known:
                    logger.error("auth.jwks: %s; the previous keys stay in use", problem)
            await tick(FILE_S if not remote else RETRY_S if problem else URL_S)

    def _take(self, text: bytes) -> None:
        keys = parse_jwks(text, self._source)
        if keys != self._rules.foreign_keys:
            self._rules.foreign_keys = keys
            logger.info("auth.jwks: accepting tokens signed with the %d keys in %s", len(keys), self._source)

    def _read(self) -> bytes:
        with Path(self._source).expanduser().open("rb") as file:
            return file.read(MAX_BYTES)

    async def _fetched(self) -> bytes:
        timeout = aiohttp.ClientTimeout(TIMEOUT_S)
        async with (
            aiohttp.ClientSession(timeout=timeout, middlewares=[_protected]) as session,
            session.get(self._source) as answer,
        ):
            if answer.status != 200:
                raise ConfigError(f"{self._source} answers {answer.status}")
            text = b""
            while part := await answer.content.read(MAX_BYTES - len(text)):  # each read returns what has arrived
                text += part
            return text


async def _protected(request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """Send a request, unless a redirect has led to a URL that `auth.jwks` could not have."""
    try:
        key_source(str(request.url))
    except ValueError:
        raise ConfigError(f"a redirect leads to {request.url.origin()}, expected https") from None
    return await send(request)
