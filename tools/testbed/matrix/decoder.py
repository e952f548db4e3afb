"""FFmpeg as a player: decodes a stream, and tells the judge what it would have shown and played."""

import io
from fractions import Fraction

import av
import numpy as np

from tools.testbed.matrix.judge import RATE, Viewing
from tools.testbed.matrix.show import BITS

STRICT = {"err_detect": "crccheck+bitstream+buffer+explode"}


def decoded(source: str | bytes, rounding_s: float = 0.0, obeys_gaps: bool = False) -> Viewing:
    """Decode a URL or a file until it ends.

    Frames of sound are played one after the other, as browsers do, or at their own time after a gap if the player
    `obeys_gaps`. A frame that overlaps the one before it, or leaves a small gap, by more than `rounding_s` is an error.
    """
    viewing, sounds = Viewing(), []
    try:
        with av.open(source if isinstance(source, str) else io.BytesIO(source), timeout=120) as container:
            for stream in *container.streams.video, *container.streams.audio:
                # With `STRICT`, another rate of MP3 in FLV is an error.
                options = {} if stream.codec_context.name.startswith("mp3") else dict(STRICT)
                stream.codec_context.options, stream.codec_context.thread_count = options, 1
            for packet in _packets(container):
                for frame in packet.decode():
                    if isinstance(frame, av.VideoFrame):
                        viewing.pictures.append((frame.time, number(frame.to_ndarray(format="gray"))))
                    elif isinstance(frame, av.AudioFrame):
                        sounds.append((frame.pts * frame.time_base, frame.sample_rate, _first_channel(frame)))
    except av.FFmpegError as error:
        viewing.errors.append(f"FFmpeg says: {error}")
    _play(viewing, sounds, rounding_s, obeys_gaps)
    return viewing


def number(picture: np.ndarray) -> int:
    """The number in a grey picture."""
    height, width = picture.shape
    bars = picture[height // 4, width // BITS // 2 :: width // BITS]
    return int("".join("1" if bar > 128 else "0" for bar in bars[:BITS]), 2)


def _packets(container: av.container.InputContainer) -> list[av.Packet]:
    """All packets, and those that flush the decoders. For FFmpeg, the end of a live stream is an error."""
    packets, streams = [], [*container.streams.video, *container.streams.audio]
    try:
        packets += (packet for packet in container.demux(streams) if packet.size)
    except av.error.OSError:
        if not packets:
            raise
    for stream in streams:
        packets.append(av.Packet())
        packets[-1].stream, packets[-1].time_base = stream, stream.time_base
    return packets


def _first_channel(frame: av.AudioFrame) -> np.ndarray:
    values = frame.to_ndarray()
    first = values[0] if frame.format.is_planar else values[0, :: frame.layout.nb_channels]
    return first / (np.iinfo(first.dtype).max if first.dtype.kind == "i" else 1)


def _play(viewing: Viewing, sounds: list[tuple[Fraction, int, np.ndarray]], rounding_s: float, obeys: bool) -> None:
    times, clock, stamped, uneven = [], None, None, 0
    for time, rate, samples in sounds:
        if clock is None or (obeys and abs(time - clock) > 0.03):
            clock = time
        elif abs(time - stamped) > rounding_s + 1 / rate and len(times) > 2:  # FFmpeg trims the first frames
            uneven += not obeys or abs(time - stamped) < 0.005
        times.append(float(clock) + np.arange(len(samples)) / rate)
        clock, stamped = (start + Fraction(len(samples), rate) for start in (clock, time))
    if uneven:
        viewing.errors.append(f"{uneven} of {len(sounds)} frames of sound do not begin where the one before ends")
    if sounds:
        played = np.cumsum(np.concatenate([np.full(len(samples), 1 / rate) for _, rate, samples in sounds]))
        heard = np.arange(0, played[-1], 1 / RATE)
        viewing.sound = np.interp(heard, played, np.concatenate([samples for _, _, samples in sounds]))
        viewing.sound_times = np.interp(heard, played, np.concatenate(times))
