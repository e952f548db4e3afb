"""Sandbox: runs a program with a codec library in a child process, because such a library may crash, hang or be abused.

The program is a module that calls `serve`. It gets neither the node's memory, nor its environment, nor its descriptors.
Before it reads its first request, it gives up the rights of root, and can no longer open files, sockets or processes.
It answers one request after the other, and may keep a state between them. The node does not trust its answers.
"""

import asyncio
import ctypes
import os
import resource
import signal
import socket
import struct
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TypeVar

from msgspec import msgpack

from mesh.errors import MediaError
from mesh.limits import FRAME_BYTES

T = TypeVar("T")

HEAD = struct.Struct("!?I")
"""What precedes a request or an answer: whether it is the text of an error, and its length."""
PATIENCE_S = 10.0
"""Seconds after which a process that has not answered is killed, even if it has CPU time left."""
NOBODY = 65534
CREATE_RULESET, RESTRICT_SELF, NO_NEW_PRIVS = 444, 446, 38
"""The system calls of landlock(7), and the option of prctl(2) that it needs."""
ALL_FILES, ALL_SCOPES = (1 << 13) - 1, 3
"""The rights of Landlock's first version, and the signals and abstract sockets of its sixth."""
MAX_REASON = 200
"""Bytes of an error's text that are kept."""


class Sandbox:
    """The process of one program. It starts with the first request, and again with the next one after it has ended."""

    def __init__(self, module: str) -> None:
        self._module = module
        self._process: subprocess.Popen[bytes] | None = None
        self._channel: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def ask(self, request: object) -> bytes:
        """The program's answer; not for two callers at once. Raises `MediaError` if it refuses, fails or hangs."""
        try:
            async with asyncio.timeout(PATIENCE_S):
                failed, answer = await self._exchange(msgpack.encode(request))
        except BaseException as error:
            self.close()  # or a late answer would be taken for that of the next request
            if isinstance(error, EOFError | OSError):
                raise MediaError("the codec has failed, or needs too much time or memory") from error
            raise
        if failed:
            raise MediaError(answer[:MAX_REASON].decode(errors="replace"))
        return answer

    def close(self) -> None:
        """Kill the process, if there is one."""
        if self._channel:
            self._channel[1].transport.abort()
        if self._process:
            self._process.kill()
            asyncio.get_running_loop().run_in_executor(None, self._process.wait)
        self._process = self._channel = None

    async def _exchange(self, request: bytes) -> tuple[bool, bytes]:
        reader, writer = self._channel = self._channel or await asyncio.open_connection(sock=self._start())
        writer.writelines([HEAD.pack(False, len(request)), request])
        failed, size = HEAD.unpack(await reader.readexactly(HEAD.size))
        if size > FRAME_BYTES:
            raise MediaError(f"the codec answers with {size} bytes, expected no more than {FRAME_BYTES}")
        return failed, await reader.readexactly(size)

    def _start(self) -> socket.socket:
        """Start the process, and return the connection to it. uvloop would copy the node, and keep its descriptors."""
        channel, its_end = socket.socketpair()
        paths = {"PYTHONPATH": os.pathsep.join(sys.path), "LD_LIBRARY_PATH": os.environ.get("LD_LIBRARY_PATH", "")}
        with its_end:
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-m", self._module],
                stdin=its_end.fileno(),
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=paths,
                start_new_session=True,  # it has no terminal, and gets no Ctrl-C
            )
        return channel


def serve(answer: Callable[[T], bytes], kind: type[T], memory: int, cpu_s: float) -> None:
    """Confine this process, and answer the requests of its `Sandbox`, which are of this `kind`, until that closes.

    The process may map `memory` bytes, and ends if a request takes `cpu_s` seconds of CPU time. `answer` cannot import
    modules or start threads. It may raise `MediaError`.
    """
    with socket.socket(fileno=sys.stdin.fileno()) as channel, channel.makefile("rb") as requests:
        _confine(memory)
        while head := requests.read(HEAD.size):
            request = msgpack.decode(requests.read(HEAD.unpack(head)[1]), type=kind)
            signal.setitimer(signal.ITIMER_PROF, cpu_s)
            try:
                failed, reply = False, answer(request)
            except MediaError as error:
                failed, reply = True, str(error).encode()
            channel.sendall(HEAD.pack(failed, len(reply)) + reply)


def _confine(memory: int) -> None:
    """Set limits that this process cannot lift again, like the `rlimit` sandbox of OpenSSH."""
    for drop in partial(os.setgroups, []), partial(os.setgid, NOBODY), partial(os.setuid, NOBODY):
        with suppress(OSError):  # only root may do this
            drop()
    _lock_in()
    resource.setrlimit(resource.RLIMIT_AS, (memory, memory))
    for limit in resource.RLIMIT_NOFILE, resource.RLIMIT_NPROC, resource.RLIMIT_FSIZE, resource.RLIMIT_CORE:
        resource.setrlimit(limit, (0, 0))


def _lock_in() -> None:
    """Where Linux has Landlock, give up making and removing files, and tracing and signalling other processes."""
    libc = ctypes.CDLL(None)
    libc.prctl(NO_NEW_PRIVS, 1, 0, 0, 0)
    for rights in struct.pack("3Q", ALL_FILES, 0, ALL_SCOPES), struct.pack("Q", ALL_FILES):
        if (ruleset := libc.syscall(CREATE_RULESET, rights, ctypes.c_size_t(len(rights)), 0)) >= 0:
            libc.syscall(RESTRICT_SELF, ruleset, 0)
            os.close(ruleset)
            return
