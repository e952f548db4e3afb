"""What `meshctl drain` and `doctor` say about real players."""

import sys

import pytest

from tools.testbed import testcard
from tools.testbed.cluster import ROOT, Cluster, eventually
from tools.testbed.programs import program, run
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

FFMPEG = "ffmpeg -v error -i {} -c copy -f null -"
GSTREAMER = "gst-launch-1.0 -q playbin3 uri={} video-sink=fakesink audio-sink=fakesink"


@pytest.mark.parametrize(
    ("player", "warned"),
    [
        (FFMPEG, True),
        pytest.param(GSTREAMER, True, marks=pytest.mark.soak),
        pytest.param(FFMPEG.replace("-i", "-headers X-Forwarded-For:10.0.0.7 -i"), False, marks=pytest.mark.soak),
    ],
)
@asynctest
async def test_the_operator_is_warned_of_hls_players_that_no_proxy_can_save(
    cluster: Cluster, player: str, warned: bool
) -> None:
    a, b = cluster.start("a", "b", hls__segment_s="1")
    meshctl = "env", "MESHCTL_TOKEN=a-token-of-the-operator", sys.executable, str(ROOT / "tools/meshctl"), "-u", a.http
    command = player.format(f"{b.http}/live/x.m3u8?redirect=0&wait=30").split()
    async with publishing(f"{a.rtmp}/live/x", testcard.tags(160, 96, 10, 50)), program(*command):
        await eventually(lambda: b'"hls"' in b.get("/api/v1/sessions?node=b")[-1], "b has the player")
        for words in ["doctor"], ["drain", "b"]:
            code, said = await run(*meshctl, *words)
            assert code == 0 and ("b has HLS players like ffmpeg or GStreamer" in said) == warned, said
