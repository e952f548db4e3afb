"""State: the states of a follower."""

from enum import StrEnum


class State(StrEnum):
    """The state of a follower."""

    OPENING = "opening"
    OPEN = "open"
    """The upstream serves the stream. The follower reports this again when the path changes."""
    MOVED = "moved"
    """The upstream has named another node, from which the follower now fetches."""
    LOST = "lost"
    """The upstream does not answer, or cannot be used. The follower tries it again until it gets another one."""
    GONE = "gone"
    """The upstream does not serve the stream. The follower no longer asks it, and takes any node with more frames."""
    CLOSED = "closed"
