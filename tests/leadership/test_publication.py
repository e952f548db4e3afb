import pytest

from mesh.gossip.member import Lead, LeadState
from mesh.leadership.publication import NO_KEYFRAME, Publication
from mesh.media.frame import Kind
from mesh.stream.leader import Leader
from mesh.stream.log import Budget, StreamLog
from tests.media.clip import clip, tags

AVC_HEADER = bytes.fromhex("1700000000") + b"\x01\x64\x00\x1f"
KEYFRAME = bytes.fromhex("1701000000") + bytes(12_495)
AAC_HEADER = bytes.fromhex("af001190")


def publication(now: float = 100.0) -> Publication:
    log = StreamLog("live/a", 10, 1 << 20, Budget(1 << 20))
    lead = Lead("n" * 32, "live/a", 1, LeadState.LIVE)
    return Publication(Leader(log, 1, lead.node), lead, now, lambda reason: None)


def test_the_mesh_is_told_what_the_stream_carries() -> None:
    published = publication()
    published.leader.write([(Kind.VIDEO, 0, AVC_HEADER)], 100.0)
    published.leader.write([(Kind.AUDIO, 0, AAC_HEADER)], 100.0)
    published.leader.write([(Kind.VIDEO, 0, KEYFRAME)], 100.0)
    assert (published.refresh(100.1, silence_s=5).video, published.lead.audio) == ("h264", "")
    published.leader.write([(Kind.AUDIO, 0, b"\xaf\x01\x21")], 100.0)
    lead = published.refresh(100.1, silence_s=5)
    assert (lead.video, lead.audio, lead.state) == ("h264", "aac 48000x2", LeadState.LIVE)


def test_the_bit_rate_is_measured_over_a_second_and_told_only_when_it_really_changes() -> None:
    published = publication()
    for timestamp in range(10):
        published.leader.write([(Kind.VIDEO, timestamp, KEYFRAME)], 100.0)
    assert published.refresh(100.5, 5).kbps == 0
    assert published.refresh(101.0, 5).kbps == 1000
    for timestamp in range(10, 21):
        published.leader.write([(Kind.VIDEO, timestamp, KEYFRAME)], 100.0)
    assert published.refresh(102.0, 5).kbps == 1000
    assert published.refresh(103.0, 5).kbps == 0


@pytest.mark.parametrize(
    ("sent", "told"),
    [
        pytest.param([14, 6] * 10, [10] * 16, id="a keyframe every two seconds"),
        pytest.param([16, 8, 8, 8] * 5, [10.67] * 12, id="a keyframe every four seconds"),
        pytest.param([16] * 20 + [8] * 9, [16, 14, 14, 12, 12, 10, 10, 8, 8], id="a lasting change"),
        pytest.param([1, 10, 10, 0, 10], [1, 10, 10, 0, 10], id="a late start and a pause"),
    ],
)
def test_the_bit_rate_is_a_mean_unless_it_jumps(sent: list[int], told: list[int]) -> None:
    published, rates = publication(), []
    for second, count in enumerate(sent):
        published.leader.write([(Kind.VIDEO, 1000 * second + n, KEYFRAME) for n in range(count)], 100 + second)
        rates.append(published.refresh(101 + second, 5).kbps / 100)
    assert rates[-len(told) :] == told


def test_silence_makes_it_stalled_and_a_frame_live_again() -> None:
    published = publication()
    published.leader.write([(Kind.VIDEO, 0, KEYFRAME)], 101.0)
    assert published.refresh(101, silence_s=5).state == LeadState.LIVE
    assert published.refresh(106.5, silence_s=5).state == LeadState.STALLED
    published.leader.write([(Kind.VIDEO, 40, KEYFRAME)], 106.6)
    assert published.refresh(106.75, silence_s=5).state == LeadState.LIVE


def test_a_node_that_asks_for_the_end_again_and_again_stops_the_log_for_a_part_of_the_time() -> None:
    published, heads = publication(), []
    log = published.leader.log
    for tenth in range(100):
        now = 100 + tenth / 10
        published.pause(now)
        published.leader.write([(Kind.VIDEO, 100 * tenth, KEYFRAME)], now)
        heads.append(log.head % (1 << 32))
    begins = [tenth for tenth in range(1, 100) if heads[tenth] > heads[tenth - 1] + 1]
    assert [heads.index(heads[0]), *begins] == [0, 10, 60] and heads[-1] == 100


def test_a_codec_that_some_formats_leave_out_is_logged_once(caplog) -> None:
    published = publication()
    for second in range(30):
        published.leader.write([(Kind.AUDIO, 1000 * second, b"\x72sound")], 100.0 + second)
        assert published.refresh(100.0 + second, 5).audio == "alaw"
    (message,) = caplog.messages
    assert message.startswith("live/a: The sound is G.711 A-law, which is left out of the watch page")


def test_video_without_any_keyframe_is_a_problem_until_one_comes() -> None:
    published, (header, keyframe, picture, *_) = publication(), tags(clip(audio=None))[1:]
    published.leader.write([header, *(picture._replace(timestamp=40 * number) for number in range(150))], 106.0)
    assert published.refresh(106.0, 5).problems == (NO_KEYFRAME,)
    published.leader.write([keyframe._replace(timestamp=6000)], 106.0)
    assert published.refresh(106.1, 5).problems == ()
