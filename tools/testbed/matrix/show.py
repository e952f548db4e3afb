"""Shows: streams from real encoders in which each picture carries its number, and the sound a steady tone.

Once a second, a picture has a flash and the sound has a beep, which begin at the same time.
"""

import io
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from fractions import Fraction
from itertools import count, takewhile

import av
import numpy as np
from av.video.frame import PictureType

from tools.testbed import flv
from tools.testbed.flv import AUDIO, Tag

TONE_HZ, BEEP_HZ, LEVEL = 437, 1900, 0.25
"""The tone fits no frame size, so a frame too many or too few makes its phase jump."""
BEEP_S, FADE_S = 0.1, 0.01
BITS = 16
"""The upper half of a picture has so many bars, black or white, with the highest bit of its number on the left."""
EVENT_S, AFTER_S = 4.0, 4.5
"""When the event of a show begins, and for how long the show goes on after it."""
ENCODERS = {
    "h264": ("libx264", {"preset": "veryfast", "x264-params": "threads=1:scenecut=0:b-adapt=0"}),
    "hevc": ("libx265", {"preset": "ultrafast", "x265-params": "log-level=none:pools=none:scenecut=0"}),
    "av1": ("libsvtav1", {"preset": "12", "svtav1-params": "lp=1:pred-struct=1"}),
    "vp9": ("libvpx-vp9", {"deadline": "realtime", "cpu-used": "8"}),
    "aac": ("aac", {"aac_coder": "fast", "aac_pns": "0", "aac_tns": "0", "aac_is": "0"}),  # or it has clicks of its own
    "mp3": ("libmp3lame", {}),
    "alaw": ("pcm_alaw", {}),
    "opus": ("libopus", {}),
    "flac": ("flac", {}),
    "ac3": ("ac3", {}),
}


@dataclass(frozen=True)
class Encoder:
    """The settings of a publisher. A codec is named as in the API, and is "" for a missing track."""

    video: str = "h264"
    audio: str = "aac"
    fps: Fraction = Fraction(25)
    uneven: bool = False
    """Whether the times of pictures are off by up to 40 % of a step, and those of the sound by up to 8 ms."""
    b_frames: int = 0
    gop_s: float = 2.0
    size: tuple[int, int] = (160, 96)
    rate: int = 48000
    layout: str = "stereo"


@dataclass
class Take:
    """What a publisher sends on one connection."""

    tags: list[Tag]
    pause_s: float = 0.0
    """The time without a publisher before it."""
    began_at: float = 0.0
    """When it was last published, in seconds since 1970."""


@dataclass
class Show:
    """All that is published, and what a viewer should get. Times are seconds of the show, without its pauses."""

    encoder: Encoder
    takes: list[Take] = field(default_factory=list)
    pictures: list[float] = field(default_factory=list)
    """The time of each picture, by its number."""
    beeps: list[float] = field(default_factory=list)
    breaks: list[tuple[float, float]] = field(default_factory=list)
    """From when to when the tone is interrupted at the source."""
    seconds: float = 0.0
    changed: bool = False
    """Whether the sound gets another coding."""

    def record(
        self, seconds: float, encoder: Encoder | None = None, keep: Callable[[float], bool] | None = None
    ) -> list[Tag]:
        """Encode the next seconds, with timestamps from 0. `keep` says by its time whether a picture is encoded."""
        encoder = encoder or self.encoder
        jitter = random.Random(1)
        steps = takewhile(lambda step: step < seconds * encoder.fps, count())
        times = [
            float((step + encoder.uneven * bool(step) * jitter.uniform(-0.4, 0.4)) / encoder.fps) for step in steps
        ]
        times = [round(time, 3) for time in times if not keep or keep(time)] if encoder.video else []
        seconds_ = [whole + 0.6 for whole in range(int(seconds - 0.2))]
        beeps = [next((time for time in times if 0 <= time - at < 0.25), at) for at in seconds_]
        # For root, SVT-AV1 gives the calling thread real-time priority, which all later processes would inherit.
        with ThreadPoolExecutor(1) as thread:
            tags = thread.submit(_encode, encoder, seconds, times, len(self.pictures), beeps).result()
        if self.seconds:
            self.breaks.append((self.seconds, self.seconds))
        self.pictures += [self.seconds + time for time in times]
        self.beeps += [self.seconds + time for time in beeps]
        self.seconds += seconds
        return [_jittered(tag, jitter) for tag in tags] if encoder.uneven else tags


def plain(encoder: Encoder, seconds: float = 0, keep: Callable[[float], bool] | None = None) -> Show:
    """A show without an event but its end, which comes within a GOP."""
    show = Show(encoder)
    show.takes.append(Take(show.record(seconds or max(EVENT_S + AFTER_S, 1.5 * encoder.gop_s), keep=keep)))
    return show


def dropped_pictures(encoder: Encoder) -> Show:
    """An overloaded encoder leaves out one picture, and a second later three."""
    step = 1 / float(encoder.fps)
    return plain(encoder, keep=lambda time: not (0 < time - 4.3 <= step or 0 < time - 5.3 <= 3 * step))


def still_screen(encoder: Encoder) -> Show:
    """No picture comes for 12 s, from the middle of a GOP on."""
    return plain(encoder, EVENT_S + 13 + AFTER_S, lambda time: not 1 < time - EVENT_S < 13)


def holes_in_the_sound(encoder: Encoder) -> Show:
    """64 ms of sound are missing, then 300 ms twice, and then two frames come twice, as at the end of a loop."""
    show = plain(encoder, EVENT_S + AFTER_S + 2)
    holes = [(3.2, 3.264), (4.0, 4.3), (5.0, 5.3)]
    tags = [tag for tag in show.takes[0].tags if not _sound_within(tag, holes)]
    for tag in [tag for tag in tags if _sound_within(tag, [(6.1, 7)])][:2]:
        tags.insert(tags.index(tag) + 1, tag._replace(timestamp=tag.timestamp + 1))
    show.takes, show.breaks = [Take(tags)], [*holes, (6.1, 6.3)]
    return show


def no_sound_for_a_while(encoder: Encoder) -> Show:
    """The sound is missing for 3 s, while the pictures go on."""
    show = plain(encoder, EVENT_S + 3 + AFTER_S)
    show.breaks = [(EVENT_S, EVENT_S + 3)]
    show.takes = [Take([tag for tag in show.takes[0].tags if not _sound_within(tag, show.breaks)])]
    return show


def other_settings(encoder: Encoder) -> Show:
    """On the same connection, the pictures get another size, and the sound another rate and one channel."""
    rate = {"opus": 48000, "alaw": 8000, "ac3": 32000}.get(encoder.audio, 22050)
    other = replace(encoder, size=(256, 144), rate=rate, layout="mono")
    show = Show(encoder, changed=bool(encoder.audio))
    first = show.record(EVENT_S + 1)
    start = max(round(1000 * show.seconds), *(tag.timestamp + 100 for tag in first))
    second = [tag._replace(timestamp=start + tag.timestamp) for tag in show.record(AFTER_S, other)]
    show.takes.append(Take([tag for tag in first if not tag.end] + second))
    return show


def stop_and_start(encoder: Encoder, pause_s: float = 1.0) -> Show:
    """The publisher ends the stream, and begins again with timestamps from 0."""
    show = Show(encoder)
    show.takes += Take(show.record(EVENT_S + 1)), Take(show.record(AFTER_S), pause_s)
    return show


def _sound_within(tag: Tag, spans: list[tuple[float, float]]) -> bool:
    return tag.kind == AUDIO and any(since <= tag.timestamp / 1000 < until for since, until in spans)


def _jittered(tag: Tag, jitter: random.Random) -> Tag:
    uneven = tag.kind == AUDIO and tag.timestamp > 8
    return tag._replace(timestamp=tag.timestamp + jitter.randint(-8, 8)) if uneven else tag


def _encode(encoder: Encoder, seconds: float, times: list[float], first: int, beeps: list[float]) -> list[Tag]:
    """FLV with pictures at these times, whose numbers begin with `first`."""
    output = io.BytesIO()
    options = {"flvflags": "no_duration_filesize", "max_interleave_delta": "0"}
    with av.open(output, "w", format="flv", options=options) as container:
        tracks = []
        if encoder.video:
            video = container.add_stream(ENCODERS[encoder.video][0], encoder.fps, dict(ENCODERS[encoder.video][1]))
            (video.width, video.height), video.pix_fmt = encoder.size, "yuv420p"
            video.gop_size, video.max_b_frames = round(encoder.gop_s * encoder.fps), encoder.b_frames
            video.codec_context.time_base = Fraction(1, 1000)
            tracks.append((video, [_picture(encoder, first + at, time, beeps) for at, time in enumerate(times)]))
        if encoder.audio:
            name, options = ENCODERS[encoder.audio]
            audio = container.add_stream(name, encoder.rate, dict(options), layout=encoder.layout)
            tracks.append((audio, _sound(encoder, seconds, beeps)))
        container.start_encoding()
        for stream, frames in tracks:
            for frame in *frames, None:
                container.mux(stream.encode(frame))
    return flv.Reader().feed(output.getvalue())


def _picture(encoder: Encoder, number: int, time: float, beeps: list[float]) -> av.VideoFrame:
    width, height = encoder.size
    bars = [235 if number >> bit & 1 else 16 for bit in reversed(range(BITS))]
    planes = np.full((height * 3 // 2, width), 128, np.uint8)
    planes[: height // 2] = np.repeat(bars, width // BITS)
    planes[height // 2 : height] = 235 if any(0 <= time - beep < BEEP_S for beep in beeps) else 64
    frame = av.VideoFrame.from_ndarray(planes, "yuv420p")
    frame.pts, frame.time_base, frame.pict_type = round(1000 * time), Fraction(1, 1000), PictureType.NONE
    return frame


def _sound(encoder: Encoder, seconds: float, beeps: list[float]) -> Iterator[av.AudioFrame]:
    time = np.arange(round(seconds * encoder.rate)) / encoder.rate
    wave = np.sin(2 * np.pi * TONE_HZ * time)
    for beep in beeps:
        near = slice(round((beep - FADE_S) * encoder.rate), round((beep + BEEP_S + FADE_S) * encoder.rate))
        loudness = np.clip(np.minimum(time[near] - beep, beep + BEEP_S - time[near]) / FADE_S + 0.5, 0, 1)
        wave[near] += loudness * np.sin(2 * np.pi * BEEP_HZ * time[near])
    channels, size = av.AudioLayout(encoder.layout).nb_channels, encoder.rate // 50
    for start in range(0, len(wave), size):
        piece = np.tile(LEVEL * wave[start : start + size].astype(np.float32), (channels, 1))
        frame = av.AudioFrame.from_ndarray(piece, "fltp", encoder.layout)
        frame.sample_rate, frame.pts, frame.time_base = encoder.rate, start, Fraction(1, encoder.rate)
        yield frame
