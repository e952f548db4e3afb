#!/usr/bin/env python3
"""The command that each host runs, without being installed; `mesh/main.py` has what it does."""

import gc

from mesh import venv

venv.enter()
gc.set_threshold(200_000)  # until the node is ready: imports make many objects, and no garbage

from mesh.main import main

main()
