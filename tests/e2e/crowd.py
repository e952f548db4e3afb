"""Crowd: the load tool's players."""

import json
import sys
from contextlib import AbstractAsyncContextManager
from typing import Any

from tools.testbed.cluster import ROOT
from tools.testbed.programs import program, run

PLAY = (sys.executable, str(ROOT / "tools" / "bench"), "play")


def crowd(url: str, count: int) -> AbstractAsyncContextManager[object]:
    """Let so many players play during the block."""
    return program(*PLAY, url, "-n", str(count), "--seconds", "3600", "-o", "json")


async def play(url: str, *options: str) -> dict[str, Any]:
    """Run the load tool's players, and return its report. Fails if a player is refused."""
    command = (*PLAY, url, "--settle", "0", "-o", "json")
    code, report = await run(*command, *options)
    assert code == 0, report
    return json.loads(report)
