"""Selection: picks the samples of a log for the tracks of an endless file."""

from collections.abc import Iterable, Mapping
from copy import copy

from mesh.errors import MediaError
from mesh.formats.format import Tracks
from mesh.media.coding import Coding
from mesh.media.frame import AUDIO, VIDEO, Frame
from mesh.media.sample import Picture, Sampler, Sound


class TrackSelection:
    """The tracks that a file's header describes, and their samples. A copy continues independently."""

    def __init__(self, headers: Iterable[Frame], tracks: Tracks, fixed: bool) -> None:
        """Begin after these headers. If the tracks are `fixed`, other ones are left out."""
        self.codings: Mapping[int, Coding] = {kind: coding for kind, coding in tracks.items() if coding}
        self._fixed = fixed
        self._waiting = frozenset(self.codings)
        """The kinds without a sample so far. A file can begin before the frames that have the coding of its header."""
        self._sampler = Sampler()
        for header in headers:
            self.sample(header)

    def __copy__(self) -> "TrackSelection":
        twin = object.__new__(TrackSelection)
        twin.__dict__ = self.__dict__ | {"_sampler": copy(self._sampler)}
        return twin

    def sample(self, frame: Frame) -> Picture | Sound | None:
        """The sample in the next frame, which may need another header; None if it is malformed or not for the file."""
        try:
            sample = self._sampler.sample(frame)
        except MediaError:
            return None
        if sample is None:
            return None
        if frame.kind not in self.codings:
            return sample if not self._fixed and (frame.keyframe or frame.kind == AUDIO) else None
        if frame.kind in self._waiting:
            if not self.fits(sample):
                return None
            self._waiting -= {frame.kind}
        return sample

    def fits(self, sample: Picture | Sound) -> bool:
        """Whether the header describes this sample."""
        coding = self.codings.get(_kind(sample))
        return coding is sample.coding or (coding is not None and coding.key == sample.coding.key)

    def adopt(self, sample: Picture | Sound) -> None:
        """Let the next header describe this sample."""
        self.codings = {**self.codings, _kind(sample): sample.coding}


def _kind(sample: Picture | Sound) -> int:
    return VIDEO if isinstance(sample, Picture) else AUDIO
