"""A browser as a player: the watch page, hls.js or the browser's own HLS, any number of them in one page."""

import base64
import json
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

import numpy as np

from tools.testbed.browser import Tab
from tools.testbed.matrix.hls import NODE_MODULES
from tools.testbed.matrix.judge import RATE, Viewing

SMOOTHING = 9
"""How many readings of the two clocks are compared, to find the time of the video for a sample of the sound."""


@dataclass
class Report:
    """What one player in a browser has done."""

    viewings: list[Viewing]
    messages: list[str]
    """The texts that the watch page has shown."""
    stalls: list[float]
    """The positions at which it has waited for data."""
    shown_at: dict[int, float]
    """When each picture was shown, by its number, in seconds since 1970."""


class Stage:
    """The players in one page."""

    def __init__(self, page: Tab) -> None:
        self._page = page

    @classmethod
    async def open(cls, page: Tab, origin: str) -> "Stage":
        """Prepare a page at the origin of a node, from which it can look into watch pages."""
        await page.open(f"{origin}/livez")
        await page.until("location.pathname == '/livez' && document.readyState == 'complete'")
        for script in Path(__file__).with_suffix(".js"), NODE_MODULES / "hls.js/dist/hls.min.js":
            await page.evaluate(f"{script.read_text()}\n;0")
        return cls(page)

    async def play(self, name: str, player: str, url: str) -> None:
        """Begin to play a URL with "page", "hls.js" or "native"."""
        await self._page.evaluate(f"play(...{json.dumps([name, player, url])})")

    async def report(self, name: str, patience_s: float) -> Report:
        """Let a player come to the end of its stream, but for no longer than this, and return what it has done."""
        with suppress(AssertionError):
            await self._page.until(f"Boolean(finished[{json.dumps(name)}]())", patience_s)
        kept = json.loads(await self._page.evaluate(f"report({json.dumps(name)})"))
        pieces = [(start, np.frombuffer(base64.b64decode(data), "<i2") / 32767) for start, data in kept["sound"]]
        sound = np.concatenate([np.zeros(0), *(samples for _, samples in pieces)])
        times = np.concatenate([np.zeros(0), *((start + np.arange(len(it))) / RATE for start, it in pieces)])
        viewings = [Viewing(errors=[f"the browser says: {error}" for error in dict.fromkeys(kept["errors"])])]
        for source in sorted({row[0] for row in kept["clock"]}):
            heard_at, position, steady = np.array([row[1:] for row in kept["clock"] if row[0] == source], float).T
            padded = np.pad(position - heard_at, SMOOTHING // 2, "edge")
            offsets = np.median(np.lib.stride_tricks.sliding_window_view(padded, SMOOTHING), axis=1)
            within = (heard_at[0] <= times) & (times <= heard_at[-1])
            pictures = [(time, number) for own, time, number, _ in kept["pictures"] if own == source]
            pictures = [next(same) for _, same in groupby(pictures, lambda it: it[1])]  # it may be read twice
            sound_times = times[within] + np.interp(times[within], heard_at, offsets)
            excused = [
                *np.unique([*position[steady == 0], *(heard_at + offsets)[steady == 0]]),
                *kept["stalls"],
                *kept["seeks"],
            ]
            viewings.append(Viewing(pictures, sound[within], sound_times, excused))
        shown_at = {number: at for _, _, number, at in reversed(kept["pictures"])}
        return Report(viewings, kept["messages"], kept["stalls"], shown_at)
