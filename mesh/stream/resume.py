"""Resume: lets a player continue at its last position, also on another node.

The player names the position as text, EPOCH.LEADER.N: the number of an epoch, the id of its leader, and the number of a
frame in that epoch. All nodes with frames of that epoch and leader understand it alike.
"""

import re

from mesh.errors import StreamError
from mesh.media.frame import EPOCH_SHIFT, AccessPoint, Position
from mesh.stream.log import StreamLog

WRITTEN = r"([0-9]{1,9})\.([0-9a-f]{32})\.([0-9]{1,10})"


def written(position: Position) -> str:
    """A position as text."""
    return f"{position.epoch}.{position.leader}.{position.offset & ((1 << EPOCH_SHIFT) - 1)}"


def read(text: str) -> Position | None:
    """A position from text; None if it is empty. Raises `StreamError` for anything else."""
    if not text:
        return None
    match = re.fullmatch(WRITTEN, text)
    if match is None:
        raise StreamError(f"offset={text[:60]}, expected EPOCH.LEADER.N as X-Mesh-Position has it")
    epoch, leader, number = match.groups()
    return Position(int(epoch), leader, int(epoch) << EPOCH_SHIFT | int(number))


def place(log: StreamLog, position: Position | None) -> AccessPoint | None:
    """Where a player at this position continues: right there or, if the log lacks it, at the newest access point."""
    before = log.access_point_before(position.offset) if position and log.holds(position) else None
    if position is None or before is None:
        return log.access_point
    since = [frame for frame in log.read(before.offset).frames if frame.offset < position.offset]
    return AccessPoint(position.offset, (*before.headers, *(frame for frame in since if frame.config)))


def ahead(log: StreamLog, position: Position | None) -> bool:
    """Whether the position is beyond the log end, in the newest epoch, so that its frames may still arrive.

    This happens when a node dies that has sent more frames to its players than to the nodes that fetched from it.
    """
    end = log.position
    return bool(position and end and position[:2] == end[:2] and position.offset > end.offset)


def headers(log: StreamLog, point: AccessPoint | None) -> dict[str, str]:
    """The HTTP headers that tell a player its position: that of its first frame, and how many headers precede it."""
    if point is None:
        return {}
    number = point.offset >> EPOCH_SHIFT
    leader = next(epoch.leader for epoch in log.epochs if epoch.number == number)
    position = written(Position(number, leader, point.offset))
    return {
        "X-Mesh-Position": f"{position}; headers={len(point.headers)}",
        "Access-Control-Expose-Headers": "X-Mesh-Position",
    }
