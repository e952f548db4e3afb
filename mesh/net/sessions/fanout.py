"""Fan-out: sends new frames to all players, in passes over all of them.

In one pass, each player gets everything between its offset and the head of the log, in one `send()`. While passes are
short, there is one for each frame. When they take longer, the pause between them grows in proportion, and each pass
carries more frames. So chunks grow with the load, and players get a delay only when the CPU needs it. Nine tenths of a
pass are spent in the kernel's `send()`. A stream with `FEW` players is served as soon as its RTMP publisher was read,
unless `egress.pass_min_ms` asks for pauses.

A player is in one of two states. One that has caught up has received everything, and is in a `Batch` with others at the
same offset. The next pass sends the same bytes to the whole batch. One that lags has a full socket buffer, or still
receives older frames. It has an offset of its own, perhaps the rest of a frame, and control bytes that wait for the end
of that frame. It gets up to 128 KiB whenever its socket is writable.
"""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from time import monotonic  # the event loop's clock, but cheaper to read

from mesh.config.section import EgressConfig
from mesh.net.loop import contained, every
from mesh.net.metrics import Delays, Metric, counter
from mesh.net.service import Check, Service
from mesh.net.sessions.memory import Memory
from mesh.net.sessions.player import PIECE, Batch, Player
from mesh.stream.log import START
from mesh.stream.muxed import Chunk, MuxedStream

PACE = 2
"""After a pass that took t, the event loop has PACE times t for other work."""
TURN_S = 0.010
"""Seconds after which a pass lets the event loop do other work."""
BATCH = 32
"""Most players in a batch. The fan-out serves a whole batch before it checks the time again."""
FEW = 4
"""Most players of a stream that are served right after a read, without waiting for a pass. For so few, it saves more
time to mux frames while they are in the CPU's cache than to collect them for fewer sends."""
EARLY_S = 0.001
"""Seconds before a pass from which new frames are read for it."""
CAUTION = 4
"""If a pass takes longer than the one before, only 1/CAUTION of the increase counts. Otherwise each keyframe, which
takes longer to send, would cause a long pause."""
SWEEP_S = 1.0
MAX_CONTROL = 64 << 10
"""Most control bytes that may wait for a player: one that asks for answers without reading them must go."""


class Fanout(Service):
    """Sends streams to all players of this node."""

    def __init__(self, egress: EgressConfig, player_lag_s: float, memory: Memory) -> None:
        self._egress = egress
        self._memory = memory
        self._player_lag_s = player_lag_s
        self._players: dict[MuxedStream, set[Player]] = {}
        self._batches: dict[MuxedStream, list[Batch]] = {}
        self._dirty: dict[MuxedStream, None] = {}
        self._fresh: dict[MuxedStream, None] = {}
        """Streams with `FEW` players that have grown since `hold`."""
        self._walk: Iterator[None] | None = None
        self._next: asyncio.TimerHandle | asyncio.Handle | None = None
        self._loop: asyncio.AbstractEventLoop
        self._not_before = 0.0
        self._held = False
        self.awaits_at = 0.0
        """The time from which new frames go into the next pass; to read them earlier has no use."""
        self._spent = 0.0
        """Seconds that the present pass has taken so far."""
        self._took = 0.0
        """Seconds that the last pass took, smoothed."""
        self.sent = 0
        """Bytes given to the kernel."""
        self.skips = 0
        self.passes = 0
        self.first_frames = Delays(
            "mesh_first_frame_seconds", "Time from the admission of a player to its first frame."
        )

    def __len__(self) -> int:
        return sum(map(len, self._players.values()))

    @property
    def full(self) -> bool:
        """Whether the pause between passes has reached its limit, so that the node should get no more players."""
        return bool(self._players) and self._took * PACE * 1000 >= self._egress.pass_max_ms

    def players(self, muxed: MuxedStream) -> int:
        """Number of players of this muxed stream."""
        return len(self._players.get(muxed, ()))

    def add(self, player: Player, since: float = 0.0) -> None:
        """Begin to serve a player, which has waited `since` that time of `monotonic`."""
        player.waits_since = since
        self._loop = asyncio.get_running_loop()
        self._players.setdefault(player.muxed, set()).add(player)
        player.moved = monotonic()
        player.allocation = self._memory.open(partial(self.remove, player), owner=player.owner)
        self._serve(player)

    def remove(self, player: Player, reason: str) -> None:
        """Stop serving a player, and close its socket. May be called repeatedly."""
        players = self._players.get(player.muxed, set())
        if player not in players:
            return
        players.remove(player)
        self._detach(player)
        if not players:
            del self._players[player.muxed]
            self._batches.pop(player.muxed, None)
            self._dirty.pop(player.muxed, None)
            player.muxed.forget()
        player.allocation.release()
        player.closed(reason)
        if player.encryption and not (player.rest or player.clear):
            with suppress(OSError):
                player.sock.send(player.encryption.end())
        player.sock.close()

    def control(self, player: Player, data: bytes) -> None:
        """Send protocol bytes (an acknowledgement, a pong) as soon as they do not interrupt a frame."""
        player.control += data
        if len(player.control) > MAX_CONTROL:
            self.remove(player, f"left {len(player.control)} bytes of answers unread")
        if player.batch or player.paused:
            self._serve(player)

    def pause(self, player: Player, paused: bool) -> None:
        """Pause a player, or let it continue at the newest keyframe."""
        if paused == player.paused:
            return
        if not player.lagging:
            self._detach(player)
        player.paused = paused
        if not paused:
            player.offset = START
        self._serve(player)

    def end(self, muxed: MuxedStream) -> None:
        """End a stream: each player gets the remaining frames and a proper end, and is disconnected."""
        for player in list(self._players.get(muxed, ())):
            player.ended = True
            if player.batch or player.paused:
                self._serve(player)

    def advanced(self, muxed: MuxedStream) -> None:
        """Note that the log of a muxed stream has grown."""
        if muxed not in self._players:
            return
        if self._held and len(self._players[muxed]) <= FEW and not (self._egress.pass_min_ms or self.full):
            self._fresh[muxed] = None
            return
        self._dirty[muxed] = None
        if self._next is None and not self._held:
            soon = self.awaits_at <= monotonic()
            self._next = self._loop.call_soon(self._pass) if soon else self._loop.call_at(self._not_before, self._pass)

    def hold(self) -> None:
        """Start no pass before `release`, because several logs may be about to grow."""
        self._held = True

    def flush(self) -> None:
        """Serve the streams with `FEW` players that have grown since `hold`."""
        if self._fresh:
            fresh, self._fresh = self._fresh, {}
            self.passes += 1
            for _ in self._steps(fresh):
                pass

    def release(self) -> None:
        """Serve all streams that have grown since `hold`: those with `FEW` players at once, the others in a pass."""
        self._held = False
        self.flush()
        if self._dirty and self._next is None:
            if self.awaits_at <= monotonic():
                self._pass()
            else:
                self._next = self._loop.call_at(self._not_before, self._pass)

    def checks(self) -> list[Check]:
        async def full() -> str:
            return f"players wait {self._egress.pass_max_ms:g} ms" if self.full else ""

        return [Check(full, vital=True)]

    def metrics(self) -> Iterator[Metric]:
        yield counter("mesh_sent_bytes", "Bytes sent to players.", self.sent)
        yield counter("mesh_passes", "Rounds of sending new frames to players.", self.passes)
        yield counter("mesh_player_skips", "Skips of players that fell behind.", self.skips)
        yield self.first_frames.metric

    async def run(self) -> None:
        """Disconnect players that accept no data, until cancelled."""
        await every(SWEEP_S, self._sweep)

    def _sweep(self) -> None:
        now = monotonic()
        for player in [p for players in self._players.values() for p in players if p.lagging]:
            with contained():
                takes = player.takes()
                player.account()
                if takes:
                    player.moved = now
                elif player.moved < now - self._player_lag_s:
                    self.remove(player, f"took no byte for {self._player_lag_s:g} s")

    def _pass(self) -> None:
        """Serve all batches of every muxed stream that has grown, with pauses for the event loop."""
        started = monotonic()
        self._next = None
        if self._walk is None:
            dirty, self._dirty = self._dirty, {}
            self._walk = self._steps(dirty)
            self._spent = 0.0
            self.awaits_at = started + self._took + self._pause() - EARLY_S
        for _ in self._walk:
            if monotonic() - started > TURN_S:
                self._spent += monotonic() - started
                self._next = self._loop.call_soon(self._pass)
                return
        self._walk = None
        self.passes += 1
        ended = monotonic()
        took = self._spent + ended - started
        self._took = min(took, self._took + (took - self._took) / CAUTION)
        self._not_before = ended + self._pause()
        self.awaits_at = self._not_before - EARLY_S
        for muxed in list(self._dirty):
            self.advanced(muxed)

    def _pause(self) -> float:
        """Seconds from the end of a pass to the beginning of the next."""
        pause = max(self._egress.pass_min_ms / 1000, self._took * PACE)
        return min(pause, self._egress.pass_max_ms / 1000)

    def _steps(self, dirty: dict[MuxedStream, None]) -> Iterator[None]:
        for muxed in dirty:
            for batch in list(self._batches.get(muxed, ())):
                chunk = muxed.chunk(batch.offset)
                if chunk and _suits(chunk, batch):
                    (self._serve_encrypted if batch.encrypted else self._serve_batch)(batch, chunk)
                elif chunk:
                    for player in [*batch.players.values()]:
                        self._serve(player)
                yield
            muxed.forget()  # the next stream then gets memory that is still in the cache of the CPU

    def _serve_batch(self, batch: Batch, chunk: Chunk) -> None:
        """Send one chunk to all players of a batch. Most of the CPU time of a busy node is spent here."""
        data, size = chunk.data, len(chunk.data)
        rest: list[tuple[Player, int | OSError]] = []
        for send in batch.players:
            try:
                if (sent := send(data)) != size:
                    rest.append((batch.players[send], sent))
            except OSError as error:
                rest.append((batch.players[send], error))
        self.sent += size * (len(batch.players) - len(rest))
        start, batch.offset = batch.offset, chunk.end
        for player, outcome in rest:
            self._detach(player)
            player.offset = start
            if isinstance(outcome, int):
                self._sent(player, chunk, outcome)
            if isinstance(outcome, int | BlockingIOError):
                self._settle(player, False)
            else:
                self.remove(player, outcome.strerror or str(outcome))
        batch.sent += size

    def _serve_encrypted(self, batch: Batch, chunk: Chunk) -> None:
        """Encrypt and send one chunk for each player of a batch. Encrypted bytes must be sent, in their order."""
        data, rest = chunk.data, list[tuple[Player, memoryview | OSError]]()
        for send, player in batch.players.items():
            assert player.encryption
            encrypted = player.encryption.encrypt(data)
            try:
                if (sent := send(encrypted)) != len(encrypted):
                    rest.append((player, memoryview(encrypted)[sent:]))
            except BlockingIOError:
                rest.append((player, memoryview(encrypted)))
            except OSError as error:
                rest.append((player, error))
        self.sent += len(data) * len(batch.players)
        batch.offset = chunk.end
        batch.sent += len(data)
        for player, left in rest:
            self._detach(player)
            if isinstance(left, OSError):
                self.remove(player, left.strerror or str(left))
            else:
                player.rest = left
                self._settle(player, False)

    def _serve(self, player: Player) -> None:
        """Send one chunk to a player, and decide whether it has caught up."""
        if player.lagging:
            player.moved = monotonic()
        else:
            self._detach(player)
        try:
            caught_up = self._send(player)
            if caught_up and player.ended and player.ending:
                player.control, player.ending = player.ending(), None
                caught_up = self._flush(player)
        except OSError as error:
            self.remove(player, error.strerror or str(error))
            return
        if caught_up and player.ended:
            self.remove(player, "the stream ended at this node")
        else:
            self._settle(player, caught_up)

    def _settle(self, player: Player, caught_up: bool) -> None:
        """Put a player into a batch if it has caught up; otherwise wait until its socket is writable."""
        if player.sock.fileno() < 0:
            return
        if caught_up:
            player.untaken = 0
            self._detach(player)
            if not player.paused:
                self._join_batch(player)
        elif not player.lagging:
            player.lagging = True
            player.moved = monotonic()
            self._loop.add_writer(player.sock.fileno(), self._serve, player)
        player.account()

    def _join_batch(self, player: Player) -> None:
        """Put a player into a batch at its offset."""
        batches = self._batches.setdefault(player.muxed, [])
        place = player.offset, player.encryption is not None
        batch = next(
            (r for r in reversed(batches) if (r.offset, r.encrypted) == place and len(r.players) < BATCH), None
        )
        if batch is None:
            batches.append(batch := Batch(*place))
        player.enter(batch)
        if batch.offset != START:  # it continues at the log end, so there is no first frame to wait for
            player.waits_since = 0.0

    def _detach(self, player: Player) -> None:
        """Take a player out of its batch, or stop waiting for its socket."""
        if player.lagging:
            player.lagging = False
            self._loop.remove_writer(player.sock.fileno())
        if batch := player.batch:
            player.leave()
            if not batch.players:
                self._batches[player.muxed].remove(batch)

    def _send(self, player: Player) -> bool:
        """Send the rest of a frame, waiting control bytes and one chunk; return whether the player has caught up."""
        if (player.rest or player.clear or player.control) and not self._flush(player):
            return False
        chunk = None if player.paused else player.muxed.chunk(player.offset)
        if chunk is None:
            return True
        if player.waits_since:
            self._loop.call_soon(self.first_frames.observe, monotonic() - player.waits_since)  # after the send
            player.waits_since = 0.0
        if player.encryption:
            # Encrypted bytes cannot be taken back, so the whole chunk is treated like the rest of a frame.
            player.clear, player.offset = memoryview(chunk.data), chunk.end
            self._count_skip(player, chunk)
            return self._flush(player) and chunk.last
        try:
            sent = player.sock.send(chunk.data)
        except BlockingIOError:
            return False
        return self._sent(player, chunk, sent) and not player.control

    def _sent(self, player: Player, chunk: Chunk, sent: int) -> bool:
        """Note how much of a chunk a socket has accepted; return whether the player has caught up."""
        self._count_skip(player, chunk)
        self.sent += sent
        player.take(sent)
        if sent < len(chunk.data):
            player.rest, player.offset = chunk.cut(sent)
            return False
        player.offset = chunk.end
        return chunk.last

    def _count_skip(self, player: Player, chunk: Chunk) -> None:
        if chunk.skipped:
            player.skips += 1
            self.skips += 1

    def _flush(self, player: Player) -> bool:
        """Send what must not be interrupted; True if all of it went."""
        while player.rest or player.clear or player.control:
            if not player.rest:
                data = player.clear
                if data:
                    data, player.clear = data[:PIECE], data[PIECE:] or None
                else:
                    data, player.control = memoryview(player.control), b""
                player.rest = memoryview(player.encryption.encrypt(data)) if player.encryption else data
            try:
                sent = player.sock.send(player.rest)
            except BlockingIOError:
                return False
            self.sent += sent
            player.take(sent)
            player.rest = player.rest[sent:]
        player.rest = None
        return True


def _suits(chunk: Chunk, batch: Batch) -> bool:
    """Whether a whole batch can get a chunk at once, and has caught up then."""
    small = not batch.encrypted or len(chunk.data) <= PIECE
    return chunk.last and not chunk.skipped and batch.offset != START and small
