"""MP4: a stream as one endless fragmented file, over HTTP or WebSocket.

The file begins with a header that describes the tracks. Fragments with the new frames follow. Their times are those of
the log, so a player can continue with the fragments of another node.

If tracks begin or end later, only players of the complete format and those over WebSocket, which are scripts in
browsers, get a new header. Other players get no track that begins after their start, because ffmpeg and GStreamer stop
at the first fragment with a track that their first header does not describe.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from typing import NamedTuple

from mesh.errors import MediaError
from mesh.formats import boxes
from mesh.formats.format import Muxer, State, Unit
from mesh.formats.fragments import Sample, Sampler, SampleRun, fragment, joined
from mesh.formats.websocket import WebSocket
from mesh.media.frame import AUDIO, GONE_MS, VIDEO, Frame

FRAGMENT_MS = 500
"""The greatest duration of a fragment. VLC stutters with longer ones."""
ENOUGH = 64 << 10
"""With so many bytes of frames, the muxer no longer waits: neither for the first frame of a missing track, nor for
further messages of the newest picture."""
STEPS: Mapping[int, int] = {AUDIO: 21, VIDEO: 40}
"""The assumed duration of a kind's first frame, in ms."""
MAX_STEP_MS = 2000
"""A longer time between two frames is a pause, and not the duration of a frame."""


class Newest(NamedTuple):
    """The times of the newest frame of one kind, in ms."""

    dts: int
    step: int
    """The duration of the frame before it, which the newest frame is assumed to have, too."""


class Mp4State(NamedTuple):
    """The muxer's state between two fragments."""

    kinds: frozenset[int]
    """The known kinds of frames in the stream."""
    sampler: Sampler
    header: bytes = b""
    """The newest file header; empty before the first one."""
    codecs: Mapping[int, str] = {}
    """The codec of each track in that header, by kind."""
    newest: Mapping[int, Newest] = {}
    sliced: bool = False
    """Whether any picture so far had several messages."""


class Mp4(Muxer):
    """Fragmented MP4."""

    name = "mp4"
    scheme = "http"
    suffix = ".mp4"
    content_type = "video/mp4"
    follows_redirects = True
    codecs = frozenset(boxes.CODECS)

    def __init__(self, complete: bool = False) -> None:
        super().__init__(complete)
        self.fixed_tracks = not complete

    def opening(
        self, headers: Sequence[Frame], kinds: Collection[int], time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The header that other players have got. If there is none yet, `encode` writes it, because some codecs can
        only be described after their first frame.
        """
        if state and state.header:
            return [state.header], state
        sampler = Sampler()
        for header in headers:
            sampler.sample(header)
        return [], Mp4State(frozenset(kinds) & STEPS.keys(), sampler)

    def encode(self, frames: Sequence[Frame], state: State) -> Sequence[Unit]:
        """Fragments, with a header before each one that has other tracks than those before it."""
        units: list[Unit] = []
        if state.sliced or not state.codecs:
            frames = _whole(frames)
        while frames:
            count = sum(frame.dts - frames[0].dts <= FRAGMENT_MS for frame in frames)
            unit = _unit(frames[:count], frames, state, self.fixed_tracks)
            if unit is None:
                break
            units.append(unit)
            frames, (_, _, state) = frames[count:], unit
        return units


def _unit(frames: Sequence[Frame], known: Sequence[Frame], progress: Mp4State, fixed_tracks: bool) -> Unit | None:
    """The fragment with these frames; None while its header has to wait for further frames.

    `known` has these frames and the ones after them, from which the header may already describe further tracks.
    """
    sampler = copy(progress.sampler)
    samples, sliced = _samples(frames, sampler)
    progress = progress._replace(sampler=sampler, sliced=progress.sliced or sliced)
    if fixed_tracks:
        samples = {kind: samples[kind] for kind in samples.keys() & progress.kinds}
    end = frames[-1].offset + 1
    if not samples:
        return (), end, progress
    parts = []
    new = {kind: _newest(kind, samples[kind], progress.newest.get(kind)) for kind in (VIDEO, AUDIO) if kind in samples}
    newest = {**progress.newest, **new}
    kinds = progress.kinds | samples.keys()
    if not fixed_tracks:
        kinds -= _ended(newest)
    codecs = {kind: sampler.codings[kind].codec for kind in kinds if kind in sampler.codings}
    if codecs != progress.codecs or not codecs.keys() >= kinds:
        tracks = _tracks(kinds, progress.sampler, known)
        if len(tracks) < len(kinds) and _size(known) < ENOUGH:
            return None
        header = boxes.header(tracks)
        parts.append(header)
        codecs = {track.kind: track.codec for track in tracks}
        progress = progress._replace(kinds=frozenset(codecs), header=header, codecs=codecs)
    runs = [SampleRun(kind, samples[kind], dts + step) for kind, (dts, step) in new.items() if kind in codecs]
    if any(run.samples for run in runs):
        parts.append(fragment(runs))
    return parts, end, progress._replace(newest=newest)


def _ended(newest: Mapping[int, Newest]) -> set[int]:
    """The kinds of frames that the stream no longer has."""
    now = max(dts for dts, _ in newest.values())
    return {kind for kind, (dts, _) in newest.items() if now - dts > GONE_MS[kind]}


def _samples(frames: Iterable[Frame], sampler: Sampler) -> tuple[dict[int, list[Sample]], bool]:
    """The samples of each kind, without malformed frames, and whether any picture had several frames."""
    samples: dict[int, list[Sample]] = {}
    sliced = False
    for frame in frames:
        try:
            sample = sampler.sample(frame)
        except MediaError:
            continue
        if sample is None:
            continue
        track = samples.setdefault(frame.kind, [])
        if track and (picture := joined(track[-1], sample)):
            track[-1], sliced = picture, True
        else:
            track.append(sample)
    return samples, sliced


def _tracks(kinds: Collection[int], sampler: Sampler, frames: Iterable[Frame]) -> list[boxes.Track]:
    """The tracks that can be described by the headers in `sampler` and by these frames, video first."""
    sampler = copy(sampler)
    samples, _ = _samples(frames, sampler)
    tracks = []
    for kind in (VIDEO, AUDIO):
        if kind in kinds and kind in sampler.codings:
            first = samples[kind][0].data if kind in samples else b""
            with suppress(MediaError):
                tracks.append(boxes.track(kind, *sampler.codings[kind], first))
    return tracks


def _newest(kind: int, samples: Sequence[Sample], before: Newest | None) -> Newest:
    """The times of the newest of these samples. It is assumed to last as long as the sample before it."""
    times = [before.dts] if before else []
    times += [sample.dts for sample in samples[-2:]]
    step = times[-1] - times[-2] if len(times) > 1 else STEPS[kind]
    return Newest(times[-1], min(step, MAX_STEP_MS))


def _whole(frames: Sequence[Frame]) -> Sequence[Frame]:
    """The frames before the newest picture, which may be incomplete; all frames if there is too much data to wait."""
    newest = max((frame.dts for frame in frames if frame.kind == VIDEO), default=None)
    count = next((at for at, frame in enumerate(frames) if (frame.kind, frame.dts) == (VIDEO, newest)), len(frames))
    return frames[:count] if count or _size(frames) < ENOUGH else frames


def _size(frames: Iterable[Frame]) -> int:
    return sum(len(frame.payload) for frame in frames)


MP4 = Mp4()
WEBSOCKET_MP4 = WebSocket("wsmp4", MP4.complete)
