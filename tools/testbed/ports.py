"""Ports: finds free ports for servers, also while several processes run tests."""

import os
import random
import socket

_WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
"""The number of this process among those that share the tests, from 0."""
_PORTS = range(20000 + 3000 * _WORKER, 23000 + 3000 * _WORKER)
"""The ports of this process. The system uses none of them for outgoing connections."""
_next_port = random.choice(_PORTS)


def free_ports(count: int = 1) -> int:
    """The first of `count` successive free ports. No port is returned twice, even if it has not been used yet."""
    global _next_port
    while True:
        first = _next_port if _next_port + count <= _PORTS.stop else _PORTS.start
        _next_port = first + count
        try:
            for port in range(first, first + count):
                with socket.socket() as probe:
                    probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    probe.bind(("127.0.0.1", port))
            return first
        except OSError:
            continue
