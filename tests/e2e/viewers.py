"""Third-party players, observed from outside: the playback position and the picture size of each."""

import asyncio
import json
import os
import re
from collections.abc import AsyncIterator, Coroutine, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from itertools import pairwise
from pathlib import Path
from tempfile import TemporaryDirectory
from time import monotonic
from typing import NamedTuple

from tools.testbed.browser import Page

LOOK_S = 0.2
"""How often each is looked at."""


class Look(NamedTuple):
    """What a player shows at one moment."""

    at: float
    """By `monotonic`."""
    position: float
    """Where it is in the stream, in seconds."""
    size: str
    """Of the picture, like "320x240"; "" where the player does not tell."""


class Viewer:
    """One player, and all that was seen of it."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.looks: list[Look] = []

    def saw(self, position: float, size: str = "") -> None:
        """Remember what it shows now, if that is something new."""
        if not self.looks or position != self.looks[-1].position:
            self.looks.append(Look(monotonic(), position, size))

    def stood(self, since: float, until: float) -> float:
        """The longest time in seconds between these moments in which it showed nothing new."""
        times = [since, *(look.at for look in self.looks if since < look.at < until), until]
        return max(after - before for before, after in pairwise(times))

    def sizes(self) -> list[str]:
        """The sizes that it has shown, in their order."""
        return [*dict.fromkeys(look.size for look in self.looks if look.size)]


@asynccontextmanager
async def printing(viewer: Viewer, pattern: str, *command: str) -> AsyncIterator[None]:
    """A program that prints where it is, as this pattern finds it: seconds, or hours, minutes and seconds."""
    environ = os.environ | {"SDL_VIDEODRIVER": "dummy", "SDL_AUDIODRIVER": "dummy"}
    pipe, size = asyncio.subprocess.PIPE, ""
    process = await asyncio.create_subprocess_exec(*command, stdout=pipe, stderr=asyncio.subprocess.STDOUT, env=environ)

    async def read() -> None:
        nonlocal size
        assert process.stdout
        while data := await process.stdout.read(1 << 16):
            text = data.decode(errors="replace")
            for width, height in re.findall(r"width=\(int\)(\d+), height=\(int\)(\d+)", text):
                size = f"{width}x{height}"
            for found in re.findall(pattern, text)[-1:]:
                viewer.saw(sum(float(part) * 60**power for power, part in enumerate(reversed(found.split(":")))), size)

    async with _alive(process, read()):
        yield


@asynccontextmanager
async def mpv(viewer: Viewer, url: str) -> AsyncIterator[None]:
    """mpv, asked over its own protocol."""
    with _folder() as folder:
        path = folder / "mpv"
        options = ["--no-config", "--vo=null", "--ao=null", "--rebase-start-time=no", f"--input-ipc-server={path}"]
        null = asyncio.subprocess.DEVNULL
        process = await asyncio.create_subprocess_exec("mpv", *options, url, stdout=null, stderr=null)

        async def read() -> None:
            reader, writer = await _connected(path)
            size: dict[str, int] = {}
            for number, name in enumerate(("width", "height", "time-pos")):
                writer.write(json.dumps({"command": ["observe_property", number, name]}).encode() + b"\n")
            while line := await reader.readline():
                told = json.loads(line)
                if told.get("name") == "time-pos" and told.get("data"):
                    viewer.saw(told["data"], "x".join(str(size.get(side)) for side in ("width", "height")))
                elif "name" in told:
                    size[told["name"]] = told.get("data")

        async with _alive(process, read()):
            yield


@asynccontextmanager
async def vlc(viewer: Viewer, url: str) -> AsyncIterator[None]:
    """VLC, which does not run as root, asked over its remote control."""
    with _folder() as folder:
        path = folder / "vlc"
        user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] if os.getuid() == 0 else []
        options = ["-I", "oldrc", "--rc-fake-tty", f"--rc-unix={path}", "--vout=dummy", "--aout=dummy", url]
        null = asyncio.subprocess.DEVNULL
        environ = os.environ | {"HOME": str(folder)}
        process = await asyncio.create_subprocess_exec(*user, "cvlc", *options, stdout=null, stderr=null, env=environ)

        async def read() -> None:
            reader, writer = await _connected(path)
            while True:
                writer.write(b"stats\ninfo\n")
                await asyncio.sleep(LOOK_S)
                text = (await reader.read(1 << 16)).decode(errors="replace")
                size = re.findall(r"[Vv]ideo resolution: (\d+x\d+)", text)
                for frames in re.findall(r"frames displayed\s*:\s*(\d+)", text)[-1:]:
                    viewer.saw(float(frames) / 25, size[-1] if size else "")

        async with _alive(process, read()):
            yield


@asynccontextmanager
async def watched(page: Page, positions: dict[Viewer, str]) -> AsyncIterator[None]:
    """Look at the video elements of a page, whose ids are the viewers' names; an expression says where each is."""
    looks = [
        f"(() => {{ const {{ videoWidth: w, videoHeight: h }} = document.getElementById('{viewer.name}');"
        f" return [w && {position}, `${{w}}x${{h}}`]; }})()"
        for viewer, position in positions.items()
    ]

    async def read() -> None:
        while True:
            for viewer, (position, size) in zip(positions, await page.evaluate(f"[{','.join(looks)}]"), strict=True):
                if position:
                    viewer.saw(position, size)
            await asyncio.sleep(LOOK_S)

    task = asyncio.create_task(read())
    try:
        yield
    finally:
        task.cancel()


@contextmanager
def _folder() -> Iterator[Path]:
    """A new folder into which anybody may write, for as long as the block takes."""
    with TemporaryDirectory(prefix="mediamesh-", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o777)
        yield Path(name)


async def _connected(path: Path) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """A connection to a socket that a program is about to open."""
    while True:
        try:
            return await asyncio.open_unix_connection(path)
        except OSError:
            await asyncio.sleep(LOOK_S)


@asynccontextmanager
async def _alive(process: asyncio.subprocess.Process, reading: Coroutine[None, None, None]) -> AsyncIterator[None]:
    task = asyncio.create_task(reading)
    try:
        yield
    finally:
        task.cancel()
        with suppress(ProcessLookupError):
            process.terminate()
        with suppress(TimeoutError):
            await asyncio.wait_for(process.wait(), 5)
        with suppress(ProcessLookupError):
            process.kill()
