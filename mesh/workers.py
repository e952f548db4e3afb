"""Workers: runs several nodes on one host, one for each core, that share the ports for clients.

Each worker is a complete member of the mesh, in a process of its own. The kernel gives each new client to one of them.
If a worker ends or hangs, only its own clients have to connect again, and it is started again. This process serves no
clients: it opens the sockets and the shared memory, hands them down, passes signals on, and restarts workers.

Each worker gets a socket of its own for each shared port, on which it listens when it is ready. With a common socket,
the worker that woke up first would take most clients.
"""

import asyncio
import logging
import os
import secrets
import signal
import socket
import sys
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import replace
from math import ceil
from pathlib import Path
from time import monotonic

from mesh.config import Address, Config, Worker
from mesh.config.port import PORTS
from mesh.config.worker import OWN
from mesh.errors import ConfigError, IdentityTaken
from mesh.net import loop
from mesh.net.admin.auth import AdminToken
from mesh.net.listen import bind, listen, port_of
from mesh.net.peers.inbox import open_inboxes
from mesh.net.peers.ports import PORTS as MESH_PORTS
from mesh.net.peers.ports import free_ports
from mesh.net.peers.state import claim

logger = logging.getLogger("mesh.workers")

VARIABLE = "MEDIAMESH_WORKER"
"""The environment variable from which a process knows that it is a worker."""
CHANNEL = 0
"""The descriptor of a worker's connection to this process: its standard input."""
QUOTA = Path("/sys/fs/cgroup/cpu.max")
"""The CPU time of a container, like "150000 100000": microseconds per period."""
RESTART_S, MAX_RESTART_S = 1.0, 30.0
"""The first and the longest pause before a worker is restarted, in seconds.

The pause doubles each time. It is reset when a worker has run for longer than `MAX_RESTART_S`.
"""
HEARTBEAT_S = 1.0
"""Seconds between two heartbeats of a process, to the one that has started it."""
MISSED, MISSED_AT_START = 5, 60
"""Missing heartbeats after which a worker is killed. They are counted, not timed, as the whole machine may pause."""
ALIVE, READY, WRONG, COPIED = b".", b"+", b"-", b"="
"""The prefixes of a worker's messages: a heartbeat, a greeting when it is ready, the text of a `ConfigError`, or that
of an `IdentityTaken`. These errors end the host, except for a `ConfigError` once the host serves clients."""


def cores() -> int:
    """The cores that this process may use, also in a container with a limit."""
    allowed = len(os.sched_getaffinity(0))
    try:
        quota, period = QUOTA.read_text().split()
        return min(allowed, ceil(int(quota) / int(period)))
    except (OSError, ValueError):  # there is no limit
        return allowed


def present() -> Worker | None:
    """The worker that this process is, if another one has started it as such."""
    text = os.environ.pop(VARIABLE, "")
    return Worker.parse(text) if text else None


def share(config: Config, worker: Worker) -> Config:
    """The configuration of one worker: that of its host, with its own name, directory, ports, and share of memory."""
    mesh, number = config.mesh, worker.number
    host = Address.parse(mesh.listen).host
    first = [str(Address(host or "127.0.0.1", worker.control[0]))] if number > 1 else []
    return replace(
        config,
        node=replace(config.node, name=f"{worker.name}.{number}", data_dir=f"{worker.data_dir}/{number}"),
        mesh=replace(mesh, listen=str(Address(host, worker.control[number - 1])), seeds=(*mesh.seeds, *first)),
        cache=replace(config.cache, total=config.cache.total // len(worker.http)),
        limits=replace(config.limits, memory=config.limits.memory // len(worker.http)),
        next_port=False,
        worker=worker,
        **{section: replace(getattr(config, section), listen=address) for section, address in worker.shared.items()},
    )


class Workers:
    """The workers of this host."""

    def __init__(self, config: Config) -> None:
        """Choose the directory and the ports of all workers. Raises `ConfigError` if one is in use."""
        directory, self._lock, name = claim(config)
        ports = _Ports(config, config.node.workers or cores())
        inboxes = open_inboxes(len(ports.http))
        self._patience_s = config.limits.player_lag_s
        self._token = AdminToken(directory, Address.parse(ports.shared["http"]).port, *ports.http)
        host, token = secrets.token_hex(8), self._token.text
        first = Worker(host, name, 1, str(directory), ports.http, ports.control, ports.shared, token, inboxes)
        self._workers = [replace(first, number=number) for number in range(1, len(ports.http) + 1)]
        self._processes: dict[int, asyncio.subprocess.Process] = {}
        """The running workers, by number."""
        self._credit: dict[int, int] = {}
        """How many more heartbeats each of them may miss."""
        self._waiting = {worker.number for worker in self._workers}
        """The workers that have never been ready."""
        self._stopping = asyncio.Event()
        self._error: ConfigError | None = None

    async def run(self, on_ready: Callable[[str], None], on_drain: Callable[[], None]) -> None:
        """Run the workers until a signal ends them. `on_ready` gets the greeting for the operator when all are ready.

        `on_drain` is called at SIGTERM. Raises `ConfigError` if the configuration is wrong at the start.
        """

        def act(number: int) -> None:
            self._signal(number)
            if number == signal.SIGTERM:
                on_drain()

        for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, act, number)
        signal.signal(signal.SIGUSR1, signal.SIG_IGN)  # or it would end this process
        await self._token.start()
        with loop.repeating(HEARTBEAT_S, self._kill_silent):
            await loop.together(*[self._keep(worker, on_ready) for worker in self._workers])
        await self._token.stop()
        os.close(self._lock)
        if self._error:
            raise self._error

    async def _keep(self, worker: Worker, on_ready: Callable[[str], None]) -> None:
        """Run a worker, and start it again whenever it ends."""
        pause_s = RESTART_S
        while not self._stopping.is_set():
            began = monotonic()
            try:
                outcome = f"ended with exit code {await self._run(worker, on_ready)}"
            except ConfigError as error:
                self._cannot_start(worker, error)
                outcome = "has not started"
            if self._stopping.is_set():
                return
            if monotonic() > began + MAX_RESTART_S:
                pause_s = RESTART_S
            logger.error("worker %d %s; it starts again in %g s", worker.number, outcome, pause_s)
            with suppress(TimeoutError):
                await asyncio.wait_for(self._stopping.wait(), pause_s)
            pause_s = min(2 * pause_s, MAX_RESTART_S)

    async def _run(self, worker: Worker, on_ready: Callable[[str], None]) -> int:
        """Run a worker once, and return its exit code; a negative one is the signal that has ended it.

        Raises `ConfigError` if another program has taken one of its ports for clients.
        """
        channel, its_end = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with channel:
            channel.setblocking(False)
            with its_end:
                process = await self._start(worker, its_end)
            self._processes[worker.number], self._credit[worker.number] = process, MISSED_AT_START
            if self._stopping.is_set():
                process.terminate()
            await self._listen(worker, channel, on_ready)
            code = await process.wait()
            del self._processes[worker.number]
            return code

    async def _listen(self, worker: Worker, channel: socket.socket, on_ready: Callable[[str], None]) -> None:
        """Handle the messages of a worker until it ends."""
        allowed = MISSED_AT_START
        while message := await asyncio.get_running_loop().sock_recv(channel, 4096):
            kind, text = message[:1], message[1:].decode(errors="replace")
            if kind == READY:
                allowed = MISSED
                if self._waiting == {worker.number}:
                    on_ready(text)
                self._waiting.discard(worker.number)
            elif kind != ALIVE:
                self._cannot_start(worker, IdentityTaken(text) if kind == COPIED else ConfigError(text))
            self._credit[worker.number] = allowed

    def _kill_silent(self) -> None:
        """Kill the workers that hang, because the kernel keeps giving them new clients."""
        for number, process in self._processes.items():
            self._credit[number] -= 1
            if self._credit[number] == -1:
                logger.error("worker %d does not respond, and is killed", number)
                with suppress(ProcessLookupError):  # it has just ended
                    process.kill()

    async def _start(self, worker: Worker, channel: socket.socket) -> asyncio.subprocess.Process:
        """Open the sockets of a worker, and start its process with them. Raises `ConfigError`."""
        with ExitStack() as opened:  # a copy in this process would attract clients after the worker's death

            def descriptor(section: str, address: str, shared: bool = True) -> int:
                port = PORTS[section]
                return opened.enter_context(bind(port.key, address, self._patience_s, shared, port.udp)).fileno()

            sockets = {section: descriptor(section, address) for section, address in worker.shared.items()}
            worker = replace(worker, sockets=sockets | {OWN: descriptor("http", worker.own_address, shared=False)})
            return await asyncio.create_subprocess_exec(
                sys.executable,
                *sys.orig_argv[1:],
                stdin=channel.fileno(),
                pass_fds=worker.descriptors,
                env={**os.environ, VARIABLE: worker.dump()},
                start_new_session=True,  # Ctrl-C reaches only this process, which passes it on
            )

    def _cannot_start(self, worker: Worker, error: ConfigError) -> None:
        """End the host with this error, or only log it if the other workers serve clients and can continue."""
        if self._waiting or isinstance(error, IdentityTaken):
            self._error = self._error or error
            self._signal(signal.SIGINT)
        else:
            logger.error("worker %d cannot start: %s", worker.number, error)

    def _signal(self, number: int) -> None:
        """Pass a signal on to all workers; except for SIGHUP, it ends the host."""
        if number != signal.SIGHUP:
            self._stopping.set()
        for process in self._processes.values():
            with suppress(ProcessLookupError):  # it has just ended
                process.send_signal(number)


class _Ports:
    """The ports of the workers: free ones, and no port twice. Raises `ConfigError`."""

    def __init__(self, config: Config, count: int) -> None:
        self.shared: dict[str, str] = {}
        """The address that all workers share, by section."""
        http, control = list[int](), list[int]()
        with ExitStack() as held:

            def hold(key: str, host: str, port: int, roam: bool, udp: bool = False) -> int:
                return port_of(held.enter_context(listen(key, str(Address(host, port)), roam, udp=udp)))

            for it in [it for it in PORTS.values() if it.address(config)]:
                host, port = Address.parse(it.address(config))
                self.shared[it.name] = str(Address(host, hold(it.key, host, port, config.may_move(it.key), it.udp)))
            host, port = Address.parse(config.mesh.listen)
            for _ in range(count):
                control.append(free_ports(config)[0])
                for offset in range(MESH_PORTS):
                    hold("mesh.listen", host, control[-1] + offset, roam=False)
                # Only the first worker needs the configured port. The others have the next free ones.
                following = replace(config.mesh, listen=str(Address(host, port and control[-1] + MESH_PORTS)))
                config = replace(config, mesh=following, next_port=True, given=frozenset())
            host, port = Address.parse(self.shared["http"])
            for _ in range(count):
                port = hold("http.listen", host, port + 1, roam=True)
                http.append(port)
        self.http, self.control = tuple(http), tuple(control)


def tell(kind: bytes, text: str = "") -> None:
    """Tell the process that has started this worker how it is doing, without waiting; see `READY`."""
    os.set_blocking(CHANNEL, False)
    with suppress(BlockingIOError, ConnectionError):  # that process is stopped, or has ended
        os.write(CHANNEL, kind + text.encode())


def when_alone(stop: Callable[[], None]) -> None:
    """Call `stop` when the process that has started this worker has ended."""
    running = asyncio.get_running_loop()

    def ended() -> None:
        running.remove_reader(CHANNEL)
        stop()

    running.add_reader(CHANNEL, ended)
