"""An HLS client that keeps every playlist and segment, and the rules of RFC 8216bis for a series of playlists."""

import asyncio
import json
import re
from collections.abc import Iterator
from itertools import pairwise
from statistics import median
from urllib.parse import urljoin

import aiohttp

from tools.testbed.cluster import ROOT

NODE_MODULES = ROOT / ".venv/node_modules"
"""Where `make test` installs the packages from npm."""
STRICT_PARSER = """
const hls = require(process.argv[1]);
hls.setOptions({ strictMode: true });
const errors = JSON.parse(require("fs").readFileSync(0)).flatMap((text) => {
  try { hls.parse(text); return []; } catch (error) { return [error.message]; }
});
console.log(JSON.stringify([...new Set(errors)]));
"""


class Follower:
    """Follows a stream from its first playlist to its end."""

    def __init__(self) -> None:
        self.first = ""
        self.playlists: list[str] = []
        self.files: list[tuple[str, bytes]] = []
        """Each initialization segment's name, and its bytes with those of the segments that follow it."""
        self._fetched: set[str] = set()

    async def follow(self, url: str) -> None:
        """Load each new playlist, and the new segments in it. Raises `aiohttp.ClientError`."""
        async with aiohttp.ClientSession(raise_for_status=True) as session:
            async with session.get(url) as reply:
                self.first, url = await reply.text(), urljoin(str(reply.url), (await reply.text()).split()[-1])
            text = ""
            while "#EXT-X-ENDLIST" not in text:
                hinted = re.search(r'HINT.*-(\d+)\.(\d+)\.m4s"', text)
                await asyncio.sleep(0 if hinted or not text else 0.2)
                async with session.get(url + (hinted.expand(r"&_HLS_msn=\1&_HLS_part=\2") if hinted else "")) as reply:
                    self.playlists.append(text := await reply.text())
                await self._fetch(session, url, text)

    async def faults(self) -> list[str]:
        """The rules that the playlists break."""
        pipe = asyncio.subprocess.PIPE
        command = "node", "-e", STRICT_PARSER, str(NODE_MODULES / "hls-parser")
        parser = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe)
        errors, _ = await parser.communicate(json.dumps([self.first, *self.playlists]).encode())
        return [*json.loads(errors), *dict.fromkeys(_broken_promises(self.playlists))]

    async def _fetch(self, session: aiohttp.ClientSession, url: str, playlist: str) -> None:
        init = ""
        for new_init, name in re.findall(r'^#EXT-X-MAP:URI="(.*)"|^(\w.*)', playlist, re.MULTILINE):
            init = new_init or init
            if name and name not in self._fetched:
                self._fetched.add(name)
                begins = not self.files or self.files[-1][0] != init
                data = b"" if begins else self.files.pop()[1]
                for wanted in [init] * begins + [name]:
                    async with session.get(urljoin(url, wanted)) as reply:
                        data += await reply.read()
                self.files.append((init, data))


def _broken_promises(playlists: list[str]) -> Iterator[str]:
    """The faults that no single playlist shows, and those against Apple's rules."""
    for tag in "TARGETDURATION", "PART-INF", "SERVER-CONTROL":
        if len(values := {re.search(rf"X-{tag}:(.*)", text)[1] for text in playlists}) > 1:
            yield f"EXT-X-{tag} changes: {sorted(values)}"
    segments = {}
    for text in playlists:
        target = int(re.search(r"TARGETDURATION:(\d+)", text)[1])
        listed = {name: float(seconds) for seconds, name in re.findall(r"#EXTINF:([\d.]+),\n(.*)", text)}
        if max(listed.values()) > target:
            yield f"a segment of {max(listed.values())} s exceeds the target duration of {target} s"
        if segments.keys() - listed.keys() and sum(listed.values()) < 3 * target:
            yield f"the playlist lasts less than three target durations of {target} s"
        segments |= listed
    if target > 3 * median([*segments.values()][:-1] or segments.values()):
        yield f"the target duration of {target} s is more than three ordinary segments"
    for before, after in pairwise(playlists):
        old, new = ({*re.findall(r'PART:DURATION=.*URI="(.*?)"', text)} for text in (before, after))
        if {name.partition("-")[2] for name in old - new} & {name.partition("-")[2] for name in new}:
            yield "a part has got another name"
