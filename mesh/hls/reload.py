"""Blocking reload: the segment or part for which a player asks the node to hold back a playlist."""

import re
from functools import lru_cache
from typing import NamedTuple

from mesh.errors import StreamError
from mesh.hls.window import Window

AHEAD = 2
"""Segments after the last one that a player may wait for (RFC 8216bis, 6.2.5.2)."""


class BlockedRequest(NamedTuple):
    """The segment or part that a playlist must contain before it is sent."""

    segment: int
    part: int | None
    """None for the whole segment."""

    def satisfied(self, window: Window) -> bool:
        """Whether the playlist contains the segment or part."""
        last = window.segments[-1]
        if last.number != self.segment or last.complete:
            return last.number >= self.segment
        return self.part is not None and last.listed > self.part

    def too_far_ahead(self, window: Window) -> bool:
        """Whether the segment or part is too far ahead to wait for."""
        last = window.segments[-1]
        return self.segment > last.number - (not last.complete) + AHEAD


@lru_cache(256)
def awaited(segment: str, part: str) -> BlockedRequest | None:
    """What `_HLS_msn` and `_HLS_part` ask the node to wait for. Raises `StreamError` if they are invalid."""
    if not segment and not part:
        return None
    if not re.fullmatch(r"\d{1,15}", segment, re.ASCII) or not re.fullmatch(r"\d{0,4}", part, re.ASCII):
        raise StreamError(
            f"_HLS_msn={segment[:20]}&_HLS_part={part[:20]}, expected the numbers of a segment and a part"
        )
    return BlockedRequest(int(segment), int(part) if part else None)
