"""Other people's encoders and players: librtmp (which OBS speaks), GStreamer, ffmpeg over HTTP, curl."""

from pathlib import Path

import pytest

from tools.testbed import flv, synthetic
from tools.testbed.cluster import Cluster, eventually
from tools.testbed.compare import compare
from tools.testbed.flv import Tag
from tools.testbed.player import Arrival, Player, playing, waiting
from tools.testbed.programs import TEST_SOURCE, program, run
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

# With live sources on a busy machine, flvmux would give late frames equal times. The sink sends in real time.
PICTURES = "videotestsrc num-buffers=75 ! video/x-raw,width=320,height=240,framerate=25/1"
ENCODED = "x264enc bframes=2 key-int-max=25 threads=1 speed-preset=veryfast ! video/x-h264,profile=main ! h264parse"
SOUND = "audiotestsrc num-buffers=140 samplesperbuffer=1024 ! audio/x-raw,rate=48000,channels=2 ! voaacenc"


def read_flv(path: Path) -> list[Tag]:
    return flv.Reader().feed(path.read_bytes())


def recorded(path: Path) -> Player:
    """A player that has what is in this file."""
    player = Player(str(path))
    player.arrivals = [Arrival(tag, 0.0) for tag in read_flv(path)]
    return player


async def written(path: Path, frames: int) -> None:
    """Wait until a program has written this many frames to the file."""
    await eventually(lambda: path.exists() and len(recorded(path).frames) >= frames, f"{frames} frames are written")


@pytest.mark.parametrize("sink", ["rtmpsink", "rtmp2sink"])
@asynctest
async def test_gstreamer_publishes(shared: Cluster, tmp_path: Path, sink):
    a, c, path = shared["a"], shared["c"], tmp_path / "sent.flv"
    muxed = f"flvmux name=m streamable=true ! tee name=t ! queue ! filesink location={path}"
    pipeline = f"{PICTURES} ! {ENCODED} ! {muxed} {SOUND} ! m. t. ! queue ! {sink} location={a.rtmp}/live/{sink}"
    urls = [f"{node.http}/live/{sink}.flv?wait=60&redirect=0" for node in (a, c)]
    async with waiting(shared, *urls) as players, program("gst-launch-1.0", "-q", *pipeline.split()) as gst:
        for player in players:
            await player.has(150)
        assert await gst.wait() == 0, (await gst.stdout.read()).decode()
        sent = read_flv(path)
        for player in players:
            await player.until(lambda player: not compare(sent, player).lost, "not all that were sent")
    for player in players:
        report = compare(sent, player)
        if report.shifts <= {0xFFFFFFFF, 0, 1}:
            report.shifts.clear()  # the two sinks may round the same time differently
        assert report.faithful, f"{player.url}: {report}"
        assert report.received > 180


@pytest.mark.parametrize("element", ["rtmpsrc", "rtmp2src", "souphttpsrc"])
@asynctest
async def test_gstreamer_plays(shared: Cluster, tmp_path: Path, element):
    a, b, path = shared["a"], shared["b"], tmp_path / "seen.flv"
    key = f"live/{element}"
    url = f"{b.http}/{key}.flv?wait=60" if element == "souphttpsrc" else f"{b.rtmp}/{key}?wait=60"
    async with publishing(f"{a.rtmp}/{key}", synthetic.stream(600)) as publisher:
        source = [
            "gst-launch-1.0",
            "-q",
            element,
            f"location={url}",
            "!",
            "filesink",
            f"location={path}",
            "buffer-mode=2",
        ]
        async with program(*source):
            await written(path, 120)
        sent = publisher.sent[:]
    player = Player(url)
    player.arrivals = [Arrival(tag, 0.0) for tag in flv.Reader().feed(path.read_bytes())]
    report = compare(sent, player, player.frames[-1])
    assert report.received > 40, report
    assert not (report.doubled or report.disordered or report.unknown or len(report.shifts) > 1), report
    assert report.joined and report.joined.keyframe


@asynctest
async def test_rtmpdump_plays_every_frame(shared: Cluster, tmp_path: Path):
    a, b, path = shared["a"], shared["b"], tmp_path / "seen.flv"
    async with publishing(f"{a.rtmp}/live/dump", synthetic.stream(600)) as publisher:
        await eventually(lambda: b.stream("live/dump"), "b knows the stream")
        async with program("rtmpdump", "-q", "-v", "-r", f"{b.rtmp}/live/dump", "-o", str(path)):
            await written(path, 120)
        sent = publisher.sent[:]
    player = recorded(path)
    report = compare(sent, player, player.frames[-1])
    assert report.received > 80
    assert not (report.doubled or report.disordered or report.unknown or len(report.shifts) > 1), report


@pytest.mark.parametrize("options", [[], ["-method", "PUT"], ["-send_expect_100", "1"]])
@asynctest
async def test_ffmpeg_publishes_over_http(shared: Cluster, options):
    a, b = shared["a"], shared["b"]
    key = "live/http" + "".join(options).replace("_", "")
    urls = f"{a.http}/{key}.flv?wait=60", f"{b.rtmp}/{key}?wait=60"
    target = ("-t", "2", "-f", "flv", *options, f"{a.http}/{key}.flv")
    async with waiting(shared, *urls) as players, program(*TEST_SOURCE, *target) as ffmpeg:
        for player in players:
            await player.has(100)
        assert await ffmpeg.wait() == 0, (await ffmpeg.stdout.read()).decode()


@asynctest
async def test_a_track_of_mpeg_ts_that_is_left_out_is_named_and_so_is_the_lack_of_any(shared: Cluster):
    a, warning = shared["a"], "The sound is MP2, which is left out of the stream. Set the encoder to AAC."
    async with program(*TEST_SOURCE, "-c:a", "mp2", "-f", "mpegts", "-method", "PUT", f"{a.http}/live/mp2.ts"):
        await eventually(lambda: (a.stream("live/mp2") or {}).get("warnings") == [warning], "the sound is named")
    await run(*TEST_SOURCE, "-t", "1", "-c:v", "mpeg2video", "-an", "-f", "mpegts", f"{a.http}/live/mpeg2.ts")
    await eventually(lambda: "MPEG-TS with MPEG-2, expected H.264" in a.log, "the log has the reason")


@asynctest
async def test_ffmpeg_that_expects_100_continue_hears_of_a_refusal(shared: Cluster):
    a, b = shared["a"], shared["b"]
    async with publishing(f"{a.rtmp}/live/mine", synthetic.stream(600)):
        await eventually(lambda: (b.stream("live/mine") or {}).get("state") == "live", "b knows that it is live")
        target = ("-f", "flv", "-send_expect_100", "1", f"{b.http}/live/mine.flv")
        code, output = await run(*TEST_SOURCE, "-t", "3", *target)
    assert code != 0 and "409" in output, output


@asynctest
async def test_curl_uploads_a_file_and_plays_it_back(shared: Cluster, tmp_path: Path):
    a, path = shared["a"], tmp_path / "a.flv"
    tags = list(synthetic.stream(3))
    path.write_bytes(flv.HEADER + b"".join(tag.encode() for tag in tags))
    async with playing(f"{a.http}/live/curl.flv?wait=60") as (player,):
        code, output = await run("curl", "-sS", "--fail", "-T", str(path), f"{a.http}/live/curl.flv")
        assert code == 0, output
        await player.receives(tags[-1])
    assert compare(tags, player).faithful
