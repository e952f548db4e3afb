"""Pin: asks a node to hold a stream before it has players for it."""

from dataclasses import dataclass

from mesh.wire import message


@message(80)
@dataclass(frozen=True, slots=True)
class Pin:
    """Hold this stream for some seconds, with or without players. The sender repeats this to keep it there longer."""

    stream: str
    seconds: float
