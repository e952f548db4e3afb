"""The floor of the fan-out: a loop that only sends the same bytes, as often and to as many sockets as a node does.

No server can need less CPU time. Its sockets have the same options as those of a node.

Run as `python -m tools.bench.opponents.floor PORT FORMAT PASSES`: each client that connects to PORT gets random frames
in this format, PASSES times a second. If PASSES is 0, each frame is sent when it is due.
"""

import socket
import sys
from collections.abc import Iterator
from time import monotonic, sleep

from mesh.formats.flv import FLV
from mesh.formats.rtmp import RTMP
from mesh.formats.websocket import WEBSOCKET_FLV
from mesh.media.frame import Frame
from tools.bench.load.clip import noise

FORMATS = {"http": FLV, "ws": WEBSOCKET_FLV, "rtmp": RTMP}
KBPS = 2100


def frames(form: str, kbps: int) -> Iterator[tuple[float, bytes]]:
    """An endless series of frames: when each is due, in seconds from the start, and its bytes."""
    clip = noise(kbps)
    media = [Frame(0, tag.kind, tag.timestamp, 0, False, False, tag.payload) for tag in clip.tags]
    encoded = [b"".join(parts) for parts, _, _ in FORMATS[form].encode(media, None)]
    number = 0
    while True:
        yield clip.tag(number).timestamp / 1000, encoded[number % len(encoded)]
        number += 1


def serve(port: int, form: str, passes: float, kbps: int = KBPS) -> None:
    """Send frames to all clients until terminated."""
    listener = socket.create_server(("127.0.0.1", port), backlog=4096)
    listener.setblocking(False)
    print("listening", flush=True)
    players, sends = [], []
    upcoming = frames(form, kbps)
    due, data = next(upcoming)
    began = then = monotonic()
    while True:
        then = max(then + 1 / passes if passes else 0, began + due)
        sleep(max(0, then - monotonic()))
        now, parts = monotonic() - began, []
        while due <= now:
            parts.append(data)
            due, data = next(upcoming)
        piece = b"".join(parts)
        for send in sends:
            try:
                send(piece)
            except BlockingIOError:
                pass
            except OSError:
                players, sends = [], []
                break
        try:
            while True:
                player, _ = listener.accept()
                player.setblocking(False)
                player.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)  # as nodes do for their players
                players.append(player)
                sends.append(player.send)
        except BlockingIOError:
            pass


if __name__ == "__main__":
    serve(int(sys.argv[1]), sys.argv[2], float(sys.argv[3]), *map(int, sys.argv[4:]))
