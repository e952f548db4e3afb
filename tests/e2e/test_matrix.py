"""Inputs x events x outputs: what real encoders send, judged by what a real decoder or browser makes of it.

Each show is published at one node in real time, and played at another by all outputs at once. A new way out of the mesh
is one more line in `OUTPUTS`. `make test` has each input and each event once, and `make soak` all combinations.
"""

import asyncio
import signal
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractAsyncContextManager, AsyncExitStack
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import partial
from itertools import count, pairwise, product
from shutil import which
from time import time

import pytest

from tools.testbed.browser import CHROMIUM, FIREFOX, Tab, browser, firefox
from tools.testbed.cluster import ROOT, Cluster, Node
from tools.testbed.matrix import show as shows
from tools.testbed.matrix import ts
from tools.testbed.matrix.decoder import decoded
from tools.testbed.matrix.hls import NODE_MODULES, Follower
from tools.testbed.matrix.judge import Demands, Viewing, faults
from tools.testbed.matrix.show import Encoder, Show
from tools.testbed.matrix.stage import Report, Stage
from tools.testbed.publisher import publishing
from tools.testbed.tasks import asynctest

pytestmark = pytest.mark.skipif(not (CHROMIUM and which("node") and NODE_MODULES.exists()), reason="needs make test")

INPUTS = {
    "B-frames": Encoder(b_frames=3),
    "29.97 and 44.1 kHz": Encoder(fps=Fraction(30000, 1001), rate=44100),
    "uneven and 16 kHz": Encoder(fps=Fraction(30), uneven=True, rate=16000, layout="mono"),
    "5 a second and 5.1": Encoder(fps=Fraction(5), layout="5.1"),
    "a GOP of 8.3 s": Encoder(fps=Fraction(30), gop_s=8.33),
    "MP3": Encoder(audio="mp3", rate=44100),
    "G.711": Encoder(audio="alaw", rate=8000, layout="mono"),
    "AC-3": Encoder(audio="ac3"),
    "HEVC": Encoder(video="hevc", b_frames=2),
    "AV1 and FLAC": Encoder(video="av1", audio="flac"),
    "VP9 and Opus": Encoder(video="vp9", audio="opus"),
    "only pictures": Encoder(audio=""),
    "only pictures, 1 a second": Encoder(audio="", fps=Fraction(1)),
    "only sound": Encoder(video=""),
}
EVENTS: dict[str, Callable[[Encoder], Show]] = {
    "the end": shows.plain,
    "dropped pictures": shows.dropped_pictures,
    "holes in the sound": shows.holes_in_the_sound,
    "no sound for a while": shows.no_sound_for_a_while,
    "a still screen": shows.still_screen,
    "other settings": shows.other_settings,
    "stop and start": shows.stop_and_start,
}
SAMPLE = [
    [("B-frames", "a still screen"), ("a GOP of 8.3 s", "the end"), ("MP3", "no sound for a while"),
     ("G.711", "the end"), ("only pictures", "stop and start"), ("AC-3", "dropped pictures")],
    [("29.97 and 44.1 kHz", "other settings"), ("uneven and 16 kHz", "dropped pictures"), ("HEVC", "the end"),
     ("only sound", "holes in the sound"), ("B-frames", "the end", "ffmpeg")],
    [("5 a second and 5.1", "holes in the sound"), ("AV1 and FLAC", "holes in the sound"),
     ("VP9 and Opus", "stop and start"), ("only pictures, 1 a second", "the end")],
]  # fmt: skip
"""The inputs and events for `make test`, one of them as MPEG-TS. Those in one list are played at the same time."""
TITLES = {"h264": "H.264", "hevc": "HEVC", "av1": "AV1", "vp9": "VP9", "aac": "AAC", "mp3": "MP3", "opus": "Opus",
          "flac": "FLAC", "ac3": "AC-3", "alaw": "G.711"}  # fmt: skip
CODECS = frozenset(TITLES)


@dataclass
class Airing:
    """One show on its way through the mesh."""

    show: Show
    key: str
    node: Node
    """The node at which it is played."""
    stage: Stage
    ts_publisher: str = ""
    """The program that publishes it as MPEG-TS, by its name in `ts.COMMANDS`; "" for RTMP."""
    over: asyncio.Event = field(default_factory=asyncio.Event)
    faults: dict[str, list[str]] = field(default_factory=dict)

    def url(self, suffix: str) -> str:
        return f"{self.node.http}/{self.key}{suffix}?wait=60&redirect=0"


@dataclass(frozen=True)
class Output:
    """One way to play a stream."""

    play: Callable[[Airing], Awaitable[list[Viewing]]]
    codecs: frozenset[str] = CODECS
    """The codecs that it plays. Tracks with others must be missing, and take nothing along."""
    demands: Demands = field(default_factory=Demands)
    needs_picture: bool = False
    """Whether it refuses a stream whose video it cannot play."""


async def by_ffmpeg(airing: Airing, suffix: str, **sound: float) -> list[Viewing]:
    """Play an endless file. If the node ends it before the show is over, as for other sound, play it again."""
    url = airing.url(suffix) if suffix else f"{airing.node.rtmp}/{airing.key}?wait=60"
    viewings = []
    with ThreadPoolExecutor(1) as thread:
        while not viewings or (not airing.over.is_set() and not viewings[-1].errors and len(viewings) < 2):
            viewings.append(await asyncio.wrap_future(thread.submit(decoded, url, **sound)))
    if len(viewings) == 2 and viewings[1].pictures:  # the second file begins at a keyframe that the first may have had
        viewings[0].pictures = [it for it in viewings[0].pictures if it[1] < viewings[1].pictures[0][1]]
    return viewings


async def by_segments(airing: Airing) -> list[Viewing]:
    """Load all playlists and segments, and decode what follows each initialization segment."""
    follower = Follower()
    await follower.follow(airing.url(".m3u8"))
    viewings = [await asyncio.to_thread(decoded, data) for _, data in follower.files]
    expected = 1 + (airing.show.changed and airing.show.encoder.audio != "alaw")
    counted = [f"{len(viewings)} initialization segments, expected {expected}"] * (len(viewings) != expected)
    return [*viewings, Viewing(errors=[*await follower.faults(), *counted])]


async def in_browser(airing: Airing, player: str, codecs: frozenset[str]) -> list[Viewing]:
    """Play in the browser. The watch page must name each codec that it does not play."""
    name, encoder = f"{airing.key} {player}", airing.show.encoder
    page = f"{airing.node.http}/watch/{airing.key}?embed=1&redirect=0"
    await airing.stage.play(name, player, page if player == "page" else airing.url(".m3u8"))
    await airing.over.wait()
    report = await airing.stage.report(name, 6 if player == "page" else 40)
    lacking = [TITLES[codec] for codec in (encoder.video, encoder.audio) if codec and codec not in codecs]
    unnamed = [title for title in lacking if player == "page" and title not in " ".join(report.messages)]
    return [*report.viewings, Viewing(errors=[f"{title} is not named in {report.messages}" for title in unnamed])]


def browser_output(player: str, lacks: set[str], sync_s: float = 0.05) -> Output:
    codecs = CODECS - lacks - {"alaw"}
    demands = Demands(joins_s=5 if player == "page" else 8.4, unseen_s=0.7, sync_s=sync_s, clicks=2)
    return Output(partial(in_browser, player=player, codecs=codecs), codecs, demands, needs_picture=player != "page")


OUTPUTS = {
    "RTMP": Output(partial(by_ffmpeg, suffix="", rounding_s=1, obeys_gaps=True)),
    "FLV": Output(partial(by_ffmpeg, suffix=".flv", rounding_s=1, obeys_gaps=True)),
    "MPEG-TS": Output(partial(by_ffmpeg, suffix=".ts", obeys_gaps=True), CODECS - {"av1", "vp9", "flac", "alaw"}),
    "MP4": Output(partial(by_ffmpeg, suffix=".mp4"), CODECS - {"alaw"}),
    "HLS": Output(by_segments, CODECS - {"alaw"}),
    "watch page, Chromium": browser_output("page", {"hevc", "ac3"}),
}
CHROMIUM_HLS = {
    "hls.js, Chromium": browser_output("hls.js", {"hevc", "ac3", "mp3"}),
    "Chromium's own HLS": browser_output("native", {"hevc", "ac3", "mp3"}),
}
# While a script listens to a video, Firefox tells its position too coarsely for a finer judgement.
FIREFOX_PAGE = {"watch page, Firefox": browser_output("page", {"ac3"}, sync_s=0.25)}
FIREFOX_HLS = {"hls.js, Firefox": browser_output("hls.js", {"ac3", "mp3"}, sync_s=0.25)}
NUMBERS = count()


async def publish(airing: Airing, node: Node) -> None:
    for take in airing.show.takes:
        await asyncio.sleep(take.pause_s)
        take.began_at = time()
        if airing.ts_publisher:
            await ts.publish(airing.ts_publisher, take, f"{node.http}/{airing.key}.ts")
        else:
            async with publishing(f"{node.rtmp}/{airing.key}", take.tags) as publisher:
                await publisher.end()
    airing.over.set()


async def judge(airing: Airing, name: str, output: Output) -> None:
    encoder = airing.show.encoder
    demands = replace(output.demands, picture=encoder.video in output.codecs, sound=encoder.audio in output.codecs)
    if demands.picture or (demands.sound and not (encoder.video and output.needs_picture)):
        airing.faults[name] = await asyncio.to_thread(faults, airing.show, await output.play(airing), demands)


async def air(
    cluster: Cluster,
    cases: Sequence[tuple[str, ...]],
    outputs: dict[str, Output],
    program: Callable[[], AbstractAsyncContextManager[Tab]] = browser,
) -> None:
    """Play these inputs with their events, and perhaps their publishers of MPEG-TS, and fail with all faults."""
    a, b = cluster["a"], cluster["b"]
    async with AsyncExitStack() as stack:
        page = await stack.enter_async_context(program())
        stage = await Stage.open(page, b.http)
        airings = [
            Airing(EVENTS[event](INPUTS[name]), f"matrix/{next(NUMBERS)}", b, stage, *publisher)
            for name, event, *publisher in cases
        ]
        async with asyncio.TaskGroup() as tasks:
            for airing, (name, output) in product(airings, outputs.items()):
                tasks.create_task(judge(airing, name, output))
            await asyncio.sleep(1.5)
            for airing in airings:
                tasks.create_task(publish(airing, a))
    found = [
        f"{', '.join(case)}, {name}: {fault}"
        for case, airing in zip(cases, airings, strict=True)
        for name, faults_ in airing.faults.items()
        for fault in faults_
    ]
    assert not found and not page.errors, "\n".join([*found, *page.errors])


def test_the_sample_has_each_input_and_each_event():
    inputs, events = zip(*(case for cases in SAMPLE for case in cases if len(case) == 2), strict=True)
    assert (sorted(inputs), {*events}) == (sorted(INPUTS), {*EVENTS})


@pytest.mark.parametrize("cases", SAMPLE, ids=lambda cases: cases[0][1])
@asynctest
async def test_a_sample_is_seen_and_heard_as_it_was_sent(shared: Cluster, cases):
    await air(shared, cases, OUTPUTS)


JUDGES = {
    "decoders and Chromium": (OUTPUTS, browser),
    "HLS in Chromium": (CHROMIUM_HLS, browser),
    "Firefox": (FIREFOX_PAGE, firefox),
    "HLS in Firefox": (FIREFOX_HLS, firefox),
}


def events(encoder: Encoder, judges: str) -> list[str]:
    """The events that can happen to an input. The HLS players of browsers do not bear a still screen; see the docs."""
    impossible = {"holes in the sound", "no sound for a while"} if not encoder.audio else set()
    impossible |= {"dropped pictures", "a still screen"} if not encoder.video else set()
    impossible |= {"a still screen"} if judges.startswith("HLS") else set()
    return [event for event in EVENTS if event not in impossible]


@pytest.mark.soak
@pytest.mark.parametrize("name", INPUTS)
@pytest.mark.parametrize("judges", JUDGES)
@asynctest
async def test_everything_is_seen_and_heard_as_it_was_sent(shared: Cluster, judges: str, name: str):
    if "Firefox" in judges and not FIREFOX:
        pytest.skip("needs firefox-esr")
    cases, most = [(name, event) for event in events(INPUTS[name], judges)], 3 if "Firefox" in judges else 7
    for at in range(0, len(cases), most):
        await air(shared, cases[at : at + most], *JUDGES[judges])


HELD_BACK = {"ffmpeg": {"holes in the sound", "no sound for a while"}, "GStreamer": {"a still screen"}}
"""The events during which a publisher of MPEG-TS holds sound back for so long that it comes too late."""


@pytest.mark.soak
@pytest.mark.parametrize(
    ("publisher", "name"),
    [
        *product(ts.COMMANDS, ["B-frames", "29.97 and 44.1 kHz"]),
        *product(["ffmpeg without delays"], ["MP3", "AC-3", "HEVC", "only pictures", "only sound"]),
    ],
)
@asynctest
async def test_mpeg_ts_is_seen_and_heard_as_it_was_sent(shared: Cluster, publisher: str, name: str):
    """Programs that only copy a stream cannot change its settings."""
    possible = [it for it in events(INPUTS[name], "") if it not in {"other settings", *HELD_BACK.get(publisher, ())}]
    await air(shared, [(name, event, publisher) for event in possible], OUTPUTS)


def test_the_manual_says_what_the_matrix_demands():
    outputs = OUTPUTS | FIREFOX_PAGE | CHROMIUM_HLS | FIREFOX_HLS
    rows = [["", *TITLES.values()], ["---", *[":-:"] * len(TITLES)]]
    rows += [[name, *("yes" if codec in it.codecs else "no" for codec in TITLES)] for name, it in outputs.items()]
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    assert table in (ROOT / "docs/players.md").read_text(), table


async def watched(cluster: Cluster, show: Show, player: str, meanwhile: Awaitable[None] | None = None) -> Report:
    """What a player in Chromium makes of a show at the node b."""
    async with browser() as page, asyncio.TaskGroup() as tasks:
        b = cluster["b"]
        airing = Airing(show, f"matrix/{next(NUMBERS)}", b, await Stage.open(page, b.http))
        url = f"{b.http}/watch/{airing.key}?embed=1&redirect=0" if player == "page" else airing.url(".m3u8")
        await airing.stage.play("player", player, url)
        if meanwhile:
            tasks.create_task(meanwhile)
        await publish(airing, cluster["a"])
        return await airing.stage.report("player", 30)


@pytest.mark.soak
@asynctest(900)
async def test_the_page_plays_for_ten_minutes_without_a_click_a_stall_or_a_drift(shared: Cluster):
    show = shows.plain(Encoder(b_frames=3, gop_s=10), 600)
    report = await watched(shared, show, "page")
    assert faults(show, report.viewings, Demands(unseen_s=0.3)) == []
    assert [at for viewing in report.viewings for at in viewing.excused if 2 < at < 599.5] == []


@pytest.mark.soak
@pytest.mark.parametrize("gop_s", [2, 8.33])
@asynctest
async def test_chromiums_own_player_skips_no_segment(shared: Cluster, gop_s: float):
    show = shows.plain(Encoder(fps=Fraction(30), gop_s=gop_s), 60)
    report = await watched(shared, show, "native")
    print(f"it has shown {len(report.shown_at) / 30:.1f} s of 60, with {len(report.stalls)} stalls")
    assert faults(show, report.viewings, Demands(joins_s=2, unseen_s=0.3, clicks=2)) == []


@pytest.mark.soak
@pytest.mark.parametrize("name", ["B-frames", "only pictures"])
@pytest.mark.parametrize("pause_s", [0.2, 1.5, 5, 15])
@asynctest
async def test_how_soon_the_page_goes_on_when_the_publisher_returns(shared: Cluster, name: str, pause_s: float):
    show = shows.stop_and_start(INPUTS[name], pause_s)
    report = await watched(shared, show, "page")
    moving = min(at for number, at in report.shown_at.items() if show.pictures[number] > 5.05)
    print(f"the picture moves again {moving - show.takes[1].began_at:.1f} s after the publisher's return")
    demands = Demands(sound=bool(show.encoder.audio), unseen_s=0.7, clicks=2)
    assert faults(show, report.viewings, demands) == []


@pytest.mark.soak
@asynctest
async def test_how_long_the_page_stands_when_its_node_falls_silent(cluster: Cluster):
    async def freeze() -> None:
        await asyncio.sleep(5)
        cluster["b"].signal(signal.SIGSTOP)

    cluster.start("a", "b", balance__redirect="false")
    show = shows.plain(INPUTS["a GOP of 8.3 s"], 20)
    report = await watched(cluster, show, "page", freeze())
    print(f"the picture has stood for {max(b - a for a, b in pairwise(sorted(report.shown_at.values()))):.1f} s")
    assert faults(show, report.viewings, Demands(unseen_s=0.3, clicks=2)) == []
