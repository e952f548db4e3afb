"""Audio: the coding of an audio track."""

from mesh.errors import MediaError
from mesh.wire import Record

MIN_RATE, MAX_RATE = 4000, 384_000
"""The lowest and highest sample rate in Hz. With less, a single frame could claim to last for hours."""


class Audio(Record, frozen=True):
    """The coding of an audio track. Raises `MediaError` if it has no channels or no plausible rate."""

    codec: str
    """The codec's name in `mesh.media.codec`, like "aac"."""
    name: str
    """The codec with its profile, for browsers and playlists (RFC 6381), like "mp4a.40.2"."""
    record: bytes
    """The decoder configuration as MP4 has it; empty if the codec has none."""
    rate: int
    """Samples per second."""
    channels: int
    silence: tuple[bytes, int] | None
    """A silent frame and its number of samples, to fill gaps; None if only an encoder could make one."""
    depth: int = 16
    """Bits per sample. Codecs that have no such value get MP4's default."""
    layout: bytes = b""
    """What else a decoder must know in advance, like the order of the channels."""

    def __post_init__(self) -> None:
        if not MIN_RATE <= self.rate <= MAX_RATE or self.channels < 1 or (self.silence and self.silence[1] < 1):
            raise MediaError(f"{self.codec} with {self.channels} channels at {self.rate} Hz")

    @property
    def key(self) -> tuple[object, ...]:
        """Equal for codings that can follow each other under one header of MP4."""
        return self.name, self.rate, self.channels, self.depth, self.layout
