"""Browsers without a window: Chromium, driven through its DevTools protocol, and Firefox, through WebDriver BiDi."""

import asyncio
import base64
import json
import os
import shutil
import tempfile
from abc import ABC, abstractmethod
from asyncio.subprocess import DEVNULL
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Any

import aiohttp

from tools.testbed.http import PATIENCE_S, get_json

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
OPTIONS = ["--headless=new", "--disable-gpu", "--no-first-run", "--disable-background-networking"]
OPTIONS += ["--autoplay-policy=no-user-gesture-required", "--remote-debugging-port=0", "--no-proxy-server"]
OPTIONS += ["--no-sandbox"] * (os.geteuid() == 0)  # Chromium does not start as root without it
FIREFOX = shutil.which("firefox-esr") or shutil.which("firefox")
PREFERENCES = {"media.autoplay.default": 0, "media.cubeb.force_mock_context": True, "network.proxy.type": 0}
"""Firefox plays without a click on the page, and without a sound card."""
HASTE = """{
    const now = performance.now.bind(performance), wait = setTimeout;
    performance.now = () => 10 * now();
    setTimeout = (call, ms) => wait(call, ms / 10);
}"""
"""Lets the time of a page pass ten times as fast, so that tests need not wait for its next round of questions."""


class Tab(ABC):
    """The one page of a browser."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self._socket = socket
        self._numbers = count(1)
        self._turn = asyncio.Lock()
        self.errors: list[str] = []
        """Exceptions that the page's scripts did not catch, and violations of its CSP; only from Chromium."""

    async def call(self, method: str, **parameters: Any) -> Any:
        """One command of the browser's protocol."""
        async with self._turn:
            return await self._call(method, parameters)

    async def _call(self, method: str, parameters: dict[str, Any]) -> Any:
        number = next(self._numbers)
        await self._socket.send_json({"id": number, "method": method, "params": parameters})
        while True:
            message = await self._socket.receive_json()
            if message.get("method") == "Runtime.exceptionThrown":
                details = message["params"]["exceptionDetails"]
                self.errors.append(details.get("exception", details).get("description", details["text"]))
            if message.get("method") == "Log.entryAdded" and "Content Security" in message["params"]["entry"]["text"]:
                self.errors.append(message["params"]["entry"]["text"])
            if message.get("id") == number:
                assert "error" not in message, message
                return message["result"]

    @abstractmethod
    async def open(self, url: str) -> None:
        """Begin to load a page."""

    @abstractmethod
    async def evaluate(self, expression: str) -> Any:
        """The value of a JavaScript expression, awaited if it is a promise."""

    async def until(self, expression: str, patience_s: float = PATIENCE_S) -> Any:
        """Look every 100 ms until the expression is truthy; return it."""
        for _ in range(int(patience_s * 10)):
            if value := await self.evaluate(expression):
                return value
            await asyncio.sleep(0.1)
        raise AssertionError(f"{expression} is still {value!r} after {patience_s} s; errors: {self.errors}")


class Page(Tab):
    """The page of Chromium."""

    async def open(self, url: str, script: str = "") -> None:
        """Begin to load a page; `script` runs before the page's own scripts."""
        await self.call("Page.enable")
        await self.call("Runtime.enable")
        await self.call("Log.enable")
        await self.call("Page.addScriptToEvaluateOnNewDocument", source=script)
        await self.call("Page.navigate", url=url)

    async def evaluate(self, expression: str) -> Any:
        answer = await self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in answer, answer["exceptionDetails"]
        return answer["result"].get("value")

    async def screenshot(self) -> bytes:
        """A screenshot of the page, as PNG."""
        picture = await self.call("Page.captureScreenshot", format="png")
        return base64.b64decode(picture["data"])


class FirefoxPage(Tab):
    """The page of Firefox. Its expressions must have simple values."""

    context = ""

    async def open(self, url: str) -> None:
        await self.call("browsingContext.navigate", context=self.context, url=url, wait="complete")

    async def evaluate(self, expression: str) -> Any:
        target = {"context": self.context}
        answer = await self.call("script.evaluate", expression=expression, target=target, awaitPromise=True)
        assert answer["type"] == "success", answer["exceptionDetails"]
        return answer["result"].get("value")


@asynccontextmanager
async def firefox() -> AsyncIterator[FirefoxPage]:
    """Firefox with one empty page, ended with the block."""
    assert FIREFOX
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        lines = [f"user_pref({json.dumps(name)}, {json.dumps(value)});" for name, value in PREFERENCES.items()]
        await asyncio.to_thread(Path(profile, "user.js").write_text, "\n".join(lines))
        command = [FIREFOX, "--headless", "--profile", profile, "--remote-debugging-port=0", "about:blank"]
        environ = os.environ | {"HOME": profile}
        process = await asyncio.create_subprocess_exec(*command, stdout=DEVNULL, stderr=DEVNULL, env=environ)
        try:
            port = json.loads(await _written(Path(profile, "WebDriverBiDiServer.json")))["ws_port"]
            url = f"ws://127.0.0.1:{port}/session"
            async with aiohttp.ClientSession() as session, session.ws_connect(url, max_msg_size=0) as socket:
                page = FirefoxPage(socket)
                await page.call("session.new", capabilities={})
                page.context = (await page.call("browsingContext.getTree"))["contexts"][0]["context"]
                yield page
        finally:
            process.terminate()
            await process.wait()


@asynccontextmanager
async def browser(width: int = 1280, height: int = 900, *options: str) -> AsyncIterator[Page]:
    """Chromium with one empty page, ended with the block."""
    assert CHROMIUM
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        size = f"--window-size={width},{height}"
        command = [CHROMIUM, *OPTIONS, size, f"--user-data-dir={profile}", *options, "about:blank"]
        process = await asyncio.create_subprocess_exec(*command, stdout=DEVNULL, stderr=DEVNULL)
        try:
            port = (await _written(Path(profile, "DevToolsActivePort"))).split()[0]
            pages = await get_json(f"http://127.0.0.1:{port}/json/list")
            (url,) = [page["webSocketDebuggerUrl"] for page in pages if page["type"] == "page"]
            async with aiohttp.ClientSession() as session, session.ws_connect(url, max_msg_size=0) as socket:
                yield Page(socket)
        finally:
            process.terminate()
            await process.wait()


async def _written(path: Path) -> str:
    """The text of the file in which a browser names its port, as soon as there is one."""
    for _ in range(int(PATIENCE_S * 20)):
        if text := _text(path):
            return text
        await asyncio.sleep(0.05)
    raise AssertionError(f"the browser did not write {path.name} within {PATIENCE_S} s")


def _text(path: Path) -> str:
    return path.read_text() if path.exists() else ""
