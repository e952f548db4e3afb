import pytest

from tools.bench.load import hls
from tools.bench.load.clip import stamped
from tools.bench.load.hls import HlsPlay, Part
from tools.bench.load.wire import Redirected, Refused

URL = "http://h/live/x.m3u8?token=t"
FIRST = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nx/live.m3u8?sid=1\n"
PLAYLIST = b"""#EXTM3U
#EXT-X-MEDIA-SEQUENCE:7
#EXT-X-PART:DURATION=0.3,URI="7.0.m4s",INDEPENDENT=YES
#EXTINF:0.3,
7.m4s
#EXT-X-PART:DURATION=0.3,URI="8.0.m4s",INDEPENDENT=YES
"""
TWO_MORE = b'#EXT-X-PART:DURATION=0.3,URI="8.1.m4s"\n#EXT-X-PART:DURATION=0.3,URI="8.2.m4s"\n'
MEDIA = b"".join(stamped(b"\x27\x01" + bytes(200), at) for at in (1.0, 2.0))
PART = Part(len(MEDIA), [1.0, 2.0])


@pytest.fixture(autouse=True)
def no_known_parts():
    hls._parts.clear()


def sized(body: bytes) -> bytes:
    return b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body)


def chunked(body: bytes) -> bytes:
    return b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%b\r\n0\r\nA: b\r\n\r\n" % (len(body), body)


def after(*bodies: bytes) -> HlsPlay:
    """A player that has got these responses."""
    wire = HlsPlay(URL)
    for body in bodies:
        wire.data_to_send()
        wire.receive(sized(body))
    return wire


@pytest.mark.parametrize("size", [1, 7, 1 << 20])
@pytest.mark.parametrize("response", [sized, chunked])
def test_players_get_each_part_from_the_newest_keyframe_on(response, size):
    dialogue = {
        b"/live/x.m3u8?token=t": FIRST,
        b"/live/x/live.m3u8?sid=1": PLAYLIST,
        b"/live/x/8.0.m4s": MEDIA,
        b"/live/x/live.m3u8?sid=1&_HLS_msn=8&_HLS_part=1": PLAYLIST + TWO_MORE,
        b"/live/x/8.1.m4s": MEDIA,
        b"/live/x/8.2.m4s": MEDIA,
        b"/live/x/live.m3u8?sid=1&_HLS_msn=8&_HLS_part=3": PLAYLIST + TWO_MORE,
    }
    for wire in HlsPlay(URL), HlsPlay(URL):
        parts = []
        for target, body in dialogue.items():
            assert wire.data_to_send() == b"GET %b HTTP/1.1\r\nHost: h\r\n\r\n" % target
            data = response(body)
            parts += [part for at in range(0, len(data), size) for part in wire.receive(data[at : at + size])]
        assert parts == [PART] * 3


def test_a_part_that_another_player_has_parsed_may_be_dropped_but_must_arrive():
    wire = after(FIRST, PLAYLIST)
    after(FIRST, PLAYLIST, MEDIA)
    assert wire.receive(sized(MEDIA)[:-100]) == [] and (wire.known, wire.missing) == (PART, 100)
    assert wire.dropped(99) == []
    assert wire.dropped(1) == [PART]


@pytest.mark.parametrize(
    "bodies, reason",
    [
        ([FIRST.replace(b"x/live", b"http://b/live")], "absolute URLs"),
        ([FIRST, PLAYLIST.replace(b"URI", b"BYTERANGE=9,URI")], "byte ranges"),
        ([FIRST, b"#EXTM3U\n#EXTINF:2,\n7.ts\n"], "no low-latency playlist"),
        ([FIRST, PLAYLIST + b"#EXT-X-ENDLIST\n"], "the stream ended"),
        ([FIRST, PLAYLIST, MEDIA, PLAYLIST.replace(b"8.0", b"9.0")], "fell behind the playlist"),
    ],
)
def test_a_player_says_why_it_cannot_continue(bodies, reason):
    with pytest.raises(Refused, match=reason):
        after(*bodies)


def test_a_redirect_names_its_url():
    with pytest.raises(Redirected, match=r"^http://b/live/x\.m3u8$"):
        HlsPlay(URL).receive(b"HTTP/1.1 302 Found\r\nLocation: http://b/live/x.m3u8\r\n\r\n")


def test_a_player_continues_at_the_media_playlist_to_which_it_was_redirected():
    wire = HlsPlay("http://b/live/x/live.m3u8?sid=1&_HLS_msn=8&_HLS_part=0")
    assert [part for body in (PLAYLIST, PLAYLIST, MEDIA) for part in wire.receive(sized(body))] == [PART]
    assert wire.data_to_send().startswith(b"GET /live/x/live.m3u8?sid=1&_HLS_msn=8&_HLS_part=1 ")
