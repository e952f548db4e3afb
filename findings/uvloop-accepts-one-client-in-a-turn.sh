#!/bin/sh
# uvloop accepts only one waiting connection in each turn of its event loop.
#
# Guess: a server takes all connections that wait, or a large batch, as it does with asyncio's own event loop.
# Seen: with 100 clients in the backlog, Python 3.11's loop has all of them after a few turns. uvloop 0.24.0 (PyPI) needs 100.
# So: a busy server whose turns take 50 ms accepts 20 clients a second, and a health check waits behind all others.
set -eu
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
python3 -m pip -q install --disable-pip-version-check --root-user-action ignore --target lib uvloop==0.24.0
export PYTHONPATH=lib

seen=$(python3 - 2>&1 <<'END'
import asyncio
import socket

import uvloop


async def turns():
    accepted, count = [], 0
    server = await asyncio.get_running_loop().create_server(
        lambda: accepted.append(1) or asyncio.Protocol(), "127.0.0.1", 0, backlog=200
    )
    clients = [socket.create_connection(server.sockets[0].getsockname()) for _ in range(100)]
    while len(accepted) < len(clients):
        await asyncio.sleep(0)
        count += 1
    return "fewer than 10 turns" if count < 10 else "100 turns or more" if count >= 100 else count


print("asyncio:", asyncio.run(turns()))
print("uvloop:", uvloop.run(turns()))
END
)
echo "$seen"
[ "$seen" = "asyncio: fewer than 10 turns
uvloop: 100 turns or more" ]
