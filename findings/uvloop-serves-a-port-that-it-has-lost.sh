#!/bin/sh
# uvloop reports a running server for a socket that could not listen.
#
# Guess: `create_server(sock=...)` raises EADDRINUSE if another socket has begun to listen on the port since this one was
#        bound, as it does with asyncio's own event loop.
# Seen: uvloop 0.24.0 (PyPI) returns a server whose `is_serving()` is true. It has closed the socket, and logs nothing.
#       Linux lets two sockets with SO_REUSEADDR bind to one port as long as neither listens.
# So: a worker that inherits a bound socket can report that it is ready, and get no clients. Call `listen` first.
set -eu
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
python3 -m pip -q install --disable-pip-version-check --root-user-action ignore --target lib uvloop==0.24.0
export PYTHONPATH=lib

seen=$(python3 - 2>&1 <<'END'
import asyncio
import errno
import socket

import uvloop


async def serve():
    ours = socket.socket()
    ours.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    ours.bind(("127.0.0.1", 0))
    with ours, socket.create_server(ours.getsockname()):
        try:
            server = await asyncio.get_running_loop().create_server(asyncio.Protocol, sock=ours)
        except OSError as error:
            return errno.errorcode[error.errno]
        await asyncio.sleep(0.1)
        return f"serving {server.is_serving()}, closed {ours.fileno() < 0}"


print("asyncio:", asyncio.run(serve()))
print("uvloop:", uvloop.run(serve()))
END
)
echo "$seen"
[ "$seen" = "asyncio: EADDRINUSE
uvloop: serving True, closed True" ]
