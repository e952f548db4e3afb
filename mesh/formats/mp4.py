"""MP4: a stream as one endless fragmented file, over HTTP or WebSocket.

The file begins with a header that describes the tracks. Fragments with the new frames follow. Their times are those of
the log, so a player can continue with the fragments of another node. A picture lasts until the next one, so the newest
picture waits for that. While the sound pauses, the file has silence.

If a track begins later or gets another coding, only players of the complete format and those over WebSocket, which are
scripts in browsers, get a new header. ffmpeg and GStreamer ignore a second header. So other players get no track that
begins after their start, and their file ends where a coding changes.
"""

from collections.abc import Iterator, Sequence
from copy import copy

from mesh.errors import MediaError
from mesh.formats import boxes
from mesh.formats.format import ENDED, Muxer, State, Tracks, Unit
from mesh.formats.fragments import fragment, picture_run, sound_run
from mesh.formats.selection import TrackSelection
from mesh.formats.websocket import WebSocket
from mesh.media import codec
from mesh.media.coding import Audio
from mesh.media.frame import AUDIO, GONE_MS, VIDEO, Frame
from mesh.media.sample import Picture, Progress, Sound
from mesh.media.sound import Placed, SoundClock

FRAGMENT_MS = 500
"""The greatest duration of a fragment. VLC stutters with longer ones."""
WAIT_MS = 400
"""How much sound may wait with the newest picture. After that the screen stands still, and the picture is sent with
this duration, by which the watch page knows that the true one is not known yet."""
PAUSE_MS, MAX_PAUSE_MS = 500, 5000
"""After so much video without sound, silence begins. If the sound was only late, the time doubles up to the limit."""


class Mp4State:
    """The muxer's state between two frames."""

    def __init__(self, selection: TrackSelection) -> None:
        self.selection = selection
        self.progress = Progress()
        self.sound: SoundClock | None = None
        self.pause_ms = PAUSE_MS
        self.picture = -1
        """The dts of the newest picture, in ms."""
        self.epoch = 0, 0
        """The number of the newest epoch, and the dts of its first sample."""

    @property
    def header(self) -> bytes:
        """The file header for the present tracks."""
        return boxes.header(self.selection.codings.values())


class Writer:
    """Writes one unit: a fragment, and another header and fragment if the tracks change."""

    def __init__(self, state: Mp4State) -> None:
        self.state = copy(state)
        self.state.selection = copy(state.selection)
        self._parts: list[bytes] = []
        self._pictures: list[Picture] = []
        self._sound: list[Placed] = []

    def add(self, frame: Frame, later: Sequence[Frame], fixed: bool) -> bool:
        """Add a frame, which the `later` ones include. Returns False if it needs a new header, but that is `fixed`."""
        state, selection = self.state, self.state.selection
        sample = selection.sample(frame)
        if sample is None:
            return True
        if not selection.fits(sample):
            if fixed:
                return False
            if frame.kind == AUDIO:
                self._pause(frame.dts)
            self.close(later)
            selection.adopt(sample)
            self._parts.append(state.header)
            state.sound = state.sound if frame.kind == VIDEO else None
        state.progress = state.progress.after(frame.kind, frame.dts)
        state.epoch = state.epoch if frame.epoch == state.epoch[0] else (frame.epoch, frame.dts)
        if isinstance(sample, Picture):
            self._add_picture(sample)
            return True
        self._add_sound(sample)
        if not fixed and VIDEO in selection.codings and state.picture < state.epoch[1] < frame.dts - GONE_MS[VIDEO]:
            self.close(later)  # the new publisher has no video
            selection.codings = {AUDIO: selection.codings[AUDIO]}
            self._parts.append(state.header)
        return True

    def close(self, later: Sequence[Frame]) -> list[bytes]:
        """End the fragment before these frames, and return the unit's bytes so far."""
        if self._pictures or self._sound:
            picture = self.state.picture
            end = next((it.dts for it in later if it.dts > picture and _is_picture(it)), picture + WAIT_MS)
            runs = picture_run(self._pictures, end), sound_run(self._sound)
            self._parts.append(fragment(sum(self.state.progress.newest.values()), runs))
            self._pictures, self._sound = [], []
        return self._parts

    def _add_picture(self, picture: Picture) -> None:
        state = self.state
        if picture.dts != state.picture:
            self._pictures.append(picture)
        elif self._pictures:
            self._pictures[-1] = self._pictures[-1].joined(picture)
        state.picture = picture.dts
        if (reached := state.progress.reached(AUDIO, state.pause_ms)) > state.progress.newest[AUDIO]:
            self._pause(reached)

    def _pause(self, until_ms: int) -> None:
        """Add silence up to this time, if the file has sound."""
        state, audio = self.state, self.state.selection.codings.get(AUDIO)
        if isinstance(audio, Audio):
            clock = state.sound or SoundClock(state.progress.newest.get(AUDIO, until_ms) * audio.rate // 1000)
            silence, state.sound = clock.pause(audio, until_ms)
            self._sound += silence

    def _add_sound(self, sound: Sound) -> None:
        state = self.state
        clock = state.sound or SoundClock.before(sound, sound.dts)
        placed, state.sound = clock.place(sound)
        self._sound += placed
        if not placed and clock.stamped is None:  # silence has taken the place of sound that was only late
            state.pause_ms = min(2 * state.pause_ms, MAX_PAUSE_MS)


class Mp4(Muxer):
    """Fragmented MP4."""

    name = "mp4"
    scheme = "http"
    suffix = ".mp4"
    content_type = "video/mp4"
    follows_redirects = True
    codecs = boxes.CODECS

    def __init__(self, complete: bool = False) -> None:
        super().__init__(complete)
        self.fixed_tracks = not complete

    def opening(
        self, headers: Sequence[Frame], tracks: Tracks, time_ms: int, state: State, again: bool
    ) -> tuple[list[bytes], State]:
        """The header that other players have got last, or else one for these tracks."""
        state = state or Mp4State(TrackSelection(headers, tracks, self.fixed_tracks))
        return [] if again and self.fixed_tracks else [state.header], state

    def encode(self, frames: Sequence[Frame], state: State, final: bool = False) -> Iterator[Unit]:
        """Fragments, with a header before each one that has other tracks than those before it."""
        at, count = 0, len(frames) if final or VIDEO not in state.selection.codings else _ready(frames)
        while at < count:
            writer, until = Writer(state), frames[at].dts + FRAGMENT_MS
            # All messages of a picture are in one fragment.
            while at < count and (frames[at].dts <= until or _splits(frames[at:count], writer.state.picture)):
                if not writer.add(frames[at], frames, self.fixed_tracks):
                    yield writer.close(frames), frames[at].offset + 1, ENDED
                    return
                at += 1
            state = writer.state
            yield writer.close(frames[at:]), frames[at - 1].offset + 1, state


def _ready(frames: Sequence[Frame]) -> int:
    """How many frames come before the newest picture; all if no picture has to wait."""
    newest = next((frame.dts for frame in reversed(frames) if _is_picture(frame)), None)
    at = next((at for at, frame in enumerate(frames) if frame.dts == newest and _is_picture(frame)), len(frames))
    heard = [frame.dts for frame in frames[at:] if frame.kind == AUDIO]
    return len(frames) if heard and heard[-1] - heard[0] >= WAIT_MS else at


def _splits(later: Sequence[Frame], picture: int) -> bool:
    """Whether the next video among these frames still belongs to the picture with this dts."""
    return next((frame.dts == picture for frame in later if frame.kind == VIDEO), False)


def _is_picture(frame: Frame) -> bool:
    try:
        return frame.kind == VIDEO and codec.parse_header(VIDEO, frame.payload).media
    except MediaError:
        return False


MP4 = Mp4()
WEBSOCKET_MP4 = WebSocket("wsmp4", MP4.complete)
