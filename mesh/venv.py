"""Runs the commands of this checkout with the Python of .venv."""

import os
import signal
import sys
from importlib.util import find_spec
from pathlib import Path

VENV = Path(__file__).resolve().parents[1] / ".venv"


def enter() -> None:
    """Restart the running command with the Python of .venv, if that exists and is not in use already.

    Until the command handles SIGINT itself, Ctrl-C ends it without a traceback.
    """
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    python = VENV / "bin/python"
    if not python.exists() and find_spec("click") is None:
        sys.exit("Mediamesh is not installed: make install")
    if python.exists() and Path(sys.prefix).resolve() != VENV.resolve():
        os.execv(python, [str(python), *sys.argv])
