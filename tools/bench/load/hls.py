"""Low-latency HLS: the requests of a player, without I/O (draft-pantos-hls-rfc8216bis, 6.2.5.2).

Like hls.js, the player waits for the playlist with the next part, and then requests that part. All players get the same
bytes, so each playlist and each part is parsed only once.
"""

import re
from collections import OrderedDict
from collections.abc import Generator
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import urljoin, urlsplit

from tools.bench.load.clip import stamps
from tools.bench.load.wire import Chunked, HttpHead, Refused

KEPT = 4096
"""Most playlists, and most parts, that are cached for other players."""


class Part(NamedTuple):
    """A part that a player has received."""

    size: int
    stamps: list[float]
    """When its pictures were published, by `monotonic`."""


_parts: OrderedDict[str, Part] = OrderedDict()


def is_hls(url: str) -> bool:
    """Whether a URL names a playlist."""
    return urlsplit(url).path.endswith(".m3u8")


class HlsPlay:
    """Plays a media playlist, or the last variant of a multivariant one, from its newest keyframe on."""

    def __init__(self, url: str) -> None:
        self.missing = 0
        """Bytes of the present body that have not arrived yet."""
        self.known: Part | None = None
        """The present part, if another player has parsed it. Then the caller may drop the `missing` bytes."""
        self._url = url
        self._host = urlsplit(url).netloc
        self._to_send = b""
        self._received: list[Part] = []
        self._script = self._play()
        next(self._script)

    def data_to_send(self) -> bytes:
        """Return the bytes that must be sent now."""
        data, self._to_send = self._to_send, b""
        return data

    def receive(self, data: bytes) -> list[Part]:
        """The parts that these bytes complete. Raises `Redirected` or `Refused`."""
        self._received = []
        self._script.send(data)
        return self._received

    def dropped(self, size: int) -> list[Part]:
        """Like `receive`, for so many bytes of a `known` part."""
        self.missing -= size
        return self.receive(b"")

    def _play(self) -> Generator[None, bytes, None]:
        first = urlsplit(self._url)._replace(scheme="", netloc="").geturl()
        text = (yield from self._get(first)).decode(errors="replace")
        variants = re.findall(r"#EXT-X-STREAM-INF.*\s+(\S+)", text)
        playlist = target = _resolved(first, variants[-1]) if variants else re.sub(r"[?&]_HLS_msn=.*", "", first)
        base, last = urlsplit(playlist).path, ""
        while True:
            paths, query = _following((yield from self._get(target)), base, last)
            for last in paths:
                body = yield from self._get(last)
                self._received.append(self.known or _parsed(last, body))
            target = f"{playlist}{'&' if '?' in playlist else '?'}{query}"

    def _get(self, target: str) -> Generator[None, bytes, bytes]:
        """Send a request, and return the body of the response; only its beginning if it is a `known` part."""
        self._to_send = f"GET {target} HTTP/1.1\r\nHost: {self._host}\r\n\r\n".encode()
        data = yield
        while b"\r\n\r\n" not in data:
            data += yield
        head, _, body = data.partition(b"\r\n\r\n")
        self.known = _parts.get(target)
        if (size := _size(f"http://{self._host}{target.partition('?')[0]}", head)) is None:
            chunks = Chunked(endless=False)
            body = chunks.feed(body)
            while not chunks.ended:
                body += chunks.feed((yield))
            return body
        self.missing = size - len(body)
        while self.missing:
            data = yield
            self.missing -= len(data)
            body += data
        return body


@lru_cache(KEPT)
def _size(url: str, head: bytes) -> int | None:
    """The size of the body that follows a head; None if it is chunked. Raises `Redirected` or `Refused`."""
    response = HttpHead("GET", url, {})
    response.receive(head + b"\r\n\r\n", 200)
    if response.fields.get("transfer-encoding", "").lower() == "chunked":
        return None
    if not (size := response.fields.get("content-length", "")).isdecimal():
        raise Refused("a response without a length")
    return int(size)


@lru_cache(KEPT)
def _following(playlist: bytes, base: str, last: str) -> tuple[list[str], str]:
    """The paths of the parts after the `last` one, and the query that waits for one more. Raises `Refused`."""
    text = playlist.decode(errors="replace")
    if "#EXT-X-ENDLIST" in text:
        raise Refused("the stream ended")
    if "BYTERANGE" in text:
        raise Refused("byte ranges are not supported")
    parts = re.findall(r'(#EXT-X-PART:(?!.*GAP=YES).*URI="([^"]+)".*)', text)
    if not parts or not (sequence := re.search(r"MEDIA-SEQUENCE:(\d+)", text)):
        raise Refused("no low-latency playlist")
    paths = [_resolved(base, name) for _, name in parts]
    if last and last not in paths:
        raise Refused("fell behind the playlist")
    keyframe = max((place for place, (line, _) in enumerate(parts) if "INDEPENDENT=YES" in line), default=0)
    *whole, unfinished = text.split("#EXTINF")
    query = f"_HLS_msn={int(sequence[1]) + len(whole)}&_HLS_part={unfinished.count('#EXT-X-PART:')}"
    return paths[paths.index(last) + 1 if last else keyframe :], query


def _resolved(base: str, uri: str) -> str:
    if urlsplit(uri).netloc:
        raise Refused("absolute URLs in playlists are not supported")
    return urljoin(base, uri)


def _parsed(path: str, body: bytes) -> Part:
    _parts[path] = Part(len(body), stamps(body))
    if len(_parts) > KEPT:
        _parts.popitem(last=False)
    return _parts[path]
