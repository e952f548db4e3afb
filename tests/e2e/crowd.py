"""Crowd: the load tool's players."""

import json
import sys
from typing import Any

from tools.testbed.cluster import ROOT
from tools.testbed.programs import run


async def play(url: str, *options: str) -> dict[str, Any]:
    """Run the load tool's players, and return its report. Fails if a player is refused."""
    command = (sys.executable, str(ROOT / "tools" / "bench"), "play", url, "--settle", "0", "-o", "json")
    code, report = await run(*command, *options)
    assert code == 0, report
    return json.loads(report)
