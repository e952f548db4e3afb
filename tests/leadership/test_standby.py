import pytest

from mesh.gossip.member import Lead, LeadState
from mesh.leadership.publication import Publication
from mesh.leadership.standby import Standby
from mesh.leadership.timing import LEADERLESS_S, LOST_FRAMES, LOST_S, UNALIGNED_S
from mesh.media.frame import Kind
from mesh.stream.leader import Leader
from tests.stream.frames import AAC_HEADER, begun, roomy

SOUND = b"\xaf\x01sound"


def waiting() -> Standby:
    lead = Lead("n" * 32, "live/x", 0, LeadState.STANDBY)
    return Standby(Publication(Leader(roomy("own"), 1, lead.node), lead, 100.0, lambda reason: None), begun(roomy()))


def test_the_mesh_is_told_that_it_waits_and_what_it_carries() -> None:
    standby = waiting()
    standby.publication.leader.write([(Kind.AUDIO, 0, AAC_HEADER)], 100.0)
    standby.publication.leader.write([(Kind.AUDIO, 0, SOUND)], 100.0)
    lead = standby.refresh(100.1, silence_s=5)
    assert (lead.state, lead.epoch, lead.audio, lead.supersedes) == (LeadState.STANDBY, 0, "aac 48000x2", "")
    assert standby.refresh(110, silence_s=5).state == LeadState.STANDBY


def test_the_stream_seems_lost_when_it_is_silent_and_the_standby_is_not() -> None:
    standby = waiting()
    assert standby.misses(UNALIGNED_S, led=False) and not standby.misses(LOST_S, led=False)
    for _ in range(LOST_FRAMES):
        assert not standby.misses(UNALIGNED_S, led=True)
        standby.publication.leader.frames += 1
    assert standby.misses(UNALIGNED_S, led=True) and not standby.misses(LOST_S, led=True)


def test_one_that_is_aligned_says_so_once_and_waits_less(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO")
    own, log = roomy("own"), roomy()
    stream, lead = Leader(log, 1, "n1"), Lead("n" * 32, "live/x", 0, LeadState.STANDBY)
    standby = Standby(Publication(Leader(own, 1, lead.node), lead, 0.0, lambda reason: None), log)
    for n in range(200):
        for leader in (stream, standby.publication.leader):
            leader.write([(Kind.AUDIO, 0, AAC_HEADER)] * (n == 0), 0)
            leader.write([(Kind.AUDIO, 21 * n, SOUND + b"%d" % n)], n / 50)
        if n % 10 == 0:
            standby.refresh(n / 50, silence_s=5)
    assert caplog.messages == ["live/x: the standby can take over without losing a frame"]
    standby.publication.leader.frames += LOST_FRAMES
    assert standby.refresh(4.1, silence_s=5).supersedes == "n1"
    assert standby.alignment.shift == 0 and standby.misses(LOST_S, led=True)
    assert standby.misses(LEADERLESS_S, led=False) and not standby.misses(LEADERLESS_S, led=True)
